package connector

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestBlockRefusesOnlyItsScope(t *testing.T) {
	now := time.Now()
	var l blockList
	l.add(adminapi.Connection{ID: 1, ClientID: "c", Login: "a", Name: "n", Remote: "127.0.0.1:1"}, now, time.Minute)
	l.add(adminapi.Connection{ID: 2, Login: "b", Name: "n", Remote: "127.0.0.1:2"}, now, time.Minute)
	for info, refused := range map[clientInfo]bool{
		{clientID: "c", login: "a", name: "m", host: "127.0.0.2"}: true,
		{clientID: "d", login: "a", name: "n", host: "127.0.0.1"}: false,
		{clientID: "c", login: "b", name: "n", host: "127.0.0.1"}: false,
		{login: "b", name: "n", host: "127.0.0.1"}:                true,
		{login: "a", name: "n", host: "127.0.0.1"}:                false,
		{login: "b", name: "m", host: "127.0.0.1"}:                false,
		{login: "b", name: "n", host: "127.0.0.2"}:                false,
	} {
		require.Equal(t, refused, l.checkLogin(info.blockScope(), now) != nil, info)
		require.NoError(t, l.checkLogin(info.blockScope(), now.Add(time.Minute)), info)
	}
}

func TestLifetimeOfABlock(t *testing.T) {
	start := time.Now()
	minute := func(n time.Duration) time.Time { return start.Add(n * time.Minute) }
	var l blockList
	idsAt := func(now time.Time) (ids []uint64) {
		for _, b := range l.list(now) {
			ids = append(ids, b.ID)
		}
		return ids
	}
	l.add(adminapi.Connection{ID: 1, ClientID: "extended"}, start, 2*time.Minute)
	l.add(adminapi.Connection{ID: 2, ClientID: "renewed"}, start, time.Minute)
	l.add(adminapi.Connection{ID: 3, ClientID: "ended"}, start, time.Minute)
	l.add(adminapi.Connection{ID: 4, ClientID: "extended"}, minute(1), 2*time.Minute)
	l.add(adminapi.Connection{ID: 5, ClientID: "renewed"}, minute(1), 2*time.Minute)
	for _, id := range []uint64{2, 3, 4} {
		_, removed := l.remove(id, minute(2))
		require.False(t, removed, id)
	}
	require.Equal(t, []uint64{1, 5}, idsAt(minute(2)))
	_, removed := l.remove(5, minute(2))
	require.True(t, removed)
	require.Equal(t, []uint64{1}, idsAt(minute(2)))
	require.Empty(t, idsAt(minute(3)))
}
