package lessonfile

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"baton/demo/fault"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/pkg/strictyaml"
	"baton/repl/quorum"
)

// cluster returns the value of the key "cluster", and notes which nodes and queues exist.
func (p *parser) cluster(n *yaml.Node) Cluster {
	keys := p.fields(n, `"cluster"`, ClusterKeys)
	c := Cluster{
		Nodes:    p.number(keys["nodes"], "nodes", 1, NodesMax),
		Sync:     p.syncMode(keys["sync"]),
		Queues:   p.loadQueues(keys["queues"]),
		Rate:     p.number(keys["rate"], "rate", RateMin, RateMax),
		Window:   p.number(keys["window"], "window", 1, WindowMax),
		Policies: p.destinations(keys["destinations"]),
	}
	c.ElectionTimeout = p.electionTimeout(keys["election-timeout"])
	p.nodes = DefaultNodes
	if keys["nodes"] != nil {
		p.nodes = cmp.Or(c.Nodes, NodesMax) // an invalid number must not cause further errors
	}
	p.normalRate = cmp.Or(c.Rate, DefaultRate)
	p.rate = p.normalRate
	p.queues = c.Queues
	if p.queues == nil {
		p.queues = DefaultQueues()
	}
	return c
}

func (p *parser) electionTimeout(n *yaml.Node) time.Duration {
	p.setsElectionTimeout = n != nil
	text := p.scalar(n)
	d, _ := time.ParseDuration(text) // 0 after an error
	if text != "" && (d < ElectionTimeoutMin || d > ElectionTimeoutMax) {
		p.failf(n.Line, "invalid value %s for election-timeout: use a duration from %s to %s",
			quote(text), ElectionTimeoutMin, ElectionTimeoutMax)
	}
	return d
}

func (p *parser) syncMode(n *yaml.Node) quorum.Policy {
	text := p.scalar(n)
	if text == "" {
		return 0
	}
	mode, err := quorum.Parse(text)
	if err != nil {
		var modes []string
		for m := quorum.LocalMem; m <= quorum.QuorumDisk; m <<= 1 {
			modes = append(modes, m.String())
		}
		p.failf(n.Line, "unknown sync mode %s: %s", quote(text), advise(text, modes, modes))
	}
	return mode
}

// wordCharacter matches a letter, a mark, a digit, or one of the signs that occur within words: middle dots, hyphens,
// typographic apostrophes, the zero-width joiners, and the signs of Armenian, Hebrew, Sindhi, Tibetan and Ethiopic.
const wordCharacter = `[\pL\pM\pN_·‧・･‐‑゠’\x{200c}\x{200d}\x{055a}\x{058a}\x{05be}\x{05f3}\x{05f4}\x{06fd}\x{06fe}\x{0f0b}\x{1361}-]`

// queueName matches words of any script that are joined with dots. It excludes wildcards and paths.
var queueName = regexp.MustCompile(`^[\pL\pN_](\.?` + wordCharacter + `)*$`)

func (p *parser) loadQueues(n *yaml.Node) (queues []string) {
	for _, item := range p.list(n, "queues", 1, QueuesMax) {
		switch name := p.text(item); {
		case name == "" || p.rejectFullWidth(item.Line, name):
		case !queueName.MatchString(name) || len([]rune(name)) > QueueNameMax:
			p.failf(item.Line, "invalid queue name %s: use up to %d letters, digits, dots, hyphens and underscores",
				quote(name), QueueNameMax)
			queues = append(queues, name) // its uses must not cause further errors
		case slices.Contains(queues, name):
			p.failf(item.Line, "the queue %s appears twice", quote(name))
		case slices.Contains(specialQueues(), name):
			p.failf(item.Line, "the load cannot use the queue %s, which every lesson has for another purpose", quote(name))
		default:
			queues = append(queues, name)
		}
	}
	return queues
}

// specialQueues returns the queues that can exist in every lesson, besides those of the load.
func specialQueues() []string { return []string{fault.SmallQueue, policy.Default().DeadLetter.Queue} }

// knownQueues returns all queues that can receive a message during the lesson.
func (p *parser) knownQueues() []string {
	queues := slices.Concat(p.queues, specialQueues())
	for _, source := range append(slices.Clip(p.queues), fault.SmallQueue) {
		deadLetters := p.policies.Lookup(destination.Queue, source).DeadLetter.Resolve(source, "").Queue
		if !slices.Contains(queues, deadLetters) {
			queues = append(queues, deadLetters)
		}
	}
	return queues
}

func (p *parser) checkQueue(line int, name string) { p.oneOf(line, "queue", name, p.knownQueues()) }

// destinations returns the configuration of the nodes. No key of a policy names a file, a program or an address.
func (p *parser) destinations(n *yaml.Node) string {
	rules := slices.Clone(p.list(n, "destinations", 0, RulesMax))
	errorsBefore := len(p.errs)
	for _, rule := range rules {
		p.checkPolicyKeys(rule, "")
	}
	if len(rules) == 0 || len(p.errs) > errorsBefore {
		return ""
	}
	table, err := policy.ParseRules(rules, policy.Default())
	if err != nil {
		e, ok := errors.AsType[strictyaml.LineError](err)
		if !ok {
			e = strictyaml.LineError{Line: n.Line, Err: err}
		}
		p.errs = append(p.errs, e)
		return ""
	}
	p.policies = table
	for _, rule := range demoRules() {
		if _, err := policy.ParseRules(append(slices.Clip(rules), rule), policy.Default()); err == nil { // the file has no such rule
			rules = append(rules, rule)
		}
	}
	text, err := marshalRules(rules)
	if err != nil {
		p.failf(n.Line, "%w", err)
	}
	return text
}

// demoRules returns the rules of [fault.DemoPolicies].
func demoRules() []*yaml.Node {
	doc, err := strictyaml.Parse([]byte(fault.DemoPolicies))
	if err != nil {
		panic(fmt.Sprint("invalid demo policies: ", err))
	}
	return doc.Content[0].Content[1].Content
}

// checkPolicyKeys names the nearest valid key for each unknown key of a rule, or of its section with the given prefix.
func (p *parser) checkPolicyKeys(n *yaml.Node, prefix string) {
	var keys []Word
	if prefix == "" {
		keys = []Word{{Name: "match"}}
	}
	for _, k := range policy.Keys() {
		if rest, ok := strings.CutPrefix(k.Name, prefix); ok {
			name, _, _ := strings.Cut(rest, ".")
			keys = append(keys, Word{Name: name})
		}
	}
	if len(keys) == 0 { // n is a value, which package policy checks
		return
	}
	for name, value := range p.fields(n, cmp.Or(strings.TrimSuffix(prefix, "."), "a policy"), slices.Compact(keys)) {
		p.checkPolicyKeys(value, prefix+name+".")
	}
}
