package applier

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/index"
	"baton/store/record"
)

// fakeStore applies up to the end of its log at once.
type fakeStore struct {
	mu           sync.Mutex
	end, applied record.Position
	err          error
}

func (m *fakeStore) Apply(to record.Position, _ index.Sink) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = max(m.applied, min(to, m.end))
	return m.err
}

func (m *fakeStore) Applied() (record.Position, uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.applied, 0
}

func (m *fakeStore) Truncate(to record.Position) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end = min(m.end, to)
	m.applied = min(m.applied, to)
	return nil
}

func (m *fakeStore) grow(to record.Position) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end = to
}

func TestApplier(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	m := &fakeStore{end: 100}
	a := New(m, nil)
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()

	a.Commit(40)
	require.NoError(t, a.Wait(ctx, 40))
	a.Commit(30)
	require.EqualValues(t, 40, a.Committed(), "what is committed stays so")

	a.Commit(150) // the commit position arrives before the records
	require.NoError(t, a.Wait(ctx, 100))
	short, stop := context.WithCancel(ctx)
	stop()
	require.ErrorIs(t, a.Wait(short, 150), context.Canceled)
	m.grow(200) // the applier polls for the records
	require.NoError(t, a.Wait(ctx, 150))

	require.NoError(t, a.Truncate(120))
	require.EqualValues(t, 120, a.Committed(), "what is cut is not committed")

	m.mu.Lock()
	m.err = errors.New("disk gone")
	m.mu.Unlock()
	a.Commit(180)
	require.ErrorContains(t, <-ended, "disk gone")
	require.ErrorContains(t, a.Wait(ctx, 180), "disk gone", "who waits is told")
}

// A follower batches commits, but a waiter or a sink ends the delay. The test uses virtual time.
func TestApplierBatchesCommitsOnFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &fakeStore{end: 1000}
		a := New(m, nil)
		ended := make(chan error, 1)
		go func() { ended <- a.Run(ctx) }()
		took := func(f func()) time.Duration {
			began := time.Now()
			f()
			return time.Since(began)
		}
		applied := func() record.Position {
			synctest.Wait()
			at, _ := m.Applied()
			return at
		}

		a.Commit(10)
		require.EqualValues(t, 0, applied(), "a follower gathers what is committed")
		pause := time.NewTimer(followerDelay)
		<-pause.C
		require.EqualValues(t, 10, applied())

		a.Commit(20)
		require.EqualValues(t, 10, applied())
		require.Zero(t, took(func() { require.NoError(t, a.Wait(ctx, 20)) }), "who waits does not wait for more")
		a.Commit(30)
		require.Zero(t, took(func() { require.NoError(t, a.Wait(ctx, 30)) }))

		a.SetSink(noSink{})
		a.Commit(40)
		require.EqualValues(t, 40, applied(), "a broker hears at once")

		cancel()
		require.NoError(t, <-ended)
	})
}

// A replacement log with the same end is applied without a new commit.
func TestApplierAppliesAReplacedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &fakeStore{end: 100}
		a := New(m, nil)
		ended := make(chan error, 1)
		go func() { ended <- a.Run(ctx) }()
		a.Commit(100)
		require.NoError(t, a.Wait(ctx, 100))
		require.NoError(t, a.ReplaceLog(100, func() error {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.applied = 0
			return nil
		}))
		a.Commit(100) // the leader repeats the commit position
		synctest.Sleep(time.Minute)
		applied, _ := m.Applied()
		require.EqualValues(t, 100, applied)
		cancel()
		require.NoError(t, <-ended)
	})
}

type noSink struct{ index.Sink }

// A new broker reads the index and immediately proposes due messages. If they were applied before
// the broker became the sink, consumers would not get them until the next message.
func TestBuildSinkPausesApplying(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m := &fakeStore{end: 100}
	a := New(m, nil)
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	require.NoError(t, a.BuildSink(func() (index.Sink, error) {
		a.Commit(100)
		require.False(t, a.applying.TryLock(), "a round could run")
		at, _ := m.Applied()
		require.Zero(t, at)
		return noSink{}, nil
	}))
	require.NoError(t, a.Wait(ctx, 100))
	require.ErrorIs(t, a.BuildSink(func() (index.Sink, error) {
		return nil, errors.ErrUnsupported
	}), errors.ErrUnsupported)
	require.Equal(t, noSink{}, a.mu.sink)
	cancel()
	require.NoError(t, <-ended)
}
