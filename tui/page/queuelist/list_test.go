package queuelist_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/queuelist"
	"baton/tui/style"
)

// longNamedQueues returns 5,000 queues whose 200-character names share a long prefix.
func longNamedQueues() *data.Snapshot {
	s := &data.Snapshot{}
	for i := range 5000 {
		s.Queues = append(s.Queues, data.QueueRow{Queue: adminapi.Queue{
			Name:      "ap-southeast-2." + strings.Repeat("billing.", 21) + fmt.Sprintf("tenant-%010d", i),
			Depth:     uint64(i % 977),
			OldestMS:  int64(i),
			Unacked:   5000 - i,
			Consumers: i % 3,
		}})
	}
	return s
}

func frame(s *data.Snapshot, w, h int) page.Frame {
	return page.Frame{Snap: s, Theme: style.New(style.Plain, false, false), W: w, H: h}
}

func TestLongNamesStayDistinct(t *testing.T) {
	l := queuelist.New()
	s := longNamedQueues()
	for _, w := range []int{80, 140, 320} {
		lines := l.Render(frame(s, w, 30), w, 30)
		require.Len(t, lines, 30)
		seen := map[string]bool{}
		for _, line := range lines[2:29] {
			require.Equal(t, w, component.Width(line))
			name := strings.Fields(line[strings.Index(line, "ap-"):])[0]
			require.False(t, seen[name], "%s stands for two queues", name)
			seen[name] = true
		}
		if w == 320 {
			require.Contains(t, lines[2], s.Queues[976].Name, "there is room for the whole name")
		}
	}
}

func TestEveryColumnSortsBothWays(t *testing.T) {
	l := queuelist.New()
	s := longNamedQueues()
	f := frame(s, 80, 20)
	ctx := &page.Context{Frame: f}
	first := func() int {
		l.Update(ctx, page.Top)
		var n int
		_, err := fmt.Sscanf(l.Selected(s)[len(l.Selected(s))-10:], "%d", &n)
		require.NoError(t, err)
		return n
	}
	seen := map[string]int{l.Order(): first()}
	for range 8 {
		l.Update(ctx, page.SortMsg{})
		seen[l.Order()] = first()
		require.Regexp(t, "[▼▲]", strings.Join(l.Render(f, 80, 20), "\n"),
			"the column that orders is always shown")
		l.Update(ctx, page.SortMsg{Reverse: true})
		seen[l.Order()] = first()
	}
	firstRows := map[string]int{
		"status, problems first":       976,
		"name, a first":                0,
		"name, z first":                4999,
		"depth, highest first":         976,
		"oldest message, oldest first": 4999,
		"oldest message, newest first": 0,
		"unacked, highest first":       0,
		"unacked, lowest first":        4999,
		"consumers, highest first":     2,
	}
	for order, want := range firstRows {
		require.Equal(t, want, seen[order], order)
	}
}

func TestFindHighlightsAndWraps(t *testing.T) {
	l := queuelist.New()
	s := longNamedQueues()
	f := frame(s, 80, 20)
	ctx := &page.Context{Frame: f}
	l.Update(ctx, page.FilterMsg("TENANT-000000123"))
	f.Theme = style.New(style.Colour, false, false)
	view := strings.Join(l.Render(f, 80, 20), "\n")
	require.Contains(t, view, "10/5000")
	require.Contains(t, view, f.Theme.Paint(style.Match, "tenant-000000123"))
	begin := l.Selected(s)
	for range 10 {
		require.Nil(t, l.Update(ctx, page.FindMsg(1)))
	}
	require.Equal(t, begin, l.Selected(s))
	l.Update(ctx, page.FindMsg(-1))
	require.NotEqual(t, begin, l.Selected(s))
}

func TestRowsKeepTheirPlacesUnderTraffic(t *testing.T) {
	snapshot := func(orders, payments uint64) *data.Snapshot {
		busy := func(name string, depth uint64) data.QueueRow {
			q := adminapi.Queue{
				Name:      name,
				Depth:     depth,
				Unacked:   int(depth),
				Bytes:     300 * depth,
				OldestMS:  int64(depth),
				Consumers: 1,
			}
			return data.QueueRow{Queue: q, InRate: 150, OutRate: 150}
		}
		paused := data.QueueRow{Queue: adminapi.Queue{Name: "reports", Paused: true}}
		return &data.Snapshot{Queues: []data.QueueRow{busy("orders", orders), busy("payments", payments), paused}}
	}
	l := queuelist.New()
	names := func(s *data.Snapshot) []string {
		view := strings.Join(l.Render(frame(s, 140, 8), 140, 8), "\n")
		return regexp.MustCompile("orders|payments|reports").FindAllString(view, -1)
	}
	require.Equal(t, []string{"reports", "orders", "payments"}, names(snapshot(0, 2)), "problems come first")
	for range 9 {
		require.Equal(t, names(snapshot(0, 2)), names(snapshot(2, 0)), l.Order())
		l.Update(&page.Context{}, page.SortMsg{})
	}
}

func TestPlannedPauseIsNamedInTheStatus(t *testing.T) {
	s := &data.Snapshot{Ledger: data.Ledger{OK: true, PausedQueue: "payments"}}
	for _, name := range []string{"orders", "payments"} {
		s.Queues = append(s.Queues, data.QueueRow{Queue: adminapi.Queue{Name: name, Depth: 200, Consumers: 1}})
	}
	l := queuelist.New()
	text := strings.Join(l.Render(frame(s, 80, 6), 80, 6), "\n")
	require.Regexp(t, `payments .* demo pause`, text)
	require.Regexp(t, `orders .* OK`, text)
}

func TestDefaultOrderIsProblemThenDepth(t *testing.T) {
	s := &data.Snapshot{Queues: []data.QueueRow{
		{Queue: adminapi.Queue{Name: "a-empty", Consumers: 1}},
		{Queue: adminapi.Queue{Name: "b-in-transit", Consumers: 1, Depth: 3}, OutRate: 100},
		{Queue: adminapi.Queue{Name: "c-backlog", Consumers: 1, Depth: 1546}},
		{Queue: adminapi.Queue{Name: "d-paused", Consumers: 1, Depth: 2, Paused: true}},
		{Queue: adminapi.Queue{Name: "e-paused", Consumers: 1, Depth: 20, Paused: true}},
	}}
	l := queuelist.New()
	view := strings.Join(l.Render(frame(s, 80, 10), 80, 10), "")
	require.Regexp(t, "e-paused.*d-paused.*c-backlog.*a-empty.*b-in-transit", view)
}
