package diagram

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"baton/cmd/batontest"
	"baton/demo/runreport"
	"baton/node/adminapi"
	rules "baton/repl/election"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
	"baton/tui/tuitest"

	"github.com/stretchr/testify/require"
)

func frameOf(s *data.Snapshot, w int) page.Frame {
	s.Derive()
	return page.Frame{Snap: s, Now: s.At, Theme: style.New(style.Plain, false, false), W: w}
}

// picture returns the compact diagram: two rows of titles, two rows per node, and two rows about the commit.
func picture(s *data.Snapshot) []string { return Render(frameOf(s, 80), 10, Focus{}) }

// rowOf returns the first row of node i in a picture.
func rowOf(rows []string, i int) string { return rows[2+2*i] }

// logOfNode returns the history and the cells of node i in a picture, without blanks.
func logOfNode(rows []string, i int) string {
	g := newGeometry(frameOf(tuitest.Healthy(), 80), len(rows))
	return strings.ReplaceAll(string([]rune(rowOf(rows, i))[g.logLeft():g.zooKeeperLeft()]), " ", "")
}

// filled returns the number of cells in a log that show records.
func filled(log string) int { return strings.Count(log, "■") + strings.Count(log, "□") }

func captionOf(s *data.Snapshot) string { return strings.Join(Caption(frameOf(s, 140), 3), "\n") }

func TestQuorumConfirmsWrite(t *testing.T) {
	s := tuitest.Healthy()
	leader := &s.Nodes[0].Status
	follower := &leader.Followers[0]
	ends := func() (out []string) { // the last confirmed cell and the waiting cells of each log
		for i := range s.Nodes {
			confirmed, waiting, _ := strings.Cut(logOfNode(picture(s), i), "╎")
			cells := []rune(confirmed)
			out = append(out, string(cells[len(cells)-1])+"╎"+waiting)
		}
		return out
	}
	require.Equal(t, []string{"■╎", "■╎", "■╎"}, ends())
	leader.Positions.Append += 100
	require.Equal(t, []string{"■╎□", "■╎", "■╎"}, ends(), "the leader has written the record")
	leader.Positions.Flush += 100
	follower.Received += 100
	require.Equal(t, []string{"■╎■", "■╎□", "■╎"}, ends(), "the record is on one disk")
	follower.Flushed += 100
	leader.Positions.Commit += 100
	require.Equal(t, []string{"■╎", "■╎", "·╎"}, ends(), "the record is on two disks")
	require.Contains(t, picture(s)[8], "✓ ✓╎")
	require.Contains(t, picture(s)[9], "confirmed: on 2 of 3 disks")
}

func TestRuleFollowsTheSyncMode(t *testing.T) {
	s := tuitest.Healthy()
	for _, mode := range []string{"quorum_mem", "local_disk", "local_disk,remote_mem"} {
		s.Nodes[0].Status.Sync = mode
		require.NotContains(t, picture(s)[9], "disks")
	}
}

// Writes in flight change only the cells near the commit line.
func TestHealthyClusterLooksStill(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	withoutCells := strings.NewReplacer("■", " ", "□", " ", "·", " ")
	want := withoutCells.Replace(strings.Join(picture(tuitest.Healthy()), "\n"))
	for range 100 {
		s := tuitest.Healthy()
		leader := &s.Nodes[0].Status
		commit := leader.Positions.Commit
		leader.Positions.Append += rng.Uint64N(2000)
		leader.Positions.Flush += rng.Uint64N(leader.Positions.Append - commit + 1)
		for i := range leader.Followers {
			f := &leader.Followers[i]
			f.Flushed -= rng.Uint64N(2000) * uint64(i)
			f.Received = f.Flushed + rng.Uint64N(leader.Positions.Append-f.Flushed+1)
			f.LagBytes = new(leader.Positions.Append - f.Received)
		}
		require.Equal(t, want, withoutCells.Replace(strings.Join(picture(s), "\n")))
	}
}

func TestEachEpochIsLabeledOnce(t *testing.T) {
	rows := Render(frameOf(tuitest.FailedOver(), 140), 16, Focus{})
	require.Regexp(t, `epoch 6[ ─]+epoch 7[ ─]+epoch 8[ ─]+│`, rows[1])
}

func TestBrokenLinkIsDrawnBroken(t *testing.T) {
	s := tuitest.Attached()
	require.NotContains(t, strings.Join(picture(s), "\n"), "✗")
	s.Nodes[0].Status.Followers[1].Connected = false
	rows := picture(s)
	require.Contains(t, rowOf(rows, 1), "◀─")
	require.Contains(t, rowOf(rows, 2), "✗╌")
}

func TestLongestLogWinsByOneByte(t *testing.T) {
	s := tuitest.Failover()
	s.Tree.Members[0].Position++
	for i, m := range s.Tree.Members {
		s.Events = append(s.Events, adminapi.Event{
			At:     s.At,
			Node:   m.Node,
			Kind:   adminapi.KindSealed,
			Epoch:  8,
			Fields: map[string]string{"position": fmt.Sprint(m.Position), "last_epoch": "7"},
		})
		require.Equal(t, s.Nodes[i+1].ID, m.Node)
	}
	rows := picture(s)
	require.Greater(t, filled(logOfNode(rows, 1)), filled(logOfNode(rows, 2)))
	require.Equal(t, filled(logOfNode(rows, 1)), filled(logOfNode(rows, 0)),
		"the old leader wrote every record, although its last status is older")
	require.Contains(t, logOfNode(rows, 0), "□", "the old leader did not report a flush of the last record")
	require.Contains(t, rows[5], "longest log")
	require.Contains(t, rowOf(rows, 2), "had 1 B less")
}

func TestLateVoterDoesNotContradictTheWinner(t *testing.T) {
	e := election{
		ballots: []runreport.Ballot{
			{Node: "n1", LastEpoch: 1, Position: 200, Won: true},
			{Node: "n2", LastEpoch: 1, Position: 100},
			{Node: "n3", LastEpoch: 1, Position: 300},
		},
		rule: rules.RuleLongestLog,
	}
	require.Equal(t, "voted too late", e.compare(e.ballots[2], 15))
}

func TestDivergentTailIsMarkedAndCutOff(t *testing.T) {
	s := tuitest.Partitioned()
	rows := picture(s)
	require.Regexp(t, "■xx·+╎", logOfNode(rows, 0))
	require.NotContains(t, logOfNode(rows, 1)+logOfNode(rows, 2), "x")

	st := &s.Nodes[0].Status
	end := st.Positions.Append
	st.Role = adminapi.RoleFollower
	st.State = adminapi.StateCatchingUp
	st.Epoch = 8
	st.Positions.Append = end - 900
	s.Events = append(s.Events, adminapi.Event{
		At:     s.At,
		Node:   "n1",
		Kind:   adminapi.KindTruncated,
		Fields: map[string]string{"from": fmt.Sprint(end - 900), "to": fmt.Sprint(end)},
	})
	require.Contains(t, logOfNode(picture(s), 0), "x", "the tail stays visible for a moment")
	s.At = s.At.Add(cutDuration + time.Second)
	require.NotContains(t, logOfNode(picture(s), 0), "x")
	require.Contains(t, captionOf(s), "n1 cut off a divergent tail of 900 B")
}

func TestLogGrowsBackDuringCatchUp(t *testing.T) {
	var lengths []int
	for percent := uint64(0); percent <= 100; percent += 25 {
		s := tuitest.CatchingUp()
		f := &s.Nodes[0].Status.Followers[1]
		f.CatchUp.From = f.CatchUp.To - 800_000
		f.Received = f.CatchUp.From + (f.CatchUp.To-f.CatchUp.From)*percent/100
		f.CatchUp.Done = f.Received
		lengths = append(lengths, filled(logOfNode(picture(s), 2)))
		require.Regexp(t, fmt.Sprintf(`▏ +%d%%`, percent), captionOf(s))
	}
	require.IsIncreasing(t, lengths)
}

func TestShortCatchUpIsExplainedOnlyAfterRestart(t *testing.T) {
	s := tuitest.FailedOver()
	s.Events = append(s.Events, adminapi.Event{
		At:     s.At,
		Node:   "n2",
		Epoch:  8,
		Kind:   adminapi.KindCatchUp,
		Fields: map[string]string{"follower": "n3", "from": "100", "to": "1000"},
	})
	require.NotContains(t, captionOf(s), "rejoined", "n3 only connected to the new leader")
	s.Nodes[2].Status.StartedAt = s.At
	require.Contains(t, captionOf(s), "n3 rejoined as a follower, copied the 900 B")
	s.Events = append(s.Events, adminapi.Event{At: s.At, Node: "n3", Kind: adminapi.KindSnapshotFinished})
	require.NotContains(t, captionOf(s), "900 B", "n3 has also copied a snapshot")
}

func TestUnknownPositionIsNotAnEmptyLog(t *testing.T) {
	s := tuitest.FailedOver()
	s.Nodes[0] = data.Node{ID: "n1"}
	require.Contains(t, logOfNode(picture(s), 0), "positionunknown")
}

func TestErrorIsShownAlthoughNoLogIsKnown(t *testing.T) {
	s := tuitest.Starting()
	s.Nodes[0].Error = "invalid credentials"
	require.Contains(t, strings.Join(Render(frameOf(s, 140), 16, Focus{}), "\n"), "invalid credentials")
}

func TestClientsAreAtTheLeader(t *testing.T) {
	require.Regexp(t, "5 producers ─▶ ● n1", rowOf(picture(tuitest.Healthy()), 0))
	require.Regexp(t, "producers ╌✗", strings.Join(picture(tuitest.Failover()), "\n"))
	require.Regexp(t, "5 producers ─▶ ● n2", rowOf(picture(tuitest.FailedOver()), 1))
}

func TestSilentPredecessorIsNotDrawnAsLeader(t *testing.T) {
	s := tuitest.FailedOver()
	s.Processes, s.Nodes[0].Fresh, s.Nodes[0].Failure = nil, data.Stale, adminapi.NodePortClosed // attached: no exit status is known
	rows := strings.Join(picture(s), "\n")
	require.Equal(t, 1, strings.Count(rows, "LEADER"), rows)
	require.Equal(t, 1, strings.Count(rows, "producer"), rows)
}

func TestReplacedLeaderIsNotDescribedAsLeading(t *testing.T) {
	s := tuitest.Attached() // the statuses are older than the events of the failover
	s.Failovers = tuitest.FailedOver().Failovers
	require.NotContains(t, captionOf(s), "n1 leads")
}

func TestEveryStateFitsAtEverySize(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for _, state := range tuitest.States() {
		if state.Name == "unsanitized" {
			continue
		}
		for range 40 {
			f := frameOf(state.Snap, 40+rng.IntN(200))
			h := rng.IntN(45)
			f.Theme = style.New(style.Level(rng.IntN(3)), false, rng.IntN(2) == 0)
			rows := Render(f, h, Focus{})
			require.Len(t, rows, h)
			for _, row := range append(rows, Caption(f, 3)...) {
				require.LessOrEqual(t, component.Width(row), f.W, "%s at %dx%d: %s", state.Name, f.W, h, row)
			}
			text := component.Finalize(f.Theme, rows, f.W, h)
			if f.Theme.ASCII {
				require.False(t, strings.ContainsFunc(text, func(r rune) bool { return r > 127 }), text)
			}
		}
	}
}

func TestLongerLogHasMoreCells(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for range 5000 {
		size := func() uint64 { return rng.Uint64N(1 << rng.IntN(50)) }
		all := logs{commit: size(), span: size()}
		all.oldest = all.commit
		for range 1 + rng.IntN(5) {
			end := all.commit + size()
			if rng.IntN(2) == 0 {
				end = all.commit - min(all.commit, size())
			}
			all.nodes = append(all.nodes, nodeLog{known: true, end: end})
			all.oldest = min(all.oldest, end)
		}
		cells := 7 + rng.IntN(30)
		s := newScale(all, cells)
		require.Len(t, s.starts, cells)
		require.True(t, slices.IsSorted(s.starts))
		length := func(end uint64) int {
			n, _ := slices.BinarySearch(s.starts, end)
			return n
		}
		require.Equal(t, s.commit, length(all.commit), "%+v", all)
		for _, a := range all.nodes {
			for _, b := range all.nodes {
				if a.end > b.end {
					require.Greater(t, length(a.end), length(b.end), "%+v", all)
				}
			}
		}
	}
}

func TestFocusAt(t *testing.T) {
	f := frameOf(tuitest.Healthy(), 80)
	require.Equal(t, Focus{}, FocusAt(f, 10, 20, 1))
	require.Equal(t, Focus{Node: "n2"}, FocusAt(f, 10, 20, 5))
	require.Equal(t, Focus{ZooKeeper: true}, FocusAt(f, 10, 70, 4))
	require.Equal(t, Focus{}, FocusAt(f, 10, 20, 8))
}
