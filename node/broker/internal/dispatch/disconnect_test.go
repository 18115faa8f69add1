package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/access"
	"baton/node/broker/internal/queue"
)

func TestOrderInWhichHoldersAreFreed(t *testing.T) {
	const room = 800
	newHolder := func(part queue.Part, bytes, stallMS, waitMS int64) *holder {
		return &holder{part: part, bytes: bytes, stalled: bytes * stallMS, waited: bytes * waitMS}
	}
	longStall := newHolder(queue.Pending, 200, 9000, 1)
	shortStall := newHolder(queue.Pending, 300, stallMin.Milliseconds(), 2)
	keptOfReader := newHolder(queue.Kept, 200, 0, 3)
	slowReader := newHolder(queue.Pending, 200, 0, 900)
	fastReader := newHolder(queue.Pending, 400, stallMin.Milliseconds()-1, 4)
	small := newHolder(queue.Pending, room/sparedDivisor, 9000, 9000)
	require.Equal(t, []*holder{longStall, shortStall, keptOfReader, slowReader, fastReader},
		rankHolders([]*holder{fastReader, small, slowReader, keptOfReader, shortStall, longStall}, room))
}

func TestOnlyTheSameFailoverClientResumesAQueue(t *testing.T) {
	newPeer := func(login, clientID, connectionID string) *Peer {
		p := &Peer{User: access.Identity{Login: login, ClientID: clientID}}
		p.SetFailover(connectionID)
		return p
	}
	p, plain := newPeer("ann", "c", "1"), newPeer("ann", "c", "")
	require.True(t, p.isSameClient(newPeer("ann", "c", "1")))
	require.True(t, plain.isSameClient(plain))
	for _, other := range []*Peer{nil, plain, newPeer("bob", "c", "1"), newPeer("ann", "d", "1"), newPeer("ann", "c", "2")} {
		require.False(t, p.isSameClient(other))
	}
	require.False(t, plain.isSameClient(p))
	require.False(t, newPeer("ann", "", "1").mayReturn())
	require.True(t, p.mayReturn())
	p.dismissed.Store(true)
	require.False(t, p.mayReturn())
}
