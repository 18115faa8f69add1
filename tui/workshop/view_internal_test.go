package workshop

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/runreport"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestTableShowsTheLossThatTheSeatShows(t *testing.T) {
	lost := slices.IndexFunc(columns, func(c component.Column) bool { return c.Title == "LOST" })
	seat := Seat{Login: "ann", Snapshot: tuitest.MustState("healthy")}
	var m Model
	seat.Snapshot.Ledger.Unverified = true
	require.Equal(t, "?", m.seatCells(seat)[lost])
	seat.Snapshot.Lesson = &data.Lesson{Steps: []data.LessonStep{{Results: runreport.SyncResults{{Lost: 13}}}}}
	require.Equal(t, "13", m.seatCells(seat)[lost])
}
