package diagram

import (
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

func sessionOf(s *data.Snapshot, n *data.Node) session {
	switch {
	case s.ZooKeeperUnobserved() && !n.NoSession:
		return sessionNone
	case n.NoSession, n.Member != nil && (!s.ZooKeeperUp() || n.State == data.StateDown || n.State == data.StatePaused):
		return sessionLost
	case n.Member == nil:
		return sessionNone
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
func logEnd(b runreport.Ballot) []uint64 {
	epoch, _ := strconv.ParseUint(b.LastEpoch, 10, 64)
	position, _ := strconv.ParseUint(b.Position, 10, 64)
	return []uint64{epoch, position}
}

// winnerTexts summarizes each election rule in at most 17 cells.
var winnerTexts = map[rules.Rule]string{
	rules.RuleOnlyCandidate: "only candidate", rules.RuleNewestEpoch: "had newest log", rules.RuleLongestLog: "had longest log",
	rules.RuleTransfer: "chosen by leader", rules.RuleWeight: "tie: top weight", rules.RuleJoinOrder: "tie: joined first",
	rules.RuleSitOut: "old one sat out",
}

// compare describes the log of a ballot relative to the newest log in the election.
func (e election) compare(b runreport.Ballot) string {
	if b.Won && e.rule != "" {
		return winnerTexts[e.rule]
	}
	own := logEnd(b)
	others := slices.DeleteFunc(slices.Clone(e.ballots), func(o runreport.Ballot) bool { return o.Node == b.Node })
	if len(others) == 0 {
		return ""
	}
	best := logEnd(slices.MaxFunc(others, func(a, b runreport.Ballot) int { return slices.Compare(logEnd(a), logEnd(b)) }))
	switch order := slices.Compare(own, best); {
	case order == 0:
		return "had equal log"
	case order > 0:
		return "had longest log"
	case own[0] < best[0]:
		return "had older log"
	}
	return "had " + component.Bytes(float64(best[1]-own[1])) + " less"
}

// zooKeeperBox draws the election state in h rows. The text for each node starts in the row of its
// session line.
func (d *drawing) zooKeeperBox(h int) []string {
	tree := &d.s.Tree
	box := component.Box{Title: d.t.Paint(style.Strong, "zookeeper") + " " + d.t.Paint(style.Good, d.t.Glyphs.Leader), Focus: d.focus.ZooKeeper}
	switch {
	case tree.At.IsZero() && tree.Error == "", d.s.ZooKeeperUnobserved():
		box.Title = d.t.Paint(style.Strong, "zookeeper") + " " + d.t.Paint(style.Warn, d.t.Glyphs.Unknown)
	case !d.s.ZooKeeperUp():
		box.Title = d.t.Paint(style.Strong, "zookeeper") + " " + d.t.Paint(style.Bad, d.t.Glyphs.Down)
		box.Footer, box.Alarm = d.t.Paint(style.Bad, "down"), style.Bad
	case tree.Phase == string(rules.PhaseSealing):
		box.Footer, box.Alarm = d.t.Paint(style.Accent, fmt.Sprintf("vote: epoch %d", tree.Epoch)), style.Accent
	case tree.Epoch > 0:
		box.Footer = fmt.Sprintf("epoch %d", tree.Epoch)
	}
	box.Title += d.serverCount()
	lines := make([]string, d.shown*d.pitch+2)
	for i := range d.shown {
		n := &d.s.Nodes[i]
		vote, detail := d.describeMember(n)
		y := i*d.pitch + d.sessionRow()
		lines[y] = component.Fit(box.Inner(d.zooKeeper), " "+d.t.Paint(style.Strong, d.shortID(n.ID))+" "+vote, " "+vote)
		if d.pitch > 1 {
			lines[y+1] = "  " + detail
		}
	}
	return box.Render(d.t, lines, d.zooKeeper, h)
}

// describeMember returns two rows about a node's session and its vote in the newest election.
func (d *drawing) describeMember(n *data.Node) (vote, detail string) {
	tree, m := &d.s.Tree, n.Member
	switch state := sessionOf(d.s, n); {
	case !d.s.ZooKeeperUp():
		return d.t.Paint(style.Dim, "unknown"), ""
	case state == sessionLost && m != nil:
		return d.t.Paint(style.Warn, "disconnected"), d.t.Paint(style.Dim, "session expiring")
	case state != sessionActive:
		return d.t.Paint(style.Dim, "has no session"), ""
	}
	ballot := d.election.ballotOf(n.ID)
	if ballot != nil && tree.Epoch > 1 { // all logs are empty in the first election
		detail = d.election.compare(*ballot)
	}
	switch {
	case tree.Leader == n.ID && tree.Phase != string(rules.PhaseSealing):
		return d.t.Paint(style.Good, d.t.Glyphs.Vote+" elected"), d.t.Paint(style.Good, detail)
	case m.Suspect > 0 && m.Sealed <= m.Suspect:
		return d.t.Paint(style.Warn, "suspects leader"), ""
	case ballot != nil || tree.Phase == string(rules.PhaseSealing) && m.Sealed == tree.Epoch:
		return d.t.Paint(style.Accent, "voted"), detail
	}
	return "has a session", ""
}

// serverCount returns the serving and the known ZooKeeper servers, as in " 2/3". It returns "" for a
// single server.
func (d *drawing) serverCount() string {
	e := d.s.Ensemble
	if e.Servers < 2 {
		return ""
	}
	role := style.Good
	if e.Serving < e.Servers {
		role = style.Warn
	}
	return " " + d.t.Paint(role, fmt.Sprintf("%d/%d", e.Serving, e.Servers))
}
