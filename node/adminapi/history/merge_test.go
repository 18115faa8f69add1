package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/health"
)

var origin = time.Date(2026, 5, 14, 1, 0, 0, 0, time.UTC)

func second(n int) time.Time { return origin.Add(time.Duration(n) * time.Second) }

// A phase is the true state of a simulated cluster for phaseSeconds.
type phase struct {
	leader  int // -1 if all nodes are down
	epoch   uint64
	down    int  // node that does not run, or -1
	cut     int  // node that is isolated, or -1
	isStale bool // the isolated node still claims to lead the previous epoch
	stalled bool // the consumer of the queue with the number of the phase is stalled
}

const (
	phaseSeconds  = 60
	checkedSecond = 22 // second of each phase whose sample is compared
	sendRate      = 10
	staleDepth    = 1 << 40 // depth that only a stale leader reports
)

func nodeID(i int) string { return fmt.Sprint("n", i+1) }

func (p phase) runs(i int) bool { return p.leader >= 0 && i != p.down }

func (p phase) isConnected(i int) bool { return p.runs(i) && i != p.cut }

// randomPhases alternates healthy phases with faults.
func randomPhases(rng *rand.Rand, nodes, count int) (phases []phase) {
	healthy := phase{epoch: 1, down: -1, cut: -1}
	for len(phases) < count {
		fault := healthy
		other := (healthy.leader + 1 + rng.IntN(nodes-1)) % nodes
		kind := rng.IntN(5)
		switch kind {
		case 0:
			fault.down = healthy.leader
		case 1:
			fault.cut, fault.isStale = healthy.leader, true
		case 2:
			fault.leader = -1
		case 3:
			fault.cut = other
		case 4:
			fault.stalled = true
		}
		phases = append(phases, healthy)
		if kind <= 2 {
			healthy.leader = other
			healthy.epoch++
		}
		if kind <= 1 {
			fault.leader, fault.epoch = healthy.leader, healthy.epoch
		}
		phases = append(phases, fault)
	}
	return append(phases, healthy)
}

// statusOf returns the status of node i at second t, on a clock that shows now.
func statusOf(phases []phase, nodes, i, t int, now time.Time) *adminapi.Status {
	p := phases[t/phaseSeconds]
	sincePhase := time.Duration(t%phaseSeconds) * time.Second
	s := &adminapi.Status{Node: nodeID(i), ClusterID: "c", Now: now, Epoch: p.epoch, Role: adminapi.RoleElecting}
	s.Quorum = adminapi.Quorum{Replicas: nodes, Size: nodes/2 + 1}
	s.ZooKeeper.Connected = i != p.cut
	s.Counters.Enqueued = uint64(sendRate * t)
	switch {
	case i == p.cut && p.isStale:
		s.Role, s.State = adminapi.RoleLeader, adminapi.StateServing
		s.Epoch--
		if sincePhase > 30*time.Second {
			s.State = adminapi.StateNoQuorum
		}
	case i == p.cut:
	case i != p.leader:
		s.Role, s.State = adminapi.RoleFollower, adminapi.StateInSync
		s.Link = &adminapi.Link{Leader: nodeID(p.leader), Connected: true}
	default:
		s.Role, s.State = adminapi.RoleLeader, adminapi.StateServing
		s.Quorum.OK = true
		for j := range nodes {
			if j != i {
				f := adminapi.Follower{Node: nodeID(j), State: adminapi.StateInSync, Connected: p.isConnected(j)}
				s.Followers = append(s.Followers, f)
			}
		}
		if p.stalled {
			name := fmt.Sprint("q", t/phaseSeconds)
			s.History.Symptoms = []adminapi.Symptom{{Kind: string(health.ConsumerStalled), Name: name, Since: now.Add(-sincePhase)}}
		}
	}
	return s
}

// simulateNode returns the record of node i on the true clock. The node's clock is skewed, and steps in some healthy phases.
func simulateNode(rng *rand.Rand, phases []phase, nodes, i int, stepsForward bool) history.Record {
	offset := time.Duration(rng.Int64N(int64(4*time.Hour))) - 2*time.Hour
	recorder := history.NewRecorder(history.Record{})
	for t := range len(phases) * phaseSeconds {
		p := phases[t/phaseSeconds]
		if !p.runs(i) {
			if t%phaseSeconds == 0 {
				recorder = history.NewRecorder(recorder.Record())
			}
			continue
		}
		if t%(2*phaseSeconds) == 15+6*i && rng.IntN(4) == 0 {
			step := time.Duration(5+rng.IntN(1<<rng.IntN(13))) * time.Second
			if !stepsForward || rng.IntN(2) == 0 {
				step = -step
			}
			offset += step
		}
		depth := uint64(t)
		if i == p.cut {
			depth = staleDepth
		}
		if t%phaseSeconds == 0 { // a new range begins with each phase
			recorder.ObserveDepths(map[string]uint64{"orders": depth})
		}
		recorder.ObserveDepths(map[string]uint64{"orders": depth})
		recorder.Observe(statusOf(phases, nodes, i, t, second(t).Add(offset)), time.Second)
	}
	return recorder.Record().Shifted(-offset)
}

// The merge of any subset of the records agrees with the true course of a cluster, as far as those nodes have seen it.
func TestMergeOfRandomClusters(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for run := 0; run < 60; run += batontest.Stride(5) {
		nodes := 3 + 2*rng.IntN(2)
		phases := randomPhases(rng, nodes, 4+rng.IntN(10))
		answered := rng.Perm(nodes)[:min(nodes, 1+rng.IntN(nodes+2))]
		var records []history.Record
		for _, i := range answered {
			// Only another node can tell a forward step from a suspended machine.
			records = append(records, simulateNode(rng, phases, nodes, i, len(answered) == nodes))
		}
		until := second(len(phases) * phaseSeconds)
		past := history.Merge(records, nil, until)
		about := fmt.Sprintf("run %d, nodes %v, phases %+v", run, answered, phases)

		require.Equal(t, until.UnixMilli()-1, past.Samples.End(), about)
		for _, step := range []int64{250, 1000, 48_000} {
			for _, c := range past.Samples.Columns(1000, step) {
				require.LessOrEqual(t, countServing(c), 1, about)
			}
		}
		m := merged{
			answered: answered,
			past:     past,
			seconds:  past.Samples.Columns(len(phases)*phaseSeconds, 1000),
			log:      (&history.ProblemLog{Since: until}).WithPast(past, nil),
		}
		for n, p := range phases {
			m.checkPhase(t, n, p, fmt.Sprint("phase ", n, " of ", about))
		}
	}
}

// merged is the result of a merge.
type merged struct {
	answered []int
	past     *history.Past
	seconds  []history.Sample // one for each second
	log      *history.ProblemLog
}

// checkPhase compares phase n with a sample within it, and with the gaps and the problems.
func (m merged) checkPhase(t *testing.T, n int, p phase, about string) {
	answered, past, log := m.answered, m.past, m.log
	c := &m.seconds[n*phaseSeconds+checkedSecond]
	start, middle := second(n*phaseSeconds), second(n*phaseSeconds+phaseSeconds/2)
	gap := slices.IndexFunc(past.Gaps, func(g history.Gap) bool { return g.From <= middle.UnixMilli() && middle.UnixMilli() < g.To })
	require.Equal(t, slices.ContainsFunc(answered, p.runs), c.Observed(), about)
	if !slices.ContainsFunc(answered, p.isConnected) {
		return
	}

	require.Equal(t, nodeID(p.leader), c.Winner, about)
	require.Equal(t, p.epoch, c.Epoch, about)
	require.Equal(t, history.Serving, c.Node(c.Winner).Activity, about)
	require.Equal(t, sendRate*c.SendsMS, 1000*c.Sends, about)
	require.NotZero(t, c.SendsMS, about)
	depth, q := uint64(n*phaseSeconds+checkedSecond), c.Queues[0]
	require.True(t, q.Low <= depth && depth <= q.Depth+1 && q.Depth-q.Low < phaseSeconds, "%+v in %s", q, about)
	if p.isStale && slices.Contains(answered, p.cut) {
		require.Equal(t, history.Replaced, c.Node(nodeID(p.cut)).Activity, about)
	}

	var stalls []history.Episode
	for _, e := range log.Episodes {
		if e.Kind == health.ConsumerStalled && e.Label == fmt.Sprint("q", n) {
			stalls = append(stalls, e)
		}
		isOutage := e.Kind == health.NoLeader || e.Kind == health.QuorumLost
		require.False(t, isOutage && e.Listed.After(start) && e.Listed.Before(start.Add(55*time.Second)), "%+v in %s", e, about)
	}
	switch {
	case !slices.Contains(answered, p.leader):
		require.GreaterOrEqual(t, gap, 0, about)
		require.Equal(t, nodeID(p.leader), past.Gaps[gap].Leader, about)
	case p.stalled:
		require.Len(t, stalls, 1, about)
		require.WithinDuration(t, start, stalls[0].Start, time.Second, about)
		require.WithinDuration(t, start.Add(phaseSeconds*time.Second), stalls[0].End, time.Second, about)
	default:
		require.Equal(t, -1, gap, about)
	}
}

func TestSuspendedMachineLeavesAGap(t *testing.T) {
	phases := []phase{{epoch: 1, down: -1, cut: -1}}
	var records []history.Record
	for i := range 3 {
		recorder := history.NewRecorder(history.Record{})
		for n := range 40 {
			recorder.Observe(statusOf(phases, 3, i, n, second(n+n/20*3600)), time.Second)
		}
		records = append(records, recorder.Record())
	}
	past := history.Merge(records, nil, second(3640))
	require.Equal(t, origin.UnixMilli(), past.Samples[0].From)
	require.Equal(t, []history.Gap{{Span: history.Span{From: second(20).UnixMilli(), To: second(3620).UnixMilli()}}}, past.Gaps)
}

func TestEpisodesOfOneProblemAreJoined(t *testing.T) {
	episode := func(label string, start, end int) history.Episode {
		e := history.Episode{Kind: health.ConsumerStalled, Label: label, Start: second(start), Listed: second(start)}
		if end > 0 {
			e.End = second(end)
		}
		return e
	}
	upTo := func(n int) history.History {
		return history.History{{From: origin.UnixMilli(), To: second(n).UnixMilli()}}
	}
	past := history.Merge([]history.Record{
		{Node: "n1", Samples: upTo(100), Episodes: []history.Episode{episode("a", 10, 0), episode("b", 10, 50)}},
		{Node: "n2", Samples: upTo(600), Episodes: []history.Episode{episode("a", 132, 0), episode("b", 132, 200)}},
	}, nil, second(600))
	own := &history.ProblemLog{Since: second(600), Episodes: []history.Episode{episode("a", 601, 0), episode("a", 602, 0)}}
	outage := history.Span{From: second(130).UnixMilli(), To: second(131).UnixMilli()} // n1 has not saved its last 30 s

	var got []string
	for _, e := range own.WithPast(past, []history.Span{outage}).Episodes {
		got = append(got, e.Label+" "+e.DurationText(second(610)))
	}
	require.Equal(t, []string{"a 10m00s", "b 40s", "b 1m08s", "a 8s"}, got)
	require.Len(t, own.Episodes, 2)
}

func TestElectionIsNoProblem(t *testing.T) {
	recorder := history.NewRecorder(history.Record{})
	for n := range 10 {
		s := statusOf([]phase{{epoch: 1, down: -1, cut: -1}}, 3, 0, n, second(n))
		if n < 2 {
			s.State = adminapi.StatePromoting
		}
		recorder.Observe(s, time.Second)
	}
	require.False(t, slices.ContainsFunc(recorder.Record().Episodes, func(e history.Episode) bool { return e.Kind == health.NoLeader }))
}

// recordStall returns the episodes of a leader that is paused from second 10 to 40, and that then reports a stall
// until the given second.
func recordStall(until int) []history.Episode {
	recorder := history.NewRecorder(history.Record{})
	previous := 0
	for n := range 70 {
		if 10 < n && n < 40 {
			continue
		}
		s := statusOf([]phase{{epoch: 1, down: -1, cut: -1}}, 3, 0, 0, second(n))
		s.Quorum.InSync = 3
		if 40 <= n && n <= until {
			s.History.Symptoms = []adminapi.Symptom{{Kind: string(health.ConsumerStalled), Name: "q", Since: second(40)}}
		}
		recorder.Observe(s, second(n).Sub(second(previous)))
		previous = n
	}
	return recorder.Record().Episodes
}

func TestResumedNodeRecordsOnlyLastingProblems(t *testing.T) {
	require.Empty(t, recordStall(41))
	lasting := recordStall(60)
	require.Len(t, lasting, 1)
	require.Equal(t, second(40), lasting[0].Start)
}

func TestLowerBoundEndsWithTheLastReport(t *testing.T) {
	down := []health.Problem{{Kind: health.RedundancyLost, Since: second(0), AtLeast: true}}
	last := &history.Observation{At: second(20), Problems: down}
	log := new(history.ProblemLog).Next(&history.Observation{At: second(19)}, last)
	log = log.Next(last, &history.Observation{At: second(21), WouldReport: func(*health.Problem) bool { return true }})
	require.Equal(t, "at least 20s", log.Episodes[0].DurationText(second(30)))
}

func TestStateDoesNotReachIntoTheNextColumn(t *testing.T) {
	sample := func(from, to int64, a history.Activity) history.Sample {
		start := origin.UnixMilli() + 20 // a node takes its samples just after a full second
		return history.Sample{From: start + from, To: start + to, Nodes: []history.NodeSample{{ID: "n1", Activity: a}}}
	}
	record := history.Record{Node: "n1", Samples: history.History{sample(0, 3000, history.Down), sample(4000, 7000, history.Following)}}
	columns := history.Merge([]history.Record{record}, nil, second(8)).Samples.Columns(2, 4000)
	require.Equal(t, history.Down, columns[0].Node("n1").Activity)
	require.Equal(t, history.Following, columns[1].Node("n1").Activity)
}
