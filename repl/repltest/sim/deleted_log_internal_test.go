package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/repl/quorum"
)

// A deletionTest is a cluster under load in which followers delete their logs. It has no rollback detection, so only
// a recorded loss can prevent the election of a stale disk.
type deletionTest struct {
	*Scenario
	t         *testing.T
	leader    *node
	followers []*node
}

func newDeletionTest(t *testing.T, replicas int, bug Bug) *deletionTest {
	c := &deletionTest{t: t, Scenario: NewScenario(Config{Replicas: replicas, Policy: quorum.QuorumDisk, Bug: bug})}
	c.Do("busy")
	c.Run(time.Second)
	c.leader = c.sim.newestLeader()
	c.followers = slices.DeleteFunc(c.sim.memberNodes(), func(n *node) bool { return n == c.leader })
	return c
}

// supersede stops the followers, and trims the other logs beyond the ends of theirs.
func (c *deletionTest) supersede(followers ...*node) {
	for _, n := range followers {
		n.kill()
	}
	c.Run(time.Second)
	for _, n := range c.sim.nodes {
		if n.isRunning() {
			n.disk.start = n.disk.log[min(n.proc.applied, n.disk.flushed)-1].at
		}
	}
}

// deleteLog starts a follower with a superseded log and a full disk, and stops it as soon as it has deleted the log.
func (c *deletionTest) deleteLog(n *node) {
	c.Do("fill-disk " + n.id)
	n.start()
	deadline := c.sim.now + 10*time.Second
	for len(n.disk.log) > 0 {
		require.Less(c.t, c.sim.now, deadline, "%s keeps its log", n.id)
		c.Run(10 * time.Microsecond)
	}
	n.powerOff()
	n.endFaults()
}

// runOnly stops all nodes, and starts the given ones. It returns the ID of the serving leader, or "".
func (c *deletionTest) runOnly(nodes ...*node) string {
	for _, n := range c.sim.nodes {
		n.kill()
	}
	for _, n := range nodes {
		n.start()
	}
	c.Run(15 * time.Second)
	leader, _ := c.ServingLeader()
	return leader
}

func TestElectionAfterTheDeletionOfALog(t *testing.T) {
	for name, deleteLog := range map[string]func(c *deletionTest, n *node){
		"one deletion": (*deletionTest).deleteLog,
		"crash before the log is removed": func(c *deletionTest, n *node) {
			n.recordDeletion()
			n.losePower()
			c.deleteLog(n)
		},
		"second deletion of a shorter log": func(c *deletionTest, n *node) {
			c.deleteLog(n)
			n.disk.replaceLog(c.leader.disk.log[:1], 0) // an interrupted catch-up
			c.deleteLog(n)
		},
	} {
		for _, replicas := range []int{3, 5} {
			// prepare returns a quorum in which only the last node has a log. If stale is true, that log is older than
			// the deleted ones.
			prepare := func(t *testing.T, bug Bug, stale bool) (*deletionTest, []*node) {
				c := newDeletionTest(t, replicas, bug)
				witnesses := c.followers[:replicas/2]
				last := c.followers[len(witnesses)]
				backup := last.disk.clone()
				c.Run(time.Second)
				c.supersede(witnesses...)
				for _, n := range witnesses {
					deleteLog(c, n)
				}
				if stale {
					last.powerOff()
					last.disk = backup
				}
				return c, c.followers[:len(witnesses)+1]
			}
			name := fmt.Sprintf("%s/%d nodes", name, replicas)
			t.Run(name+"/a complete log wins", func(t *testing.T) {
				c, nodes := prepare(t, BugNone, false)
				require.Equal(t, nodes[len(nodes)-1].id, c.runOnly(nodes...))
				require.Zero(t, nodes[0].disk.loss)
			})
			t.Run(name+"/a stale log waits", func(t *testing.T) {
				c, nodes := prepare(t, BugNone, true)
				require.Empty(t, c.runOnly(nodes...))
				require.Contains(t, election.Diagnose(c.ZooKeeper()).Cause, "the log of "+nodes[0].id+" is corrupt or was deleted")
				require.Equal(t, c.leader.id, c.runOnly(append(nodes, c.leader)...))
			})
			t.Run(name+"/a stale log wins without the recorded loss", func(t *testing.T) {
				c, nodes := prepare(t, BugDeletionForgotten, true)
				require.Panics(t, func() { c.runOnly(nodes...) })
				require.Contains(t, c.sim.violation, "lacks committed position")
			})
		}
	}
}

func TestLearnerGetsNoVoteByDeletingItsLog(t *testing.T) {
	c := newDeletionTest(t, 3, BugNone)
	learner, voter := c.followers[0], c.followers[1]
	c.supersede(learner)
	learner.newIncarnation()
	c.deleteLog(learner)
	require.Empty(t, c.runOnly(learner, voter))

	require.NotEmpty(t, c.runOnly(learner, voter, c.leader))
	require.NotEmpty(t, c.runOnly(learner, voter), "the learner has been promoted")
}
