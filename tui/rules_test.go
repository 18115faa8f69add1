package tui

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/tui/dialog"
	"baton/tui/page"
)

// A route leads to a view: it follows a link, and then presses a key unless that is empty.
type route struct {
	link page.Link
	key  string
}

func (r route) String() string {
	return strings.Join(strings.Fields(r.link.Screen+" "+r.link.View+" "+r.link.Item+" "+r.key), " ")
}

// itemConsole is a writable console for a cluster whose lists all have the same items.
type itemConsole struct {
	*Model
	t       *testing.T
	cluster *itemCluster
}

func startItemConsole(t *testing.T) *itemConsole {
	cluster := newItemCluster(701, 702, 703)
	cfg := Config{Theme: plain(), Launched: true, Queues: cluster}
	return &itemConsole{Model: startModel(cfg, cluster.nextSnapshot(), 140, 40), t: t, cluster: cluster}
}

// run runs a command and all that follow from it.
func (c *itemConsole) run(cmd tea.Cmd) { deliver(c.t, c.Model, tea.BatchMsg{cmd}) }

func (c *itemConsole) press(keys ...string) { settle(c.t, c.Model, keys...) }

func (c *itemConsole) follow(r route) *itemConsole {
	c.run(c.ctx.Open(r.link))
	if r.key != "" {
		c.press(r.key)
	}
	c.View() // a list may choose its first row when it is drawn
	return c
}

// change replaces the items of the cluster, and lets enough time pass for a reload.
func (c *itemConsole) change(items ...int) {
	c.cluster.items = items
	deliver(c.t, c.Model, snapshotMsg{snap: c.cluster.nextSnapshot()})
	c.View() // a list may update its rows when it is drawn
}

// front returns the top dialog, or else the screen.
func (c *itemConsole) front() string {
	if lines := c.ctx.Dialogs.View(); lines != nil {
		return strings.Join(lines, "\n")
	}
	return c.router.currentPage().View()
}

var selectedItem = regexp.MustCompile(`▸[ ✓][^│\n]*item(\d+)`)

// selected returns the number of the item under the cursor, or "".
func (c *itemConsole) selected() string {
	if match := selectedItem.FindStringSubmatch(c.front()); match != nil {
		return match[1]
	}
	return ""
}

// changingKeys returns the keys of the screen that may change the cluster.
func (c *itemConsole) changingKeys() (keys []string) {
	for _, b := range c.router.localKeys() {
		if b.Mutates {
			keys = append(keys, b.Keys...)
		}
	}
	return keys
}

// act presses a key, accepts its questions, and returns the resulting changes.
func (c *itemConsole) act(key string) string {
	c.press(key)
	return c.answer()
}

// answer accepts the open questions, and returns the resulting changes.
func (c *itemConsole) answer() string {
	for _, answer := range []string{"y", "backspace", "enter", "y"} {
		if c.ctx.Dialogs.Top() != nil {
			c.press(answer)
		}
	}
	return strings.Join(mutatingCalls(&c.cluster.Queues), "\n")
}

// allRoutes returns a route to each distinct view that a registered screen, one of its nouns or one of its keys opens.
func allRoutes(t *testing.T) (routes []route) {
	seen := map[string]bool{}
	add := func(r route) (c *itemConsole, isNew bool) {
		c = startItemConsole(t).follow(r)
		isNew = !seen[c.front()] && !dialog.AcceptsText(c.ctx.Dialogs.Top())
		if isNew {
			seen[c.front()] = true
			routes = append(routes, r)
		}
		return c, isNew
	}
	var keyRoutes []route // added last, so that a view with a noun is checked through its own link
	for _, s := range screens {
		for _, view := range append([]string{""}, s.Nouns...) {
			link := page.Link{Screen: s.Name, View: view}
			c, isNew := add(route{link: link})
			if !isNew || c.ctx.Dialogs.Top() != nil {
				continue
			}
			for _, b := range c.router.localKeys() {
				if !b.Mutates && len(b.Keys) > 0 && !strings.Contains(" *x", b.Keys[0]) { // see checkMarks
					keyRoutes = append(keyRoutes, route{link, b.Keys[0]})
				}
			}
		}
	}
	for _, r := range keyRoutes {
		add(r)
	}
	return routes
}

// TestEveryViewFollowsTheRules checks the invariants of DESIGN.md on each view of the registry. A view is a list if its
// cursor is on an item of [itemCluster].
func TestEveryViewFollowsTheRules(t *testing.T) {
	listRules := map[string]func(*testing.T, route){
		"an action affects only the selected row":   checkSelection,
		"a link selects only its item":              checkLink,
		"the list follows the cluster":              checkReload,
		"the past has no later item":                checkPast,
		"an action affects exactly the marked rows": checkMarks,
		"a typed command reaches the palette":       checkCommand,
		"no key acts on rows that are not shown":    checkUnusableRows,
		"a page turn keeps the marks":               checkPages,
		"no action uses an item that is gone":       checkGoneItem,
		"the role view is offered no refused key":   checkViewRole,
	}
	var lists []string
	for _, r := range allRoutes(t) {
		t.Run(r.String(), func(t *testing.T) {
			t.Run("a time on another day has its date", func(t *testing.T) { checkDates(t, r) })
			t.Run("a field shows its cursor", func(t *testing.T) { checkFields(t, r) })
			c := startItemConsole(t).follow(r)
			if c.selected() == "" {
				hasCursor := strings.Contains(c.front(), "▸ ")
				changesRows := hasCursor && len(c.changingKeys()) > 0 && c.ctx.Screen != page.LessonScreen
				require.False(t, changesRows, "add the rows of this list to itemCluster:\n%s", c.front())
				return
			}
			if r.key == "enter" && !strings.Contains(c.front(), "item702") {
				return // the view shows only the item that the key has opened
			}
			require.Nil(t, c.ctx.Dialogs.Top(), "a list is a screen, and no dialog")
			lists = append(lists, r.String())
			for name, check := range listRules {
				t.Run(name, func(t *testing.T) { check(t, r) })
			}
		})
	}
	require.Subset(t, lists, []string{"queue", "queue dlq", "queue dlq o", "schedules", "subscriptions", "transactions"})
	require.Subset(t, lists, []string{"clients", "clients login", "clients host", "blocks", "topics", "audit"})
}

func checkSelection(t *testing.T, r route) {
	start := func() *itemConsole {
		c := startItemConsole(t).follow(r)
		c.press("home", "down")
		require.Equal(t, "702", c.selected(), c.front())
		return c
	}
	c := start()
	c.change(700, 701, 702, 703)
	require.Equal(t, "702", c.selected(), "the cursor moves with its item")
	c.change(700, 701, 703)
	require.Empty(t, c.selected(), "the cursor does not pass to a neighbour")
	c.press("down")
	require.Equal(t, "703", c.selected(), "the cursor continues where its item was")

	c = startItemConsole(t).follow(r)
	c.change(702, 703)
	require.Empty(t, c.selected(), "the first row is no exception")

	keys := start().changingKeys()
	affectsSelection := func(key string) bool { return strings.Contains(start().act(key), "702") }
	require.True(t, len(keys) == 0 || slices.ContainsFunc(keys, affectsSelection), "the test detects the target of an action")
	for _, key := range keys {
		c := start()
		c.change(701, 703)
		require.NotRegexp(t, "70[13]", c.act(key), "key %s", key)
	}
}

var markedItem = regexp.MustCompile(`│ ?[▸ ]✓[^│\n]*item(\d+)`)

// marked returns the numbers of the items that have a mark.
func (c *itemConsole) marked() (items []string) {
	for _, match := range markedItem.FindAllStringSubmatch(c.front(), -1) {
		items = append(items, match[1])
	}
	return items
}

// menuKeys returns the keys of the actions in the menu of a list.
func (c *itemConsole) menuKeys() (keys []string) {
	c.press("x")
	require.Contains(c.t, c.front(), "actions on 2 marked")
	for _, match := range regexp.MustCompile(`(?m)^│ [▸ ] (\w)  `).FindAllStringSubmatch(c.front(), -1) {
		keys = append(keys, match[1])
	}
	return keys
}

func checkMarks(t *testing.T, r route) {
	c := startItemConsole(t).follow(r)
	if len(c.changingKeys()) == 0 || r.link.Screen == page.TransactionsScreen { // each transaction needs a decision of its own
		return
	}
	start := func() *itemConsole {
		c := startItemConsole(t).follow(r)
		c.press("home", " ", "down", " ", "home", "down")
		require.Equal(t, []string{"701", "703"}, c.marked(), c.front())
		require.Contains(t, c.front(), "2 marked")
		return c
	}
	keys := start().menuKeys()
	require.NotEmpty(t, keys)
	for _, key := range keys {
		if affectsOpenQueue := r.link.View == "dlq" && (key == "P" || key == "Z"); affectsOpenQueue {
			continue
		}
		c := start()
		c.press("x", key)
		require.Empty(t, mutatingCalls(&c.cluster.Queues), "key %s asks first", key)
		question := c.front()
		c.change(700, 701, 702, 703)
		changes := c.answer()
		require.NotRegexp(t, `\b(item)?70[02]\b`, changes, "key %s spares an unmarked row and a later one", key)
		require.Regexp(t, `(?s)701.*703`, changes, "key %s", key)
		if r.link.Screen != page.BlocksScreen {
			require.Regexp(t, `\$ baton |A question with`, question, "key %s", key)
			require.Len(t, c.cluster.Actions, 1, "key %s records its result", key)
		}

		c = start()
		c.change(702)
		if changes := c.act(key); strings.Contains(changes, "702") {
			t.Errorf("key %s passes from the marks to the cursor: %s", key, changes)
		}
	}

	c = start()
	c.change(701, 702)
	c.change(701, 702, 703)
	require.Equal(t, []string{"701"}, c.marked(), "a mark ends when its item leaves")
	c.press("*")
	require.Equal(t, []string{"701", "702", "703"}, c.marked())
	c.press("esc")
	require.Empty(t, c.marked())
	require.Contains(t, c.front(), "item701", "esc only removes the marks")

	for _, mark := range []string{" ", "*"} {
		c = startItemConsole(t).follow(r)
		c.press("home", mark, filterKey)
		if c.filter == nil && c.ctx.Dialogs.Top() == nil {
			continue // the list has no filter
		}
		c.press("item702", "enter")
		require.NotContains(t, c.front(), "marked", "a new filter removes the marks")
		c.press("*")
		require.Equal(t, []string{"702"}, c.marked(), c.front())
		changes := c.act(keys[len(keys)-1])
		require.NotRegexp(t, "70[13]", changes, "the filter limits the mark of all matches")
	}
}

func checkLink(t *testing.T, r route) {
	r.link.Item = "absent"
	c := startItemConsole(t).follow(r)
	require.Empty(t, c.selected(), c.front())
}

func checkReload(t *testing.T, r route) {
	c := startItemConsole(t).follow(r)
	c.change(701, 704)
	require.Contains(t, c.front(), "item704")
	require.NotContains(t, c.front(), "item702")
	c.change()
	require.NotContains(t, c.front(), "item70")
}

func checkPast(t *testing.T, r route) {
	c := startItemConsole(t).follow(r)
	runGlobalKey(c.Model, " ")
	c.change(701, 704)
	require.Contains(t, c.front(), "item702", "a frozen list stays")
	require.NotContains(t, c.front(), "item704")
	c.press("r")
	require.NotContains(t, c.front(), "item704", "a refresh is no exception")
	c.press("L")
	c.change(701, 704)
	require.Contains(t, c.front(), "item704", "the live view continues")

	c.change(701, 704, 705)
	runGlobalKey(c.Model, "[")
	require.NotContains(t, c.front(), "item705", "a step back")

	c = startItemConsole(t)
	runGlobalKey(c.Model, " ")
	c.change(701, 704)
	require.NotContains(t, c.follow(r).front(), "item704", "a list that opens in the past")
}

func checkCommand(t *testing.T, r route) {
	c := startItemConsole(t).follow(r)
	c.press(append(strings.Split(":audit", ""), "enter")...)
	require.Equal(t, "audit", c.ctx.Screen)
	require.Empty(t, c.answer())
}

func checkUnusableRows(t *testing.T, r route) {
	conceal := map[string]func(*itemConsole){
		"another screen": func(c *itemConsole) { c.ctx.Show(page.PolicyScreen) },
		"tiny terminal":  func(c *itemConsole) { c.Update(tea.WindowSizeMsg{Width: 80, Height: 5}) },
	}
	if r.String() != page.QueueScreen { // the queues are part of the snapshot
		conceal["failed reload"] = func(c *itemConsole) {
			c.cluster.Err = errors.New("no leader")
			c.change(701, 702, 703)
			require.Regexp(t, "(?s)no leader.*item701", c.front(), "the rows stay below the error")
			c.cluster.Err = nil
		}
		conceal["pending request"] = func(c *itemConsole) {
			c.ctx.Open(r.link) // the command never runs
		}
	}
	for name, hide := range conceal {
		c := startItemConsole(t).follow(r)
		keys := c.changingKeys()
		hide(c)
		for _, key := range keys {
			require.NotRegexp(t, "70[123]", c.act(key), "%s, key %s", name, key)
		}
	}
}

func checkPages(t *testing.T, r route) {
	start := func() *itemConsole {
		c := startItemConsole(t)
		c.cluster.paged = true
		c.follow(r).press("home", " ", "n")
		return c
	}
	c := start()
	if b, _ := c.router.localKeys().Find("n"); b.Label != "next page" {
		require.NotEqual(t, "queue dlq", r.String(), "the test detects a paged list")
		return
	}
	require.Equal(t, "703", c.selected())
	require.Contains(t, c.front(), "1 marked (1 not on this page)")
	changes := c.act("D")
	require.Contains(t, changes, "701")
	require.NotContains(t, changes, "703")

	c = start()
	c.press(" ", "b")
	require.Equal(t, []string{"701"}, c.marked())
	c.change(699, 700, 701, 702, 703)
	require.Contains(t, c.front(), "2 marked (2 not on this page)", "new rows have moved a marked one to the next page")
	c.change(699, 700, 701, 702)
	require.Contains(t, c.front(), "1 marked", "a mark on another page ends with its item")
	c.change(699, 700, 702)
	require.NotContains(t, c.front(), "marked")
	require.Empty(t, c.act("D"), "the action does not pass to the cursor")
}

func checkGoneItem(t *testing.T, r route) {
	c := startItemConsole(t).follow(r)
	keys := c.changingKeys()
	c.press("home")
	c.change(702, 703)
	c.change(703)
	if r.String() == "queue dlq" {
		require.Regexp(t, `(?s)message item701  gone.*cause +failed`, c.front(), "the text stays")
	}
	for _, key := range keys {
		require.NotRegexp(t, "70[123]", c.act(key), "key %s", key)
	}
	c.change()
	require.NotContains(t, c.front(), "item70", "the text goes with its queue")
}

func checkViewRole(t *testing.T, r route) {
	c := startItemConsole(t)
	c.ctx.ExportDir = t.TempDir()
	c.cluster.base.Launched = false
	for i := range c.cluster.base.Nodes {
		c.cluster.base.Nodes[i].Status.CallerRole = "view"
	}
	c.cluster.Intercept = func(request *http.Request) error {
		assert.Equal(t, "GET /v1/subscriptions", request.Method+" "+request.URL.Path)
		return nil
	}
	c.change(701, 702, 703)
	c.follow(r)
	if r.link.View == "dlq" && c.ctx.Screen == page.QueueScreen {
		require.Contains(t, c.front(), "needs the role operate")
	}
	_, offered := c.ctx.Listed(c.router.localKeys()).Find("w")
	require.False(t, offered)
	c.press("w")
}

// timeOfDay matches a time with seconds, and the date before it.
var timeOfDay = regexp.MustCompile(`(\d{4}-\d\d-\d\d |[A-Z][a-z]{2} \d\d )?\d\d:\d\d:\d\d`)

func checkDates(t *testing.T, r route) {
	c := startItemConsole(t)
	c.cluster.now = c.cluster.now.AddDate(0, 0, 3).Add(5 * time.Hour) // all other times stay in the past
	c.change(701, 702, 703)
	view := c.follow(r).front()
	for _, match := range timeOfDay.FindAllStringSubmatch(view, -1) {
		if match[1] == "" {
			assert.Equal(t, c.ctx.Snap.At.Format(time.TimeOnly), match[0], view)
		}
	}
}

func checkFields(t *testing.T, r route) {
	keys := []string{filterKey, paletteKey}
	c := startItemConsole(t).follow(r)
	if c.ctx.Dialogs.Top() == nil {
		keys = append(keys, c.changingKeys()...)
	}
	for _, key := range keys {
		c := startItemConsole(t).follow(r)
		c.Update(tea.WindowSizeMsg{Width: 80, Height: 24})
		c.press(key)
		if c.filter != nil || dialog.AcceptsText(c.ctx.Dialogs.Top()) {
			c.Update(paste(strings.Repeat("語-", 55) + "END"))
			require.Regexp(t, `-END +(│|enter apply)|text refused`, c.View(), "key %s", key)
		}
	}
}

func paste(text string) tea.KeyMsg {
	return tea.KeyMsg{Type: tea.KeyRunes, Runes: []rune(text), Paste: true}
}
