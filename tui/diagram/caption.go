package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	rules "baton/repl/election"
	"baton/repl/quorum"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// Caption explains the current picture in at most h rows of f.W cells. The most important statements
// come first, and statements that do not fit are omitted.
func Caption(f page.Frame, h int) []string {
	s := f.Snap
	c := &caption{Frame: f, theme: f.Theme, snap: s, maxLines: h}
	anyResponded := slices.ContainsFunc(s.Nodes, func(n data.Node) bool { return !n.SeenAt.IsZero() })
	switch {
	case s.Tree.Foreign:
		c.add(style.Dim, "ActiveMQ cluster: only the election state is available; press 2.")
	case !anyResponded && slices.ContainsFunc(s.Nodes, func(n data.Node) bool { return n.Startup != nil }):
		c.add(style.Dim, "No node has reported an open store yet.")
		c.addNotes()
	case !anyResponded:
		c.add(style.Dim, "No node has responded yet.")
		c.addNotes()
	case s.Health == data.HealthUndetermined:
		c.add(style.Warn, "This console cannot tell whether clients are served. It shows the last known state.")
		c.addNotes()
	case s.Message() != nil:
		c.addMessageStep()
	case s.InIncident():
		return nil // an explanation would solve the exercise
	case s.AwaitsFirstLeader(): // the nodes' own advice is for an operator who starts them by hand
		c.add(style.Text, "The demo starts the nodes, and they elect their first leader.")
	default:
		c.addClusterState()
	}
	return c.lines
}

// addClusterState adds the statements about a cluster whose state is known, most important first.
func (c *caption) addClusterState() {
	c.addObstacle()
	for i := range c.snap.Nodes {
		c.addCatchUp(&c.snap.Nodes[i])
	}
	c.addTakeover()
	for i := range c.snap.Nodes {
		c.addTruncation(&c.snap.Nodes[i])
	}
	c.addDivergence()
	c.addNormalOperation()
	c.addNotes()
}

// captionDuration is how long the caption describes an event that has ended.
const captionDuration = 15 * time.Second

// caption collects up to maxLines lines.
type caption struct {
	page.Frame
	theme    style.Theme
	snap     *data.Snapshot
	maxLines int
	lines    []string
}

// add wraps a text and appends it to the caption, which has at most c.maxLines lines. A text that does not fit is
// truncated if the caption is empty, and omitted otherwise.
func (c *caption) add(role style.Role, text string) {
	if text == "" {
		return
	}
	lines := component.Paragraph(c.theme, role, " ", text, c.W-2)
	for i, line := range lines { // an error of a node can contain a word that is longer than a line
		lines[i] = component.Cut(line, c.W, c.theme.Glyphs.Ellipsis)
	}
	isFirst := len(c.lines) == 0
	if isFirst && c.maxLines > 0 && len(lines) > c.maxLines {
		lines = lines[:c.maxLines]
		last := c.maxLines - 1
		lines[last] = component.Cut(lines[last], c.W-2, "") + c.theme.Glyphs.Ellipsis
	}
	if len(c.lines)+len(lines) <= c.maxLines {
		c.lines = append(c.lines, lines...)
	}
}

// addObstacle explains why sends are not confirmed.
func (c *caption) addObstacle() {
	s := c.snap
	leader := s.LeaderNode()
	run := s.ActiveFailover()
	switch {
	case run != nil && !run.Served():
		c.addElection(run)
	case leader != nil && leader.State == data.StatePromoting:
		c.add(style.Text, c.describeWinner(leader.ID, s.Epoch))
	case leader == nil:
		c.add(style.Warn, cmp.Or(s.BlockingCondition(), "No leader serves clients."))
	case leader.Fresh != data.Fresh:
		c.add(style.Warn, "The leader "+leader.ID+" does not respond to this console.")
	case leader.State == data.StateNoQuorum:
		c.add(style.Bad, leader.ID+" cannot confirm sends.") // the worst problem gives the figures
	case leader.State == data.StateStalled, leader.State == data.StateHalted:
		c.add(style.Bad, leader.ID+": "+leader.Status.Reason)
	case s.ZooKeeperUnobserved() && !s.ConnectsToZooKeeper(): // the console has not tried to reach ZooKeeper
	case s.ZooKeeperUnobserved():
		c.add(style.Warn, "This console cannot reach ZooKeeper, but the nodes can.")
	case !s.ZooKeeperUp():
		c.add(style.Warn, leader.ID+" keeps serving, because messages do not pass through ZooKeeper.")
	}
}

// addElection states what a failover is waiting for. The new leader must not serve yet.
func (c *caption) addElection(run *failover.Run) {
	forecast := c.snap.CurrentForecast()
	isStarting := func(n data.Node) bool { return n.State == data.StateStarting }
	switch {
	case len(forecast.Candidates) > 0:
		c.add(style.Text, c.describePhase(run))
	case slices.ContainsFunc(c.snap.Nodes, isStarting):
		c.add(style.Text, "The election waits for the nodes that are starting.")
	case forecast.Recovery != "":
		c.add(style.Bad, "No node can serve clients. To recover, "+forecast.Recovery+".")
	case forecast.DisksLost: // an unmounted volume looks like a lost disk
		c.add(style.Bad, "No leader can be elected. If the data is lost, only a forced recovery helps.")
	default:
		c.add(style.Bad, "No node can serve clients.") // the worst problem gives the cause
	}
}

// describePhase returns what a failover is waiting for. The new leader must not serve yet.
func (c *caption) describePhase(r *failover.Run) string {
	old := cmp.Or(r.LeaderBefore, "the leader")
	byPhase := []string{
		"No follower has detected the failure of " + old + " yet.",
		fmt.Sprintf("The nodes elect a successor to %s. Each one votes with the length of its log.", old),
		"A quorum has voted. The node with the newest log wins.",
		c.describeWinner(r.LeaderAfter, r.Epoch),
	}
	return byPhase[min(r.Running(), len(byPhase)-1)]
}

// describeWinner states why a node that does not serve yet has won, and what it waits for.
func (c *caption) describeWinner(winner string, epoch uint64) string {
	won := winner + " has won"
	_, rule := data.Ballots(c.snap.Events, epoch)
	if rule == rules.RuleLongestLog {
		won += " with the longest log"
	}
	return won + ". It serves when a quorum has its log."
}

// addNotes adds a statement about each node whose role and state do not say everything.
func (c *caption) addNotes() {
	if c.snap.Health == data.HealthFailover { // the states change too quickly to be read
		return
	}
	for i := range c.snap.Nodes {
		n := &c.snap.Nodes[i]
		if note := c.noteOf(n); note != "" {
			c.add(style.Dim, n.ID+": "+note)
		}
	}
}

// noteOf returns what the state of a node omits, or "". A process that the user has stopped needs no
// explanation.
func (c *caption) noteOf(n *data.Node) string {
	isInjected := slices.ContainsFunc(c.snap.Faults, func(f data.Fault) bool { return f.Target == n.ID || f.Target == "" })
	switch {
	case n.Process.Stopped() && n.State == data.StateDown && !isInjected:
		return "the process has ended: " + cmp.Or(n.Process.Error, n.Process.Exit)
	case n.Process.Stopped():
		return n.Process.Error
	case n.Drill != nil:
		return "killed on request; starts again by itself"
	case n.State == data.StateStarting && (n.Failure == adminapi.NodePortClosed || n.Startup != nil):
		return ""
	case n.Fresh != data.Fresh && n.State.Follows(): // its problem has the error
		return ""
	case n.Fresh != data.Fresh:
		return n.Error
	case n.State == data.StateStaleLeader && n.Status.Sync == quorum.LocalDisk.String():
		return "replaced by a newer leader; the sends that it still confirms are lost"
	case n.State == data.StateStaleLeader:
		return "replaced by a newer leader; cannot confirm sends"
	case n.State == data.StateStaleFollower:
		return "still follows " + n.Status.Leader + ", because it cannot learn of the newer leader"
	case n.State.Leads(): // addObstacle states the reason
		return ""
	case n.Status.Reason != "":
		return n.Status.Reason
	case n.Status.Role == adminapi.RoleLearner:
		return "copies the log; not yet part of the quorum"
	}
	return ""
}

// addCatchUp describes a node that copies missed records, or that has recently done so.
func (c *caption) addCatchUp(n *data.Node) {
	if !n.State.Follows() {
		return
	}
	c.addCopying(n)
	c.addRejoin(n)
}

// recentEvent returns the newest event of a kind about node n, or nil. It ignores events that are older than
// captionDuration or that precede the node's last start.
func (c *caption) recentEvent(n *data.Node, kind string) *adminapi.Event {
	return c.eventWithin(captionDuration, n, kind)
}

// eventWithin is like recentEvent, for events of at most the given age.
func (c *caption) eventWithin(maxAge time.Duration, n *data.Node, kind string) *adminapi.Event {
	return newestEvent(c.snap, maxAge, func(e *adminapi.Event) bool {
		if e.Kind != kind || e.At.Before(n.Status.StartedAt) {
			return false
		}
		subject := cmp.Or(e.Fields["follower"], e.Node) // the reporting node, unless the event names a follower
		return subject == n.ID
	})
}

// addTruncation describes a follower that has recently truncated its log.
func (c *caption) addTruncation(n *data.Node) {
	e := c.recentEvent(n, adminapi.KindTruncated)
	if e == nil || !n.State.Follows() {
		return
	}
	from, to := data.EventRange(e)
	if from == 0 || to <= from { // a node with a full disk deletes its whole log, which has no divergent tail
		return
	}
	size := component.Bytes(float64(to - from))
	c.add(style.Text, fmt.Sprintf("%s removed %s of %s.", n.ID, size, c.describeTail()))
}

// describeTail names the records of a divergent tail. With a weak sync mode, they may have been committed.
func (c *caption) describeTail() string {
	if c.snap.SyncMode().Durable() {
		return "records that were never committed"
	}
	return "records that the leader lacks"
}

// addRejoin describes a follower that has recently caught up with the current leader.
func (c *caption) addRejoin(n *data.Node) {
	if n.State != data.StateInSync || c.snap.Leader == "" {
		return
	}
	maxAge := captionDuration
	if c.recentEvent(n, adminapi.KindInSync) != nil {
		maxAge = time.Minute // the event of a catch-up marks its start
	}
	e := c.eventWithin(maxAge, n, adminapi.KindCatchUp)
	if e == nil || e.Epoch != c.snap.Epoch {
		return
	}
	if c.eventWithin(maxAge, n, adminapi.KindSnapshotFinished) != nil {
		return // the size of a snapshot is unknown
	}

	// A few missed records are worth a statement only after a restart.
	r := c.snap.LastFailover()
	restarted := r != nil && n.Status.StartedAt.After(r.Fault)
	from, to := data.EventRange(e)
	if restarted || to-from > page.LagFloor {
		size := component.Bytes(float64(to - from))
		c.add(style.Text, fmt.Sprintf("%s rejoined as a follower, copied the %s that it missed, and is in sync.", n.ID, size))
	}
}

// addCopying explains a catch-up. The lane of the node shows the progress, and its problem has the remaining time.
func (c *caption) addCopying(n *data.Node) {
	f := n.Follower
	if f == nil || f.CatchUp == nil || f.CatchUp.To <= f.CatchUp.From || c.snap.DiskFaultOf(n) != "" {
		return
	}
	text := n.ID + " copies what it missed from " + c.snap.Leader + "."
	limited := slices.ContainsFunc(c.snap.Links, func(l data.Link) bool { return l.CatchUp && l.From == n.ID })
	if limited {
		text += " The demo slows this down."
	}
	c.add(style.Text, text)
}

// addTakeover explains the result of the last failover while it is recent, or its old leader is missing.
func (c *caption) addTakeover() {
	o := c.snap.LastOutage()
	leader := c.snap.LeaderNode()
	if o == nil || !o.HasElection() || leader == nil {
		return
	}
	if o.LeaderAfter != leader.ID || o.Epoch != c.snap.Epoch || leader.State == data.StatePromoting {
		return
	}
	recent := c.snap.At.Sub(o.End()) <= captionDuration
	old := c.snap.NodeByID(o.LeaderBefore)
	oldIsMissing := old != nil && !old.State.Follows() && old.ID != o.LeaderAfter
	if !recent && !oldIsMissing {
		return
	}
	_, rule := data.Ballots(c.snap.Events, o.Epoch)
	when := ""
	if !recent {
		when = "At " + component.FormatTime(c.snap.At, o.End()) + ", "
	}
	linesBefore := len(c.lines)
	c.add(style.Text, when+describeTakeover(o, rule))
	if len(c.lines) == linesBefore { // the reason does not fit
		c.add(style.Text, when+describeTakeover(o, ""))
	}
}

// describeTakeover states who leads after a finished failover. The timeline states the outage.
// Unless the election rule is empty, it also states why that node won.
func describeTakeover(o *failover.Outage, rule rules.Rule) string {
	text := fmt.Sprintf("%s took over from %s.", o.LeaderAfter, cmp.Or(o.LeaderBefore, "the old leader"))
	if o.LeaderAfter == o.LeaderBefore {
		text = o.LeaderAfter + " leads again."
	}
	switch {
	case rule == rules.RuleLongestLog:
		text += " It won because it had the longest log."
	case rule == rules.RuleJoinOrder:
		text += " The newest log wins. Of the nodes that had it, " + o.LeaderAfter + " had joined first."
	case rule != "":
		text += " It won because " + rule.Explain() + "."
	}
	return text
}

// addDivergence explains the divergent tails that nodes have not cut off yet.
func (c *caption) addDivergence() {
	var ids []string
	for i := range c.snap.Nodes {
		if c.snap.Nodes[i].Log.Diverges() {
			ids = append(ids, c.snap.Nodes[i].ID)
		}
	}
	switch {
	case len(ids) == 1:
		c.add(style.Warn, ids[0]+" has "+c.describeTail()+". It removes them when it rejoins.")
	case len(ids) > 1:
		c.add(style.Warn, strings.Join(ids, ", ")+" have "+c.describeTail()+". Each removes them when it rejoins.")
	}
}

// addNormalOperation states the roles and when a send is confirmed, unless there is another statement or a problem.
func (c *caption) addNormalOperation() {
	leader := c.snap.LeaderNode()
	q := c.snap.Quorum
	if len(c.lines) > 0 || len(c.snap.Problems) > 0 || leader == nil {
		return
	}
	run := c.snap.LastFailover()
	if run != nil && run.Served() && run.Epoch > c.snap.Epoch {
		return // the statuses are older than the failover, and the leader has been replaced
	}
	if q.Replicas == 1 {
		c.add(style.Text, leader.ID+" is the only node. It confirms a send when it has stored the message.")
		return
	}
	c.add(style.Text, leader.ID+" is the leader (master). The followers (slaves) refuse clients.")
	mode := c.snap.SyncMode()
	required := fmt.Sprintf("%d of the %d nodes", 1+mode.Followers(q.Replicas), q.Replicas)
	if mode.Durable() {
		c.add(style.Text, "A send is confirmed when "+required+" have stored it.")
	} else {
		c.add(style.Text, "With the sync mode "+mode.String()+", a send waits for "+required+".")
	}
}
