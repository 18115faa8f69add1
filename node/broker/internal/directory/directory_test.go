package directory_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/directory"
)

func drain(w *directory.Watcher) (events []string) {
	for e, ok := w.Next(); ok; e, ok = w.Next() {
		events = append(events, fmt.Sprint(e.Destination.Name, " removed=", e.Removed))
	}
	return events
}

var queues = []destination.Kind{destination.Queue}

func TestWatcherGetsExistingDestinationsAndThenChanges(t *testing.T) {
	dir := directory.New(1)
	a := destination.QueueNamed("a")
	b := destination.QueueNamed("b")
	dir.AddReference(a, nil)
	var got []string
	var w *directory.Watcher
	viewer := dir.NewViewer()
	w, err := viewer.NewDirectWatcher(queues, func() { got = append(got, drain(w)...) }) // deadlocks if the lock is held
	require.NoError(t, err)
	w.Start()
	dir.AddReference(b, nil)
	dir.AddReference(b, nil)
	dir.RemoveReference(b)
	dir.RemoveReference(a)
	_, err = viewer.NewWatcher(queues, nil)
	require.ErrorIs(t, err, brokererr.ErrFull)
	viewer.StopWatchers()
	dir.RemoveReference(b)
	require.Equal(t, []string{"a removed=false", "b removed=false", "a removed=true"}, got)
}

func TestOverflowIsReportedOnce(t *testing.T) {
	dir := directory.New(1)
	a := destination.QueueNamed("a")
	w, err := dir.NewViewer().NewWatcher(queues, func() {})
	require.NoError(t, err)
	w.Start()
	for range 1 << 18 {
		dir.AddReference(a, nil)
		dir.RemoveReference(a)
	}
	require.True(t, w.TakeOverflow())
	require.False(t, w.TakeOverflow())
	require.Empty(t, drain(w))
}
