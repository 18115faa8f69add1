package repl

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/pace"
	"baton/store/record"
)

// newThrottlingLeader returns a leader whose producers have exceeded their share by several seconds.
// Each reading of its clock advances the clock by one second.
func newThrottlingLeader(t *testing.T) (*Leader, *time.Time) {
	now := time.Unix(1, 0)
	l := &Leader{cfg: LeaderConfig{Now: func() time.Time {
		now = now.Add(time.Second)
		return now
	}}}
	l.mu.throttling = true
	var s pace.Stream
	require.Equal(t, pace.Send, l.mu.pacer.Next(&s, 0, true, now))
	s.Sent(1 << 30)
	require.Equal(t, pace.Pause, l.mu.pacer.Next(&s, 0, true, now))
	require.Equal(t, pace.Send, l.mu.pacer.Next(&s, 0, true, l.cfg.Now()))
	l.mu.pacer.Appended(100 << 20)
	return l, &now
}

func newLargeBatch(t record.Type) *record.Batch {
	b := record.NewBatch(0)
	b.Add(t, func(p []byte) []byte { return append(p, make([]byte, 64<<10)...) })
	return b
}

func TestAdmissionDelayDoesNotCountTowardsQuorumTimeout(t *testing.T) {
	l, now := newThrottlingLeader(t)
	before := *now
	admitted, err := l.reserveBytes(newLargeBatch(record.TypeEnqueue))
	require.NoError(t, err)
	require.Greater(t, now.Sub(before), 10*time.Second, "the batch was delayed")
	require.Equal(t, *now, admitted)
}

func TestAdmissionControlDoesNotDelayLargeAckBatch(t *testing.T) {
	l, now := newThrottlingLeader(t)
	before := *now
	_, err := l.reserveBytes(newLargeBatch(record.TypeAck))
	require.NoError(t, err)
	require.Equal(t, time.Second, now.Sub(before))
}

func TestBackloggedFollowerCausesNoAdmissionControl(t *testing.T) {
	var pe peer
	now := time.Unix(100, 0)
	for i := record.Position(0); !pe.trend.Throttle(); i++ { // the follower is slower than the producers
		require.Less(t, i, record.Position(1000))
		now = now.Add(100 * time.Millisecond)
		pe.trend.Observe(i*(8<<20), (i+10)*(10<<20), 10<<20, now)
	}
	require.True(t, pe.isThrottling(now))
	pe.backlogged = now
	require.False(t, pe.isThrottling(now.Add(time.Second)))
}
