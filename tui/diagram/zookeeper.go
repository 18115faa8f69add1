package diagram

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"baton/demo/runreport"
	rules "baton/repl/election"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// session is the state of a node's ZooKeeper session.
type session uint8

const (
	sessionNone session = iota // ZooKeeper has no znode for the node, or the session is unknown
	sessionLost                // the node cannot reach ZooKeeper, or has failed and its session has not expired yet
	sessionActive
)

// sessionOf returns the state of a node's ZooKeeper session.
func sessionOf(s *data.Snapshot, n *data.Node) session {
	switch {
	case n.NoSession:
		return sessionLost
	case n.Member == nil || s.ZooKeeperUnobserved():
		return sessionNone
	case !s.ZooKeeperUp() || n.State == data.StateDown || n.State == data.StatePaused:
		return sessionLost
	}
	return sessionActive
}

// election holds the votes for the newest epoch in ZooKeeper.
type election struct {
	ballots []runreport.Ballot
	rule    rules.Rule // empty until a node has won, and if the event is no longer available
}

func latestElection(s *data.Snapshot) election {
	ballots, rule := data.Ballots(s.Events, s.Tree.Epoch)
	return election{ballots, rule}
}

// ballotOf returns the ballot of a node, or nil if the node has not voted.
func (e election) ballotOf(node string) *runreport.Ballot {
	if i := slices.IndexFunc(e.ballots, func(b runreport.Ballot) bool { return b.Node == node }); i >= 0 {
		return &e.ballots[i]
	}
	return nil
}

// logEnd returns the epoch of the last record and the end position that a ballot reports.
// The slice has these two elements, so that [slices.Compare] orders logs as an election does.
func logEnd(b runreport.Ballot) []uint64 {
	epoch, _ := strconv.ParseUint(b.LastEpoch, 10, 64)
	position, _ := strconv.ParseUint(b.Position, 10, 64)
	return []uint64{epoch, position}
}

// winnerTexts summarizes each election rule in at most 13 cells.
var winnerTexts = map[rules.Rule]string{
	rules.RuleOnlyCandidate: "only choice",
	rules.RuleNewestEpoch:   "newest epoch",
	rules.RuleLongestLog:    "longest log",
	rules.RuleTransfer:      "by transfer",
	rules.RuleWeight:        "top weight",
	rules.RuleJoinOrder:     "joined first",
	rules.RuleSitOut:        "other stalled",
}

// compare describes the log of a ballot relative to the newest log in the election, in at most w cells.
func (e election) compare(b runreport.Ballot, w int) string {
	decided := e.rule != ""
	if b.Won && decided {
		return winnerTexts[e.rule]
	}
	var bestOther []uint64
	for _, other := range e.ballots {
		if other.Node != b.Node && slices.Compare(logEnd(other), bestOther) > 0 {
			bestOther = logEnd(other)
		}
	}
	own := logEnd(b)
	order := slices.Compare(own, bestOther)
	switch {
	case bestOther == nil:
		return ""
	case order > 0 && e.rule == rules.RuleSitOut:
		return "sat out"
	case order > 0 && decided, order == 0 && e.rule == rules.RuleLongestLog:
		return "voted too late" // this ballot would have changed the winner or the rule
	case order == 0:
		return "had equal log"
	case order > 0:
		return "had longest log"
	case own[0] < bestOther[0]: // compare the epochs
		return "had older log"
	}
	bytesBehind := bestOther[1] - own[1]
	less := component.Bytes(float64(bytesBehind)) + " less"
	return component.Fit(w, "had "+less, less)
}

// zooKeeperBox draws the election state in h rows. The text for each node is in the rows of that node.
func (d *drawing) zooKeeperBox(h int) []string {
	tree := &d.s.Tree
	box := component.Box{
		Title: d.t.Paint(style.Strong, "zookeeper"),
		Focus: d.focus.ZooKeeper,
	}
	neverRead := tree.At.IsZero() && tree.Error == ""
	switch {
	case neverRead, d.s.ZooKeeperUnobserved():
		box.Title += " " + d.t.Paint(style.Warn, d.t.Glyphs.Unknown)
	case !d.s.ZooKeeperUp():
		box.Title += " " + d.t.Paint(style.Bad, d.t.Glyphs.Down)
		box.Footer = d.t.Paint(style.Bad, "down")
		box.Alarm = style.Bad
	case tree.Phase == string(rules.PhaseSealing):
		box.Alarm = style.Accent
	}
	box.Footer = cmp.Or(box.Footer, d.serverCount())
	lines := make([]string, h)
	if d.margin > 1 {
		lines[0] = " " + d.describeElection()
	}
	for i := range d.shown {
		vote, detail := d.describeMember(&d.s.Nodes[i])
		y := d.margin - 1 + i*d.pitch + d.mainRow()
		if d.pitch == 1 {
			lines[y] = " " + cmp.Or(detail, vote)
			continue
		}
		lines[y] = " " + vote
		lines[y+1] = " " + detail
	}
	return box.Render(d.t, lines, d.zooKeeper, h)
}

// describeElection returns the heading of the votes, or "" if ZooKeeper shows no election.
func (d *drawing) describeElection() string {
	tree := &d.s.Tree
	if tree.Epoch == 0 || !d.s.ZooKeeperUp() {
		return ""
	}
	role := style.Dim
	if tree.Phase == string(rules.PhaseSealing) {
		role = style.Accent
	}
	long := fmt.Sprintf("election, epoch %d", tree.Epoch)
	return d.t.Paint(role, component.Fit(d.zooKeeper-4, long, fmt.Sprintf("vote, epoch %d", tree.Epoch), "election"))
}

// describeMember returns two rows about a node's session and its vote in the newest election.
func (d *drawing) describeMember(n *data.Node) (vote, detail string) {
	tree := &d.s.Tree
	m := n.Member
	session := sessionOf(d.s, n)
	switch {
	case !d.s.ZooKeeperUp():
		return d.t.Paint(style.Dim, "unknown"), ""
	case session == sessionLost && m != nil:
		return d.t.Paint(style.Warn, "disconnected"), d.t.Paint(style.Warn, "not yet expired")
	case session != sessionActive:
		return d.t.Paint(style.Warn, "no session"), ""
	}

	width := d.zooKeeper - 3
	ballot := d.election.ballotOf(n.ID)
	if ballot != nil {
		detail = d.election.compare(*ballot, width)
	}
	tie := d.election.rule == rules.RuleJoinOrder || d.election.rule == rules.RuleWeight
	wonTie := tie && tree.Leader == n.ID
	if wonTie && detail != "" && d.pitch > 1 {
		detail = component.Fit(width, "tie: "+detail, detail)
	}

	sealing := tree.Phase == string(rules.PhaseSealing)
	elected := tree.Leader == n.ID && !sealing
	voted := ballot != nil || m.Sealed == tree.Epoch
	suspectsLeader := m.Suspect > 0 && m.Sealed <= m.Suspect // sealing a newer epoch supersedes the suspicion
	switch {
	case elected && d.pitch == 1:
		return d.t.Paint(style.Good, d.t.Glyphs.Vote+" "+cmp.Or(detail, "elected")), ""
	case elected:
		return d.t.Paint(style.Good, d.t.Glyphs.Vote+" elected"), d.t.Paint(style.Good, detail)
	case suspectsLeader:
		return d.t.Paint(style.Warn, "suspects leader"), ""
	case sealing && voted:
		return d.t.Paint(style.Accent, "voted"), detail
	case ballot != nil:
		return d.t.Paint(style.Dim, cmp.Or(detail, "voted")), ""
	}
	return d.t.Paint(style.Dim, "has a session"), ""
}

// serverCount returns the serving and the known ZooKeeper servers, as in "2/3 servers". It returns "" for a
// single server.
func (d *drawing) serverCount() string {
	ensemble := d.s.Ensemble
	if ensemble.Servers < 2 {
		return ""
	}
	role := style.Dim
	if ensemble.Serving < ensemble.Servers {
		role = style.Warn
	}
	return d.t.Paint(role, fmt.Sprintf("%d/%d servers", ensemble.Serving, ensemble.Servers))
}
