package lesson_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/node/health"
)

// impair adds a defect that the nodes have not noticed.
func (s *stage) impair(node string) {
	s.Defects = append(s.Defects, fault.Defect{Part: fault.PartNetwork, Node: node})
}

func TestClaimMustHoldOnceTheFaultIsDetected(t *testing.T) {
	disconnect := func(s *stage) { s.node("n2").Status.ZooKeeper.Connected = false }
	lag := func(s *stage) { s.AllInSync = false }
	report := func(kind health.Kind) func(*stage) { return func(s *stage) { s.report(kind, "n2") } }
	for _, c := range []struct {
		action, words     string
		session, election time.Duration
		noticedAfter      time.Duration
		notice            func(*stage)
	}{
		{"pause zookeeper", "all is connected", 4 * time.Second, time.Second, 4 * time.Second, disconnect},
		{"cut-zookeeper n2", "n2 is connected", 15 * time.Second, 3 * time.Second, 15 * time.Second, disconnect},
		{"delay n2", "in sync", 4 * time.Second, time.Second, 8 * time.Second, lag},
		{"hang-disk n2", "in sync", 4 * time.Second, 10 * time.Second, 100 * time.Second, lag},
		{"cut n2", "n2 is follower", 4 * time.Second, time.Second, time.Second, func(s *stage) { s.node("n2").Status.Role = "" }},
		{"slow-disk n2", "no problem disk-slow", 4 * time.Second, time.Second, 13 * time.Second, report(health.DiskSlow)},
		{"fill-queue", "no problem queue-full", 4 * time.Second, time.Second, 31 * time.Second, report(health.QueueFull)},
		{"slow-consumers", "no problem backlog-growing", 4 * time.Second, time.Second, 82 * time.Second, report(health.BacklogGrowing)},
	} {
		claim := fmt.Sprintf("expect: [%s], timeout: 1s", c.words)
		for _, contents := range [][]string{{"do: " + c.action + ", " + claim}, {"do: " + c.action, claim}} {
			for _, isTrue := range []bool{false, true} {
				onStage(t, steps(t, contents...), true, func(s *stage) {
					s.ElectionTimeout = c.election
					s.node("n1").Status.ZooKeeper.TimeoutMS = int(c.session.Milliseconds())
					s.during = func() { s.impair("n2") }
					s.pass(c.noticedAfter)
					step := s.step(len(contents) - 1)
					require.NoError(t, s.Err(), contents)
					require.False(t, step.Checks[0].OK, contents)
					require.Equal(t, "the nodes could have detected the fault", step.Waiting)
					require.Empty(t, step.Seen)
					if !isTrue {
						c.notice(s)
					}
					s.pass(12 * time.Second)
					assert.Equal(t, isTrue, s.step(len(contents)-1).Ready, contents)
					assert.Equal(t, !isTrue, s.step(len(contents) - 1).Checks[0].TimedOut, contents)
				})
			}
		}
	}
}

func TestWaitForDetectionHidesNoLaterState(t *testing.T) {
	onStage(t, steps(t, "do: cut n1, expect: [n2 is connected, sends blocked]"), true, func(s *stage) {
		s.during = func() { s.stalled = true; s.impair("n1") }
		s.pass(2 * time.Second)
		s.stalled, s.during = false, nil
		require.Equal(t, []bool{false, true}, checkResults(s.step(0)))
		s.pass(11 * time.Second)
		assert.True(t, s.step(0).Ready)
	})
}

func TestClaimDoesNotWaitWithoutAnUndetectedFault(t *testing.T) {
	for _, contents := range [][]string{
		{"do: cut n2", "do: heal, expect: [in sync]"},
		{"do: restart n2", "expect: [in sync]"},
		{"do: hold-consumers", "expect: [in sync, all is connected]"},
		{"do: fill-queue", "do: drain-queue, expect: [no problem queue-full]"},
		{"text: Look", "do: cut n2, expect: [all is connected for 100ms]"},
		{"text: Look", "do: cut n2, expect: [n1 is follower]"}, // false before the fault
	} {
		onStage(t, steps(t, contents...), true, func(s *stage) {
			s.during = func() {
				s.Defects = nil
				if s.did[len(s.did)-1] == "cut n2" {
					s.impair("n2")
					s.elect("n3")
				}
			}
			s.pass(time.Second)
			assert.True(t, s.step(1).Ready, contents)
		})
	}
}

func TestFaultOfTheLearnerMustBeDetectedToo(t *testing.T) {
	onStage(t, steps(t, "text: Look", "do: cut-zookeeper n2, expect: [all is connected]"), false, func(s *stage) {
		s.pass(time.Minute)
		s.Actions = []fault.Action{{Seq: 1, Verb: "cut-zookeeper", Target: "n2"}}
		s.pass(poll) // an action is listed before it takes effect
		s.impair("n2")
		s.pass(3 * time.Second)
		require.True(t, s.step(1).Acted)
		assert.False(t, s.step(1).Ready)
	})
}

func weakLesson(t *testing.T, step string) lesson.Lesson {
	const format = "{title: T, cluster: {sync: local_disk}, steps: [{title: S, do: cut leader, %s}, {title: S, expect: [wait 1m]}]}"
	return loadText(t, fmt.Sprintf(format, step))
}

func TestLossIsNotZeroUntilItIsCounted(t *testing.T) {
	for _, claim := range []string{"expect: [lost = 0]", "expect: [lost < 5]", "expect: [wait 100ms], never: [lost > 4]"} {
		for _, lost := range []uint64{0, 124} {
			onStage(t, weakLesson(t, claim), true, func(s *stage) {
				s.during = func() { s.impair("n1") }
				s.node("n1").Status.State = adminapi.StateServing
				for i, change := range []func(){
					func() {},
					func() { s.Leader = "" },
					func() { s.elect("n2"); s.node("n2").Status.State = adminapi.StateServing },
					func() { s.node("n1").Status.State = ""; s.Messages.LossUnknown = true },
				} {
					change()
					s.pass(time.Second)
					require.False(t, s.step(0).Ready, "%s, after change %d", claim, i)
				}
				s.Messages.LossUnknown, s.Messages.Lost = false, lost
				s.pass(poll)
				assert.Equal(t, lost == 0, s.step(0).Ready, claim)
			})
		}
	}
}

func TestExplanationStatesTheLossOnceItIsCounted(t *testing.T) {
	onStage(t, weakLesson(t, "explain: $lost"), true, func(s *stage) {
		s.during = func() { s.impair("n1") }
		s.pass(time.Second)
		assert.Equal(t, "unknown", s.step(0).Explain)
		s.elect("n2")
		for _, c := range []struct {
			lost    uint64
			unknown bool
			want    string
		}{{3, true, "3+"}, {124, false, "124"}, {200, false, "124"}} {
			s.Messages.Lost, s.Messages.LossUnknown = c.lost, c.unknown
			s.pass(poll)
			assert.Equal(t, c.want, s.step(0).Explain)
		}
	})
}

func TestOutageBetweenTwoStatesCounts(t *testing.T) {
	for _, c := range []struct {
		contents []string
		passes   bool
	}{
		{[]string{"do: stop leader, expect: [no leader, new leader]"}, true},
		{[]string{"do: stop leader, expect: [leader is down, no leader]"}, true},
		{[]string{"do: stop leader, expect: [n2 is electing, problem no-leader, no leader]"}, true},
		{[]string{"do: stop leader", "expect: [no leader]"}, true},
		{[]string{"do: stop leader, expect: [new leader, no leader]"}, false},
		{[]string{"do: stop leader, expect: [no leader for 100ms]"}, false},
		{[]string{"do: stop leader, expect: [no leader]", "expect: [no leader]"}, false},
		{[]string{"do: stop leader", "do: kill n5, expect: [no leader]"}, false},
		{[]string{"do: transfer, expect: [new leader], never: [no leader]"}, false},
	} {
		onStage(t, steps(t, c.contents...), true, func(s *stage) {
			s.during = func() {
				s.during = nil
				s.node("n1").Up = false
				s.elect("n2")
			}
			s.pass(2 * time.Second)
			assert.Equal(t, c.passes, s.step(len(c.contents)-1).Ready, c.contents)
		})
	}
}

func TestFirstTextWaitsForALeaderToName(t *testing.T) {
	l := steps(t, "text: $leader leads epoch $epoch, hint: Watch $leader")
	onStage(t, l, false, func(s *stage) {
		s.Leader, s.AllInSync = "", false
		s.node("n1").Status.Role = adminapi.RoleElecting
		s.pass(time.Second)
		assert.Empty(t, s.step(0).Story)
		assert.Equal(t, "Watch the leader", s.step(0).Hint)
		s.elect("n2")
		s.pass(poll)
		assert.Equal(t, "n2 leads epoch 2", s.step(0).Story)
	})
}

// On a busy machine, a node without a fault can miss one request for its status.
func TestNeverIgnoresALateStatus(t *testing.T) {
	for _, claim := range []string{"no leader", "problem quorum-lost"} {
		onStage(t, steps(t, "expect: [wait 1m], never: ["+claim+"]"), false, func(s *stage) {
			s.pass(time.Second)
			s.node("n1").Responding = false
			s.Leader = ""
			s.report(health.QuorumLost, "")
			s.pass(time.Second)
			require.NoError(t, s.Err(), claim)

			s.node("n1").Responding = true
			s.pass(time.Second)
			require.ErrorContains(t, s.Err(), claim)
		})
	}
}
