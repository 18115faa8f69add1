package readiness

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/listener"
)

// pathSimulation is the follower n2 of the leader n1. The probes between n1 and n2 always succeed.
type pathSimulation struct {
	tracker PathTracker
	status  adminapi.Status
	n3      Probes
}

func newPathSimulation() *pathSimulation {
	return &pathSimulation{
		tracker: PathTracker{Limit: 4 * time.Second},
		n3:      Probes{Address: "mq3:1"},
		status: adminapi.Status{
			Node:      "n2",
			Now:       start,
			Addresses: adminapi.Addresses{listener.Repl: "mq2:1"},
			ZooKeeper: adminapi.ZooKeeper{Connected: true, Eid: "1"},
			Link:      &adminapi.Link{Leader: "n1", Connected: true, Since: start, Followers: []string{"n2", "n3"}},
		},
	}
}

// run simulates some seconds in which n2 hears n3 or reaches it. It describes the last result.
func (p *pathSimulation) run(seconds int, hears, reaches bool) (result string) {
	for range seconds {
		now := p.status.Now.Add(time.Second)
		p.status.Now = now
		if hears {
			p.n3.Heard = now
		}
		if reaches {
			p.n3.Reached = now
		}
		broken, reason := p.tracker.Observe(&p.status, map[string]Probes{"n1": {Reached: now, Heard: now}, "n3": p.n3})
		result = fmt.Sprintf("%d broken: %s", len(broken), reason)
	}
	return result
}

const (
	allPathsWork = "0 broken: "
	notReachable = "1 broken: n3 cannot reach n2 at mq2:1"
	cannotReach  = "1 broken: n2 cannot reach n3 at mq3:1"
)

func TestFollowerBecomesReadyWhenAllPathsWork(t *testing.T) {
	require.Equal(t, allPathsWork, newPathSimulation().run(1, true, true))
	require.Equal(t, notReachable, newPathSimulation().run(1, false, true))
	require.Equal(t, cannotReach, newPathSimulation().run(1, true, false))
	p := newPathSimulation()
	require.Equal(t, notReachable, p.run(60, false, true), "waiting does not help")
	require.Equal(t, allPathsWork, p.run(1, true, true))
	p.status.Link.Since = p.status.Now
	p.status.Link.Followers = nil
	require.Contains(t, p.run(1, true, true), "heartbeat", "the connected followers are unknown")
}

func TestReadyFollowerNeedsOnlyInboundPaths(t *testing.T) {
	p := newPathSimulation()
	p.run(10, true, true)
	require.Equal(t, allPathsWork, p.run(4, false, false), "lost probes do not cause flapping")
	require.Equal(t, "1 broken: ", p.run(10, true, false), "n3 is the node that is not ready")
	p.status.Link.Since = p.status.Now
	require.Equal(t, cannotReach, p.run(1, true, false), "a new connection verifies both directions")
	p.run(1, true, true)
	require.Equal(t, notReachable, p.run(5, false, true))
}

func TestStoppedPeerDoesNotAffectReadiness(t *testing.T) {
	p := newPathSimulation()
	p.status.Link.Followers = []string{"n2"}
	require.Equal(t, allPathsWork, p.run(1, false, false), "ZooKeeper still lists n3")
	p.run(60, false, false)
	p.status.Link.Followers = []string{"n2", "n3", "n4"}
	require.Equal(t, allPathsWork, p.run(1, false, false), "n3 has returned and verifies the paths")
	require.Equal(t, "1 broken: ", p.run(60, true, false), "n3 has a new address, and n4 has no ZooKeeper session")
}

func TestZooKeeperOutageKeepsTheResult(t *testing.T) {
	for hears, want := range map[bool]string{true: "", false: "n3 cannot reach n2 at mq2:1"} {
		p := newPathSimulation()
		p.run(10, hears, true)
		p.status.ZooKeeper.Connected = false
		require.Equal(t, "0 broken: "+want, p.run(60, false, false))
		p.status.ZooKeeper.Connected = true
		require.Equal(t, want, p.run(1, false, true)[len("0 broken: "):])
	}
}

func TestLeaderReportsPathsButStaysReady(t *testing.T) {
	p := newPathSimulation()
	p.status.Link = nil
	p.status.Followers = []adminapi.Follower{{Node: "n3", Connected: true}}
	require.Equal(t, allPathsWork, p.run(1, false, false))
	require.Equal(t, "2 broken: ", p.run(5, false, false))
}
