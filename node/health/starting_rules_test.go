package health_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
	"baton/repl/election"
)

func startingNode(id string) adminapi.NodeReport {
	startup := &adminapi.Startup{Node: id, Replicas: 3, RebuildPercent: new(43)}
	return adminapi.NodeReport{Node: id, Unreachable: adminapi.NodeStarting, Startup: startup, Error: "node at " + id}
}

func TestNoRemedyGivesUpAStartingNode(t *testing.T) {
	tooFew := election.Outage{Cause: "1 of 3 members respond", Remedy: "start or reconnect n2 or n3", TooFewNodes: true}
	lostDisks := election.Outage{Cause: "n1 has a new disk", Remedy: "run baton cluster recover", Forcible: true}
	const waitForBoth = "Wait until n2 and n3 have started."
	down := adminapi.NodeReport{Node: "n3", Unreachable: adminapi.NodeNoSession}
	for name, c := range map[string]struct {
		role      string // of n1
		n3        adminapi.NodeReport
		outage    election.Outage
		zooKeeper bool
		remedy    string
	}{
		"two start":                    {adminapi.RoleElecting, startingNode("n3"), tooFew, true, waitForBoth},
		"ZooKeeper is down":            {adminapi.RoleElecting, startingNode("n3"), election.Outage{}, false, waitForBoth},
		"the leader's followers start": {adminapi.RoleLeader, startingNode("n3"), tooFew, true, waitForBoth},
		"one starts and one is down":   {adminapi.RoleElecting, down, tooFew, true, "Wait until n2 has started."},
		"the others have lost data":    {adminapi.RoleElecting, healthyNodes(3)[2], lostDisks, true, "Wait until n2 has started."},
	} {
		t.Run(name, func(t *testing.T) {
			n1 := healthyNodes(3)[0]
			n1.Status.Role = c.role
			n1.Status.Quorum.OK = false
			n1.Status.Followers = nil
			n1.Status.ZooKeeper.Connected = c.zooKeeper
			if s := c.n3.Status; s != nil {
				s.Role = adminapi.RoleElecting
				s.Link = nil
			}
			h := health.Find(health.Cluster{Nodes: []adminapi.NodeReport{n1, startingNode("n2"), c.n3}, Outage: c.outage})

			require.Equal(t, health.Inquorate, h.Condition)
			require.Equal(t, c.remedy, h.Problems[0].Remedy)
			text := h.Reason
			for _, p := range h.Problems {
				text += p.Cause + p.Remedy + p.Command
				if p.Name == "n2" {
					require.Contains(t, p.Cause, "rebuilding its index (43%)")
					require.NotContains(t, p.Remedy, "replace")
				}
			}
			require.NotRegexp(t, "recover|hosts are lost|hosts-are-lost|[Ss]tart or reconnect n2|members respond", text)
		})
	}
}

func TestRecoveryAdviceNamesOnlyTheNodesThatAreDown(t *testing.T) {
	nodes := healthyNodes(5)
	nodes[0].Status.Quorum.OK = false
	nodes[0].Status.Followers = nil
	nodes[1] = startingNode("n2")
	for i := 2; i < len(nodes); i++ {
		nodes[i] = adminapi.NodeReport{Node: nodes[i].Node, Unreachable: adminapi.NodeNoSession}
	}
	problems := health.Find(health.Cluster{Nodes: nodes}).Problems
	require.Equal(t, "Start or reconnect n3 or n4 or n5.", problems[0].Remedy)
	require.Contains(t, problems[len(problems)-1].Remedy, "--lost n3,n4,n5.")
}

// The caller knows only the address of the starting node.
func TestOneStartingNodeShowsNoOutage(t *testing.T) {
	h := health.Find(health.Cluster{Nodes: []adminapi.NodeReport{startingNode("n2")}})
	require.Equal(t, health.Undetermined, h.Condition)
	require.Contains(t, h.Reason, "the status of 2 of 3 members is missing")
}

// The answer of the starting node shows that the caller's network works.
func TestClosedPortsBesideAStartingNodeShowAnOutage(t *testing.T) {
	nodes := []adminapi.NodeReport{
		startingNode("n1"),
		{Node: "n2", Unreachable: adminapi.NodePortClosed},
		{Node: "n3", Unreachable: adminapi.NodePortClosed},
	}
	h := health.Find(health.Cluster{Nodes: nodes})
	require.Equal(t, health.Inquorate, h.Condition)
	require.Contains(t, h.Problems[0].Remedy, "Start or reconnect n2 or n3.")
}

// A follower has no state until it has connected to its leader.
func TestFollowerWithoutAStateIsDescribed(t *testing.T) {
	nodes := healthyNodes(3)
	follower := nodes[2].Status
	follower.State = ""
	follower.Link = nil
	nodes[0].Status.Followers = nodes[0].Status.Followers[:1]
	h := health.Find(health.Cluster{Nodes: nodes})
	require.Contains(t, h.Problems[0].Cause, "it is connecting to the leader")
}
