// Package tui implements the terminal console. [Model] is the root Bubble Tea model, which routes
// messages to the screens and draws the header and footer. [Run] and [RunRemote] own the terminal and
// feed the model with snapshots from a [Source]. See DESIGN.md.
package tui

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/tui/actionmenu"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/playback"
	"baton/tui/style"
	"baton/tui/terminal"
)

// Source produces snapshots of a cluster and performs actions on it. [data.Source] implements it for
// a live cluster.
type Source interface {
	// Run calls publish with each new snapshot until ctx is done. It waits for its goroutines before
	// it returns.
	Run(ctx context.Context, publish func(*data.Snapshot)) error
	actionmenu.Cluster
}

// Model is the root model of the console. Update performs no I/O, and View changes no visible state.
type Model struct {
	cfg        Config
	ctx        *page.Context
	router     *router
	playback   *playback.Controller
	menu       *actionmenu.Menu
	suspension *suspension // job control state, shared with the goroutine that handles signals

	w, h       int             // terminal size in cells; 0 until the first WindowSizeMsg
	filter     *filterBar      // filter input; nil unless the user is typing a filter
	quitDialog *dialog.Confirm // most recent confirmation dialog for quitting
	mouse      bool            // mouse reporting is enabled
	clicked    bool            // the last input was a click on the current screen
}

// snapshotMsg delivers a snapshot from the source, with the local time of its arrival.
type snapshotMsg struct {
	snap *data.Snapshot
	at   time.Time
}

// defaultReadOnlyReason is shown when a read-only console refuses an action.
const defaultReadOnlyReason = "this console is read-only; restart it with --allow-actions"

// newModel returns a root model with the given screens and parent context.
func newModel(base context.Context, cfg Config, screens []page.Screen) *Model {
	cfg = cfg.withDefaults()
	ctx := &page.Context{
		Frame:        page.Frame{Theme: cfg.Theme, JoinCode: cfg.JoinCode},
		Base:         base,
		Queues:       cfg.Queues,
		Lessons:      cfg.Lesson,
		Launched:     cfg.Launched,
		Home:         cfg.Home,
		ExportDir:    cfg.ExportDir,
		Clipboard:    cfg.Clipboard,
		SendFlags:    cmp.Or(cfg.CLI.DemoFlags, cfg.CLI.SendFlags),
		CommandFlags: cmp.Or(cfg.CLI.DemoFlags, cfg.CLI.Flags),
	}
	r := newRouter(ctx, screens)
	m := &Model{
		cfg:        cfg,
		ctx:        ctx,
		router:     r,
		playback:   playback.New(ctx, r, cfg.Player),
		suspension: &suspension{cutsLinks: cfg.Launched},
		mouse:      !cfg.NoMouse,
		menu:       actionmenu.New(ctx, cfg.Source, cfg.CLI),
	}
	ctx.OffersAction = m.menu.Offers
	ctx.Rewind = m.playback.Rewind
	ctx.OpenNodeMenu = func() tea.Cmd { return ctx.Run(m.menu.OpenBinding("")) }
	m.updateAccess(&data.Snapshot{})
	return m
}

// updateAccess makes the console read-only if its configuration says so, or if the nodes report that
// its role allows no change.
func (m *Model) updateAccess(live *data.Snapshot) {
	m.ctx.ReadOnly = live.MissingRole("operate")
	if m.cfg.ReadOnly {
		m.ctx.ReadOnly = cmp.Or(m.cfg.ReadOnlyReason, defaultReadOnlyReason)
	}
	m.ctx.Hints.ActionMenu = m.ctx.IfWritable(actionmenu.OpenKey)
}

// Init implements [tea.Model]. It starts the initial commands of all screens.
func (m *Model) Init() tea.Cmd {
	var cmds []tea.Cmd
	for _, p := range m.router.pages {
		cmds = append(cmds, p.Init())
	}
	return tea.Batch(cmds...)
}

// Update implements [tea.Model].
func (m *Model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	var cmd tea.Cmd
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.setSize(msg.Width, msg.Height)
	case tea.KeyMsg:
		cmd = m.handleInput(msg)
	case tea.MouseMsg:
		cmd = m.handleMouse(msg)
	case snapshotMsg:
		m.updateAccess(msg.snap)
		cmd = tea.Batch(m.playback.Receive(msg.snap, msg.at), m.broadcast(page.SnapshotMsg{}))
		m.router.showFirstScreen(msg.snap)
	case playback.FollowMsg:
		cmd = m.playback.Follow(msg.Frame)
	case Notice:
		cmd = m.showNotice(msg)
	case suspendMsg:
		cmd = m.suspension.execCommand()
	case tea.ResumeMsg:
		if m.mouse { // Bubble Tea restores every terminal mode except mouse reporting
			cmd = tea.EnableMouseCellMotion
		}
	default:
		cmd = m.broadcast(msg)
	}
	cmd = tea.Batch(cmd, m.playback.ServeLesson(), m.goLiveForDialog())
	m.refreshDerivedState()
	return m, cmd
}

// goLiveForDialog ends a view of the past while a dialog is open that can change the cluster. The other dialogs
// act only through bindings, which [page.Context.Run] refuses behind such a view.
func (m *Model) goLiveForDialog() tea.Cmd {
	switch m.ctx.Dialogs.Top().(type) {
	case nil, *dialog.Help, *dialog.Explain, *dialog.Palette:
		return nil
	}
	if !m.playback.Frozen() {
		return nil
	}
	return m.playback.GoLive()
}

// refreshDerivedState updates the state that any message can invalidate: the filter bar, the undo hint, the size
// of the body, and the replay frame that a presenter shares.
func (m *Model) refreshDerivedState() {
	if m.filter != nil && m.filter.screen != m.ctx.Screen { // a click or a snapshot switched screens
		m.filter = nil
	}
	m.ctx.Hints.Undo = m.menu.NextUndo()
	m.fitBody()
	if p, ok := m.cfg.Source.(presenter); ok {
		p.presentReplay(m.playback.ReplayFrame())
	}
}

// fitBody sets the height of the current screen, so that neither the pane below it nor an open dialog covers it.
func (m *Model) fitBody() {
	fullHeight := bodyHeight(m.h) - len(m.renderPane())
	m.ctx.H = fullHeight
	if dialogLines := m.ctx.Dialogs.View(); dialogLines != nil {
		const headerAndFooter = 2
		m.ctx.H = max(0, min(fullHeight, m.h-headerAndFooter-len(dialogLines)))
	}
	m.ctx.DialogRows = fullHeight - m.ctx.H
}

// renderPane draws the pane below the screen: the progress or the result of an operation, or else the remedy of a
// problem. It returns nil if there is none.
func (m *Model) renderPane() []string {
	if m.h >= minHeightForTabBar && m.w >= minWidth {
		if lines := m.ctx.RenderOperation(bodyHeight(m.h) * 2 / 3); lines != nil {
			return lines
		}
	}
	return m.router.renderRemedy(m.h)
}

// broadcast delivers msg to every component and screen. Each one ignores unknown message types.
func (m *Model) broadcast(msg tea.Msg) tea.Cmd {
	return tea.Batch(m.ctx.Update(msg), m.playback.Update(msg), m.menu.Update(msg), m.router.broadcast(msg))
}

// setSize records the terminal size and derives the sizes of the body and the dialogs.
func (m *Model) setSize(w, h int) {
	w, h = terminal.LimitSize(w, h)
	m.w = w
	m.h = h
	m.ctx.W = w
	m.ctx.H = bodyHeight(h)
	m.ctx.Dialogs.Area = dialog.Area{Theme: m.ctx.Theme, W: w, H: h}
	const maxFullScreenDialogHeight = 12
	if h > maxFullScreenDialogHeight { // leave the header and footer visible
		m.ctx.Dialogs.H = h - 2
	}
}

// handleInput handles each character of a KeyMsg as a key press.
// Pasted text goes only to a text field, and never runs a binding.
func (m *Model) handleInput(msg tea.KeyMsg) tea.Cmd {
	if msg.Paste && m.filter == nil {
		if top := m.ctx.Dialogs.Top(); dialog.AcceptsText(top) {
			return top.HandleKey(&m.ctx.Dialogs, msg)
		}
		return nil
	}

	// Once a key has opened the filter bar, the remaining characters go there together.
	var cmds []tea.Cmd
	for msg.Type == tea.KeyRunes && len(msg.Runes) > 1 && m.filter == nil {
		first := tea.KeyMsg{Type: tea.KeyRunes, Runes: msg.Runes[:1], Alt: msg.Alt}
		cmds = append(cmds, m.handleKey(first), m.goLiveForDialog())
		msg.Runes = msg.Runes[1:]
	}
	cmds = append(cmds, m.handleKey(msg))
	return tea.Batch(cmds...)
}

// handleKey routes a key press to the filter bar, the top dialog, the current screen's bindings or the
// global bindings, in that order.
func (m *Model) handleKey(msg tea.KeyMsg) tea.Cmd {
	key := msg.String()
	top := m.ctx.Dialogs.Top()
	m.clicked = false
	if m.ctx.Status.IsError {
		m.ctx.Status.Clear()
	}
	switch {
	case key == "ctrl+c" && top == m.quitDialog: // a second ctrl+c confirms
		return tea.Quit
	case key == "ctrl+c":
		m.filter = nil
		return m.requestQuit()
	case key == page.CancelKey: // also in a dialog
		return m.ctx.Run(m.ctx.CancelBinding())
	case m.filter != nil:
		return m.handleFilterKey(msg)
	case keymap.IsNonLatin(msg) && !dialog.AcceptsText(top):
		return m.ctx.Status.Info(keymap.LayoutHint)
	case top != nil:
		return top.HandleKey(&m.ctx.Dialogs, msg)
	case key == "esc" && m.ctx.CloseResult():
		return nil
	}
	bindings := slices.Concat(m.router.localKeys(), m.activeKeys(nil))
	if b, ok := bindings.Find(key); ok {
		return m.ctx.Run(b)
	}
	_, hasListMenu := m.router.localKeys().Find(actionmenu.OpenKey)
	offers := func(action string) bool { return !hasListMenu && m.menu.Offers(action) }
	return m.ctx.Status.Info(unboundKeyHint(key, len(m.router.screens), offers))
}

// handleFilterKey passes a key press to the filter bar, and sends the resulting text to the current screen.
func (m *Model) handleFilterKey(msg tea.KeyMsg) tea.Cmd {
	text, done := m.filter.handleKey(msg)
	if done {
		m.filter = nil
	}
	if msg.String() == "enter" { // the screen already has the text
		return nil
	}
	return m.router.sendToCurrent(page.FilterMsg(text))
}

// handleMouse handles the wheel and the left button. It ignores the mouse before the first snapshot and while
// a dialog is open.
func (m *Model) handleMouse(msg tea.MouseMsg) tea.Cmd {
	if m.ctx.Snap == nil || m.ctx.Dialogs.Top() != nil {
		return nil
	}
	switch {
	case msg.Button == tea.MouseButtonWheelUp:
		return m.router.sendToCurrent(page.Up)
	case msg.Button == tea.MouseButtonWheelDown:
		return m.router.sendToCurrent(page.Down)
	case msg.Button == tea.MouseButtonLeft && msg.Action == tea.MouseActionPress:
		return m.handleClick(msg.X, msg.Y)
	}
	return nil
}

// handleClick passes a click to the footer, the tab bar or the current screen.
func (m *Model) handleClick(x, y int) tea.Cmd {
	footerRow := m.h - 1
	tabBarRow := m.h - 2
	if y == footerRow {
		if m.footerNotice() != "" {
			return nil
		}
		return clickButton(m.ctx, m.footerButtons(), x)
	}
	if y == tabBarRow && m.h >= minHeightForTabBar {
		return clickButton(m.ctx, tabButtons(m.router), x)
	}
	click := page.ClickMsg{X: x, Y: y - 1, Repeat: m.clicked} // the screen starts below the header
	m.clicked = true
	return m.router.sendToCurrent(click)
}

// requestQuit quits the console. It asks for confirmation if quitting would stop a demo cluster or
// interrupt a restart or an operation.
func (m *Model) requestQuit() tea.Cmd {
	if title := m.ctx.RunningOperation(); title != "" {
		return m.confirmQuit("quit during an action", "Quitting cancels the rest of this action, and shows no result: "+title+".")
	}
	if m.menu.Restarting() {
		const text = "The current node still restarts. A rolling restart does not continue with the other nodes."
		return m.confirmQuit("quit during a restart", text)
	}
	running := 0
	if live := m.ctx.Live; live != nil {
		for _, p := range live.Processes {
			if p.State != data.ProcessExited {
				running++
			}
		}
	}
	if !m.cfg.Launched || m.cfg.KeepRunning || running == 0 {
		return tea.Quit
	}
	text := fmt.Sprintf("Quitting stops the %d processes that this console started.", running)
	if running == 1 {
		text = "Quitting stops the process that this console started."
	}
	if m.ctx.Live.OfLessonCluster() {
		text = "Quitting stops the lesson's cluster and the demo."
	}
	return m.confirmQuit("stop the cluster and quit", text)
}

func (m *Model) confirmQuit(title, text string) tea.Cmd {
	m.quitDialog = &dialog.Confirm{
		Question: dialog.Ask(title, text),
		Verb:     "quit",
		OnAccept: func() tea.Cmd { return tea.Quit },
	}
	return m.ctx.OpenDialog(m.quitDialog)
}

// Minimum terminal size in cells. A smaller terminal shows only a summary line.
const (
	minWidth  = 30
	minHeight = 6
)

// minHeightForTabBar is the minimum terminal height for showing the tab bar above the footer.
const minHeightForTabBar = 13

// bodyHeight returns the rows between the header and the tab bar in a terminal of h rows.
func bodyHeight(h int) int {
	const headerAndFooterRows, tabBarRows = 2, 1
	if h >= minHeightForTabBar {
		return h - headerAndFooterRows - tabBarRows
	}
	return max(0, h-headerAndFooterRows)
}

// View implements [tea.Model]. The result always fits the terminal.
func (m *Model) View() string {
	if m.w == 0 {
		return "starting" + m.ctx.Theme.Glyphs.Ellipsis
	}
	return component.Finalize(m.ctx.Theme, m.renderLines(), m.w, m.h)
}

// minRowsAboveDialog is the smallest height at which a screen is drawn above a dialog.
const minRowsAboveDialog = 6

// renderLines draws the header, the current screen, the tab bar and the footer. An open dialog replaces
// the tab bar and the key hints. A very small terminal shows only the dialog or a summary line.
func (m *Model) renderLines() []string {
	if m.ctx.Snap == nil {
		return m.renderConnecting()
	}
	dialogLines := m.ctx.Dialogs.View()
	if m.w < minWidth || m.h < minHeight {
		if dialogLines != nil {
			return dialogLines
		}
		return []string{m.summaryLine()}
	}

	const bodyRow = 1
	footerRow := m.h - 1
	lines := make([]string, m.h)
	lines[0] = m.renderHeader()
	if dialogLines == nil || m.ctx.H >= minRowsAboveDialog {
		body := strings.Split(m.router.currentPage().View(), "\n")
		copy(lines[bodyRow:footerRow], body)
	}
	if dialogLines != nil {
		lines[footerRow] = m.footerNotice()
		dialogRow := max(0, footerRow-len(dialogLines))
		copy(lines[dialogRow:], dialogLines)
		return lines
	}
	lines[footerRow] = m.renderFooter()
	if m.h >= minHeightForTabBar {
		copy(lines[bodyRow+m.ctx.H:], m.renderPane())
		lines[footerRow-1] = joinButtons(tabButtons(m.router))
	}
	return lines
}

// renderConnecting draws the screen that is shown until the first snapshot arrives.
func (m *Model) renderConnecting() []string {
	t := m.ctx.Theme
	title := " " + t.Paint(style.Strong, "baton") + "  " + m.cfg.Cluster
	status := t.Paint(style.Accent, t.Glyphs.Starting) + " connecting to the cluster" + t.Glyphs.Ellipsis
	return []string{title, "", "  " + status + "  (press q to quit)"}
}
