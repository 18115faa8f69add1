package workshop_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/serve"
	"baton/tui/style"
	"baton/tui/tuitest"
	"baton/tui/workshop"
)

// fixture is a workshop with two seats and fake clusters.
type fixture struct {
	t       *testing.T
	room    *workshop.Room
	screen  *workshop.Model
	dir     string // directory of the scores
	address string // address of the trainer's machine

	mu    sync.Mutex
	calls []string         // actions on the clusters, as "login action"
	errs  map[string]error // results of those actions
}

// fakeCluster publishes one snapshot and records the actions on it.
type fakeCluster struct {
	page.LessonRunner
	snap   *data.Snapshot
	record func(action string) error
}

func (c fakeCluster) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	publish(c.snap)
	<-ctx.Done()
	return nil
}
func (c fakeCluster) Snapshot() *data.Snapshot                   { return c.snap }
func (c fakeCluster) Can(string) (bool, string)                  { return true, "" }
func (c fakeCluster) Do(_ context.Context, verb, _ string) error { return c.record(verb) }
func (c fakeCluster) Start(_ context.Context, name string) error { return c.record(name) }

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, address: "10.0.0.1", dir: t.TempDir()}
	f.room = workshop.NewRoom(workshop.RoomConfig{
		Seats:    2,
		ScoreDir: f.dir,
		Open:     f.openCluster,
		CheckSeats: func(n int) error {
			if n > 3 {
				return errors.New("not enough memory")
			}
			return nil
		},
	})
	t.Cleanup(func() { f.room.Close() })
	f.screen = workshop.New(t.Context(), workshop.Config{
		Room:     f.room,
		Theme:    style.New(style.Plain, false, false),
		SSHInfo:  func() *data.SSHInfo { return &data.SSHInfo{Command: "ssh -p 2222 NAME@" + f.address} },
		JoinCode: "k7m-4xp-w3d",
		Budget:   func(n int) string { return fmt.Sprint(n, " seats") },
	})
	f.screen.Update(tea.WindowSizeMsg{Width: 140, Height: 40})
	return f
}

func (f *fixture) openCluster(_ context.Context, seat workshop.Seat, warn func(error)) (*workshop.Cluster, error) {
	c := fakeCluster{
		snap: tuitest.TwoFailovers(),
		record: func(action string) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.calls = append(f.calls, seat.Login+" "+action)
			return f.errs[seat.Login+" "+action]
		},
	}
	c.snap.Lesson = &lesson.View{Book: []lesson.CatalogEntry{
		{Name: "zookeeper", OwnCluster: true},
		{Name: "failover"},
	}}
	c.snap.Derive()
	if seat.Login == "dora" {
		warn(errors.New("the disk is full"))
	}
	return &workshop.Cluster{
		Source:   c,
		Lessons:  c,
		BasePort: 61710,
		Start:    func() error { return nil },
		Handout:  func() string { return "handout of " + seat.Login },
		Snapshot: func() *data.Snapshot { return &data.Snapshot{Cluster: seat.Title()} },
		Close:    func() error { return c.record("close") },
	}, c.record("open")
}

// console is a participant's open console. cause is set when the room disconnects it.
type console struct {
	tui.Config
	leave func()
	cause error
}

func (f *fixture) join(name string) *console {
	f.t.Helper()
	c := &console{}
	var err error
	c.Config, c.leave, err = f.room.Join(serve.User{Login: name, Name: name}, func(cause error) { c.cause = cause })
	require.NoError(f.t, err)
	require.Eventually(f.t, func() bool {
		return !slices.ContainsFunc(f.room.Seats(), func(s workshop.Seat) bool {
			return s.Login != "" && s.Snapshot == nil
		})
	}, time.Minute, time.Millisecond)
	return c
}

// press sends keys to the trainer's screen and returns the resulting frame. After y, it waits for the
// confirmed action.
func (f *fixture) press(keys ...string) string {
	for _, k := range keys {
		_, cmd := f.screen.Update(pagetest.Key(k))
		if k == "y" {
			batch := cmd().(tea.BatchMsg)
			f.screen.Update(batch[len(batch)-1]())
		}
	}
	return f.screen.View()
}

func TestReturningUserTakesOverTheSeat(t *testing.T) {
	f := newFixture(t)
	first := f.join("ann")
	second := f.join("ann")
	require.ErrorContains(t, first.cause, "another session")
	first.leave()
	require.True(t, f.room.Seats()[0].Connected)
	require.Equal(t, []string{"ann open"}, f.calls)

	stranger := serve.User{Login: "ann", Name: "ann", Key: "SHA256:other"}
	_, _, err := f.room.Join(stranger, nil)
	require.ErrorContains(t, err, "another SSH key")
	_, err = f.room.Handout(stranger)
	require.Error(t, err)
	require.NoError(t, second.cause)
	handout, err := f.room.Handout(serve.User{Login: "ann"})
	require.NoError(t, err)
	require.Equal(t, "handout of ann", handout)
}

func TestOneKeyHoldsOneSeat(t *testing.T) {
	f := newFixture(t)
	var cause error
	_, _, err := f.room.Join(serve.User{Login: "ann", Name: "ann", Key: "a"}, func(err error) { cause = err })
	require.NoError(t, err)
	_, _, err = f.room.Join(serve.User{Login: "bob", Name: "bob", Key: "b"}, func(error) {})
	require.NoError(t, err)

	for _, name := range []string{"anne", "bob"} {
		user := serve.User{Login: name, Name: name, Key: "a"}
		cfg, _, err := f.room.Join(user, func(error) {})
		require.NoError(t, err)
		require.Equal(t, "seat 1 ann", cfg.Cluster)
		handout, err := f.room.Handout(user)
		require.NoError(t, err)
		require.Equal(t, "handout of ann", handout)
	}
	require.ErrorContains(t, cause, "another session")
}

func TestTrainerAddsResetsAndFreesSeats(t *testing.T) {
	f := newFixture(t)
	require.Contains(t, f.press("f"), "seat 1 is free")
	ann, bob := f.join("ann"), f.join("bob")
	_, _, err := f.room.Join(serve.User{Login: "dora"}, nil)
	require.ErrorContains(t, err, "all 2 seats are taken")
	require.Contains(t, f.press("a"), "added seat 3")
	require.Contains(t, f.press("a"), "not enough memory")
	dora := f.join("dora")
	require.Equal(t, "the disk is full", (<-dora.Notices).Text)
	bob.leave()
	for _, want := range []string{
		"3 of 3 seats taken",
		"ssh -p 2222 NAME@10.0.0.1",
		"bob (left)",
		"seat 3: the disk is full",
		"66 ms",
		"61710",
	} {
		require.Contains(t, f.press("end"), want)
	}

	f.calls = nil
	f.press("home", "r", "n")
	require.Empty(t, f.calls)
	require.Contains(t, f.press("r", "y"), "seat 1 has a new cluster")
	require.ErrorIs(t, ann.cause, serve.ErrRejoin)
	ann = f.join("ann")
	require.Contains(t, f.press("f", "y"), "2 of 3 seats taken")
	require.ErrorContains(t, ann.cause, "freed your seat")
	require.Equal(t, "seat 1 carl", f.join("carl").Cluster)
	require.Equal(t, []string{"ann close", "ann open", "ann close", "carl open"}, f.calls)
	require.Error(t, f.room.FreeSeat(workshop.Seat{Number: 1, Login: "ann"}), "a late confirmation must not affect the next participant")

	watch, err := f.room.WatchConfig(f.room.Seats()[0])
	require.NoError(t, err)
	require.ErrorIs(t, watch.Source.Do(t.Context(), "kill", "n1"), tui.ErrViewer)
	finished, err := f.room.Close()
	require.NoError(t, err)
	require.Len(t, finished, 5)
}

func TestFinalStateDescribesTheClusterOfTheSeat(t *testing.T) {
	f := newFixture(t)
	f.join("ann")
	finished, err := f.room.Close()
	require.NoError(t, err)
	require.NotNil(t, finished[0].Snapshot)
	require.Equal(t, "seat 1 ann", finished[0].Snapshot.Cluster, "the console shows another cluster")
}

func TestActionsOnAllSeatsNeedConfirmation(t *testing.T) {
	f := newFixture(t)
	ann := f.join("ann")
	f.join("bob")
	f.calls = nil
	forecast := f.press("x", "enter")
	require.Contains(t, forecast, "kill leader on all seats?")
	require.Contains(t, forecast, "Seat 1 (and similarly 2): ")
	f.press("n")
	require.Empty(t, f.calls)
	require.Contains(t, f.press("x", "tab", "enter", "y"), "kill follower: applied to 2 of 2 seats")
	require.Contains(t, (<-ann.Notices).Text, "kill follower")

	require.Contains(t, f.press("l", "enter"), "starts a second cluster")
	f.press("n")
	require.Contains(t, f.press("l", "down", "enter", "y"), "lesson failover: applied to 2 of 2 seats")
	require.Equal(t, page.LessonScreen, (<-ann.Notices).Link.Screen)
	require.ElementsMatch(t, []string{"ann kill", "bob kill", "ann failover", "bob failover"}, f.calls)
}

func TestFailureOnAllSeatsIsShownInFull(t *testing.T) {
	f := newFixture(t)
	f.screen.Update(tea.WindowSizeMsg{Width: 80, Height: 24})
	f.press("a")
	for _, name := range []string{"ann", "bob", "cy"} {
		f.join(name)
	}
	const cause = "cannot start the lesson: n1 has exited during its start: no space is left on the device"
	f.errs = map[string]error{"ann zookeeper": errors.New(cause), "bob zookeeper": errors.New("busy"), "cy zookeeper": errors.New(cause)}
	screen := f.press("l", "enter", "y")
	require.Contains(t, strings.Join(strings.Fields(screen), " "), "applied to 0 of 3 seats; seats 1, 3: "+cause+"; seat 2: busy")

	f.errs["bob zookeeper"] = errors.New(strings.Repeat("long ", 1000))
	screen = f.press("l", "enter", "y")
	require.Contains(t, screen, "applied to 0 of 3 seats")
	require.Contains(t, screen, "cy", "the table keeps its rows")
}

func TestLessonThatStartsNowhereIsNotAssigned(t *testing.T) {
	f := newFixture(t)
	f.join("ann")
	f.errs = map[string]error{"ann zookeeper": errors.New("a lesson is starting")}
	require.Contains(t, f.press("l", "down", "enter", "y"), "class: 0 of 1 done (failover)")
	require.Contains(t, f.press("l", "enter", "y"), "class: 0 of 1 done (failover)")
}

func TestTrainerScreenHasHelpAndFitsSmallTerminals(t *testing.T) {
	f := newFixture(t)
	f.join("dora")
	require.Contains(t, f.press("?"), "start a lesson for everyone")
	for _, size := range [][2]int{{80, 24}, {20, 5}, {1, 1}} {
		f.screen.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
		for _, key := range []string{"esc", "x", "enter", "n", "l", "esc", "?"} {
			require.NotPanics(t, func() { f.press(key) })
		}
	}
	f.press("esc", "q")
	_, cmd := f.screen.Update(pagetest.Key("y"))
	require.IsType(t, tea.QuitMsg{}, cmd())
}

func TestTableShowsAnswersAndScores(t *testing.T) {
	f := newFixture(t)
	f.screen.Update(tea.WindowSizeMsg{Width: 80, Height: 24})
	f.join("ann")
	f.join("bob")
	question := func(guess, right int) lesson.StepView {
		return lesson.StepView{
			Ask:     "What happens?",
			Choices: []string{"nothing", "a failover"},
			Guess:   guess,
			Right:   right,
		}
	}
	seats := f.room.Seats()
	*seats[0].Snapshot.Lesson = lesson.View{
		Name:   "fencing",
		Step:   3,
		Steps:  []lesson.StepView{question(1, 1), question(0, 1), question(0, -1), question(-1, -1), question(-1, -1)},
		Totals: []lesson.Total{{Right: 1, Asked: 1}, {Right: 1, Asked: 2}},
	}
	*seats[1].Snapshot.Lesson = lesson.View{
		Name:         "on-call",
		Step:         2,
		Steps:        []lesson.StepView{{Repair: true, Ready: true}, question(1, 1)},
		WrongActions: []string{"restart n2", "heal n3"},
		Totals:       []lesson.Total{{Right: 1, Asked: 2}},
	}
	frame := f.press()
	require.Regexp(t, `ann +degraded +fencing 4/5 +b✓ a✗ a \? +2/3 +0 `, frame)
	require.Regexp(t, `bob +degraded +on-call failed +fix\+2✗ b✓ +1/2 `, frame)
	require.Contains(t, frame, "class: 0 of 2 done (any lesson), 3 of 5 points")
	require.Contains(t, frame, "a✗ What happens? nothing")
	require.Contains(t, f.press("down"), "2 wrong actions: restart n2, heal n3")

	*seats[0].Snapshot.Lesson = lesson.View{Name: "fencing", Step: 1, Steps: []lesson.StepView{question(-1, 1)}}
	seats[0].Snapshot.Lesson.Totals = []lesson.Total{{Asked: 1}}
	frame = f.press()
	require.Regexp(t, `ann +degraded +fencing done +\?✗ +0/1 `, frame)
	require.Contains(t, frame, "class: 1 of 2 done (any lesson), 1 of 3 points")
}

func TestClassCountFollowsTheAssignedLesson(t *testing.T) {
	f := newFixture(t)
	ann := f.join("ann")
	f.join("bob")
	progress := f.room.Seats()[0].Snapshot.Lesson
	begin := func(name string, step int, at time.Time) {
		earlier := append(progress.Earlier, lesson.View{
			Name:  progress.Name,
			Step:  progress.Step,
			Steps: progress.Steps,
			Begun: progress.Begun,
		})
		*progress = lesson.View{Name: name, Step: step, Steps: make([]lesson.StepView, 1), Begun: at, Earlier: earlier}
		progress.Totals = []lesson.Total{{Lesson: "failover"}}
	}
	const running, finished = 0, 1

	begin("failover", finished, time.Now().Add(-time.Minute))
	begin("fencing", running, time.Now().Add(-time.Second))
	require.Contains(t, f.press(), "class: 1 of 2 done (any lesson)")

	_, err := f.room.StartLesson(t.Context(), "failover")
	require.NoError(t, err)
	require.Contains(t, f.press(), "class: 0 of 2 done (failover)", "a run before the assignment does not count")
	begin("fencing", finished, time.Now())
	require.Contains(t, f.press(), "class: 0 of 2 done (failover)", "another lesson does not count")

	begin("failover", finished, time.Now())
	require.Contains(t, f.press(), "class: 1 of 2 done (failover)")
	for _, next := range []string{"failover", "fencing", ""} {
		begin(next, running, time.Now())
		require.Contains(t, f.press(), "class: 1 of 2 done (failover)", "the next lesson is %q", next)
	}
	ann.leave()
	require.Contains(t, f.press(), "class: 1 of 2 done (failover)")
}

func TestTrainerSeesTheJoinCodeInAnyWidth(t *testing.T) {
	f := newFixture(t)
	for _, width := range []int{40, 80, 140} {
		f.screen.Update(tea.WindowSizeMsg{Width: width, Height: 24})
		require.Contains(t, f.screen.View(), "join code k7m-4xp-w3d")
	}
}

func TestSSHCommandFollowsTheNetwork(t *testing.T) {
	f := newFixture(t)
	require.Contains(t, f.press(), "NAME@10.0.0.1")
	f.address = "192.168.1.20"
	tick := f.screen.Init()
	f.screen.Update(tick())
	require.Contains(t, f.press(), "NAME@192.168.1.20")
}
