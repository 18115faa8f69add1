package data_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/health"
	"baton/tui/data"
	"baton/tui/tuitest"
)

// problemScript feeds a healthy cluster with chosen problems into the log.
type problemScript struct{ last *data.Snapshot }

func second(n int) time.Time { return tuitest.At().Add(time.Duration(n) * time.Second) }

func stalled(queue string, since int) health.Problem {
	return health.Problem{
		Kind:     health.ConsumerStalled,
		Severity: health.Warning,
		Object:   health.OnQueue,
		Name:     queue,
		Since:    second(since),
		Cause:    "stalled",
	}
}

// step adds the snapshot of second n. The function change may be nil.
func (p *problemScript) step(n int, change func(*data.Snapshot), problems ...health.Problem) []history.Episode {
	s := tuitest.Healthy()
	s.Derive()
	s.At = second(n)
	s.Problems = problems
	if change != nil {
		change(s)
	}
	s.LogProblems(p.last)
	p.last = s
	return s.ProblemLog.Episodes
}

func TestProblemLogKeepsStartAndEnd(t *testing.T) {
	var script problemScript
	open := script.step(0, nil, stalled("a", -30))
	shared := script.last.ProblemLog
	worse := stalled("a", -30)
	worse.Cause = "stalled with more messages"
	script.step(1, nil, worse)
	require.Same(t, shared, script.last.ProblemLog, "a change of the cause alone needs no new log")

	ended := script.step(2, nil)[0]
	require.False(t, open[0].Ended(), "an earlier snapshot does not change")
	require.Equal(t, "32s", ended.DurationText(second(99)))
	require.Equal(t, []string{"stalled", worse.Cause}, []string{ended.Cause, ended.LastCause})

	again := script.step(3, nil, stalled("a", -30))
	require.Len(t, again, 1, "the nodes report that the problem has continued")
	require.False(t, again[0].Ended())
	script.step(4, nil)
	require.Len(t, script.step(9, nil, stalled("a", 6)), 2, "the problem has begun again")
	require.Len(t, script.last.EndedProblems(), 1)
}

func TestProblemLogDoesNotInventAnEnd(t *testing.T) {
	for name, change := range map[string]func(*data.Snapshot){
		"another leader": func(s *data.Snapshot) { s.Epoch++ },
		"no leader":      func(s *data.Snapshot) { s.Leader = "" },
		"no observation": func(s *data.Snapshot) { s.Health = data.HealthUndetermined },
		"suspended":      func(s *data.Snapshot) { s.At = second(3600) },
	} {
		var script problemScript
		script.step(0, nil, stalled("a", -30))
		require.Regexp(t, "^at least 3[01]s$", script.step(1, change)[0].DurationText(second(1)), name)
	}
}

func TestProblemContinuesUnderTheNextLeader(t *testing.T) {
	for since, episodes := range map[int]int{62: 1, 90: 2} {
		var script problemScript
		script.step(0, nil, stalled("a", -30))
		script.step(1, func(s *data.Snapshot) { s.Leader = "" })
		afterOutage := func(s *data.Snapshot) { s.Outages = []failover.Outage{{Start: second(1), Duration: time.Minute}} }
		require.Len(t, script.step(120, afterOutage, stalled("a", since)), episodes)
	}
}

func TestProblemLogDropsOnlyEndedProblems(t *testing.T) {
	var script problemScript
	for n := range 600 {
		script.step(n, nil, stalled("open", 0), stalled(strconv.Itoa(n), n))
	}
	log := script.last.ProblemLog
	require.Len(t, log.Episodes, 500)
	require.Equal(t, 101, log.Dropped)
	require.Equal(t, []string{"open", "101"}, []string{log.Episodes[0].Label, log.Episodes[1].Label})
}

func TestEpisodeOmitsTheDurationFromItsCause(t *testing.T) {
	s := tuitest.MustState("no-quorum")
	s.LogProblems(nil)
	require.Equal(t, "down for 4s", s.Problems[1].Cause)
	require.Equal(t, "down", s.ProblemLog.Episodes[1].Cause)
}
