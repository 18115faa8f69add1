package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/demo/lesson/runner"
	"baton/demo/load"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/store/sysdep"
)

// TestAllLessonsPassInOneDemo takes every lesson in random order in one demo, whose log has many segments. The
// learner performs some actions without the lesson, and in half of the lessons also a random other action. A lesson
// then passes, or it stops or waits with a reason, and passes after it is started again.
func TestAllLessonsPassInOneDemo(t *testing.T) {
	batontest.Long(t, "takes every lesson")
	t.Parallel()
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	course, demo := openOldDemo(t)
	catalog := lesson.Catalog()
	for _, i := range rng.Perm(len(catalog)) {
		s := &student{t: t, rng: rng, course: course, name: catalog[i].Name}
		mayStray := rng.IntN(2) == 0
		if !s.takeLesson(mayStray) {
			require.True(t, s.takeLesson(false), s.name)
		}
		require.Equal(t, course.View().Book[i].OwnCluster, course.Cluster() != demo, "%s: the demo is repaired", s.name)
	}

	// No action of the demo repairs a node whose data directory is a file.
	require.NoError(t, demo.Do(within(t), "kill-all", ""))
	require.NoError(t, os.RemoveAll(demo.NodeDir("n1")))
	require.NoError(t, os.WriteFile(demo.NodeDir("n1"), nil, 0o600))
	s := &student{t: t, rng: rng, course: course, name: "transfer"}
	require.True(t, s.takeLesson(false))
	require.NotSame(t, demo, course.Cluster())
}

func TestNewLessonRemovesOnlyTheDemosDeadLetters(t *testing.T) {
	batontest.Long(t, "waits for the redeliveries of a poison message")
	t.Parallel()
	course, demo := openOldDemo(t)
	require.NoError(t, course.Start(within(t), "dead-letter"))
	leader, err := demo.LeaderAPI()
	require.NoError(t, err)
	count := func(queue, text string) int {
		page, err := leader.Browse(within(t), queue, adminapi.Browse{Text: text})
		require.NoError(t, err)
		return len(page.Messages)
	}
	_, err = leader.Publish(within(t), "DLQ", adminapi.Publish{Text: "from a user"})
	require.NoError(t, err)
	require.NoError(t, demo.Do(within(t), "poison", ""))
	await(t, "the poison message is a dead letter", func() bool { return count("DLQ", load.PoisonBody) == 1 })
	require.NoError(t, demo.Do(within(t), "poison", ""))

	require.NoError(t, course.Start(within(t), "transfer"))
	require.Same(t, demo, course.Cluster())
	require.Zero(t, count("orders", load.PoisonBody)+count("DLQ", load.PoisonBody))
	require.Equal(t, 1, count("DLQ", "from a user"))
}

// openOldDemo returns the lessons of a demo whose retention has begun to delete log segments, and in which a
// user has paused a queue.
func openOldDemo(t *testing.T) (*runner.Course, *cluster.Cluster) {
	cfg := cluster.Config{
		Binary:          os.Getenv(builtAs),
		BasePort:        clustertest.FreeBase(t),
		DataDir:         memoryDir(t),
		ElectionTimeout: silence,
		StartTimeout:    patience,
		Policies:        fault.DemoPolicies,
		NodeArgs:        []string{"--segment-size", "1MiB", "--retain-bytes", "4MiB", "--dedup-bytes", "4MiB"},
	}
	demo := launch(t, func(c *cluster.Config) { *c = cfg })
	workload := load.Config{Queues: []string{"orders", "payments"}}
	large := workload
	large.Rate = 300
	large.BodySize = 32 << 10
	generator, err := demo.StartLoad(large)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return generator.Summary().Acked > 400 }, patience, lesson.PollInterval)
	leader, err := demo.LeaderAPI()
	require.NoError(t, err)
	require.NoError(t, leader.PauseQueue(within(t), "orders", true))

	watch := func(*cluster.Cluster) (func(), error) { return func() {}, nil }
	course := runner.NewCourse(t.Context(), runner.CourseConfig{Running: demo, Cluster: cfg, Load: workload, Watch: watch})
	t.Cleanup(func() { require.NoError(t, course.Close()) })
	return course, demo
}

// ownActions holds the console action for each step title that has one, without the title's sync mode. The target is
// a role, as in student.perform.
var ownActions = map[string]string{
	"Transfer leadership":      "transfer follower",
	"Stop a follower":          "stop follower",
	"Restart the follower":     "undo",
	"Pause the leader":         "pause leader",
	"Resume the old leader":    "undo",
	"Kill the first follower":  "kill follower",
	"Kill the second follower": "kill follower",
	"Restart the followers":    "undo",
	"Restore the redundancy":   "undo",
	"End the maintenance":      "undo",
	"Stop ZooKeeper":           "stop zookeeper",
	"Restart ZooKeeper":        "undo",
	"Wipe a follower":          "wipe follower",
	"Build a backlog":          "hold-consumers",
	"Isolate the leader":       "cut leader",
	"Heal the partition":       "heal",
	"Slow down the disks":      "slow-disk",
	"Power off all nodes":      "blackout",
	"Send a poison message":    "poison",
	"Restart the old leader":   "start-all",
	"Slow down the consumers":  "slow-consumers",
	"Drain the backlog":        "normal-load",
	"Fill the queue":           "fill-queue",
	"Start a consumer":         "drain-queue",
	"Corrupt a follower's log": "flip-tail follower",
	"Count the lost messages":  "stop-producers",
}

// strayActions are the actions that a learner takes at a random moment.
var strayActions = []string{
	"kill leader", "kill follower", "stop follower", "pause leader", "pause follower", "restart follower", "transfer follower",
	"cut leader", "cut follower", "delay follower", "fill-disk follower", "hang-disk follower", "kill zookeeper", "blackout",
	"stop-producers", "hold-consumers", "poison", "fill-queue", "flip-tail follower", "heal", "normal-load", "undo", "undo", "undo",
}

// student takes one lesson like a learner at the console.
type student struct {
	t       *testing.T
	rng     *rand.Rand
	course  *runner.Course
	name    string
	strayed bool // the student has taken an action that is not part of the lesson
}

// takeLesson starts the lesson, and reports whether it was completed. Only a student who may stray can end it early.
func (s *student) takeLesson(mayStray bool) bool {
	s.t.Logf("%s: start", s.name)
	require.NoError(s.t, s.course.Start(within(s.t), s.name))
	s.requireClean()
	s.strayed = false
	strayStep := s.rng.IntN(max(3, len(s.course.View().Steps)))
	lastStep := -1
	var deadline time.Time
	for sleep.For(s.t.Context(), lesson.PollInterval) {
		v := s.course.View()
		if v.Step != lastStep {
			lastStep = v.Step
			deadline = time.Now().Add(patience)
		}
		if v.Failed != "" {
			s.t.Logf("%s: %s", s.name, v.Failed)
			require.True(s.t, v.Interrupted && s.strayed, "%s failed: %s", s.name, v.Failed)
			return false
		}
		if v.Step == len(v.Steps) {
			return true
		}
		step := v.Steps[v.Step]
		require.True(s.t, time.Now().Before(deadline), "%s is stuck: %+v", s.name, step)
		switch {
		case mayStray && !s.strayed && !v.Incident && v.Step >= strayStep && s.rng.IntN(2) == 0:
			s.strayed = true
			_ = s.perform(strayActions[s.rng.IntN(len(strayActions))]) // the cluster may refuse the action
		case step.NeedsUndo && s.rng.IntN(3) == 0:
			require.True(s.t, s.strayed, "%s waits until %s", s.name, step.Waiting)
			return false
		case step.NeedsUndo || (step.Repair && !step.Ready):
			_ = s.perform("undo") // a process can end or start in the meantime
		case step.Ready:
			s.leaveStep(v)
		case v.OpenTask() != nil && s.strayed: // the solution does not repair the stray action
			return false
		case v.OpenTask() != nil && !step.Acted:
			if !s.actAlone(v.Step, step.Title) {
				require.NoError(s.t, s.course.Solve(within(s.t)), s.name)
			}
		case v.AwaitsReplay():
			s.course.EndReplay()
		case step.Do != "":
			s.act(v.Step, step)
		}
	}
	return false
}

// requireClean checks that the cluster of a new lesson has no fault and no message in the bounded queue.
func (s *student) requireClean() {
	c := s.course.Cluster()
	require.Empty(s.t, c.Defects(), s.name)
	queues, _ := c.Queues(within(s.t)) // a busy machine can cause an election
	for _, q := range queues {
		require.False(s.t, q.Paused || (q.Name == fault.SmallQueue && q.Depth > 0), "%s: %+v", s.name, q)
	}
}

// leaveStep continues with the next step, or performs its action one step early.
func (s *student) leaveStep(v *lesson.View) {
	next := v.Step + 1
	if next == len(v.Steps) || !s.actAlone(next, v.Steps[next].Title) {
		s.course.Next()
	}
}

// act answers the question of the current step, and performs its action.
func (s *student) act(i int, step lesson.StepView) {
	s.course.Guess(0)
	if s.actAlone(i, step.Title) {
		return
	}
	err := s.course.Act(within(s.t))
	if err != nil {
		require.ErrorIs(s.t, err, lesson.ErrNoAction, s.name)
	}
}

// actAlone sometimes performs the action of step i without the lesson, and reports whether it did. The lesson must
// accept that action.
func (s *student) actAlone(i int, title string) bool {
	_, withoutMode, _ := strings.Cut(title, ": ")
	action, known := ownActions[cmp.Or(withoutMode, title)]
	if s.rng.IntN(3) != 0 || !known || s.strayed {
		return false
	}
	require.NoError(s.t, s.perform(action), s.name)
	accepted := func() bool { return s.course.View().Steps[i].Acted }
	require.Eventually(s.t, accepted, patience, lesson.PollInterval, "%s: %s was not accepted", s.name, action)
	return true
}

// perform runs an action as the action menu does. The target "follower" is a random follower. The action "undo"
// repairs each defect with its own action.
func (s *student) perform(action string) error {
	c := s.course.Cluster()
	if action == "undo" {
		for _, d := range c.Defects() {
			if err := s.perform(repairOf(c, d)); err != nil {
				return err
			}
		}
		return nil
	}
	verb, target, _ := strings.Cut(action, " ")
	health := c.Health(s.t.Context())
	switch target {
	case "leader":
		target = health.Leader
	case "follower":
		followers := slices.DeleteFunc(c.Nodes(), func(p cluster.Process) bool { return p.Name == health.Leader || p.ExpectedDown() })
		if len(followers) == 0 {
			return fmt.Errorf("%s: no follower is running", action)
		}
		target = followers[s.rng.IntN(len(followers))].Name
	}
	s.t.Logf("%s: the learner runs %s %s", s.name, verb, target)
	return c.Do(cluster.ByUser(within(s.t)), verb, target)
}

// repairOf returns the action that removes a defect.
func repairOf(c *cluster.Cluster, d fault.Defect) string {
	isPaused := func(p cluster.Process) bool { return p.Name == d.Node && p.State.Alive() }
	switch {
	case d.Node == "":
		return "normal-load"
	case d.Part != fault.PartProcess:
		return "heal " + d.Node
	case slices.ContainsFunc(c.Processes(), isPaused):
		return "resume " + d.Node
	}
	return "start " + d.Node
}

// After a power loss under a weak sync mode, a node may have stopped itself. The second run needs all nodes.
func TestRestartWithSyncReplacesAStoppedNode(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, func(cfg *cluster.Config) { cfg.Sync = "quorum_mem" })
	firstLoad, err := c.StartLoad(load.Config{Rate: 100})
	require.NoError(t, err)
	leader := c.Health(within(t)).Leader
	i := slices.IndexFunc(c.Nodes(), func(p cluster.Process) bool { return p.Name != leader })
	require.NoError(t, sysdep.Kill(c.Nodes()[i].PID, syscall.SIGKILL))
	require.Eventually(t, func() bool { return !c.Nodes()[i].State.Alive() }, patience, lesson.PollInterval)

	require.NoError(t, c.RestartWithSync(within(t), lesson.DefaultSync))
	require.NotSame(t, firstLoad, c.Load())
	require.Eventually(t, func() bool {
		hasOldMode := slices.ContainsFunc(c.Statuses(), func(s cluster.NodeStatus) bool { return s.Status.Sync != lesson.DefaultSync })
		return !hasOldMode && c.Health(t.Context()).OK && c.Load().Summary().Confirmed > 0
	}, patience, lesson.PollInterval)
}
