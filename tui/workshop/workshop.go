// Package workshop runs a workshop in which each participant has a demo cluster. A [Room] assigns
// the clusters to SSH users. On the trainer's screen, the trainer manages the seats, and starts a
// lesson or injects a fault on all of them.
package workshop

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/control"
	"baton/demo/lesson"
	"baton/node/pkg/textfmt"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/style"
	"baton/tui/terminal"
)

// Config configures the trainer's screen. All fields except JoinCode and NoMouse are required.
type Config struct {
	Room     *Room
	SSHInfo  func() *data.SSHInfo   // returns the current connection details for the participants
	JoinCode string                 // code with which participants enrol their keys; "" if there is none
	Budget   func(seats int) string // returns a one-line summary of the host resources that the seats need
	Theme    style.Theme
	NoMouse  bool // disable the mouse while watching a seat
}

// refresh is the redraw interval of the seat table.
const refresh = 500 * time.Millisecond

// actionTimeout limits the time for injecting a fault or starting a lesson on all clusters.
const actionTimeout = time.Minute

// tickMsg redraws the screen. It has the current connection details, which change with the network.
type tickMsg struct{ sshInfo *data.SSHInfo }

// resultMsg carries the result of an action for display in the footer.
type resultMsg struct {
	text string
	err  error
}

// Model is the Bubble Tea model of the trainer's screen.
type Model struct {
	ctx        context.Context // parent context of all actions
	cfg        Config
	sshInfo    *data.SSHInfo
	w, h       int
	cursor     page.Cursor
	dialogs    dialog.Stack
	quitDialog *dialog.Confirm
	status     page.Status
}

// New returns the model of the trainer's screen.
func New(ctx context.Context, cfg Config) *Model {
	m := &Model{ctx: ctx, cfg: cfg, sshInfo: cfg.SSHInfo()}
	m.setSize(80, 24)
	m.quitDialog = &dialog.Confirm{
		Question: dialog.Ask("stop all clusters and quit", "All participants are disconnected, and their clusters are deleted."),
		Verb:     "quit",
		OnAccept: func() tea.Cmd { return tea.Quit },
	}
	return m
}

// Run shows the trainer's screen until the trainer quits or ctx is done.
func Run(ctx context.Context, cfg Config) error {
	if err := tui.CheckTerminal(os.Stdin, os.Stdout); err != nil {
		return err
	}
	_, err := terminal.NewProgram(New(ctx, cfg), os.Stdin, tea.WithAltScreen(), tea.WithContext(ctx)).Run()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (m *Model) tick() tea.Cmd {
	return tea.Tick(refresh, func(time.Time) tea.Msg { return tickMsg{m.cfg.SSHInfo()} })
}

// Init implements tea.Model.
func (m *Model) Init() tea.Cmd { return m.tick() }

// Update implements tea.Model.
func (m *Model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.setSize(terminal.LimitSize(msg.Width, msg.Height))
	case tickMsg:
		m.sshInfo = msg.sshInfo
		return m, m.tick()
	case resultMsg:
		return m, m.status.Report(msg.text, msg.err)
	case tea.KeyMsg:
		if !msg.Paste { // pasted text never runs an action
			return m, m.handleKey(msg)
		}
	}
	return m, m.status.Update(msg)
}

func (m *Model) setSize(w, h int) {
	m.w = w
	m.h = h
	m.dialogs.Area = dialog.Area{Theme: m.cfg.Theme, W: w, H: max(2, h-2)}
}

// handleKey routes a key press to the top dialog, the seat list or the bindings, in that order. Ctrl+c opens the
// quit dialog, and a second ctrl+c confirms it.
func (m *Model) handleKey(msg tea.KeyMsg) tea.Cmd {
	key := msg.String()
	top := m.dialogs.Top()
	m.status.Clear()
	switch {
	case key == "ctrl+c" && top == m.quitDialog:
		return tea.Quit
	case key == "ctrl+c":
		return m.openDialog(m.quitDialog)
	case keymap.IsNonLatin(msg):
		return m.status.Info(keymap.LayoutHint)
	case top != nil:
		return top.HandleKey(&m.dialogs, msg)
	}
	if move, ok := page.ListKeys[key]; ok {
		m.cursor.Move(move, len(m.cfg.Room.Seats()), m.h-6)
		return nil
	}
	b, ok := m.keyMap().Find(key)
	switch {
	case !ok:
		return m.status.Info(keymap.KeyName(key) + " has no function here; press ? for help")
	case b.Disabled != "":
		return m.status.Info(b.Label + ": " + b.Disabled)
	default:
		return b.Run()
	}
}

// keyMap returns the bindings in the order of the footer.
func (m *Model) keyMap() keymap.Map {
	seats := m.cfg.Room.Seats()
	seat := seats[m.cursor.At]
	freeReason := keymap.Unless(seat.Login != "", fmt.Sprintf("seat %d is free", seat.Number))
	noneTaken := keymap.Unless(countTaken(seats) > 0, "no participant has logged in yet")

	general := keymap.Map{
		{
			Keys:  []string{"?"},
			Label: "help",
			Help:  "show or hide this help",
			Run: func() tea.Cmd {
				return m.openDialog(&dialog.Help{Topics: m.keyMap().Topics(), Forward: m.handleKey})
			},
		},
		{
			Keys:  []string{"q"},
			Label: "quit",
			Help:  "stop all clusters and quit",
			Run:   func() tea.Cmd { return m.openDialog(m.quitDialog) },
		},
	}
	selectedSeat := keymap.Map{
		{
			Keys:     []string{"enter"},
			Label:    "watch",
			Help:     "watch the seat in a read-only console; q returns",
			Disabled: freeReason,
			Run:      func() tea.Cmd { return m.watchSeat(seat) },
		},
		{
			Keys:     []string{"f"},
			Label:    "free",
			Help:     "disconnect the participant and free the seat",
			Disabled: freeReason,
			Run:      func() tea.Cmd { return m.confirmFree(seat) },
		},
		{
			Keys:     []string{"r"},
			Label:    "reset",
			Help:     "give the participant a new cluster",
			Disabled: freeReason,
			Run:      func() tea.Cmd { return m.confirmReset(seat) },
		},
	}
	allSeats := keymap.Map{
		{Keys: []string{"a"}, Label: "add seat", Help: "add a free seat", Run: m.addSeat},
		{
			Keys:     []string{"l"},
			Label:    "lesson",
			Help:     "start a lesson for everyone",
			Disabled: noneTaken,
			Run:      func() tea.Cmd { return m.openLessonMenu(seats) },
		},
		{
			Keys:     []string{"x"},
			Label:    "fault",
			Help:     "inject a fault into all clusters",
			Disabled: noneTaken,
			Run:      m.openFaultMenu,
		},
	}
	return slices.Concat(
		general.WithTopic("general"),
		selectedSeat.WithTopic("selected seat"),
		allSeats.WithTopic("all seats"),
	)
}

func countTaken(seats []Seat) (n int) {
	for _, s := range seats {
		if s.Login != "" {
			n++
		}
	}
	return n
}

func (m *Model) openDialog(d dialog.Dialog) tea.Cmd {
	m.dialogs.Push(d)
	return nil
}

// confirm asks for confirmation. It then runs the action in the background and shows its result.
func (m *Model) confirm(question func() dialog.Question, action func(context.Context) (string, error)) tea.Cmd {
	runAction := func() tea.Msg {
		ctx, cancel := context.WithTimeout(m.ctx, actionTimeout)
		defer cancel()
		text, err := action(ctx)
		return resultMsg{text: text, err: err}
	}
	onAccept := func() tea.Cmd {
		status := m.status.Info(question().Title + m.cfg.Theme.Glyphs.Ellipsis)
		return tea.Batch(status, runAction)
	}
	return m.openDialog(&dialog.Confirm{Question: question, OnAccept: onAccept})
}

func (m *Model) addSeat() tea.Cmd {
	number, err := m.cfg.Room.AddSeat()
	return m.status.Report(fmt.Sprintf("added seat %d", number), err)
}

func (m *Model) confirmFree(s Seat) tea.Cmd {
	text := []string{
		s.Login + " is disconnected, and the cluster is deleted with its messages.",
		"The next participant who logs in gets the seat.",
	}
	return m.confirm(dialog.Ask("free "+s.Title(), text...), func(context.Context) (string, error) {
		return fmt.Sprintf("seat %d is free", s.Number), m.cfg.Room.FreeSeat(s)
	})
}

func (m *Model) confirmReset(s Seat) tea.Cmd {
	text := []string{
		"The cluster is deleted with its messages and its lesson progress.",
		s.Login + " keeps the seat and the score, and gets a new cluster.",
	}
	return m.confirm(dialog.Ask("reset "+s.Title(), text...), func(context.Context) (string, error) {
		return fmt.Sprintf("seat %d has a new cluster", s.Number), m.cfg.Room.ResetSeat(s)
	})
}

// watchSeat hands the terminal to a read-only console until the trainer quits that console.
func (m *Model) watchSeat(s Seat) tea.Cmd {
	cfg, err := m.cfg.Room.WatchConfig(s)
	if err != nil {
		return m.status.Error(err.Error())
	}
	cfg.Theme = m.cfg.Theme
	cfg.NoMouse = m.cfg.NoMouse
	console := terminalFunc(func() error { return tui.Run(m.ctx, cfg) })
	return tea.Exec(console, func(err error) tea.Msg { return resultMsg{err: err} })
}

// terminalFunc adapts a function that uses the process's terminal to [tea.ExecCommand].
type terminalFunc func() error

func (f terminalFunc) Run() error        { return f() }
func (terminalFunc) SetStdin(io.Reader)  {}
func (terminalFunc) SetStdout(io.Writer) {}
func (terminalFunc) SetStderr(io.Writer) {}

// openLessonMenu lets the trainer choose a lesson, and starts it on all seats after a confirmation. The list
// of lessons comes from a seat's snapshot, so it is unavailable while the clusters start.
func (m *Model) openLessonMenu(seats []Seat) tea.Cmd {
	var catalog []lesson.CatalogEntry // all seats have the same lessons
	for _, s := range seats {
		if s.Snapshot != nil && s.Snapshot.Lesson != nil {
			catalog = s.Snapshot.Lesson.Book
		}
	}
	if len(catalog) == 0 {
		return m.status.Info("lesson: the clusters are still starting")
	}
	d := &menu{title: "start a lesson for everyone"}
	for _, e := range catalog {
		d.items = append(d.items, menuItem{name: e.Name, help: e.Title})
	}
	d.onSelect = func(item int, _ string) tea.Cmd {
		return m.confirmLesson(catalog[item])
	}
	return m.openDialog(d)
}

// confirmLesson starts a lesson on all seats after a confirmation.
func (m *Model) confirmLesson(e lesson.CatalogEntry) tea.Cmd {
	effect := "Every cluster is restored to a healthy state, and lessons in progress end."
	if e.OwnCluster {
		effect = "Every seat starts a second cluster for this lesson, and lessons in progress end."
	}
	text := []string{
		effect,
		"Every participant's console shows the lesson: " + textfmt.Sentence(e.Title),
	}
	question := dialog.Ask("start the lesson "+e.Name+" on all seats", text...)
	return m.confirm(question, func(ctx context.Context) (string, error) {
		return m.cfg.Room.StartLesson(ctx, e.Name)
	})
}

// openFaultMenu lets the trainer choose a fault and its target. The confirmation shows each seat's forecast.
func (m *Model) openFaultMenu() tea.Cmd {
	verbs := data.Verbs()
	d := &menu{title: "inject a fault into all clusters", targets: []string{"leader", "follower"}}
	for _, v := range verbs {
		d.items = append(d.items, menuItem{name: v.Name, help: v.Help})
	}
	d.onSelect = func(item int, target string) tea.Cmd {
		return m.confirmFault(verbs[item], target)
	}
	return m.openDialog(d)
}

// confirmFault shows each seat's forecast for a fault, and injects the fault after a confirmation.
func (m *Model) confirmFault(verb data.Verb, target string) tea.Cmd {
	fault := control.Request{Action: verb.Name, Target: target}
	appliesToAllNodes := verb.Scope == data.ScopeCluster || verb.Name == data.ActionHeal
	if appliesToAllNodes {
		fault.Target = ""
	}
	question := func() dialog.Question {
		text := m.fitForecast(m.cfg.Room.Forecast(m.ctx, fault))
		return dialog.Question{Title: faultName(fault) + " on all seats", Text: text}
	}
	return m.confirm(question, func(ctx context.Context) (string, error) {
		return m.cfg.Room.InjectFault(ctx, fault)
	})
}

// fitForecast omits the last paragraphs of a forecast if the confirmation dialog would be taller than
// the screen.
func (m *Model) fitForecast(paragraphs []string) []string {
	taller := m.dialogs.Area // an extra row reveals a dialog that would be cut
	taller.H++
	fits := func(text []string) bool {
		confirm := dialog.Confirm{Question: dialog.Ask("", text...)}
		return len(confirm.View(taller)) <= m.dialogs.H
	}

	text := paragraphs
	for kept := len(paragraphs) - 1; kept > 0 && !fits(text); kept-- {
		note := "Enlarge the terminal to see " + textfmt.Count(len(paragraphs)-kept, "more forecast") + "."
		text = append(paragraphs[:kept:kept], note)
	}
	return text
}
