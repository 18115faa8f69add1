package lessonfile

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"baton/demo/fault"
)

var roles = []string{fault.LeaderNode, fault.FollowerNode}

var (
	nameSyntax = regexp.MustCompile(`^[a-z]{1,20}$`)
	// keywords would make an action or an expectation ambiguous if they were names.
	keywords = []string{All, ZooKeeper, "client", "for", "in", "is", "new", "no", "on", "same", "sends", "wait"}
)

// defineNames returns the value of the key "names". The names are valid from then on.
func (p *parser) defineNames(n *yaml.Node) (names []Name) {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode || len(n.Content) > 2*NodesMax {
		p.failf(n.Line, `"names" must be a mapping of up to %d names, such as {old: leader}`, NodesMax)
		return nil
	}
	for pair := range slices.Chunk(n.Content, 2) {
		name, line := Name{Word: pair[0].Value, Role: p.scalar(pair[1])}, pair[0].Line
		switch {
		case !nameSyntax.MatchString(name.Word):
			p.failf(line, "invalid name %s: use 1 to 20 of the letters a to z", quote(name.Word))
		case slices.Contains(p.names, name.Word):
			p.failf(line, "the name %s already stands for a node, and lasts for the whole lesson: choose another", quote(name.Word))
		case slices.Contains(slices.Concat(roles, keywords, namesOf(Placeholders), p.knownQueues()), name.Word):
			p.failf(line, "the name %s is also a keyword, a placeholder or a queue: choose another", quote(name.Word))
		}
		if name.Role != "" {
			p.oneOf(pair[1].Line, "role", name.Role, roles)
		}
		p.names = append(p.names, name.Word)
		names = append(names, name)
	}
	p.checkFollowers(n.Line, names, nil)
	return names
}

// checkFollowers rejects a step whose names and targets need more followers than the cluster has.
func (p *parser) checkFollowers(line int, names []Name, targets []string) {
	needed := Step{Names: names, Do: Action{Targets: targets}}.Count(fault.FollowerNode)
	if needed >= p.nodes {
		p.failf(line, "the step needs %d of the followers, but the cluster has %d: raise cluster.nodes", needed, p.nodes-1)
	}
}

// Count returns how often the names and the targets of a step select a node by the given role.
func (s Step) Count(role string) (count int) {
	for _, name := range s.Names {
		if name.Role == role {
			count++
		}
	}
	for _, target := range s.Do.Targets {
		if target == role {
			count++
		}
	}
	return count
}

// nodeWords returns the words that stand for one node.
func (p *parser) nodeWords() []string {
	var words []string
	for i := range p.nodes {
		words = append(words, fmt.Sprint("n", i+1))
	}
	return slices.Concat(words, roles, p.names)
}

// group splits nodes that are joined with +. The word alone is valid too, but not as part of a group.
func (p *parser) group(line int, text, alone string) []string {
	if text == alone {
		return []string{alone}
	}
	words := fault.Members(text)
	if len(words) > NodesMax {
		p.failf(line, "the group %s has more nodes than the cluster", quote(text))
		return nil
	}
	valid := p.nodeWords()
	if len(words) == 1 && alone != "" {
		valid = append(valid, alone)
	}
	for i, word := range words {
		if p.oneOf(line, "node", word, valid) && word != fault.FollowerNode && slices.Contains(words[:i], word) {
			p.failf(line, "the group %s contains %s twice", quote(text), word)
		}
	}
	return words
}

// spacedSeparator matches the separator of a group with the optional spaces around it.
var spacedSeparator = regexp.MustCompile(` ?\+ ?`)

// splitWords returns the words of an action or an expectation. A group is one word.
func splitWords(text string) []string {
	return strings.Fields(spacedSeparator.ReplaceAllString(text, "+"))
}

// action returns the value of the key "do" or "solution" in a step that defines the given names.
func (p *parser) action(n *yaml.Node, key string, names []Name) Action {
	if n != nil && n.Kind != yaml.ScalarNode {
		p.failf(n.Line, `%q is one action, as in %[1]s: kill leader; give each further action its own step`, key)
		return Action{}
	}
	words := splitWords(p.scalar(n))
	if len(words) == 0 || p.rejectFullWidth(n.Line, n.Value) {
		return Action{}
	}
	verb, ok := p.verb(n.Line, words[0])
	if len(words) > 2 {
		p.failf(n.Line, "an action has one target: join several nodes with +, as in %s n1+n2", words[0])
		return Action{}
	}
	a := Action{Line: n.Line, Verb: verb.Name}
	switch hasTarget := len(words) == 2; {
	case ok && hasTarget && verb.Scope == fault.ScopeCluster:
		p.failf(n.Line, "%s takes no target", verb.Name)
	case hasTarget:
		a.Targets = p.group(n.Line, words[1], ZooKeeper)
	case ok && verb.Scope != fault.ScopeCluster && !verb.TargetOptional:
		p.failf(n.Line, "%s needs a target: use one of: %s", verb.Name, strings.Join(p.nodeWords(), ", "))
	}
	if slices.Contains(a.Targets, fault.FollowerNode) {
		p.checkFollowers(n.Line, names, a.Targets)
	}
	if ok {
		p.checkPossible(n.Line, verb, a.Targets)
	}
	p.noteAction(verb, a)
	return a
}

// verb returns an action by its name. For an unknown name, it returns the nearest action, if any, and false.
func (p *parser) verb(line int, name string) (fault.Verb, bool) {
	verbs := Actions()
	var valid []string
	for _, v := range verbs {
		valid = append(valid, v.Name)
	}
	if i := slices.Index(valid, name); i >= 0 {
		return verbs[i], true
	}
	advice := advise(name, valid, valid)
	if meant, target, _ := strings.CutLast(name, "-"); slices.Contains(valid, meant) { // --fault has names such as kill-leader
		switch {
		case target == All:
			advice = "did you mean " + quote(meant+" "+fault.JoinTarget(p.nodeWords()[:p.nodes])) + "?"
		case target == ZooKeeper || slices.Contains(p.nodeWords(), target):
			advice = "did you mean " + quote(meant+" "+target) + "?"
		}
	}
	p.failf(line, "unknown action %s: %s", quote(name), advice)
	if i := slices.Index(valid, nearest(name, valid)); i >= 0 {
		return verbs[i], false
	}
	return fault.Verb{}, false
}

// checkPossible rejects an action that would fail in every run.
func (p *parser) checkPossible(line int, verb fault.Verb, targets []string) {
	needsFault := verb.Needs == fault.NeedsDown || verb.Needs == fault.NeedsPaused
	byRole := slices.ContainsFunc(targets, func(t string) bool { return slices.Contains(roles, t) })
	causesFault := func(earlier fault.Verb) bool {
		mayEndProcess := earlier.Undo == "start-all" || earlier.Group == fault.GroupDisk
		return earlier.Undo == verb.Name || earlier.Name == "" || (verb.Needs == fault.NeedsDown && mayEndProcess)
	}
	switch {
	case slices.Contains(targets, ZooKeeper) && verb.Scope != fault.ScopeProcess:
		p.failf(line, "%s applies only to nodes, and not to zookeeper", verb.Name)
	case needsFault && byRole:
		p.failf(line, "the leader and the followers are running: name the node in the step that stops it, "+
			"as in names: {old: leader}, and use %s old", verb.Name)
	case needsFault && len(targets) > 0 && !slices.ContainsFunc(p.done, causesFault):
		p.failf(line, "%s has nothing to do, because no earlier step has a fault that it undoes", verb.Name)
	case verb.Effect == fault.EffectTransfer && p.nodes == 1:
		p.failf(line, "%s needs a follower: raise cluster.nodes", verb.Name)
	case len(targets) > 1 && !verb.TakesGroup():
		p.failf(line, "%s applies to one node, and not to a group", verb.Name)
	}
}

// noteAction updates which faults may be in effect. A fault counts as undone only if that is certain.
func (p *parser) noteAction(verb fault.Verb, a Action) {
	p.done = append(p.done, verb)
	p.noteRate(a)
	p.repairs = slices.DeleteFunc(p.repairs, func(needed Action) bool {
		if a.Verb == "start-all" && needed.Verb == "start" {
			return !slices.Contains(needed.Targets, ZooKeeper)
		}
		sameNode := len(needed.Targets) == 1 && slices.Contains(a.Targets, needed.Targets[0]) && !slices.Contains(roles, needed.Targets[0])
		return needed.Verb == a.Verb && (len(a.Targets) == 0 || sameNode)
	})
	undo := verb.Undo
	if verb.Name == FillQueue {
		undo = DrainQueue
	}
	if undo == "" {
		return
	}
	if len(a.Targets) == 0 {
		p.repairs = append(p.repairs, Action{Verb: undo})
	}
	for _, target := range a.Targets {
		p.repairs = append(p.repairs, Action{Verb: undo, Targets: []string{target}})
	}
}
