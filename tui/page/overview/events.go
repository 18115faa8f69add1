package overview

import (
	"strconv"
	"time"

	"baton/node/adminapi"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// eventRows returns one row for each of the newest h events, oldest first. The logs screen has all events.
func eventRows(f page.Frame, h int) (rows []string) {
	events := f.Snap.Events[max(0, len(f.Snap.Events)-h):]
	nodeWidth := page.NodeColumn(f.Snap).Width
	for _, e := range events {
		text := briefText(e)
		if e.Kind == data.KindConsole {
			text = "you: " + text
		}
		row := " " + e.At.Format(time.TimeOnly) + "  " + component.Pad(f.ShortID(e.Node, page.NodeColumnWidth), nodeWidth) + " " + text
		rows = append(rows, f.Theme.Paint(style.Dim, component.Cut(row, f.W, f.Theme.Glyphs.Ellipsis)))
	}
	return rows
}

// briefText returns the text of an event without log positions. The logs screen has
// the full text.
func briefText(e adminapi.Event) string {
	from, to := data.EventRange(&e)
	switch {
	case e.Kind == adminapi.KindRecovered:
		return "opened its log"
	case e.Kind == adminapi.KindSealed:
		return "voted for epoch " + strconv.FormatUint(e.Epoch, 10) + " (sealed it)"
	case e.Kind == adminapi.KindCatchUp && to > from:
		return "follower " + e.Fields["follower"] + " is catching up: " + component.Bytes(float64(to-from)) + " behind"
	case e.Kind == adminapi.KindTruncated && to > from:
		return "cut off a divergent tail of " + component.Bytes(float64(to-from))
	}
	return data.ShortText(e)
}
