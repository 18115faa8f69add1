package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/lesson"
	"baton/demo/lesson/runner"
	"baton/demo/load"
	"baton/node/pkg/textfmt"
	"baton/store/sysdep"
)

// The stages of a round without a kill. The value is the number of key presses that reach the stage.
const (
	beforeSend = iota
	onLeaderDisk
	onMajority
	confirmed
	delivered
	acknowledged
	inSync
)

// learner plays one round of the lesson follow on a real cluster.
type learner struct {
	*lesson.Session
	t       *testing.T
	cluster *cluster.Cluster
	read    string // all titles, stories and explanations so far
	unknown string // node that was killed during a write, so that its last status may be outdated
}

func newLearner(t *testing.T, nodes int) *learner {
	follow, err := lesson.Find("follow")
	require.NoError(t, err)
	c := launch(t, func(cfg *cluster.Config) {
		cfg.Nodes = nodes
		cfg.DataDir = memoryDir(t)
		runner.Prepare(follow, cfg, &load.Config{})
	})
	l := &learner{Session: runner.NewSession(follow, c, false), t: t, cluster: c}
	l.awaitPrompt()
	return l
}

func (l *learner) step() lesson.StepView {
	v := l.View()
	return v.Steps[v.Step]
}

// await polls the lesson until a condition holds. No view may show a confirmed message on a minority of the disks.
func (l *learner) await(condition func(*lesson.View) bool) {
	l.t.Helper()
	deadline := time.Now().Add(patience)
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for {
		l.Poll(l.t.Context())
		require.NoError(l.t, l.Err())
		v := l.View()
		if v.Message != nil && v.Message.Receipt {
			require.Greater(l.t, 2*len(shownCopies(v)), len(v.Message.Nodes))
		}
		if condition(v) {
			return
		}
		require.True(l.t, time.Now().Before(deadline), "the lesson is stuck: %+v\n%+v", l.step(), v.Message)
		<-poll.C
	}
}

// awaitPrompt waits until the lesson needs a key. It then compares the diagram with the files of the nodes,
// and checks that the text fits a small screen.
func (l *learner) awaitPrompt() {
	l.t.Helper()
	l.await(func(*lesson.View) bool { return l.Finished() || l.step().Ready || l.step().Do != "" })
	if l.Finished() {
		return
	}
	step := l.step()
	isUnknown := func(node string) bool { return node == l.unknown }
	require.Equal(l.t, fmt.Sprint(slices.DeleteFunc(l.nodesWithMessage(), isUnknown)),
		fmt.Sprint(slices.DeleteFunc(shownCopies(l.View()), isUnknown)), step.Title)
	require.LessOrEqual(l.t, len(step.Title), 76, step.Title)
	require.LessOrEqual(l.t, len(textfmt.Wrap(step.Story+step.Explain, 76)), 5, step.Title)
	l.read += fmt.Sprintf("%s\n%s%s\n", step.Title, step.Story, step.Explain)
}

// pressEnter releases the next step.
func (l *learner) pressEnter() {
	l.t.Helper()
	if l.step().Ready {
		l.Next()
	} else {
		require.NoError(l.t, l.Act(l.t.Context()))
	}
	l.awaitPrompt()
}

func (l *learner) advanceTo(stage int) {
	for range stage {
		l.pressEnter()
	}
}

// finish plays the rest of the round. Every log must then contain A, and the queue must have held it once.
func (l *learner) finish() *lesson.MessageView {
	l.t.Helper()
	var last *lesson.MessageView
	for !l.Finished() {
		last = l.View().Message
		l.pressEnter()
	}
	require.True(l.t, l.View().Passed())
	for _, n := range last.Nodes {
		require.True(l.t, n.HasAcknowledgement, n.ID)
	}
	require.Equal(l.t, l.cluster.NodeNames(), l.nodesWithMessage())
	queues, err := l.cluster.Queues(l.t.Context())
	require.NoError(l.t, err)
	require.Len(l.t, queues, 1)
	require.Equal(l.t, []uint64{1, 1, 0}, []uint64{queues[0].Enqueued, queues[0].Acked, queues[0].Depth})
	for _, rule := range []string{"safe once a majority", "longest log wins", "gets the message again"} {
		require.Contains(l.t, l.View().Rule, rule)
	}
	return last
}

// countCopies returns how often the body of A occurs in the files of a node's subdirectory.
func (l *learner) countCopies(node, dir string) int {
	files, err := filepath.Glob(filepath.Join(l.cluster.NodeDir(node), dir, "*"))
	require.NoError(l.t, err)
	count := 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(l.t, err)
		count += bytes.Count(data, []byte("message A"))
	}
	return count
}

// nodesWithMessage returns the nodes whose log files contain A.
func (l *learner) nodesWithMessage() (nodes []string) {
	for _, node := range l.cluster.NodeNames() {
		if l.countCopies(node, "log") > 0 {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// shownCopies returns the nodes on which the diagram shows A.
func shownCopies(v *lesson.View) (nodes []string) {
	for _, n := range v.Message.Nodes {
		if n.HasMessage {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// findRole returns the leader, the follower that gets A first, or the follower that gets it last.
func (l *learner) findRole(role string) string {
	leader := l.View().Message.Leader
	followers := slices.DeleteFunc(l.cluster.Statuses(), func(s cluster.NodeStatus) bool { return s.Node == leader })
	slices.SortFunc(followers, func(a, b cluster.NodeStatus) int {
		return strings.Compare(a.Status.ZooKeeper.Eid, b.Status.ZooKeeper.Eid)
	})
	return map[string]string{"leader": leader, "slow": followers[0].Node, "fast": followers[len(followers)-1].Node}[role]
}

// killResult is the expected result of a kill.
type killResult struct {
	answer            string // end of the right answer
	says              string // part of the explanation
	sends, deliveries int
}

// expectedResult returns what the kill of a node must cause at a stage.
func expectedResult(stage int, role string) killResult {
	if role == "leader" {
		return []killResult{
			beforeSend:   {"A can be sent to a new leader", "A was not sent yet", 1, 1},
			onLeaderDisk: {"A is gone, unless it is resent", "No promise was broken", 2, 1},
			onMajority:   {"A survives", "added no second message", 2, 1},
			confirmed:    {"A survives", "The promise of the receipt holds", 1, 1},
			delivered:    {"A is delivered again", "it has delivered A again", 1, 2},
			acknowledged: {"A is not delivered again", "its queue is empty", 1, 1},
			inSync:       {"A is not delivered again", "The acknowledgement survived", 1, 1},
		}[stage]
	}
	result := killResult{"A is not delivered again", "there is no election", 1, 1}
	if stage < confirmed {
		result.answer = "A can be confirmed"
	} else if stage == confirmed {
		result.answer = "A survives"
	}
	return result
}

// playKill plays a round in which the learner predicts and then kills, and compares the texts with the cluster.
func playKill(t *testing.T, nodes, stage int, role string) {
	l := newLearner(t, nodes)
	l.advanceTo(stage)
	oldLeader, victim := l.findRole("leader"), l.findRole(role)
	copies := l.nodesWithMessage()
	require.Len(t, copies, []int{0, 1, nodes/2 + 1, nodes/2 + 1, nodes/2 + 1, nodes/2 + 1, nodes}[stage])

	require.NoError(t, l.ChooseKill(victim))
	l.awaitPrompt()
	l.Guess(0)
	l.pressEnter()
	want := expectedResult(stage, role)
	answer := l.step().Choices[l.step().Right]
	require.True(t, strings.HasSuffix(answer, want.answer), answer)
	require.True(t, strings.HasPrefix(l.step().Explain, want.answer), l.step().Explain)
	require.Equal(t, copies, l.nodesWithMessage(), "no follower catches up before the learner has seen the result")

	leader := l.View().Message.Leader
	require.Equal(t, role != "leader", leader == oldLeader)
	logsDiffer := len(copies) > 1 && len(copies) < nodes
	if role == "leader" && logsDiffer {
		require.Contains(t, copies, leader)
		require.Contains(t, answer, leader)
		require.Contains(t, l.step().Explain, leader+" won because the longest log wins")
	} else if role == "leader" {
		require.Contains(t, l.step().Explain, leader+" won because it joined first")
	}
	require.ErrorIs(t, l.ChooseKill(leader), lesson.ErrNoKill)

	end := l.finish()
	require.Contains(t, l.read, want.says)
	require.Equal(t, []int{want.sends, want.deliveries}, []int{end.Sends, end.Deliveries})
	require.Equal(t, end.Deliveries == 2, strings.Contains(l.read, "received A twice"))
	lost := role == "leader" && stage == onLeaderDisk
	require.Equal(t, lost, strings.Contains(l.read, "A is gone"))
	require.Equal(t, lost, strings.Contains(l.read, "has removed its old copy"))
	require.Equal(t, lost, l.countCopies(victim, "diverged") == 1)
}

// TestFollowLessonExplainsEveryKill kills every kind of node at every stage.
func TestFollowLessonExplainsEveryKill(t *testing.T) {
	batontest.Long(t, "launches a cluster per kill")
	t.Parallel()
	play := func(nodes, stage int, role string) {
		t.Run(fmt.Sprintf("%d nodes, stage %d, %s", nodes, stage, role), func(t *testing.T) {
			if stage != onMajority && (nodes > 3 || role != "leader") {
				batontest.Exhaustive(t, "launches a cluster")
			}
			t.Parallel()
			playKill(t, nodes, stage, role)
		})
	}
	for stage := beforeSend; stage <= inSync; stage++ {
		for _, role := range []string{"leader", "fast", "slow"} {
			play(3, stage, role)
		}
	}
	for _, stage := range []int{onLeaderDisk, onMajority, delivered} {
		play(5, stage, "leader")
	}
	play(5, onMajority, "fast")
}

func TestFollowLessonAcceptsOtherKills(t *testing.T) {
	batontest.Long(t, "launches a cluster per case")
	t.Parallel()
	run := func(name string, play func(*testing.T, *learner)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, newLearner(t, 3))
		})
	}
	awaitKill := func(l *learner) {
		l.await(func(v *lesson.View) bool { return v.Message.Killed != "" })
		l.awaitPrompt()
	}
	sigkill := func(l *learner, node string) {
		i := slices.Index(l.cluster.NodeNames(), node)
		require.NoError(l.t, sysdep.Kill(l.cluster.Nodes()[i].PID, syscall.SIGKILL))
	}

	run("no kill, after a cancelled choice", func(t *testing.T, l *learner) {
		l.advanceTo(onMajority)
		title := l.step().Title
		require.NoError(t, l.ChooseKill(l.findRole("leader")))
		require.NoError(t, l.ChooseKill(""))
		require.Equal(t, title, l.step().Title)
		l.awaitPrompt()
		require.Empty(t, l.finish().Killed)
		require.Zero(t, l.View().Score().Asked)
	})
	run("action menu", func(t *testing.T, l *learner) {
		l.advanceTo(delivered)
		leader := l.findRole("leader")
		for _, verb := range []string{"pause", "heal", "transfer", "start"} {
			require.ErrorIs(t, l.cluster.Do(t.Context(), verb, leader), cluster.ErrStepped)
		}
		require.ErrorIs(t, l.cluster.Do(t.Context(), "kill", cluster.ZooKeeperName), cluster.ErrStepped)
		require.NoError(t, l.ChooseKill(leader))
		require.NoError(t, l.cluster.Do(t.Context(), "kill", leader))
		require.ErrorContains(t, l.cluster.Do(t.Context(), "kill", l.findRole("slow")), "one kill")
		awaitKill(l)
		for l.step().Do != "restart "+leader {
			l.pressEnter()
		}
		require.NoError(t, l.cluster.Start(leader))
		l.await(func(*lesson.View) bool { return l.step().Title == leader+" is back" })
		l.awaitPrompt()
		require.Equal(t, 2, l.finish().Deliveries)
	})
	run("signal to another node than the chosen one", func(t *testing.T, l *learner) {
		l.advanceTo(onLeaderDisk)
		require.NoError(t, l.ChooseKill(l.findRole("slow")))
		sigkill(l, l.findRole("leader"))
		awaitKill(l)
		l.finish()
		require.Contains(t, l.read, "has removed its old copy")
	})
	run("second signal", func(t *testing.T, l *learner) {
		sigkill(l, l.findRole("slow"))
		sigkill(l, l.findRole("fast"))
		l.Run(t.Context())
		require.ErrorContains(t, l.Err(), "a round allows one kill")
	})
	for _, stage := range []int{beforeSend, onLeaderDisk, delivered} {
		run(fmt.Sprint("signal during the move from stage ", stage), func(t *testing.T, l *learner) {
			l.advanceTo(stage)
			leader := l.findRole("leader")
			if stage == beforeSend {
				sigkill(l, leader)
				_ = l.Act(t.Context()) // the action is gone if the lesson has already noticed the kill
			} else {
				require.NoError(t, l.Act(t.Context()))
				sigkill(l, leader)
			}
			l.unknown = leader
			awaitKill(l)
			l.finish()
		})
	}
}
