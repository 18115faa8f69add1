package data

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/repl/election"
)

// healthInput returns the input of [health.Find].
func (s *Snapshot) healthInput() health.Cluster {
	c := health.Cluster{
		Now:                  s.At,
		Members:              s.Tree.Registered,
		Epoch:                s.Epoch,
		ZooKeeperUnreachable: s.hasZooKeeperError(),
		LastSeen:             map[string]time.Time{},
		Onsets:               s.onsets(),
	}
	if c.ZooKeeperUnreachable {
		c.ZooKeeperError = s.Tree.Error
	}
	for i := range s.Nodes {
		c.LastSeen[s.Nodes[i].ID] = s.Nodes[i].SeenAt
		c.Nodes = append(c.Nodes, s.reportOf(&s.Nodes[i]))
	}
	for _, link := range s.Links {
		if link.Kind == LinkClient && link.Cut {
			c.PartitionedFromClients = append(c.PartitionedFromClients, link.To)
		}
	}
	if s.Tree.Up() {
		c.Outage = election.DiagnoseResponding(s.Tree.View, func(m election.Member) bool {
			n := s.NodeByID(m.Node)
			return n != nil && n.isResponding()
		})
	}
	return c
}

// onsets returns the start times of the faults that the console has timed itself. The problems then agree with the
// stopwatch of a failover and with the list of processes.
func (s *Snapshot) onsets() (list []adminapi.Symptom) {
	add := func(kind health.Kind, name string, since time.Time) {
		list = append(list, adminapi.Symptom{Kind: string(kind), Name: name, Since: since})
	}
	o := s.LastOutage()
	r := s.LastFailover()
	switch {
	case o != nil && o.Ongoing:
		if o.Accuracy != failover.AtLeast { // otherwise the nodes may know an earlier start
			add(health.NoLeader, "", o.Start)
		}
	case r != nil:
		hasElection := !r.FalseAlarm() || s.Epoch > r.EpochBefore // ZooKeeper can show an epoch before its events arrive
		if hasElection && (!r.Served() || s.isFailingOver()) {
			since := r.Fault
			if o != nil && o.EpochBefore == r.EpochBefore && o.HasElection() {
				since = o.Start
			}
			add(health.NoLeader, "", since)
		}
	}

	var lastServerStop time.Time
	serverRuns := false
	for i := range s.Processes {
		p := &s.Processes[i]
		isNode := p.Kind == "node"
		switch {
		case isNode && p.Stopped():
			add(health.RedundancyLost, p.Name, p.Since)
		case !isNode && !p.Stopped():
			serverRuns = true
		case !isNode && p.Since.After(lastServerStop):
			lastServerStop = p.Since
		}
	}
	if !serverRuns && !lastServerStop.IsZero() {
		add(health.ZooKeeperLost, "", lastServerStop)
	}
	return list
}

// hasZooKeeperError reports whether the console has tried to reach ZooKeeper and failed.
func (s *Snapshot) hasZooKeeperError() bool { return s.ConnectsToZooKeeper() && s.Tree.Error != "" }

// ConnectsToZooKeeper reports whether the console has its own ZooKeeper client. Otherwise it knows only what the nodes report.
func (s *Snapshot) ConnectsToZooKeeper() bool { return !s.Tree.Relayed }

// visibleProblems returns the problems to display. It returns nil during the first election of a demo.
// An attached console shows none until the first request to each node has finished.
func (s *Snapshot) visibleProblems(list []health.Problem) []health.Problem {
	if len(s.Nodes) == 0 && !s.hasZooKeeperError() {
		return nil
	}
	if s.AwaitsFirstLeader() {
		return nil
	}
	if !s.Launched && slices.ContainsFunc(s.Nodes, Node.awaitsFirstResponse) {
		return nil
	}
	return list
}

// awaitsFirstResponse reports whether the first request to the node is still pending.
func (n Node) awaitsFirstResponse() bool {
	polled := n.Admin != ""
	return n.Fresh == Never && polled && n.Error == ""
}

// InIncident reports whether a learner is looking for a hidden fault. Screens then show what the nodes
// report, but must not suggest a remedy.
func (s *Snapshot) InIncident() bool { return s.Lesson != nil && s.Lesson.Incident }

// symptomOf returns the problem list for a learner who must find the cause. It has at most one entry,
// which names neither the cause nor the affected node.
func symptomOf(h health.Health) []health.Problem {
	p := health.Problem{
		Severity: health.Warning,
		Object:   health.OnCluster,
		Label:    "cluster",
		Count:    1,
		Remedy:   "The exercise hides the cause. Find it on the other screens, and repair it with one action.",
	}
	switch {
	case !h.Condition.Serves():
		p.Severity = health.Critical
		p.Cause = "sends are not confirmed"
	case h.Condition == health.Degraded:
		p.Cause = "degraded; another failure may cause an outage"
	case slices.ContainsFunc(h.Problems, func(x health.Problem) bool { return x.Object == health.OnQueue }):
		p.Cause = "messages are processed late"
	default:
		return nil
	}
	return []health.Problem{p}
}

// isResponding reports whether the node's last status still applies. One slow response does not make
// a node unreachable.
func (n *Node) isResponding() bool {
	if n.isStopped() {
		return false
	}
	slow := n.Fresh == Stale && n.Failure != adminapi.NodePortClosed
	return n.Fresh == Fresh || slow
}

// absenceOf returns the reason why the console has no current status of a node.
func (s *Snapshot) absenceOf(n *Node) adminapi.Absence {
	switch {
	case n.State == StatePaused:
		return adminapi.NodePaused
	case n.State == StateStarting:
		return adminapi.NodeStarting
	case n.State == StateDown:
		return adminapi.NodeDown
	case s.lacksSession(n) && !n.Failure.IsRejection():
		return adminapi.NodeNoSession
	}
	return cmp.Or(n.Failure, adminapi.NodeSlow) // without a failure, the request is pending
}

// lacksSession reports whether ZooKeeper shows that the node has no session.
func (s *Snapshot) lacksSession(n *Node) bool {
	return s.Tree.Up() && n.Member == nil
}

// hasJustFailed reports whether a failover from a leader that does not respond has just begun. Events
// arrive before the polled statuses of the followers show their broken links.
func (s *Snapshot) hasJustFailed(leader string) bool {
	n := s.NodeByID(leader)
	if n == nil || n.isResponding() {
		return false
	}
	r := s.LastFailover()
	if r == nil || r.LeaderBefore != leader {
		return false
	}
	return !r.Served() && s.At.Sub(r.Fault) <= firstReceiptTimeout
}

// reportOf converts a node to the input of [health.Find]. The report has a status only if the node
// responds.
func (s *Snapshot) reportOf(n *Node) adminapi.NodeReport {
	report := adminapi.NodeReport{Node: n.ID, Unreachable: s.absenceOf(n), RequestFailure: n.Failure, Latency: n.Latency}
	if report.Unreachable.IsRequestFailure() {
		report.Error = n.Error
		report.Expired = n.Expired
	}
	if n.Process != nil && n.State == StateDown {
		report.Error = n.Process.Error
	}
	if n.State == StateStarting {
		report.Startup = n.Startup
	}
	if n.Member != nil && report.Startup == nil { // the znode of a starting node is that of an earlier process
		report.UnhealthyReason = n.Member.UnhealthyReason
		report.DiskFault = n.Member.DiskFault
	}
	if n.isResponding() {
		status := convertSymptomNames(n.Status, escape.ParseName)
		if s.hasJustFailed(status.Leader) {
			status.Link = nil // the status predates the failure, so the link is outdated
		}
		report.Status = &status
		if !s.Launched { // the nodes of a demo use the console's clock
			report.ClockOffset = n.clockOffset()
		}
	}
	return report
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
