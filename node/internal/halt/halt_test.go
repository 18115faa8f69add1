package halt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/events"
	"baton/store"
	"baton/store/record"
)

func TestHaltAndResume(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer s.Close()
	var why string
	tracker := New(Config{
		Node:        "n1",
		Store:       s,
		SkipCommand: "skip",
		OnChange:    func(w string) { why = w },
		Events:      events.New("n1", 8, nil),
	})

	e := &store.HaltError{Err: record.ErrVersion}
	e.Header.Position = 7
	tracker.Update(e)
	require.True(t, tracker.Current().Newer)
	require.Equal(t, "skip --position 7", tracker.Current().Command)
	require.Contains(t, why, "n1 ")

	tracker.Update(nil)
	require.Nil(t, tracker.Current())
	require.Empty(t, why)
}
