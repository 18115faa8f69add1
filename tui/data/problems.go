package data

import (
	"cmp"
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
	"baton/node/escape"
	"baton/repl/election"
)

// healthInput returns the input of [problem.Find].
func (s *Snapshot) healthInput() problem.Cluster {
	c := problem.Cluster{Now: s.At, Members: s.Tree.Registered, Epoch: s.Epoch, ZooKeeperUnreachable: s.hasZooKeeperError(),
		LastSeen: map[string]time.Time{}}
	for i := range s.Nodes {
		c.LastSeen[s.Nodes[i].ID] = s.Nodes[i].SeenAt
		c.Nodes = append(c.Nodes, s.reportOf(&s.Nodes[i]))
	}
	if v := s.Tree.View; s.Tree.Up() {
		c.Outage = election.DiagnoseResponding(v, func(m election.Member) bool {
			n := s.NodeByID(m.Node)
			return n != nil && n.isResponding()
		})
	}
	return c
}

// hasZooKeeperError reports whether the console has tried to reach ZooKeeper and failed.
func (s *Snapshot) hasZooKeeperError() bool { return !s.Tree.Derived && s.Tree.Error != "" }

// visibleProblems returns the problems to display. It returns nil while a demo starts, and until the
// first request to each node has finished. If the console cannot query any node, it says so instead
// of reporting an outage.
func (s *Snapshot) visibleProblems(list []problem.Problem) []problem.Problem {
	if s.Launched && (s.Epoch == 0 || s.Health == HealthStarting) || len(s.Nodes) == 0 && !s.hasZooKeeperError() {
		return nil
	}
	if n := s.findDenyingNode(); n != nil {
		return []problem.Problem{{Kind: problem.Configuration, Severity: problem.Critical, Object: problem.OnCluster, Label: "console", Count: 1, Cause: n.Error,
			Action: "Restart the console with valid credentials. The cluster may still serve clients.", Command: "baton help security"}}
	}
	if !s.Launched && slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Fresh == Never && n.Admin != "" && n.Error == "" }) {
		return nil
	}
	if n := s.findUnreachableMember(); n != nil && len(list) > 0 && list[0].Kind == problem.QuorumLost {
		list[0].Cause = "no node responds to this console, but " + n.ID + " is connected to ZooKeeper: " + n.Error
		list[0].Action = "Check this host's access to the admin ports, and the console's TLS flags. The cluster may still serve clients."
	}
	return list
}

// InIncident reports whether a learner is looking for a hidden fault. Screens then show what the nodes
// report, but must not suggest a remedy.
func (s *Snapshot) InIncident() bool { return s.Lesson != nil && s.Lesson.Incident }

// symptomOf returns the problem list for a learner who must find the cause. It has at most one entry,
// which names neither the cause nor the affected node.
func symptomOf(h problem.Health) []problem.Problem {
	p := problem.Problem{Severity: problem.Warning, Object: problem.OnCluster, Label: "cluster", Count: 1,
		Action: "The exercise hides the cause. Find it on the other screens, and repair it with one action."}
	switch {
	case !h.Condition.Serves():
		p.Severity, p.Cause = problem.Critical, "sends are not confirmed"
	case h.Condition == problem.Degraded:
		p.Cause = "degraded; another failure may cause an outage"
	case slices.ContainsFunc(h.Problems, func(x problem.Problem) bool { return x.Object == problem.OnQueue }):
		p.Cause = "messages are processed late"
	default:
		return nil
	}
	return []problem.Problem{p}
}

// findDenyingNode returns a node that rejects the console's credentials, if no node returns its status.
// The state of the cluster is then unknown.
func (s *Snapshot) findDenyingNode() *Node {
	i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Denied })
	if i < 0 || slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Fresh != Never && n.Error == "" }) {
		return nil
	}
	return &s.Nodes[i]
}

// findUnreachableMember detects a console that cannot reach a running cluster. If no node has ever
// responded to an attached console, it returns a node that has a ZooKeeper session. Otherwise it
// returns nil.
func (s *Snapshot) findUnreachableMember() *Node {
	if s.Launched || !s.Tree.Up() || slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Fresh != Never }) {
		return nil
	}
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Member != nil && n.Error != "" }); i >= 0 {
		return &s.Nodes[i]
	}
	return nil
}

// isResponding reports whether the node's last status still applies. One slow response does not make
// a node unreachable.
func (n *Node) isResponding() bool {
	return (n.Fresh == Fresh || n.Fresh == Stale && !n.Refused) && !n.Process.Stopped()
}

// unreachableStates holds the values of NodeReport.Unreachable other than "down".
var unreachableStates = map[State]string{StatePaused: "paused", StateStarting: "starting", StateUnknown: "unreachable"}

func (s *Snapshot) reportOf(n *Node) adminapi.NodeReport {
	r := adminapi.NodeReport{Node: n.ID, Unreachable: cmp.Or(unreachableStates[n.State], "down")}
	if n.Member != nil {
		r.Trouble, r.DiskFault = n.Member.Trouble, n.Member.DiskFault
	}
	if n.isResponding() {
		st := convertSymptomNames(n.Status, escape.ParseName)
		r.Status = &st
		if !st.Now.IsZero() && !s.Launched {
			r.ClockOffset = st.Now.Sub(n.SeenAt)
		}
	}
	return r
}

// convertSymptomNames returns a copy of st with convert applied to the names in its symptoms.
// Snapshots store these names in the reversible form of [escape.Name].
func convertSymptomNames(st adminapi.Status, convert func(string) string) adminapi.Status {
	st.History.Symptoms = slices.Clone(st.History.Symptoms)
	for i := range st.History.Symptoms {
		x := &st.History.Symptoms[i]
		for _, name := range []*string{&x.Name, &x.Origin, &x.Client} {
			*name = convert(*name)
		}
	}
	return st
}
