package servicelog

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/internal/gzipjson"
	"baton/store/vfs"
)

const observeInterval = 125 * time.Millisecond

// start runs a Log in dir until stop is called.
func start(fsys vfs.FS, dir string) (l *Log, stop func()) {
	l = New(Config{
		Node:              "n1",
		HeartbeatInterval: 100 * time.Millisecond,
		ObserveInterval:   observeInterval,
		ClusterSize:       func() int { return 3 },
		FS:                fsys,
		Dir:               dir,
		Logger:            slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	go l.Run(ctx)
	synctest.Wait()
	return l, func() {
		cancel()
		synctest.Wait()
	}
}

// observe reports for some time that a quorum answers.
func observe(l *Log, d time.Duration, accepting bool) {
	for range d / observeInterval {
		batontest.AdvanceClock(observeInterval)
		l.Observe(Observation{Accepting: accepting, HasQuorum: true, Answered: time.Now()})
	}
}

func TestInterruptionsWithoutAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := start(vfs.OS{}, t.TempDir())
		defer stop()
		l.StartServing(1)
		observe(l, time.Second, false) // too short for an outage
		observe(l, time.Second, true)
		batontest.AdvanceClock(3 * time.Second)
		observe(l, time.Second, true)
		observe(l, 3*time.Second, false)
		observe(l, time.Second, true)

		periods := l.Periods()
		require.Len(t, periods, 3)
		for i, cause := range []adminapi.EndCause{adminapi.EndFrozen, adminapi.EndStalled} {
			require.Equal(t, cause, periods[i].Cause)
			require.WithinDuration(t, periods[i].End.Add(3*time.Second), periods[i+1].Start, 2*observeInterval)
		}
	})
}

func TestHungDiskDelaysNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l, stop := start(vfs.OS{}, dir)
		for epoch := range uint64(2 * adminapi.ServicePeriodsMax) {
			l.StartServing(epoch + 1)
			l.StopServing(epoch + 1)
		}
		stop()

		released := make(chan struct{})
		hung := vfs.NewHook(vfs.OS{}, func(vfs.Op) error {
			<-released
			return nil
		})
		l, stop = start(hung, dir)
		defer stop()
		l.StartServing(1000)
		observe(l, time.Minute, true)
		require.Equal(t, time.Minute, l.Describe(1000).Length)

		close(released)
		synctest.Wait()
		periods := l.Periods()
		require.Len(t, periods, adminapi.ServicePeriodsMax)
		require.True(t, periods[len(periods)-2].Restarted)
		require.EqualValues(t, 1000, periods[len(periods)-1].Epoch)
	})
}

func TestDamagedFileYieldsNoWrongPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		path := dir + "/" + fileName
		l, stop := start(vfs.OS{}, dir)
		l.StartServing(1)
		stop()
		want, err := gzipjson.Read[[]adminapi.ServicePeriod](vfs.OS{}, path, fileBytesMax)
		require.NoError(t, err)
		content, err := vfs.ReadFile(vfs.OS{}, path, fileBytesMax)
		require.NoError(t, err)

		for i := 0; i < len(content); i += batontest.Stride(7) {
			content[i] ^= 1
			require.NoError(t, vfs.WriteFile(vfs.OS{}, path, content))
			content[i] ^= 1
			got, _ := gzipjson.Read[[]adminapi.ServicePeriod](vfs.OS{}, path, fileBytesMax)
			if got != nil {
				require.Equal(t, want, got, "byte %d", i)
			}
		}
	})
}
