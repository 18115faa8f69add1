// Package diagramtest checks that the drawn diagram of a snapshot agrees with the rules of replication.
package diagramtest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/repl/quorum"
	"baton/tui/data"
	"baton/tui/diagram"
	"baton/tui/page"
	"baton/tui/style"
)

// Check draws a derived snapshot at two widths, and reads the pictures as a user would. It returns an error, which
// includes the picture, for the first contradiction that it finds.
func Check(s *data.Snapshot) error {
	for _, width := range []int{80, 200} {
		f := page.Frame{Snap: s, Now: s.At, Theme: style.New(style.Plain, false, false), W: width}
		p := picture{snap: s, rows: diagram.Render(f, 2*margin+rowsPerNode*len(s.Nodes), "")}
		p.caption = strings.Join(diagram.Caption(f, 5), "\n")
		contradiction := cmp.Or(p.checkQuorum(), p.checkLogs(), p.checkVotes(), p.checkLeader())
		if contradiction != "" {
			return fmt.Errorf("%s:\n%s\n%s", contradiction, strings.Join(p.rows, "\n"), p.caption)
		}
	}
	return nil
}

// Rows of the picture that Check draws.
const (
	margin      = 2 // above the nodes, and also below them
	rowsPerNode = 2
)

// picture is a drawn diagram with its caption. Each check returns a contradiction, or "".
type picture struct {
	snap    *data.Snapshot
	rows    []string
	caption string
}

// logRow returns the first row of node i, which has its role and its log.
func (p picture) logRow(i int) string { return p.rows[margin+rowsPerNode*i] }

// nodeText returns both rows of node i.
func (p picture) nodeText(i int) string { return p.logRow(i) + p.rows[margin+rowsPerNode*i+1] }

// hasAction reports whether the user has run an action with a property.
func (p picture) hasAction(has func(fault.Verb) bool) bool {
	return slices.ContainsFunc(p.snap.Events, func(e adminapi.Event) bool {
		verb, _ := fault.FindVerb(e.Fields[data.FieldAction])
		return has(verb)
	})
}

// checkQuorum checks that each confirmed cell is on a quorum of the disks.
func (p picture) checkQuorum() string {
	otherMode := func(n data.Node) bool { return n.Status.Sync != "" && n.Status.Sync != quorum.QuorumDisk.String() }
	dataDestroyed := p.hasAction(func(v fault.Verb) bool { return v.LosesSynced })
	if dataDestroyed || slices.ContainsFunc(p.snap.Nodes, otherMode) {
		return ""
	}
	for x, mark := range []rune(p.rows[len(p.rows)-margin]) {
		if mark != '✓' {
			continue
		}
		disks := 0
		for i := range p.snap.Nodes {
			row := p.logRow(i)
			if []rune(row)[x] == '■' || strings.Contains(row, "position unknown") {
				disks++
			}
		}
		if disks < p.snap.Quorum.Size {
			return fmt.Sprintf("a confirmed cell is on %d disks", disks)
		}
	}
	return ""
}

var logWithGap = regexp.MustCompile(`[·□].*■|·.*□`)

// checkLogs checks that no log has a gap, and that a crash has removed no write.
func (p picture) checkLogs() string {
	powerLost := p.hasAction(func(v fault.Verb) bool { return v.LosesUnsynced })
	for i := range p.snap.Nodes {
		row := p.logRow(i)
		switch {
		case logWithGap.MatchString(row):
			return "a log has a gap"
		case strings.Contains(row, "DOWN") && strings.Contains(row, "□") && !powerLost:
			return "a node that is down has writes in memory"
		}
	}
	return ""
}

// checkVotes checks that the words in the ZooKeeper box agree with the cells. A log that ends before the first cell
// has no cells to compare.
func (p picture) checkVotes() string {
	lengths := func(words string) (cells []int) {
		for i := range p.snap.Nodes {
			if strings.Contains(p.nodeText(i), words) {
				row := p.logRow(i)
				cells = append(cells, strings.Count(row, "■")+strings.Count(row, "□")+strings.Count(row, " x "))
			}
		}
		return cells
	}
	equal := lengths("equal log")
	if len(slices.Compact(slices.Clone(equal))) > 1 {
		return "equal logs have different lengths"
	}
	for _, longer := range slices.Concat(lengths("longest log"), equal) {
		for _, shorter := range lengths("shorter log") {
			if shorter >= longer && shorter > 0 {
				return "a shorter log is not drawn shorter"
			}
		}
	}
	return ""
}

// checkLeader checks that the caption and the ZooKeeper box name only a node that is drawn as a leader.
func (p picture) checkLeader() string {
	for i, n := range p.snap.Nodes {
		named := strings.Contains(p.caption, n.ID+" leads") || strings.Contains(p.logRow(i), "▲ leads")
		if named && !strings.Contains(p.logRow(i), "LEADER") {
			return n.ID + " leads, but is not drawn as the leader"
		}
	}
	return ""
}
