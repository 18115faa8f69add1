package watchdog

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/repl"
	"baton/repl/tracker"
	"baton/store/record"
	"baton/zkclient/group"
)

// portlessLeader has a closed port.
type portlessLeader struct {
	Leader
	epoch record.Epoch
}

func (l portlessLeader) Epoch() record.Epoch { return l.epoch }
func (portlessLeader) ClosedPort() string    { return "in use" }

// pair is a cluster of the leader n1 and the follower n2.
type pair struct {
	Group
	follower group.MemberData
}

func (p *pair) Snapshot() group.Snapshot {
	leader := group.MemberData{Node: "n1", Protocols: map[string]string{"openwire": "a:1"}}
	return group.Snapshot{Connected: true, Members: []group.Member{{Data: leader}, {Data: p.follower}}}
}

// newPair returns a cluster with a healthy follower, and a function that lets n1 lead an epoch for a time. The function
// reports whether n1 has started a transfer.
func newPair(t *testing.T) (p *pair, lead func(record.Epoch, time.Duration) bool) {
	p = &pair{follower: group.MemberData{
		Node:        "n2",
		Process:     "first",
		ClientPorts: group.PortsFree,
		Protocols:   map[string]string{"openwire": "b:1"},
	}}
	transfers := make(chan string, 1)
	w := New(Config{
		ZooKeeperRoundTrip: func() time.Duration { return 0 },
		Node:               "n1",
		ElectionTimeout:    time.Second,
		Group:              p,
		Transfer: func(_ context.Context, to string, _ adminapi.EndCause) error {
			transfers <- to
			return nil
		},
	})
	replication := repl.LeaderStatus{Followers: []repl.FollowerStatus{{Node: "n2", Voter: true, State: tracker.InSync}}}
	return p, func(epoch record.Epoch, d time.Duration) bool {
		w.checkPorts(t.Context(), nil, repl.LeaderStatus{})
		synctest.Sleep(d)
		w.checkPorts(t.Context(), portlessLeader{epoch: epoch}, replication)
		synctest.Wait()
		return len(transfers) > 0 && <-transfers == "n2"
	}
}

func TestClosedPortNeedsASuitableFollower(t *testing.T) {
	for name, edit := range map[string]func(*group.MemberData){
		"port in use": func(m *group.MemberData) { m.ClientPorts = group.PortsInUse },
		"not checked": func(m *group.MemberData) { m.ClientPorts = "" },
		"no OpenWire": func(m *group.MemberData) { m.Protocols = nil },
		"halted":      func(m *group.MemberData) { m.Weight = math.MinInt32 },
		"stalled":     func(m *group.MemberData) { m.Stall.Epoch = 1 },
		"unhealthy":   func(m *group.MemberData) { m.UnhealthyReason = "slow disk" },
		"nearly full": func(m *group.MemberData) { m.DiskNearlyFull = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, lead := newPair(t)
				edit(&p.follower)
				require.False(t, lead(2, time.Hour))
			})
		})
	}
}

func TestLeadershipDoesNotAlternate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, lead := newPair(t)
		require.False(t, lead(1, closedPortDelay/2))
		require.True(t, lead(1, closedPortDelay))
		require.True(t, lead(1, time.Minute), "a failed transfer is repeated")
		require.False(t, lead(3, time.Minute), "leadership has come back")
		require.True(t, lead(3, returnDelay))
		p.follower.Process = "second"
		require.True(t, lead(5, time.Minute), "the follower has restarted")
	})
}
