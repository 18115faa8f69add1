package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/textfmt"
	"baton/repl/quorum"
)

const (
	// lagGrace is how long a connected follower may be behind. Bursts and restarts cause shorter
	// lags.
	lagGrace = 5 * time.Second
	// The leader changes too often if it changes electionsMin times within electionWindow.
	electionsMin   = 3
	electionWindow = 5 * time.Minute
)

// checkCluster applies all rules.
func (f *finder) checkCluster() {
	if f.ZooKeeperUnreachable && len(f.Nodes) == 0 { // the state of the nodes is unknown
		f.add(Problem{Kind: ZooKeeperLost, Severity: Critical, Object: OnZooKeeper, Degrades: true, Command: command("status"),
			Action: "Restore ZooKeeper, or correct its address. To reach the nodes without it, use --endpoints HOST:PORT instead of --zk, or --config FILE on a node's host."},
			unknownAge, "unreachable", "; the node addresses are unknown, but the cluster may still serve clients")
		return
	}
	f.checkAvailability()
	f.checkZooKeeper()
	f.checkReplicas()
	f.checkElections()
	f.checkPasswordRotation()
	for _, n := range f.Nodes {
		if !n.ExpectedDown {
			f.checkNode(n)
		}
	}
	if l := f.health.Leader; l != nil {
		f.checkWorkload(l)
	}
}

func (f *finder) checkAvailability() {
	l := f.health.Leader
	p := Problem{Kind: NoLeader, Severity: Critical, Object: OnCluster, Degrades: true, Command: command("member list")}
	cause, remedy := splitOutage(f.Outage)
	switch {
	case f.Outage != "" && f.health.Condition.Serves(): // ZooKeeper has lost its state
		p.Kind, p.Action = QuorumLost, remedy
		f.addOutage(p, unknownAge, "recovery required", ": "+cause)
	case f.health.Condition.Serves(), f.followsLeader, l != nil && l.Halt != nil: // checkNode reports a halt
	case f.health.Condition == adminapi.NoQuorum:
		q := l.Quorum
		p.Kind, p.Action = QuorumLost, cmp.Or(remedy, "Start or reconnect "+cmp.Or(strings.Join(q.Missing, " or "), "the followers")+".")
		f.addOutage(p, max(time.Duration(l.Counters.NoQuorumMS)*time.Millisecond, f.age(NoLeader, "")), "no quorum",
			fmt.Sprintf(": %d of %d replicas in sync, %d required; sends are blocked", q.Have, q.Replicas, q.Size))
	default:
		f.addNoLeader(p, cause, remedy)
	}
}

// addNoLeader reports that no node serves clients, as a lost quorum if too few nodes are reachable.
func (f *finder) addNoLeader(p Problem, cause, remedy string) {
	var down []string
	reachable, replicas, connected := 0, len(f.Members), false
	for _, n := range f.Nodes {
		if s := n.Status; s == nil || n.ExpectedDown {
			down = append(down, n.Node)
		} else if !n.IsNonMember(f.Members) {
			reachable, replicas, connected = reachable+1, max(replicas, s.Quorum.Replicas), connected || s.ZooKeeper.Connected
			p.Command = logsCommand(n.Node)
		}
	}
	slices.Sort(down)
	replicas = cmp.Or(replicas, len(f.Nodes))
	state, action := "no leader", "Check that the nodes can reach each other and ZooKeeper."
	switch required := quorum.Size(replicas); {
	case len(down) > replicas-required:
		p.Kind, p.Command, state = QuorumLost, command("member list"), "no quorum"
		cause = fmt.Sprintf("%d of %d nodes reachable, %d required", reachable, replicas, required)
		action = "Start or reconnect " + cmp.Or(strings.Join(down, " or "), "the nodes") + "."
	case cause != "":
		p.Kind, state = QuorumLost, "no quorum"
	case reachable > 0 && !connected && f.health.Leader == nil:
		cause, action = "an election requires ZooKeeper", "Restore ZooKeeper."
	default:
		cause = f.health.Reason
	}
	p.Action = cmp.Or(remedy, action)
	f.addOutage(p, f.age(NoLeader, ""), state, ": "+cause)
}

// addOutage adds a problem. If its action mentions a forced recovery, the command previews one.
func (f *finder) addOutage(p Problem, age time.Duration, state, detail string) {
	if strings.Contains(p.Action, "baton cluster recover") {
		p.Command = command("cluster recover --dry-run")
	}
	f.add(p, age, state, detail)
}

// splitOutage splits a diagnosis at its last semicolon into the cause and the remedy. It returns
// the remedy as a sentence.
func splitOutage(text string) (cause, remedy string) {
	text = strings.TrimPrefix(text, "no quorum: ")
	i := strings.LastIndex(text, "; ")
	if i < 0 || i+2 == len(text) {
		return text, ""
	}
	return text[:i], strings.ToUpper(text[i+2:i+3]) + text[i+3:] + "."
}

func (f *finder) checkZooKeeper() {
	var lost []*adminapi.Status
	connected := false
	for s := range f.statuses {
		if s.ZooKeeper.Connected {
			connected = true
		} else if s.Role != adminapi.RoleStopping && s.Role != adminapi.RoleStarting {
			lost = append(lost, s)
		}
	}
	p := Problem{Kind: ZooKeeperLost, Object: OnZooKeeper, Degrades: true, Command: command("status --watch")}
	switch {
	case !connected && (len(lost) > 0 || f.ZooKeeperUnreachable):
		age, servers := unknownAge, ""
		for _, s := range lost { // the outage began when the last node lost its connection
			if a := f.age(ZooKeeperLost, s.Node); a >= 0 && (age < 0 || a < age) && s.Now.Sub(s.StartedAt)-a > 2*time.Second {
				age = a
			}
			servers, p.Command = " at "+strings.Join(s.ZooKeeper.Servers, ","), logsCommand(s.Node)
		}
		if age < 0 && len(lost) > 0 { // all nodes started during the outage
			age = f.age(ZooKeeperLost, lost[0].Node)
		}
		p.Severity, p.Action = Critical, "Start or reconnect ZooKeeper"+servers+". Do not restart the leader until then."
		f.add(p, age, "unreachable", "; failover unavailable")
		return
	case f.ZooKeeperUnreachable:
		p.Action = "Check the ZooKeeper address and this host's connection to it."
		f.add(p, unknownAge, "unreachable from this host", "; the nodes are still connected to it")
	}
	for _, s := range lost {
		effect := "; it cannot vote"
		if s == f.health.Leader {
			effect = "; it serves clients but cannot transfer leadership"
		}
		f.addNode(Problem{Kind: ZooKeeperLost, Degrades: true, Action: "Check the connection from " + s.Node + " to " + strings.Join(s.ZooKeeper.Servers, ",") + "."},
			s.Node, "disconnected from ZooKeeper", effect)
	}
}

// addNode adds a problem of a node. The default command shows the node's logs.
func (f *finder) addNode(p Problem, node, state, detail string) {
	p.Object, p.Name, p.Command = OnNode, node, cmp.Or(p.Command, logsCommand(node))
	f.add(p, f.age(p.Kind, node), state, detail)
}

// checkReplicas reports each member that is not in sync with the leader.
func (f *finder) checkReplicas() {
	l := f.health.Leader
	reports := map[string]*adminapi.NodeReport{}
	if l != nil {
		for _, id := range l.Quorum.Missing {
			reports[id] = nil
		}
	}
	for i, n := range f.Nodes {
		reports[n.Node] = &f.Nodes[i]
	}
	before := len(f.list)
	excused := 0
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		switch n := reports[id]; {
		case n != nil && n.ExpectedDown:
			excused++
		case n == nil || !n.IsNonMember(f.Members):
			f.checkReplica(id, n)
		}
	}
	if l != nil && l.Quorum.OK && len(f.list) == before && l.Quorum.Have+max(excused, len(l.Quorum.Missing)) < l.Quorum.Replicas {
		f.add(Problem{Kind: RedundancyLost, Object: OnCluster, Degrades: true, Action: "Start the remaining nodes.", Command: command("member list")},
			f.age(RedundancyLost, ""), fmt.Sprintf("only %d of %d replicas in sync", l.Quorum.Have, l.Quorum.Replicas), f.describeMargin())
	}
}

// checkReplica reports a member that is not in sync. The report n is nil if the caller did not
// query the member.
func (f *finder) checkReplica(id string, n *adminapi.NodeReport) {
	l := f.health.Leader
	var link adminapi.Follower // the leader's view
	if l != nil {
		if i := slices.IndexFunc(l.Followers, func(x adminapi.Follower) bool { return x.Node == id }); i >= 0 {
			link = l.Followers[i]
		}
	}
	p := Problem{Kind: RedundancyLost, Object: OnNode, Name: id, Degrades: true, Command: logsCommand(id)}
	age := f.age(RedundancyLost, id)
	switch {
	case n != nil && n.Status == nil && link.Connected && link.State == adminapi.StateInSync:
		p.Action, p.Command = "Check that "+id+" is running, and that this host can reach its admin port.", command("member list")
		f.add(p, unknownAge, "not responding", ", but the leader still reports it in sync")
	case n != nil && n.Status == nil, n == nil && !link.Connected:
		state := "disconnected from the leader"
		if n != nil {
			state, _, _ = strings.Cut(strings.TrimPrefix(n.Unreachable, "is "), ":")
		}
		if l == nil {
			age = max(age, f.age(NoLeader, ""))
		}
		p.Action, p.Command = "Start or reconnect "+id+". If its host is lost, replace the member.", command("member list")
		f.add(p, age, cmp.Or(state, "unreachable"), f.describeMargin())
	case l == nil, n != nil && (n.Status.Halt != nil || n.ReplicaProblem(l) == ""):
	case link.Connected:
		f.addLag(p, age, link)
	case n.Status.Link != nil && !n.Status.Link.Connected || n.Status.Role == adminapi.RoleElecting && n.Status.ZooKeeper.Connected:
		p.Action = "Check that " + id + " can reach the leader at " + l.Addresses.Repl + "."
		detail := f.describeMargin()
		if n.Status.ZooKeeper.Connected { // otherwise the reason is the lost session, which is a separate problem
			detail += prefixed("; ", n.Status.Reason)
		}
		f.add(p, age, "disconnected from leader "+l.Node, detail)
	default:
		p.Action = "Find the reason in the logs of " + id + "."
		f.add(p, age, "not replicating", f.describeMargin()+"; it "+n.ReplicaProblem(l))
	}
}

func (f *finder) addLag(p Problem, age time.Duration, link adminapi.Follower) {
	if f.health.Leader.History != nil && age < f.lagGrace {
		return
	}
	p.Kind, p.Action = FollowerLagging, "Check the disk of "+p.Name+" and its network link to the leader."
	state, detail := "lagging", ": "+formatBytes(link.LagBytes)+" behind"
	switch c := link.CatchUp; {
	case c == nil:
	case c.Stalled:
		var cause string
		cause, p.Action = diagnoseCatchUp(link)
		detail += " and cannot catch up: " + cause
	case c.ETASecs > 0: // without an estimate, the lag may be growing
		detail += ", catching up, about " + textfmt.CoarseDuration(time.Duration(c.ETASecs+1)*time.Second) + " left"
		p.Action, p.Command = "Wait until "+p.Name+" is in sync. Do not restart another node until then.", command("status --watch")
	}
	f.add(p, age, state, detail+f.describeMargin())
}

// diagnoseCatchUp returns the probable cause and the remedy for a follower that cannot catch up. It
// compares the data that waits for the follower's fsync with the data that has not been written.
func diagnoseCatchUp(link adminapi.Follower) (cause, remedy string) {
	c, id := link.CatchUp, link.Node
	if c.Rate < 1 {
		return "it accepts no data", "Check whether the disk of " + id + " is full or stalled, and whether its process is running."
	}
	rates := fmt.Sprintf("it copies %s/s while the log grows by %s/s", formatBytes(uint64(c.Rate)), formatBytes(uint64(c.Growth)))
	if link.Flushed > 0 && link.Received-link.Flushed > link.Next-min(link.Next, link.Received) {
		return rates + " (slow disk)", "Give " + id + " a faster disk, or reduce the producers' load."
	}
	return rates + " (slow link or disk)", "Check the bandwidth from the leader to " + id + " and the disk of " + id + ", or reduce the producers' load."
}

// describeMargin states how many more failures the quorum tolerates, as a clause with a leading
// separator. It returns "" if there is no quorum.
func (f *finder) describeMargin() string {
	l := f.health.Leader
	switch {
	case l == nil || !l.Quorum.OK || l.Quorum.Have >= l.Quorum.Replicas:
		return ""
	case l.Quorum.Have <= l.Quorum.Size:
		return "; one more failure loses quorum"
	}
	return "; the quorum tolerates " + textfmt.Count(l.Quorum.Have-l.Quorum.Size, "more failure")
}

// checkElections merges the elections that the nodes have observed, because a restarted node has
// lost its history.
func (f *finder) checkElections() {
	ages, node := map[uint64]time.Duration{}, ""
	for s := range f.statuses {
		for _, e := range historyOf(s).Elections {
			ages[e.Epoch], node = max(ages[e.Epoch], s.Now.Sub(e.At)), s.Node
		}
	}
	maps.DeleteFunc(ages, func(_ uint64, age time.Duration) bool { return age > electionWindow })
	if len(ages) < electionsMin {
		return
	}
	recent := slices.Sorted(maps.Values(ages))
	f.add(Problem{Kind: RepeatedElections, Object: OnCluster, Command: logsCommand(node),
		Action: "Look for crashes, a stalled disk, an overloaded host or packet loss."},
		recent[len(recent)-1], "repeated elections", fmt.Sprintf(": %d leader changes, the last %s ago", len(recent), textfmt.CoarseDuration(recent[0])))
}

// checkPasswordRotation reports the nodes that have more than one ZooKeeper password.
func (f *finder) checkPasswordRotation() {
	var nodes []string
	for s := range f.statuses {
		if a := s.ZooKeeper.Auth; a != nil && len(a.Users) > 1 {
			nodes = append(nodes, s.Node)
		}
	}
	if slices.Sort(nodes); len(nodes) > 0 {
		f.add(Problem{Kind: Configuration, Object: OnZooKeeper, Command: command("cluster rotate-zk-password", "DIR") + " --finish",
			Action: "Finish the rotation. DIR is the directory that baton cluster init created."},
			unknownAge, "password rotation in progress", ": the old password is still loaded on "+strings.Join(nodes, ", "))
	}
}

// prefixed returns the text with a prefix, or "" if the text is empty.
func prefixed(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}
