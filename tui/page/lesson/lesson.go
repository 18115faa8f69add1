// Package lesson implements the lesson screen. It shows the table of contents, or the current step of
// a guided lesson with its question, its action and the checks that the cluster must pass.
package lesson

import (
	"cmp"
	"context"
	"errors"
	"slices"

	tea "github.com/charmbracelet/bubbletea"

	"baton/demo/lesson"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
)

// Screen is the registry entry of this screen.
var Screen = page.Screen{
	Name:      page.LessonScreen,
	Help:      "guided lessons",
	New:       func(ctx *page.Context) page.Page { return &Page{ctx: ctx} },
	DemoOnly:  true,
	ShowFirst: inProgress,
}

var explanation = dialog.Explanation{
	Title: "lesson",
	Text: "Each step describes a situation and asks you to predict the result. " +
		"The step then runs an action on the live cluster and checks the outcome.",
	Terms: []string{"quorum", "confirmed", "in doubt"},
}

// Page is the model of the lesson screen.
type Page struct {
	ctx          *page.Context
	showHint     bool
	contentsOpen bool // show the table of contents even during a lesson
	cursor       page.Cursor
	cursorMoved  bool // the user has moved the cursor in the table of contents
	incident     bool // the previous snapshot showed a hidden fault
	interrupted  bool // the previous snapshot showed a lesson that the learner had interrupted
	wrongActions int  // number of wrong actions in the previous snapshot

	task *lesson.TaskView // open task of the previous snapshot; may be nil
}

// doneMsg is the result of a step's action or of starting a lesson.
type doneMsg struct {
	started bool
	err     error
}

func inProgress(s *data.Snapshot) bool { return s.Lesson != nil && s.Lesson.Name != "" }

// hasHint reports whether the current step has a hint. l may be nil.
func hasHint(l *data.Lesson) bool {
	return l != nil && l.Step >= 0 && l.Step < len(l.Steps) && l.Steps[l.Step].Hint != ""
}

// Init implements [tea.Model].
func (p *Page) Init() tea.Cmd { return nil }

// View implements [tea.Model].
func (p *Page) View() string { return page.JoinLines(p.render(p.ctx.Frame)) }

// Update implements [tea.Model].
func (p *Page) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case page.MoveMsg:
		if l := p.ctx.Snap.Lesson; p.showsContents(l) {
			catalog := catalogOf(l)
			p.cursor.At = p.selectedRow(catalog)
			p.cursorMoved = true
			p.cursor.Move(msg, len(catalog), max(1, p.ctx.H-4))
		}
	case page.ClickMsg:
		l := p.ctx.Snap.Lesson
		row := msg.Y - 1 // the list starts below the border
		if p.showsContents(l) && row >= 0 {
			p.selectVisibleRow(catalogOf(l), row)
		}
	case page.SnapshotMsg:
		return p, tea.Batch(p.reportExercise(), p.reportInterruption(), p.reportTask())
	case page.OpenMsg:
		if msg.Item != "" { // a link to a lesson shows that lesson
			p.contentsOpen = false
		}
	case doneMsg:
		if msg.err != nil && !errors.Is(msg.err, lesson.ErrNoAction) {
			return p, p.ctx.Status.Error(msg.err.Error())
		}
		if msg.started && msg.err == nil {
			p.ctx.Status.Clear()
			p.contentsOpen = false
		}
	}
	return p, nil
}

// selectVisibleRow moves the cursor to a row of the contents, counted from the first visible one.
func (p *Page) selectVisibleRow(catalog []lesson.CatalogEntry, row int) {
	visible := p.visibleRows(p.ctx.Frame, catalog)
	first := component.Scroll(p.selectedRow(catalog), visible, len(catalog))
	if row < visible && first+row < len(catalog) {
		p.cursor.At = first + row
		p.cursorMoved = true
	}
}

// reportExercise shows the result of the learner's action in the status line, on any screen.
// It also saves the state of the exercise for comparison with the next snapshot.
func (p *Page) reportExercise() tea.Cmd {
	l := p.ctx.Live.Lesson
	if l == nil {
		return nil
	}
	wasIncident := p.incident
	newWrongAction := len(l.WrongActions) > p.wrongActions
	p.incident = l.Incident
	p.wrongActions = len(l.WrongActions)
	if !wasIncident {
		return nil
	}
	if newWrongAction {
		return p.ctx.Status.Error(describeWrongActions(l))
	}
	if l.Incident || l.Failed != "" {
		return nil
	}
	if l.Step < len(l.Steps) && l.Steps[l.Step].Repair {
		return p.ctx.Status.Info("the cluster has recovered; continue on the lesson screen")
	}
	return nil
}

// reportInterruption tells a learner on any screen that an action has just ended the lesson.
func (p *Page) reportInterruption() tea.Cmd {
	l := p.ctx.Live.Lesson
	wasInterrupted := p.interrupted
	p.interrupted = l != nil && l.Interrupted
	if wasInterrupted || !p.interrupted || l.Watched {
		return nil
	}
	return p.ctx.Status.Error("this action has stopped the lesson; to start again, press r on screen 7")
}

// KeyMap implements [page.Page].
func (p *Page) KeyMap() keymap.Map {
	live, lessons := p.ctx.Live, p.ctx.Lessons
	noRunner := keymap.Unless(live.Lesson != nil && lessons != nil, "this console cannot control lessons")
	noLesson := keymap.Unless(inProgress(live), "no lesson is in progress")
	enterLabel := ""
	if noRunner == "" && p.lessonToStart(live) != "" {
		enterLabel = "start"
	}
	keys := keymap.Map{
		{
			Keys:        []string{"enter"},
			Label:       "continue",
			FooterLabel: enterLabel,
			Help:        "start or continue the lesson",
			InFooter:    (live.Lesson.InProgress() && live.Lesson.OpenTask() == nil) || enterLabel != "",
			Mutates:     true,
			Disabled:    noRunner,
			Run:         p.advanceLesson,
		},
		{
			Keys:     []string{"r"},
			Label:    "start again",
			Help:     "start the current lesson again",
			InFooter: true,
			Mutates:  true,
			Disabled: cmp.Or(noRunner, noLesson),
			Run:      func() tea.Cmd { return p.startLesson(live.Lesson.Name) },
		},
		{
			Keys:     []string{"h"},
			Label:    "hint",
			Help:     "show or hide the hint of this step",
			InFooter: hasHint(live.Lesson),
			Disabled: noLesson,
			Run:      keymap.Toggle(&p.showHint),
		},
		{
			Keys:     []string{"e"},
			Label:    "end lesson",
			Help:     "end the lesson and return to the demo",
			InFooter: true,
			Mutates:  true,
			Disabled: cmp.Or(noRunner, noLesson),
			Run:      p.leaveLesson,
		},
		{
			Keys:     []string{"t"},
			Label:    "all lessons",
			Help:     "show the lesson list or the current lesson",
			InFooter: true,
			Disabled: noLesson,
			Run:      p.toggleContents,
		},
		{
			Keys:     []string{"v"},
			Label:    "reveal",
			Help:     "reveal the votes to the audience",
			Votes:    true,
			Disabled: noRunner,
			Run: func() tea.Cmd {
				lessons.Reveal()
				return nil
			},
		},
	}
	const afterEnter = 1
	keys = slices.Insert(keys, afterEnter, slices.Concat(p.killKeys(noRunner), p.taskKeys(noRunner))...)
	if talkKeys := p.talkKeys(); talkKeys != nil {
		keys = slices.Replace(keys, 0, afterEnter, talkKeys...)
	}
	return append(keys, p.answerKeys(noRunner)...)
}

// answerKeys returns the bindings that answer a question. A nonempty disabled is the reason why they
// are unavailable.
func (p *Page) answerKeys(disabled string) keymap.Map {
	lessons := p.ctx.Lessons
	var keys keymap.Map
	for i, key := range []string{"a", "b", "c", "d"} {
		keys = append(keys, keymap.Binding{
			Keys:     []string{key},
			Label:    "answer " + key,
			Help:     "choose answer " + key,
			Votes:    true,
			Disabled: disabled,
			Run: func() tea.Cmd {
				lessons.Guess(i)
				return nil
			},
		})
	}
	return keys
}

// State implements [page.Page].
func (p *Page) State() page.State {
	state := page.State{Title: "lessons", Explanation: explanation}
	if m := p.ctx.Live.Message(); m != nil {
		state.Title = "" // the header describes the held links
		state.Node = cmp.Or(m.Chosen, m.Leader)
	}
	return state
}

// toggleContents closes the table of contents, or opens it over a lesson in progress.
func (p *Page) toggleContents() tea.Cmd {
	p.cursorMoved = false
	p.contentsOpen = !p.contentsOpen && inProgress(p.ctx.Snap)
	return nil
}

// advanceLesson handles the enter key. It starts the selected lesson, performs the action of the
// current step, or continues with the next step.
func (p *Page) advanceLesson() tea.Cmd {
	if name := p.lessonToStart(p.ctx.Live); name != "" {
		return p.startLesson(name)
	}
	l := p.ctx.Live.Lesson
	ended := l.Step >= len(l.Steps) || l.Failed != ""
	if ended && l.Talk != nil {
		return p.ctx.Status.Info("the talk has ended; press r to start it again")
	}
	if ended {
		return p.ctx.Status.Info("no lessons remain; the cluster keeps running")
	}
	return p.advanceStep(l.Steps[l.Step])
}

// startLesson returns a command that starts the named lesson.
func (p *Page) startLesson(name string) tea.Cmd {
	lessons := p.ctx.Lessons
	start := func(ctx context.Context) tea.Msg {
		return doneMsg{started: true, err: lessons.Start(ctx, name)}
	}
	return tea.Batch(p.ctx.Status.Info("preparing the cluster"+p.ctx.Theme.Glyphs.Ellipsis),
		p.ctx.Async(lesson.StepTimeout, start))
}

// leaveLesson returns a command that ends the current lesson.
func (p *Page) leaveLesson() tea.Cmd {
	lessons := p.ctx.Lessons
	return func() tea.Msg { return doneMsg{err: lessons.Leave()} }
}

// advanceStep leaves a finished step, performs the step's action, or reports what the step waits for.
func (p *Page) advanceStep(step data.LessonStep) tea.Cmd {
	lessons := p.ctx.Lessons
	awaitsAnswer := step.Ask != "" && step.Guess < 0 && p.ctx.Live.Lesson.Talk == nil
	hasAction := step.Do != ""
	switch {
	case step.Ready:
		lessons.Next()
		return nil
	case p.ctx.Live.Lesson.OpenTask() != nil && !step.Acted:
		return p.ctx.Status.Info("this is a task: press x to choose an action, or H to run the solution")
	case step.Waiting != "":
		return p.ctx.Status.Info("waiting until " + step.Waiting)
	case awaitsAnswer:
		return p.ctx.Status.Info("answer the question first: press the letter of your answer")
	case step.Repair:
		return p.ctx.Status.Info("waiting until the fault is repaired and the cluster has recovered")
	case !hasAction: // the step has not begun yet
		return nil
	}
	return p.ctx.Async(lesson.StepTimeout, func(ctx context.Context) tea.Msg { return doneMsg{err: lessons.Act(ctx)} })
}

// lessonToStart returns the lesson that the enter key starts, or "" during a lesson. In the table
// of contents, enter starts the selected lesson. It also restarts a failed lesson, and starts the
// next lesson after a finished one.
func (p *Page) lessonToStart(s *data.Snapshot) string {
	l := s.Lesson
	switch {
	case p.showsContents(l):
		catalog := catalogOf(l)
		return catalog[p.selectedRow(catalog)].Name
	case l.Failed != "":
		return l.Name
	case l.Step >= len(l.Steps):
		next, _ := nextLesson(l)
		return next.Name
	}
	return ""
}

func (p *Page) showsContents(l *data.Lesson) bool {
	return l == nil || l.Name == "" || p.contentsOpen
}
