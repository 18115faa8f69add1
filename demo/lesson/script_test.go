package lesson_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/demo/ledger"
	"baton/demo/lesson"
	"baton/demo/lesson/lessonfile"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/health"
)

// stage runs a lesson file on a fake cluster in virtual time. At first, n1 leads epoch 1 and sends are confirmed.
type stage struct {
	*lesson.Session
	lesson.State
	t       *testing.T
	stalled bool // no send is confirmed
	did     []string
	during  func() // runs inside each action; may be nil
	failure error  // result of each action
}

// stageEnvironment implements [lesson.Environment].
type stageEnvironment struct{ *stage }

func (e stageEnvironment) State(context.Context) lesson.State {
	state := e.stage.State
	state.At = time.Now()
	state.Nodes = slices.Clone(state.Nodes)
	return state
}

func (e stageEnvironment) Do(_ context.Context, verb, target string) error {
	e.did = append(e.did, strings.TrimSpace(verb+" "+target))
	if e.during != nil {
		e.during()
	}
	return e.failure
}

func loadText(t *testing.T, text string) lesson.Lesson {
	path := filepath.Join(t.TempDir(), "test.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	l, err := lesson.Load(path)
	require.NoError(t, err)
	return l
}

// onStage calls test with a session of the lesson on five nodes.
func onStage(t *testing.T, l lesson.Lesson, auto bool, test func(*stage)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{t: t}
		s.State = lesson.State{AllInSync: true, Healthy: true, Messages: ledger.Summary{Confirmed: 100}, LoadQueues: []string{"orders"}}
		for i := range 5 {
			n := lesson.Node{ID: fmt.Sprint("n", i+1), Up: true, Responding: true}
			n.Status.Incarnation = "disk of " + n.ID
			n.Status.ZooKeeper.Connected = true
			s.Nodes = append(s.Nodes, n)
		}
		s.elect("n1")
		s.Session = lesson.NewSession(l, stageEnvironment{s}, auto)
		test(s)
	})
}

// steps returns a lesson on five nodes. Each argument is the content of a step in flow style. Step N is on line N+3.
func steps(t *testing.T, contents ...string) lesson.Lesson {
	text := "title: Test\ncluster: {nodes: 5}\nsteps:\n"
	for _, content := range contents {
		text += "- {title: Step, " + content + "}\n"
	}
	return loadText(t, text)
}

func (s *stage) node(id string) *lesson.Node {
	return &s.Nodes[slices.IndexFunc(s.Nodes, func(n lesson.Node) bool { return n.ID == id })]
}

// elect makes a node the leader of a new epoch.
func (s *stage) elect(leader string) {
	s.Leader = leader
	s.Epoch++
	for i := range s.Nodes {
		s.Nodes[i].Status.Role = adminapi.RoleFollower
		s.Nodes[i].Status.Epoch = s.Epoch
	}
	s.node(leader).Status.Role = adminapi.RoleLeader
}

// pass polls the session for the given time.
func (s *stage) pass(d time.Duration) {
	const interval = 100 * time.Millisecond
	for range d / interval {
		synctest.Sleep(interval)
		if !s.stalled {
			s.Messages.Confirmed += 10
		}
		s.Poll(s.t.Context())
	}
}

const poll = 100 * time.Millisecond

func (s *stage) step(i int) lesson.StepView { return s.View().Steps[i] }

// wordCases has, for each expectation, a change after which it is almost true, and a change that then makes it true.
var wordCases = []struct {
	words      string
	miss, meet func(*stage)
	seen       string
}{
	{"in sync", func(s *stage) { s.AllInSync = false }, func(s *stage) { s.AllInSync = true }, "n1 leader, n2 follower"},
	{"new leader", func(s *stage) { s.elect("n1") }, func(s *stage) { s.elect("n2") }, "n1 leader"},
	{"same leader for 1s", func(s *stage) { s.Epoch++ }, func(s *stage) { s.Epoch-- }, "n1 leader"},
	{"same leader for 1s", func(s *stage) { s.Leader = "" }, func(s *stage) { s.Leader = "n1" }, "n1 leader"},
	{"no leader", func(*stage) {}, func(s *stage) { s.Leader = "" }, "n1 leader"},
	{"sends confirmed", func(s *stage) { s.stalled = true; s.Messages.Confirmed += 500 },
		func(s *stage) { s.stalled = false }, "500 sends"},
	{"sends blocked", func(*stage) {}, func(s *stage) { s.stalled = true }, "sends confirmed in this step"},
	{"zookeeper is down", func(*stage) {}, func(s *stage) { s.ZKDown = true }, "ZooKeeper runs"},
	{"n2 is leader", func(s *stage) { s.elect("n3") }, func(s *stage) { s.elect("n2") }, "n3 leader"},
	{"n1 is follower", func(s *stage) { s.elect("n2"); s.node("n1").Status.Epoch-- }, func(s *stage) { s.elect("n2") }, "n2 leader"},
	{"n2 is follower", func(s *stage) { s.node("n2").Responding = false },
		func(s *stage) { s.node("n2").Responding = true }, "n2 not responding"},
	{"n2 is learner", func(*stage) {}, func(s *stage) { s.node("n2").Status.Role = adminapi.RoleLearner }, "n2 follower"},
	{"n2 is learner", func(s *stage) { s.register("n3") }, func(s *stage) { s.register("n2") }, "n2 follower"},
	{"n2 is electing", func(*stage) {}, func(s *stage) { s.node("n2").Status.Role = adminapi.RoleElecting }, "n2 follower"},
	{"n2+n3 is down", func(s *stage) { s.node("n2").Up = false }, func(s *stage) { s.node("n3").Up = false }, "n2 down, n3 follower"},
	{"leader is down", func(s *stage) { s.elect("n2") }, func(s *stage) { s.node("n1").Up = false }, "n1 follower"},
	{"n2 is caught-up", func(s *stage) { s.node("n1").Status.Positions.Commit = 9 },
		func(s *stage) { s.node("n2").Status.Positions.Append = 9 }, "n2 is not caught-up"},
	{"n2 is wiped", func(s *stage) { s.node("n2").Status.Incarnation = "" },
		func(s *stage) { s.node("n2").Status.Incarnation = "new" }, "n2 is not wiped"},
	{"all is connected", func(s *stage) { s.node("n5").Status.ZooKeeper.Connected = false },
		func(s *stage) { s.node("n5").Status.ZooKeeper.Connected = true }, "n5 is not connected"},
	{"n2 is disconnected", func(s *stage) { *s.node("n2") = lesson.Node{ID: "n2"} },
		func(s *stage) { s.node("n2").Responding = true }, "n2 is not disconnected"},
	{"problem disk-full n2", func(s *stage) { s.report(health.DiskFull, "n3") },
		func(s *stage) { s.report(health.DiskFull, "n2") }, "disk-full n3"},
	{"no problem queue-full", func(s *stage) { s.report(health.QueueFull, "small") }, func(s *stage) { s.report(health.DiskFull, "n2") },
		"problems: queue-full small"},
	{"confirmed > 50", func(s *stage) { s.stalled = true; s.Messages.Confirmed += 50 },
		func(s *stage) { s.Messages.Confirmed++ }, "confirmed is 50"},
	{"received = 2", func(s *stage) { s.Messages.Received = 3 }, func(s *stage) { s.Messages.Received = 2 }, "received is 3"},
	{"rejected > 1", func(s *stage) { s.Nacks++ }, func(s *stage) { s.Nacks++ }, "rejected is 1"},
	{"enqueued DLQ > 0", func(s *stage) { s.Queues = []adminapi.Queue{{Name: "DLQ", Depth: 1}} },
		func(s *stage) { s.Queues = []adminapi.Queue{{Name: "DLQ", Enqueued: 1}} }, "enqueued DLQ is 0"},
	{"lost > 0", func(s *stage) { s.Messages.Outstanding = 1 }, func(s *stage) { s.Messages.Lost = 1 }, "lost is 0"},
	{"depth < 5", func(s *stage) { s.Queues = []adminapi.Queue{{Name: "orders", Depth: 5}} },
		func(s *stage) { s.Queues = []adminapi.Queue{{Name: "orders", Depth: 4}, {Name: "DLQ", Depth: 9}} }, "depth is 5"},
	{"blocked small > 0", func(s *stage) { s.Queues = []adminapi.Queue{{Name: "orders", BlockedProducers: 1}} },
		func(s *stage) { s.Queues = []adminapi.Queue{{Name: "small", BlockedProducers: 1}} }, "blocked small is 0"},
	{"lag n2 > 1KiB", func(s *stage) { s.node("n1").Status.Positions.Commit = 1024 },
		func(s *stage) { s.node("n1").Status.Positions.Commit++ }, "lag n2 is 1024"},
	{"client with-heartbeats on leader", func(s *stage) { s.IdleClients = map[string]string{lesson.ClientWithHeartbeats: "n2"} },
		func(s *stage) { s.elect("n2") }, "the client is on n2"},
}

func (s *stage) register(node string) {
	fields := map[string]string{"incarnation": s.node(node).Status.Incarnation}
	seq := uint64(len(s.Events) + 1)
	s.Events = append(s.Events, adminapi.Event{Seq: seq, At: time.Now(), Kind: adminapi.KindRegistered, Fields: fields})
}

func (s *stage) report(kind health.Kind, name string) {
	s.Problems = []health.Problem{{Kind: kind, Name: name, Label: name, Cause: "has $leader"}}
}

func TestEachExpectationFailsWhenItShould(t *testing.T) {
	for _, c := range wordCases {
		t.Run(c.words, func(t *testing.T) {
			l := steps(t, fmt.Sprintf("do: connect-idle, expect: [%q], timeout: 20s", c.words))
			start := func(s *stage) {
				s.during = func() { s.during = nil; c.miss(s) }
				s.pass(10 * time.Second)
				require.False(t, s.step(0).Ready)
				require.Contains(t, s.step(0).Seen, c.seen)
			}
			onStage(t, l, true, func(s *stage) {
				start(s)
				s.pass(11 * time.Second)
				require.ErrorContains(t, s.Err(), "step 1: timed out waiting until "+c.words+" (line 4: "+c.words+"; seen: ")
				assert.ErrorContains(t, s.Err(), c.seen)
				assert.True(t, s.step(0).Checks[0].TimedOut)
			})
			onStage(t, l, true, func(s *stage) {
				start(s)
				c.meet(s)
				s.pass(2 * time.Second)
				assert.True(t, s.step(0).Ready)
			})
			onStage(t, steps(t, fmt.Sprintf("do: connect-idle, expect: [wait 1m], never: [%q]", c.words)), true, func(s *stage) {
				s.during = func() { c.miss(s) }
				s.pass(10 * time.Second)
				require.NoError(t, s.Err())
				c.meet(s)
				s.pass(2 * time.Second)
				assert.ErrorContains(t, s.Err(), "step 1: unexpected result: "+c.words+" (line 4: ")
			})
		})
	}
}

func TestEveryWordHasACase(t *testing.T) {
	covered := map[string]bool{string(lessonfile.FormWait): true} // see TestExpectationsAreMetInOrder
	covered[string(lessonfile.FormOutage)] = true                 // see TestOutageIsComparedWithItsBound
	for _, c := range wordCases {
		f, err := lessonfile.Parse("", fmt.Appendf(nil, "{title: T, steps: [{title: S, do: connect-idle, expect: [%q]}]}", c.words))
		require.NoError(t, err)
		covered[string(f.Steps[0].Expect[0].Form)] = true
		covered[f.Steps[0].Expect[0].Word] = true
	}
	for _, w := range slices.Concat(lessonfile.Forms, lessonfile.States, lessonfile.Counters) {
		assert.True(t, covered[w.Name] || covered[strings.Fields(w.Name)[0]], w.Name)
	}
}

func TestExpectationsAreMetInOrder(t *testing.T) {
	onStage(t, steps(t, "do: kill n5, expect: [wait 2s, no leader, in sync for 2s]"), true, func(s *stage) {
		s.during = func() { s.Leader = "" }
		s.pass(time.Second)
		s.elect("n2")
		s.pass(5 * time.Second)
		require.Equal(t, []bool{true, false, false}, checkResults(s.step(0)), "the leader was missing too early")
		s.Leader = ""
		s.pass(poll)
		s.elect("n2")
		s.pass(1500 * time.Millisecond)
		s.AllInSync = false
		s.pass(poll)
		s.AllInSync = true
		s.pass(1500 * time.Millisecond)
		require.Equal(t, []bool{true, true, false}, checkResults(s.step(0)), "a break restarts the time")
		s.during = nil
		s.pass(time.Second)
		assert.True(t, s.step(0).Ready)
	})
}

func TestExpectationsWaitForTheEndOfTheAction(t *testing.T) {
	onStage(t, steps(t, "do: restart n2, expect: [in sync]"), false, func(s *stage) {
		s.pass(time.Second)
		require.False(t, s.step(0).Checks[0].OK)
		s.during = func() {
			s.pass(time.Second)
			s.AllInSync = false
		}
		require.NoError(t, s.Act(s.t.Context()))
		s.pass(time.Second)
		assert.False(t, s.step(0).Ready)
	})
}

func TestStepWithoutExpectationsActsAndHidesItsAnswer(t *testing.T) {
	l := steps(t, "text: Look", "do: kill leader", "question: Which, choices: [{right: this}, {wrong: that}]", "expect: [new leader]")
	onStage(t, l, false, func(s *stage) {
		s.AllInSync = false
		s.pass(time.Second)
		require.False(t, s.step(0).Ready, "the first step waits for a healthy cluster")
		s.AllInSync = true
		for i := range 3 {
			s.pass(time.Second)
			if i > 0 {
				require.False(t, s.step(i).Ready)
				require.Equal(t, -1, s.step(i).Right)
				require.NoError(t, s.Act(s.t.Context()))
				s.pass(poll)
			}
			if i == 1 {
				s.elect("n2") // while the learner reads
			}
			require.True(t, s.step(i).Ready)
			s.Next()
		}
		s.pass(poll)
		assert.True(t, s.step(3).Ready, "n2 is new since the last action")
		assert.Equal(t, []string{"kill n1", lesson.VerbObserve}, s.did)
	})
}

func TestFirstActionWaitsForHealthBeyondItsTimeout(t *testing.T) {
	onStage(t, steps(t, "do: kill n2, timeout: 1s"), true, func(s *stage) {
		s.AllInSync = false
		s.pass(10 * time.Second)
		require.Empty(t, s.did)
		require.NotEmpty(t, s.step(0).Seen)
		s.AllInSync = true
		s.pass(time.Second)
		assert.True(t, s.step(0).Ready)
	})
}

func TestNeverEndsWithTheLastExpectation(t *testing.T) {
	onStage(t, steps(t, "expect: [wait 1s], never: [new leader]"), false, func(s *stage) {
		s.pass(2 * time.Second)
		s.elect("n2")
		s.pass(time.Second)
		assert.NoError(t, s.Err())
	})
}

func TestOnlyATalkTimesOutInTheConsole(t *testing.T) {
	for _, pace := range []time.Duration{0, time.Second} {
		l := steps(t, "text: Look", "do: kill n2, expect: [no leader], timeout: 5s")
		l.Pace = pace
		onStage(t, l, false, func(s *stage) {
			s.pass(time.Minute)
			s.Next()
			s.pass(time.Minute)
			require.NoError(t, s.Act(s.t.Context()), "a pause does not count")
			s.pass(6 * time.Second)
			assert.Equal(t, pace > 0, s.Err() != nil)
		})
	}
}

func TestNamesSelectDifferentFollowersWithoutFaults(t *testing.T) {
	l := steps(t, "names: {a: follower}", "names: {old: leader, b: follower}, do: cut old+b+follower, explain: $a $b $old",
		"do: kill follower+follower+follower+follower, timeout: 1s")
	onStage(t, l, true, func(s *stage) {
		s.during = func() { s.Defects = []fault.Defect{{Part: fault.PartNetwork, Node: "n3"}} }
		s.pass(3 * time.Second)
		assert.Equal(t, []string{"cut n1+n3+n4"}, s.did)
		assert.Equal(t, "n2 n3 n1", s.step(1).Explain)
		assert.ErrorContains(t, s.Err(), "step 3: timed out waiting until 4 followers have no fault (line 6; seen: n1 leader")
	})
}

func TestLearnerChoosesTheGroup(t *testing.T) {
	l := steps(t, "text: Look", "names: {other: follower, old: leader, mate: follower}, do: cut old+mate, explain: $mate $other")
	for _, mate := range []string{"n2", "n5"} {
		onStage(t, l, false, func(s *stage) {
			s.pass(poll)
			s.Actions = []fault.Action{{Seq: 1, Verb: "cut", Target: "n1+" + mate}}
			s.pass(poll)
			require.NoError(t, s.Err())
			assert.Regexp(t, "^"+mate+" n[23]$", s.step(1).Explain)
			assert.Empty(t, s.did)
		})
	}
}

// A leader that stops also transfers its leadership, and the event can arrive after the step has passed.
func TestTransferOfAnEarlierActionIsNotTheLearners(t *testing.T) {
	onStage(t, steps(t, "do: stop leader", "do: transfer"), false, func(s *stage) {
		s.pass(poll)
		require.NoError(t, s.Act(s.t.Context()))
		late := adminapi.Event{Seq: 1, At: time.Now(), Kind: adminapi.KindTransfer}
		s.pass(poll)
		s.Events = []adminapi.Event{late}
		s.pass(poll)
		assert.False(t, s.step(1).Acted)
	})
}

func TestPlaceholders(t *testing.T) {
	want := map[string]string{
		"leader": "n2", "epoch": "2", "outage": "1.10 s", "elapsed": "2.1 s", "oldest": "1.5 s",
		"confirmed": "210", "received": "3", "rejected": "4", "lost": "5", "depth": "6", "flags": "--zk $old",
		"winner": "n2 won the election because it has the longest log.", "problem": "n1 has $leader",
		"aside": "", // the lesson has killed the leader
	}
	for _, w := range lessonfile.Placeholders {
		l := steps(t,
			"names: {old: leader}, do: kill old, text: $leader, expect: [problem disk-full, wait 2s], explain: $old节点$$old $"+w.Name)
		onStage(t, l, false, func(s *stage) {
			s.pass(poll)
			require.NoError(t, s.Act(s.t.Context()))
			s.elect("n2")
			s.report(health.DiskFull, "n1")
			s.CLIFlags = "--zk $old"
			s.Outages = []failover.Outage{{EpochBefore: 1, Epoch: 2, Start: time.Now(), Duration: 1100 * time.Millisecond}}
			fields := map[string]string{"leader": "n2", "rule": "longest_log"}
			s.Events = []adminapi.Event{{Seq: 1, At: time.Now(), Epoch: 2, Kind: adminapi.KindElected, Fields: fields}}
			s.Queues = []adminapi.Queue{{Name: "orders", Depth: 6, OldestMS: 1500}}
			s.Messages.Received, s.Nacks, s.Messages.Lost = 3, 4, 5
			s.pass(3 * time.Second)
			assert.Equal(t, "n1", s.step(0).Story, "the text does not change after the action")
			assert.Equal(t, strings.TrimSpace("n1节点$old "+want[w.Name]), s.step(0).Explain)
		})
	}
}

func TestLateStatusDoesNotChangeTheLeaderInAText(t *testing.T) {
	onStage(t, steps(t, "expect: [wait 1s], explain: $leader"), true, func(s *stage) {
		s.pass(poll)
		require.Equal(t, "1s have passed", s.step(0).Waiting)
		s.Leader = ""
		s.node("n1").Responding = false
		s.pass(time.Second)
		assert.Equal(t, "n1", s.step(0).Explain)
	})
}

func TestExplanationStatesTheRecordedOutage(t *testing.T) {
	onStage(t, steps(t, "do: pause leader, expect: [new leader], explain: $outage", "expect: [wait 1m]"), true, func(s *stage) {
		s.during = func() { s.elect("n2") }
		s.pass(time.Second)
		s.Outages = []failover.Outage{{EpochBefore: 1, Epoch: 2, Duration: 1100 * time.Millisecond}}
		s.elect("n3")
		s.Outages = append(s.Outages, failover.Outage{EpochBefore: 2, Epoch: 3, Start: time.Now(), Duration: time.Second})
		s.pass(poll)
		assert.Equal(t, "1.10 s", s.step(0).Explain, "the record has arrived late")
	})
}

// A restarted node can report that it leads before its events arrive.
func TestExplanationStatesALateElection(t *testing.T) {
	onStage(t, steps(t, "do: restart leader, expect: [wait 1s], explain: $winner", "expect: [wait 1m]"), true, func(s *stage) {
		s.during = func() { s.elect("n1") }
		s.pass(2 * time.Second)
		assert.Equal(t, "n1 is the leader.", s.step(0).Explain)
		fields := map[string]string{"leader": "n1", "rule": "only_candidate"}
		s.Events = []adminapi.Event{{Seq: 1, At: time.Now(), Epoch: 2, Kind: adminapi.KindElected, Fields: fields}}
		s.elect("n2")
		s.pass(poll)
		s.Events = nil // old events are discarded
		s.pass(poll)
		assert.Equal(t, "n1 won the election because it is the only candidate.", s.step(0).Explain)
	})
}

func TestOutageIsNeverAnEarlierOne(t *testing.T) {
	for leader, ongoing := range map[string]string{"": `^at least 2\.\d+ s$`, "n2": "^an unknown time$"} { // full disks leave the leader
		l := steps(t, "do: kill leader, expect: [new leader], explain: $outage",
			"do: kill n3, expect: [sends blocked for 1s], explain: $outage",
			"do: start n3, expect: [sends confirmed], explain: $outage", "expect: [wait 1s], explain: $outage", "expect: [wait 1m]")
		onStage(t, l, false, func(s *stage) {
			act := func(effect func()) {
				s.Next()
				s.pass(poll)
				require.NoError(t, s.Act(s.t.Context()))
				effect()
				s.pass(3 * time.Second)
			}
			act(func() {
				s.elect("n2")
				s.Outages = []failover.Outage{{EpochBefore: 1, Epoch: 2, Start: time.Now(), Duration: 100 * time.Millisecond}}
			})
			start := time.Now()
			act(func() { s.Leader, s.stalled = leader, true })
			assert.Regexp(t, ongoing, s.step(1).Explain)
			act(func() { s.Leader, s.stalled = "n2", false })
			assert.Equal(t, "an unknown time", s.step(2).Explain, "the record has not arrived")
			s.Outages = append(s.Outages, failover.Outage{EpochBefore: 2, Epoch: 2, Start: start, Duration: 3200 * time.Millisecond})
			s.Next()
			s.pass(2 * time.Second)
			for i, want := range []string{"100 ms", "3.20 s", "3.20 s", "100 ms"} {
				assert.Equal(t, want, s.step(i).Explain, "step %d", i+1)
			}
		})
	}
}

// If all nodes die, the outage starts at the last saved sign of service, which can precede the end of the previous step.
func TestOutageIsNeverALaterOne(t *testing.T) {
	for action, electedFirst := range map[string]bool{"transfer": true, "kill n3+n4+n5": false} {
		l := steps(t, "do: "+action+", expect: [wait 2s], explain: $outage", "expect: [wait 1s], explain: $outage", "expect: [wait 1m]")
		onStage(t, l, true, func(s *stage) {
			start := time.Now()
			s.pass(poll)
			s.Leader = ""
			s.pass(poll)
			s.Leader = "n1"
			if electedFirst {
				s.elect("n2")
			}
			s.Outages = []failover.Outage{{EpochBefore: 1, Epoch: s.Epoch, Start: start, Duration: 300 * time.Millisecond}}
			s.pass(4 * time.Second)
			second := s.step(1).Explain
			later := failover.Outage{EpochBefore: s.Epoch, Epoch: s.Epoch + 1, Start: start.Add(time.Second), Duration: 5 * time.Second}
			s.Outages = append(s.Outages, later)
			s.elect("n1")
			s.pass(poll)
			assert.Equal(t, "300 ms", s.step(0).Explain, action)
			assert.Equal(t, second, s.step(1).Explain, action)
		})
	}
}

func TestOutageCanShowAfterItsStep(t *testing.T) {
	onStage(t, steps(t, "do: cut leader, expect: [wait 200ms], explain: $outage", "expect: [wait 1m]"), true, func(s *stage) {
		start := time.Now()
		s.pass(time.Second)
		s.elect("n2")
		s.Outages = []failover.Outage{{EpochBefore: 1, Epoch: 2, Start: start, Duration: 1100 * time.Millisecond}}
		s.pass(poll)
		assert.Equal(t, "1.10 s", s.step(0).Explain)
	})
}

func TestAsideOmitsAnElectionThatTheLessonCaused(t *testing.T) {
	for actions, unrelated := range map[string]bool{
		"blackout, start-all": false, "kill n1, start n1": false, "kill n2+n3+n4, start n2": false,
		"kill n2, transfer": false, "kill n2, restart leader": false, "kill n2, start n2": true,
	} {
		first, second, _ := strings.Cut(actions, ", ")
		onStage(t, steps(t, "do: "+first, "do: "+second+", expect: [wait 1s], explain: $aside"), true, func(s *stage) {
			s.pass(500 * time.Millisecond)
			s.elect("n5")
			s.pass(time.Second)
			require.True(t, s.step(1).Ready, actions)
			assert.Equal(t, unrelated, s.step(1).Explain != "", actions)
		})
	}
}

func TestProblemOfAnEarlierStepYieldsToABlockedQueue(t *testing.T) {
	l := steps(t, "expect: [problem queue-full orders, blocked small > 0], explain: $problem",
		"expect: [blocked small > 0], explain: $problem")
	onStage(t, l, true, func(s *stage) {
		s.report(health.QueueFull, "orders")
		s.Queues = []adminapi.Queue{{Name: "small", BlockedProducers: 1, Blocked: "small is full"}}
		s.pass(time.Second)
		assert.Equal(t, "orders has $leader", s.step(0).Explain)
		assert.Equal(t, "small is full", s.step(1).Explain)
	})
}

func TestFinalCheckNamesItselfAndGivesUpWithoutALeader(t *testing.T) {
	for action, awaited := range map[string]string{"wipe n1": "the cluster has a leader", "kill n1": "all nodes are in sync again"} {
		onStage(t, steps(t, "do: "+action), true, func(s *stage) {
			s.during = func() { s.Leader, s.AllInSync, s.node("n1").Up = "", false, false }
			s.pass(25 * time.Second)
			require.NoError(t, s.Err())
			s.pass(10 * time.Second)
			assert.ErrorContains(t, s.Err(), "Baton's final check: timed out waiting until "+awaited+" (seen: n1 down, n2 follower")
		})
	}
	onStage(t, steps(t, "do: kill n2"), true, func(s *stage) {
		s.during = func() { s.AllInSync = false }
		s.pass(time.Minute)
		assert.NoError(t, s.Err(), "a node can take long to catch up")
	})
}

func TestDuplicateFailsAStepOnlyUnderQuorumDisk(t *testing.T) {
	for mode, fails := range map[string]bool{"quorum_disk": true, "quorum_mem": false} {
		onStage(t, loadText(t, "{title: T, cluster: {sync: "+mode+"}, steps: [{title: S}]}"), true, func(s *stage) {
			s.Messages.Duplicates = 1
			s.pass(5 * time.Second)
			require.True(t, s.Finished())
			assert.Equal(t, fails, s.Err() != nil, mode)
		})
	}
}

func TestHeadlessRunUndoesFaultsAndChecksForLoss(t *testing.T) {
	for step, fails := range map[string]bool{
		"do: cut n2":                     true,
		"do: cut n2, expect: [lost > 0]": false,
		"do: cut n2, expect: [wait 1s], never: [lost > 5]": true,
	} {
		onStage(t, steps(t, step), true, func(s *stage) {
			s.Messages.Lost = 1
			s.pass(10 * time.Second)
			require.True(t, s.Finished())
			assert.Equal(t, fails, s.Err() != nil, step)
			assert.Equal(t, fails, slices.Contains(s.did, lesson.VerbUndoFaults), step)
		})
	}
}

// A busy machine can elect a new leader during any step.
func TestUnrelatedElectionFailsNoFile(t *testing.T) {
	l, err := lesson.Find("zookeeper")
	require.NoError(t, err)
	onStage(t, l, true, func(s *stage) {
		s.during = func() {
			s.elect(s.Nodes[s.Epoch].ID)
			s.ZKDown = !s.ZKDown
			for i := range s.Nodes {
				s.Nodes[i].Status.ZooKeeper.Connected = !s.ZKDown
			}
		}
		s.pass(20 * time.Second)
		require.True(t, s.View().Passed(), s.Err())
		assert.Contains(t, s.step(2).Explain, "busy machine")
	})
}

func TestLoadDescribesTheCluster(t *testing.T) {
	l := loadText(t, `{title: T, pace: 2s, cluster: {nodes: 7, sync: local_disk, queues: [订单], window: 3},
  steps: [{title: A, do: pause zookeeper}, {title: B, do: cut-clients n7}, {title: C, do: fill-queue}]}`)
	assert.Equal(t, []any{"test.yaml", 2 * time.Second, 7, "local_disk", []string{"订单"}, 3, 100.0, fault.DemoPolicies},
		[]any{l.Name, l.Pace, l.Nodes, l.SyncMode, l.Queues, l.SendWindow, l.Rate, l.Policies})
	assert.True(t, l.FromFile && l.OwnZooKeeper && l.ClientProxies)
	assert.Empty(t, l.Sync)
}

func TestSourceIsATemplate(t *testing.T) {
	text, err := lesson.Source("transfer")
	require.NoError(t, err)
	assert.Equal(t, "Leadership transfer", loadText(t, text).Title)
	_, err = lesson.Source("follow")
	assert.ErrorContains(t, err, "written in Go")
	_, err = lesson.Source("../builtin/transfer")
	assert.ErrorIs(t, err, lesson.ErrUnknown)
}
