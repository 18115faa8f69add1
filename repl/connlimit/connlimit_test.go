package connlimit_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/connlimit"
)

// fakeConn is an admitted connection that records whether the table has closed it.
type fakeConn struct {
	net.Conn
	*connlimit.Entry
	host   string
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host)} }

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

// admit adds a connection, and advances the fake clock so that no two connections have the same age.
func admit(t *testing.T, table *connlimit.Table, host string, rank connlimit.Rank) *fakeConn {
	c := &fakeConn{host: host}
	var err error
	c.Entry, err = table.Admit(t.Context(), c)
	require.NoError(t, err)
	c.SetOwner(rank, host)
	synctest.Sleep(time.Microsecond)
	return c
}

func TestFloodFromOneHostEvictsOnlyThatHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := connlimit.New(connlimit.Config{Conns: 4, Turnover: time.Second})
		other := admit(t, table, "10.0.0.1", connlimit.Stranger)
		var flood []*fakeConn
		began := time.Now()
		for i := range 43 {
			flood = append(flood, admit(t, table, "10.0.0.2", connlimit.Stranger))
			if i >= 3 {
				require.True(t, flood[i-3].closed, "the oldest connection is closed")
				require.Error(t, flood[i-3].Context().Err())
				flood[i-3].Remove()
			}
		}
		require.False(t, other.closed)
		require.InDelta(t, 10, time.Since(began).Seconds(), 1, "40 evictions are ten turnovers")
	})
}

func TestStrangersFromManyHostsDoNotEvictAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := connlimit.New(connlimit.Config{Conns: 8})
		first := admit(t, table, "10.0.0.1", connlimit.Operator)
		second := admit(t, table, "10.0.0.1", connlimit.Operator)
		for i := range 14 {
			admit(t, table, fmt.Sprint("10.0.1.", i), connlimit.Stranger)
		}
		require.False(t, first.closed || second.closed)
	})
}

func TestUsersLeaveRoomForNewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := connlimit.New(connlimit.Config{Conns: 8})
		for range 8 {
			admit(t, table, "10.0.0.1", connlimit.User)
		}
		first := admit(t, table, "10.0.0.2", connlimit.Stranger)
		admit(t, table, "10.0.0.2", connlimit.Stranger)
		require.False(t, first.closed)
	})
}

func TestEvictedConnectionsAreLimitedUntilTheyAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := connlimit.New(connlimit.Config{Conns: 1})
		evicted := admit(t, table, "10.0.0.1", connlimit.Stranger)
		admit(t, table, "10.0.0.1", connlimit.Stranger)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := table.Admit(ctx, &fakeConn{})
		require.ErrorIs(t, err, context.DeadlineExceeded)
		evicted.Remove()
		admit(t, table, "10.0.0.1", connlimit.Stranger)
	})
}

func TestMemoryGoesToTheHigherRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := connlimit.New(connlimit.Config{Conns: 10, Bytes: 100})
		user := admit(t, table, "10.0.0.1", connlimit.User)
		require.NoError(t, user.Reserve(90))
		stranger := admit(t, table, "10.0.0.2", connlimit.Stranger)
		require.ErrorIs(t, stranger.Reserve(20), connlimit.ErrMemory)
		require.ErrorIs(t, user.Reserve(20), connlimit.ErrMemory)
		require.False(t, user.closed)

		operator := admit(t, table, "10.0.0.3", connlimit.Operator)
		require.NoError(t, operator.Reserve(200), "one operator may exceed the limit")
		require.True(t, user.closed)
		second := admit(t, table, "10.0.0.4", connlimit.Operator)
		require.ErrorIs(t, second.Reserve(1), connlimit.ErrMemory)
		operator.Release()
		require.NoError(t, stranger.Reserve(100))
	})
}
