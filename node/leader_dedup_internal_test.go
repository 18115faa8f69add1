package node

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl"
	"baton/store/index"
	"baton/store/record"
	"baton/store/space"
	"baton/store/vfs/vfstest"
)

func TestFullDiskExpiresTheIDsThatCannotBeMoved(t *testing.T) {
	results := []error{repl.ErrFull, nil}
	e := &dedupExpirer{cfg: dedupConfig{
		Window:   time.Hour,
		Required: time.Minute,
		Propose: func(*record.Batch) (err error) {
			err, results = results[0], results[1:]
			return err
		},
	}}
	now := time.Now()
	require.Nil(t, e.DescribeShortWindow(now))
	require.NoError(t, e.proposeStep(index.DedupStep{Below: 1, Moves: []record.MoveID{{Time: now.UnixMilli()}}}))
	require.Empty(t, results)
	require.Equal(t, "dedup-bytes", e.DescribeShortWindow(now).Limit)
	require.Nil(t, e.DescribeShortWindow(now.Add(time.Hour)))
}

func TestDedupWindowIsShortOnlyIfAResendCouldMissIt(t *testing.T) {
	e := &dedupExpirer{cfg: dedupConfig{
		Window:   time.Hour,
		Required: 10 * time.Minute,
		Propose:  func(*record.Batch) error { return nil },
	}}
	expireAtAge := func(age time.Duration) {
		step := index.DedupStep{Below: 1, Early: index.ByCount, Sent: time.Now().Add(-age)}
		require.NoError(t, e.proposeStep(step))
	}
	expireAtAge(11 * time.Minute)
	require.Nil(t, e.DescribeShortWindow(time.Now()))

	expireAtAge(time.Minute)
	require.NotNil(t, e.DescribeShortWindow(time.Now()))
	require.Nil(t, e.DescribeShortWindow(time.Now().Add(10*time.Minute)), "the load has ended")
}

func TestRefusedStepExpiresNoFurtherIDs(t *testing.T) {
	for refusal, step := range map[error]index.DedupStep{
		repl.ErrFull:     {Below: 1},
		context.Canceled: {Below: 1, Moves: []record.MoveID{{ID: "kept"}}},
	} {
		proposals := 0
		e := &dedupExpirer{cfg: dedupConfig{Propose: func(*record.Batch) error {
			proposals++
			return refusal
		}}}
		require.ErrorIs(t, e.proposeStep(step), refusal)
		require.Equal(t, 1, proposals)
	}
}

func TestDedupIDsExpireEarlyOnlyIfTheLeaderLacksSpace(t *testing.T) {
	const old, recent = 3, 7
	large := space.State{Segment: 4 << 10, Free: 1 << 30, Log: 18 << 10}
	full := space.State{Segment: large.Segment, Log: large.Log} // the headroom holds three messages
	disks := []space.Disk{{Capacity: large.Capacity(), Running: true}, {Capacity: full.Capacity(), Running: true}}
	for name, test := range map[string]struct {
		disk  space.State
		kept  uint64
		moves bool
	}{
		"unknown disk":  {kept: recent},
		"large disk":    {disk: large, kept: recent},
		"full leader":   {disk: full, kept: 3},
		"full follower": {disk: large.Within(space.NewQuorum(disks, 1)), kept: recent, moves: true},
	} {
		t.Run(name, func(t *testing.T) {
			ix, err := index.Open(vfstest.NewMem(), "/index")
			require.NoError(t, err)
			defer ix.Close()
			apply := func(b *record.Batch, at time.Time) error {
				end, _ := ix.Applied()
				return ix.Apply(b.Seal(1, end, end, at, b.BodyChecksum()), nil)
			}
			send := func(id int, at time.Time) {
				b := record.NewBatch(0)
				m := record.Message{DedupID: strconv.Itoa(id), Body: make([]byte, 900)}
				b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: m}.AppendTo)
				require.NoError(t, apply(b, at))
			}
			for id := range old {
				send(id, time.Now().Add(-2*time.Hour))
			}
			for id := range recent {
				send(old+id, time.Now())
			}

			e := &dedupExpirer{cfg: dedupConfig{
				Window:       time.Hour,
				Count:        1000,
				Bytes:        1 << 20,
				Required:     time.Minute,
				Index:        func() *index.Index { return ix },
				Space:        func() space.State { return test.disk },
				MoveBelow:    func() record.Position { return 0 },
				AwaitApplied: func() error { return nil },
				Propose:      func(b *record.Batch) error { return apply(b, time.Now()) },
			}}
			end, _ := ix.Applied()
			require.NoError(t, e.Expire(t.Context()))
			require.Equal(t, test.kept, ix.DedupIDs())
			require.Equal(t, test.kept < recent, e.DescribeShortWindow(time.Now()) != nil)
			oldest, _, err := ix.OldestDedupID()
			require.NoError(t, err)
			firstKeptMessage := (old + recent - test.kept) * uint64(end) / (old + recent)
			require.Equal(t, test.moves, uint64(oldest) > firstKeptMessage+900)
		})
	}
}
