package faultlog_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/health"
	"baton/node/internal/faultlog"
	"baton/store/vfs"
)

func open(dir string) *faultlog.Log {
	return faultlog.Open(vfs.OS{}, dir, slog.New(slog.DiscardHandler))
}

func TestCrashesSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		restart := func(want int) *faultlog.Log {
			t.Helper()
			synctest.Sleep(time.Second)
			l := open(dir)
			crashes, _ := l.Recent()
			require.Len(t, crashes, want)
			return l
		}
		require.NoError(t, restart(0).Close())
		restart(0)
		restart(1)
		restart(2).Forget(time.Now().Add(-time.Second))
		restart(2)
		synctest.Sleep(health.FaultWindow)
		restart(1)
	})
}

func TestOnlyAReconnectInTheSameEpochIsABreak(t *testing.T) {
	l := open(t.TempDir())
	l.LinkUp(1, "n1")
	l.LinkLost(1)
	l.LinkUp(2, "n2") // election
	l.LinkLost(2)
	l.ExcuseLink()
	l.LinkUp(2, "n2") // snapshot
	_, breaks := l.Recent()
	require.Empty(t, breaks)

	l.LinkLost(2)
	l.LinkUp(2, "n2")
	l.LinkUp(3, "n1")
	_, breaks = l.Recent()
	require.Len(t, breaks, 1)
	require.Equal(t, "n2", breaks[0].Leader)
}
