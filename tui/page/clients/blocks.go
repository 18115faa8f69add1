package clients

import (
	"context"
	"slices"
	"strconv"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/dialog"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/style"
)

var blocksExplanation = dialog.Explanation{
	Title: "blocks",
	Text: "The leader refuses the logins of these clients, because an operator has disconnected one of them with a block. " +
		"A block on a client without a client ID covers all clients with the same host, login and name. " +
		"REFUSED counts the refused logins. A failover ends all blocks.",
}

func blockKey(b adminapi.Block) string { return strconv.FormatUint(b.ID, 10) }

// filterBlocks applies the filter to the blocks, and returns the keys of the rows.
func (m *model) filterBlocks() []string {
	filter := component.NewPattern(m.filter)
	m.blockRows = slices.DeleteFunc(slices.Clone(m.blocks), func(b adminapi.Block) bool {
		return !slices.ContainsFunc([]string{b.ClientID, b.Name, b.Login, b.Remote}, filter.Match)
	})
	return page.Keys(m.blockRows, blockKey)
}

// blockKeys returns the bindings of the list of blocks.
func (m *model) blockKeys() keymap.Map {
	return keymap.Map{{
		Keys:     []string{"u"},
		Label:    "unblock",
		Help:     "lift the blocks",
		InFooter: true,
		Mutates:  true,
		Run:      func() tea.Cmd { return m.confirmUnblock(page.Targets(&m.cursor, m.blockRows)) },
	}}
}

// itemTimeout is the time that each block adds to the timeout of an action.
const itemTimeout = 100 * time.Millisecond

// confirmUnblock asks for confirmation, and then lifts the blocks of a list that is not empty.
func (m *model) confirmUnblock(list []adminapi.Block) tea.Cmd {
	text := "The leader will again accept " + list[0].Scope().String()
	if len(list) > 1 {
		text += "; and the clients of " + textfmt.Count(len(list)-1, "more block")
	}
	queues := m.ctx.Queues
	return m.ctx.Confirm("lift "+textfmt.Count(len(list), "block"), []string{text + "."}, "", func() tea.Cmd {
		return m.ctx.Async(requestTimeout+time.Duration(len(list))*itemTimeout, func(ctx context.Context) tea.Msg {
			result, err := queues.Unblock(ctx, list)
			return resultMsg{text: result, err: err}
		})
	})
}

// blocksProblem returns why the blocks are unknown, or "".
func (m *model) blocksProblem() string {
	if m.blocksErr != nil {
		return "cannot list blocks: " + component.Clean(m.blocksErr.Error())
	}
	return ""
}

// blocksBanner returns the line of w cells that points from the clients to the blocks, or nil.
func (m *model) blocksBanner(t style.Theme, w int) []string {
	var line string
	switch {
	case m.view == page.BlockView || m.err != nil || m.reload.Hidden(m.ctx) != "":
		return nil
	case m.blocksErr != nil:
		line = t.Paint(style.Dim, "  "+m.blocksProblem())
	case len(m.blocks) == 0:
		return nil
	default:
		line = t.Paint(style.Warn, "  ! "+textfmt.Count(len(m.blocks), "block")+" (press b): "+m.blocks[0].Scope().String())
	}
	return []string{component.Cut(line, w, t.Glyphs.Ellipsis)}
}

// renderBlocks draws the visible blocks and the scope of the selected one in w by h cells.
func (m *model) renderBlocks(t style.Theme, w, h int) []string {
	details := []string{"", t.Paint(style.Dim, "  no block is selected")}
	if b, ok := page.Selected(&m.cursor, m.blockRows); ok {
		details = append(details[:1], component.WrapHanging("  refuses ", b.Scope().String(), w-2)...)
	}
	visibleRows := max(1, min(len(m.blockRows), h-1-len(details)))
	first := component.Scroll(m.cursor.Position(), visibleRows, len(m.blockRows))
	table := component.Table{
		Columns: []component.Column{
			{Title: "CLIENT", Distinct: component.CutMiddle},
			{Title: "ENDS IN", Width: 7, Right: true},
			{Title: "REFUSED", Width: 7, Right: true},
		},
		Cursor: m.cursor.At - first,
		Marked: m.cursor.MarkedFrom(first),
		Focus:  true,
		Dim:    m.reload.Overdue(m.ctx.Snap.At),
	}
	for _, b := range m.blockRows[first : first+visibleRows] {
		table.Rows = append(table.Rows, []string{
			nameAndAddress(b.Connection()),
			textfmt.CoarseDuration(b.Remaining()),
			component.Grouped(b.Refused),
		})
	}
	return append(table.Render(t, w, visibleRows+1), details...)
}
