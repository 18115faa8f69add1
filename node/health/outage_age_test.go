package health_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
)

// statusWithoutLeader returns the status of a node that lost the leader n1 the given number of seconds ago. The
// node noticed the loss one second later.
func statusWithoutLeader(id string, seconds time.Duration) *adminapi.Status {
	now := start.Add(time.Hour) // durations must not depend on the caller's clock
	lost := now.Add(-seconds * time.Second)
	begun := now.Add(-time.Minute)
	return &adminapi.Status{
		Node:      id,
		Now:       now,
		Role:      adminapi.RoleElecting,
		Epoch:     3,
		Quorum:    adminapi.Quorum{Replicas: 3, Size: 2},
		ZooKeeper: adminapi.ZooKeeper{Connected: true},
		History: adminapi.History{
			Symptoms:       []adminapi.Symptom{{Kind: string(health.NoLeader), Since: lost.Add(time.Second)}},
			ServicePeriods: 1,
			Service: adminapi.ServicePeriod{
				Epoch:   3,
				Number:  1,
				Leader:  "n1",
				Members: 3,
				Start:   begun,
				End:     lost,
				Length:  lost.Sub(begun),
				Cause:   adminapi.EndDisconnected,
			},
		},
	}
}

// The follower n3 was partitioned 38 s ago, and the leader n1 failed 8 s ago.
func TestOutageStartsWhenServiceEnded(t *testing.T) {
	restart := func(s *adminapi.Status) {
		s.History.Service.Restarted = true
		s.History.Symptoms[0].Since = s.Now.Add(-2 * time.Second)
	}
	for name, test := range map[string]struct {
		change func(c *health.Cluster, n2, n3 *adminapi.NodeReport)
		want   map[string]string // start of the cause, by label
	}{
		"both followers respond": {
			change: func(*health.Cluster, *adminapi.NodeReport, *adminapi.NodeReport) {},
			want:   map[string]string{"cluster": "no quorum for 8s", "n1": "down for at least 8s"},
		},
		"n2 has restarted": {
			change: func(_ *health.Cluster, n2, _ *adminapi.NodeReport) { restart(n2.Status) },
			want:   map[string]string{"cluster": "no quorum for 8s", "n1": "down for at least 8s"},
		},
		"n3 is down": {
			change: func(_ *health.Cluster, _, n3 *adminapi.NodeReport) { n3.Status = nil },
			want:   map[string]string{"cluster": "no quorum for 7s", "n1": "down for at least 7s", "n3": "down$"},
		},
		"n3 is down and n2 has restarted": {
			change: func(_ *health.Cluster, n2, n3 *adminapi.NodeReport) {
				restart(n2.Status)
				n3.Status = nil
			},
			want: map[string]string{"cluster": "no quorum for at least 2s"},
		},
		"only the partitioned node responds": {
			change: func(_ *health.Cluster, n2, _ *adminapi.NodeReport) { n2.Status = nil },
			want:   map[string]string{"cluster": "no quorum:", "n1": "down$", "n2": "down$"},
		},
		"the caller has observed the faults": {
			change: func(c *health.Cluster, n2, n3 *adminapi.NodeReport) {
				n2.Status = nil
				n3.Status.ZooKeeper.Connected = true
				c.Onsets = []adminapi.Symptom{{Kind: string(health.NoLeader), Since: start.Add(-8 * time.Second)}}
				c.LastSeen = map[string]time.Time{"n1": start.Add(-5 * time.Second), "n2": start.Add(-3 * time.Second)}
			},
			want: map[string]string{"cluster": "no quorum for 8s", "n1": "down for 5s", "n2": "down for 3s"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := health.Cluster{Now: start, Nodes: []adminapi.NodeReport{
				{Node: "n1", Unreachable: adminapi.NodeDown},
				{Node: "n2", Unreachable: adminapi.NodeDown, Status: statusWithoutLeader("n2", 8)},
				{Node: "n3", Unreachable: adminapi.NodeDown, Status: statusWithoutLeader("n3", 38)},
			}}
			c.Nodes[2].Status.ZooKeeper.Connected = false
			test.change(&c, &c.Nodes[1], &c.Nodes[2])

			causes := map[string]string{}
			for _, p := range health.Find(c).Problems {
				causes[p.Label] = p.Cause
			}
			for label, want := range test.want {
				require.Regexp(t, "^"+want, causes[label], label)
			}
		})
	}
}
