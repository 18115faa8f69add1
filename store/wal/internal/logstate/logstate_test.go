package logstate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTransitions(t *testing.T) {
	for _, x := range []struct {
		name    string
		events  []Event
		want    State
		refused []Event // events that are not allowed afterwards
	}{
		{"open", nil, State{}, []Event{BeginRemove, EndTruncate, BeginRoll, EndRoll, EndWrite, EndSync, EndPause}},
		{"write", []Event{BeginWrite}, State{write: writing}, []Event{BeginWrite, EndRoll}},
		{
			"write during a sync",
			[]Event{BeginSync, BeginWrite},
			State{write: writing, flusher: syncing},
			[]Event{BeginSync, BeginPause, EndPause},
		},
		{"write during a pause", []Event{BeginPause, BeginWrite}, State{write: writing, flusher: paused}, []Event{BeginSync, EndSync}},
		{
			"roll",
			[]Event{BeginSync, BeginWrite, BeginRoll, EndSync},
			State{write: rolling},
			[]Event{BeginSync, BeginWrite, BeginRoll, EndWrite},
		},
		{"whole cycle", []Event{BeginWrite, BeginRoll, EndRoll, EndWrite, BeginSync, EndSync, BeginPause, EndPause}, State{}, nil},
		{
			"truncation drains the queue",
			[]Event{BeginTruncate, BeginWrite},
			State{lifecycle: truncating, write: writing},
			[]Event{BeginTruncate, BeginRemove, Close},
		},
		{
			"truncation removes the tail",
			[]Event{BeginTruncate, BeginRemove},
			State{lifecycle: removing},
			[]Event{BeginTruncate, BeginWrite, BeginSync, Close},
		},
		{"completed truncation", []Event{BeginTruncate, BeginRemove, EndTruncate}, State{}, nil},
		{"rejected truncation", []Event{BeginTruncate, EndTruncate}, State{}, nil},
		{"cork", []Event{Cork}, State{cork: corked}, []Event{BeginWrite}},
		{"second cork releases nothing", []Event{Cork, CorkAfterWrite}, State{cork: corked}, []Event{BeginWrite}},
		{"cork allows the earlier batches", []Event{CorkAfterWrite}, State{cork: corking}, nil},
		{"cork allows only one write", []Event{CorkAfterWrite, BeginWrite, EndWrite}, State{cork: corked}, []Event{BeginWrite}},
		{"uncork", []Event{Cork, Uncork}, State{}, nil},
		{"close uncorks", []Event{Cork, Close, Cork, CorkAfterWrite}, State{lifecycle: closed}, []Event{Close, BeginTruncate, EndTruncate}},
		{"close flushes", []Event{Close, BeginWrite, EndWrite, BeginSync}, State{lifecycle: closed, flusher: syncing}, nil},
	} {
		t.Run(x.name, func(t *testing.T) {
			var s State
			for _, e := range x.events {
				next, allowed := s.Next(e)
				require.True(t, allowed, "event %d in state %+v", e, s)
				s = next
			}
			require.Equal(t, x.want, s)
			for _, e := range x.refused {
				next, allowed := s.Next(e)
				require.False(t, allowed, "event %d", e)
				require.Equal(t, s, next)
			}
		})
	}
}

func TestInvariantsOfAllReachableStates(t *testing.T) {
	seen := map[State]bool{}
	var visit func(State)
	visit = func(s State) {
		if seen[s] {
			return
		}
		seen[s] = true
		require.False(t, s.lifecycle == removing && s.Writing(), "a write overlaps the removal of the tail: %+v", s)
		require.False(t, s.Closed() && s.Corked(), "a closed log holds batches back: %+v", s)
		for e := range Uncork + 1 {
			next, _ := s.Next(e)
			require.False(t, s.Exclusive() && !s.Syncing() && next.Syncing(), "a sync starts during exclusive access: %+v", s)
			require.False(t, s.Closed() && !next.Closed(), "event %d reopens the log", e)
			visit(next)
		}
	}
	visit(State{})
}
