// Package page defines the contract between the console's root model and its screens. A screen is a
// Bubble Tea model that implements [Page]. It reads the cluster state from a shared [Context] and
// receives the messages declared here. Each subpackage implements one screen. See tui/DESIGN.md.
//
// A [Link] names a screen, a view and an item. If the item is missing, or the link's problem names no
// item, the screen selects [NoRow]. If a link carries a problem, the root model draws the remedy
// below the screen and reduces the screen's height.
//
// Screens show an age below one second as "<1s", and a small lag as "<0.1s", so that a healthy cluster looks still.
package page

import (
	"cmp"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/health"
	"baton/tui/data"
	"baton/tui/dialog"
	"baton/tui/keymap"
)

// Screen describes a screen to the registry in package tui.
type Screen struct {
	Name  string // unique name, used in the tab bar, the command palette and links
	Short string // abbreviated name for a narrow tab bar; defaults to Name
	Help  string // one-line description
	// Nouns are the words, besides Name, that open this screen from the command palette. Each noun is
	// lowercase and singular; the palette also accepts its plural. The screen receives an [OpenMsg]
	// whose View is the noun.
	Nouns []string
	// SearchWord, if not empty, opens this screen from the command palette if more words follow it. The screen
	// receives an [OpenMsg] whose Item is those words.
	SearchWord string
	New        func(*Context) Page
	// DemoOnly omits the screen from the tab bar, the help and the command palette of an attached console.
	DemoOnly bool
	// Transient makes a [ListScreen] return to its default view while it is hidden.
	Transient bool
	// ShowFirst, if not nil, reports whether the console should start on this screen. It is ignored
	// once a screen has been selected.
	ShowFirst func(*data.Snapshot) bool
}

// Page is the Bubble Tea model of a screen. The root model calls all methods from one goroutine.
// Update must modify the page in place, because the root ignores the returned model. View must fit
// into Context.W by Context.H cells. View, KeyMap and State are not called before the first snapshot.
type Page interface {
	tea.Model
	// KeyMap returns the screen's key bindings for its current state.
	KeyMap() keymap.Map
	// State returns the screen's title, selection and capabilities.
	State() State
}

// State describes the focus and capabilities of a screen. The zero value describes a static screen.
type State struct {
	Title       string             // text for the header
	Node        string             // ID of the node under the cursor, if any
	Link        Link               // link that the enter key follows
	Explanation dialog.Explanation // description of the focused pane
	InDetail    bool               // a detail view is open; CloseMsg closes it
	Sideways    string             // kind of item that Left and Right step through; empty if the screen handles neither
	Sortable    bool               // the screen handles SortMsg
	Filterable  bool               // the screen handles FilterMsg and FindMsg
	Filter      string             // current filter text
	// Selection returns a description of the selected item and the text to copy to the clipboard.
	// The text is empty if nothing is selected. The field is nil if the screen has no selectable
	// items.
	Selection func() (description, text string)
}

// Link points to a screen, and optionally to an item on it. The zero value means no link.
type Link struct {
	Screen   string // name of the destination screen
	View     string // one of the screen's nouns, which may select a part of the screen; empty for the default view
	Item     string // object to select: a node ID, a queue or topic name, or a client's display name
	Group    string // part of the item to select, such as the origin of dead letters or the queue of consumers
	Details  bool   // show the item's details as well
	Label    string // name of the destination in the footer
	Disabled string // reason why the link cannot be followed; empty if it can

	// Problem, if not nil, is the problem whose cause the link opens. The root model shows its next
	// action below the screen.
	Problem *health.Problem
}

// Names of the screens that several packages link to.
const (
	LogsScreen      = "logs"
	QueueScreen     = "queue"
	ClientsScreen   = "clients"
	FailoversScreen = "failovers"
	LessonScreen    = "lesson"
	TopicsScreen    = "topics"
	PolicyScreen    = "policy"

	BlocksScreen       = "blocks"
	SchedulesScreen    = "schedules"
	TransactionsScreen = "transactions"
)

// PolicyKey opens the policy of the selected queue.
const PolicyKey = "c"

// NodeLink returns a link to the logs and details of a node, or the zero Link if id is empty.
func NodeLink(id string) Link {
	if id == "" {
		return Link{}
	}
	return Link{Screen: LogsScreen, Item: id, Details: true, Label: id + ": details"}
}

// QueueLink returns a link to the messages of a queue. It is disabled if the name is empty.
func (c *Context) QueueLink(name string) Link {
	return Link{
		Screen: QueueScreen,
		Item:   name,
		Label:  "messages",
		Disabled: cmp.Or(
			keymap.Unless(c.Queues != nil, "this console cannot browse messages"),
			keymap.Unless(name != "", "select a queue first"),
		),
	}
}

// PolicyBinding returns the binding that opens the policy of a queue. It is disabled if the name is empty.
func (c *Context) PolicyBinding(queue string) keymap.Binding {
	return keymap.Binding{
		Keys:     []string{PolicyKey},
		Label:    "show policy",
		Help:     "show the policy in force for the queue",
		Disabled: cmp.Or(keymap.Unless(queue != "", "select a queue first"), c.Live.MissingRole("operate")),
		Run:      func() tea.Cmd { return c.Open(Link{Screen: PolicyScreen, Item: queue}) },
	}
}

// SnapshotMsg notifies all screens, including hidden ones, that Context.Live has changed.
type SnapshotMsg struct{}

// OpenMsg notifies a screen that the user followed a link to it. The screen selects the link's item,
// even if the item's data arrives later.
type OpenMsg Link

// CloseMsg asks the current screen to close its detail view.
type CloseMsg struct{}

// ClickMsg reports a left click on the current screen.
type ClickMsg struct {
	X, Y   int  // position in cells from the top left corner of the screen's body
	Repeat bool // the previous input was also a click on the screen
}

// FilterMsg sets the filter text of the current screen. An empty text clears the filter. Screens
// compile the text with component.NewPattern.
type FilterMsg string

// FindMsg moves the cursor to the next (1) or previous (-1) match of the filter.
type FindMsg int

// SortMsg asks the current screen to sort by the next column, or to reverse the sort order.
type SortMsg struct{ Reverse bool }

// MoveMsg is a cursor or focus movement. Each screen decides what it means.
type MoveMsg uint8

// Movement directions.
const (
	Up MoveMsg = iota
	Down
	PageUp
	PageDown
	Top
	Bottom
	Left
	Right
)

// JoinLines joins the lines of a screen with newlines. It removes embedded line breaks, so that
// untrusted text cannot add rows.
func JoinLines(lines []string) string {
	for i, l := range lines {
		lines[i] = strings.ReplaceAll(l, "\n", "")
	}
	return strings.Join(lines, "\n")
}
