package diverge_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/repl/internal/diverge"
	"baton/store/record"
)

// epochStarts builds epoch boundaries from (epoch, start) pairs.
func epochStarts(pairs ...uint64) (b []record.EpochBoundary) {
	for i := 0; i < len(pairs); i += 2 {
		b = append(b, record.EpochBoundary{Epoch: record.Epoch(pairs[i]), Start: record.Position(pairs[i+1])})
	}
	return b
}

func TestDecide(t *testing.T) {
	leader := diverge.Log{End: 500, Boundaries: epochStarts(1, 0, 3, 200, 5, 400)}
	trimmed := diverge.Log{Start: 250, End: 500, Boundaries: epochStarts(3, 250, 5, 400)}
	for name, c := range map[string]struct {
		leader, follower diverge.Log
		kind             diverge.Kind
		at               record.Position
		reason           string
	}{
		"empty follower starts at 0": {leader, diverge.Log{}, diverge.Continue, 0, ""},
		"prefix within the first epoch": {
			leader,
			diverge.Log{End: 100, Boundaries: epochStarts(1, 0)},
			diverge.Continue,
			100,
			"",
		},
		"follower ends at an epoch boundary": {
			leader,
			diverge.Log{End: 200, Boundaries: epochStarts(1, 0)},
			diverge.Continue,
			200,
			"",
		},
		"follower lacks only the current epoch": {
			leader,
			diverge.Log{End: 400, Boundaries: epochStarts(1, 0, 3, 200)},
			diverge.Continue,
			400,
			"",
		},
		"follower has part of the current epoch": {
			leader,
			diverge.Log{End: 450, Boundaries: epochStarts(1, 0, 3, 200, 5, 400)},
			diverge.Continue,
			450,
			"",
		},
		"identical logs": {
			leader,
			diverge.Log{End: 500, Boundaries: epochStarts(1, 0, 3, 200, 5, 400)},
			diverge.Continue,
			500,
			"",
		},
		"follower has extra records of an old epoch": {
			leader,
			diverge.Log{End: 900, Boundaries: epochStarts(1, 0)},
			diverge.Truncate,
			200,
			"",
		},
		"logs have the same length but different last epochs": {
			leader,
			diverge.Log{End: 500, Boundaries: epochStarts(1, 0)},
			diverge.Truncate,
			200,
			"",
		},
		"follower has an epoch that the leader lacks": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(1, 0, 2, 150)},
			diverge.Truncate,
			150,
			"",
		},
		"longer follower has an epoch that the leader lacks": {
			leader,
			diverge.Log{End: 900, Boundaries: epochStarts(1, 0, 3, 200, 4, 350)},
			diverge.Truncate,
			350,
			"",
		},
		"no epoch in common": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(2, 0)},
			diverge.Truncate,
			0,
			"",
		},
		"leader lacks old boundaries": {
			diverge.Log{End: 500, Boundaries: epochStarts(3, 200, 5, 400)},
			diverge.Log{End: 100, Boundaries: epochStarts(1, 0)},
			diverge.Snapshot,
			0,
			"no epoch in common",
		},
		"follower lacks old boundaries": {
			diverge.Log{End: 500, Boundaries: epochStarts(1, 0, 5, 400)},
			diverge.Log{End: 300, Boundaries: epochStarts(2, 250)},
			diverge.Snapshot,
			0,
			"no epoch in common",
		},
		"follower is empty and leader lacks old boundaries": {
			diverge.Log{End: 500, Boundaries: epochStarts(3, 200, 5, 400)},
			diverge.Log{},
			diverge.Continue,
			0,
			"",
		},
		"follower is empty and leader has deleted old records": {trimmed, diverge.Log{}, diverge.Snapshot, 0, "snapshot"},
		"follower ends before the leader's log starts": {
			trimmed,
			diverge.Log{End: 220, Boundaries: epochStarts(1, 0, 3, 200)},
			diverge.Snapshot,
			220,
			"snapshot",
		},
		"logs diverge before the follower's log starts": {
			leader,
			diverge.Log{Start: 300, End: 500, Boundaries: epochStarts(2, 300)},
			diverge.Snapshot,
			0,
			"snapshot",
		},
		"follower ends within the leader's retained log": {
			trimmed,
			diverge.Log{End: 300, Boundaries: epochStarts(1, 0, 3, 200)},
			diverge.Continue,
			300,
			"",
		},
		"follower has deleted old records": {
			leader,
			diverge.Log{Start: 260, End: 300, Boundaries: epochStarts(3, 260)},
			diverge.Continue,
			300,
			"",
		},
		"follower has more records of the current epoch than the leader": {
			leader,
			diverge.Log{End: 510, Boundaries: epochStarts(1, 0, 3, 200, 5, 400)},
			diverge.Refuse,
			0,
			"only up to position 500",
		},
		"follower has a newer epoch than the leader": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(1, 0, 6, 200)},
			diverge.Refuse,
			0,
			"newer than",
		},
		"an epoch starts at different positions in the two logs": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(1, 0, 3, 210)},
			diverge.Refuse,
			0,
			"different histories",
		},
		"follower has records but no epoch boundaries": {leader, diverge.Log{End: 300}, diverge.Refuse, 0, "no epoch"},
		"epochs out of order": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(3, 0, 1, 200)},
			diverge.Refuse,
			0,
			"out of order",
		},
		"two epochs at one position": {
			leader,
			diverge.Log{End: 300, Boundaries: epochStarts(1, 0, 3, 0)},
			diverge.Refuse,
			0,
			"out of order",
		},
		"an epoch starts after the end of the log": {
			leader,
			diverge.Log{End: 100, Boundaries: epochStarts(1, 0, 3, 200)},
			diverge.Refuse,
			0,
			"out of order",
		},
		"log start is after the log end": {
			leader,
			diverge.Log{Start: 200, End: 100},
			diverge.Refuse,
			0,
			"past its end",
		},
		"epoch 0": {
			leader,
			diverge.Log{End: 100, Boundaries: epochStarts(0, 0)},
			diverge.Refuse,
			0,
			"out of order",
		},
		"follower retains no records and no epoch boundaries": {
			leader,
			diverge.Log{Start: 300, End: 300},
			diverge.Snapshot,
			0,
			"snapshot",
		},
	} {
		t.Run(name, func(t *testing.T) {
			v := diverge.Decide(c.leader, c.follower, 5)
			require.Equal(t, c.kind, v.Kind, "%+v", v)
			require.Contains(t, v.Reason, c.reason)
			if c.kind != diverge.Refuse {
				require.Equal(t, c.at, v.At)
			}
		})
	}
}

// entry is one write of a leader in a modelled log. Its index is its position.
type entry struct {
	epoch record.Epoch
	n     int
}

func boundaries(log []entry) diverge.Log {
	l := diverge.Log{End: record.Position(len(log))}
	for i, e := range log {
		if i == 0 || log[i-1].epoch != e.epoch {
			l.Boundaries = append(l.Boundaries, record.EpochBoundary{Epoch: e.epoch, Start: record.Position(i)})
		}
	}
	return l
}

// TestDecideOnRandomHistories generates logs by random elections, and checks that Decide returns
// exactly their common prefix.
func TestDecideOnRandomHistories(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 20_000 {
		logs := make([][]entry, 3)
		for epoch := record.Epoch(1); epoch <= record.Epoch(1+r.IntN(6)); epoch++ {
			lead := r.IntN(3)
			for n := range 1 + r.IntN(3) {
				logs[lead] = append(logs[lead], entry{epoch, n})
			}
			for f := range logs {
				if f == lead || r.IntN(2) == 0 {
					continue
				}
				v := diverge.Decide(boundaries(logs[lead]), boundaries(logs[f]), epoch)
				common := 0
				for common < len(logs[f]) && common < len(logs[lead]) && logs[f][common] == logs[lead][common] {
					common++
				}
				want := diverge.Continue
				if common < len(logs[f]) {
					want = diverge.Truncate
				}
				if v.Kind != want || int(v.At) != common {
					t.Fatalf("leader %v\nfollower %v\ngot %+v, common prefix %d", logs[lead], logs[f], v, common)
				}
				// The follower copies the prefix and part of the remaining log.
				to := common + r.IntN(len(logs[lead])-common+1)
				logs[f] = append([]entry(nil), logs[lead][:to]...)
			}
		}
	}
}
