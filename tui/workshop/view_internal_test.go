package workshop

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestTableShowsTheLossThatTheSeatShows(t *testing.T) {
	lost := slices.IndexFunc(columns, func(c component.Column) bool { return c.Title == "LOST" })
	seat := Seat{Login: "ann", Snapshot: tuitest.MustState("healthy")}
	var m Model
	seat.Snapshot.Ledger.LossUnknown = true
	require.Equal(t, "?", m.seatCells(seat)[lost])
	seat.Snapshot.Ledger = data.Ledger{OK: true, Lost: 13}
	require.Equal(t, "13", m.seatCells(seat)[lost])
}

func TestScoreStaysBetweenLessons(t *testing.T) {
	ended := data.Lesson{Name: "transfer", Step: 1, Steps: []data.LessonStep{{Ask: "Who leads?", Choices: []string{"n1"}, Ready: true}}}
	seat := Seat{Login: "ann", Snapshot: tuitest.MustState("healthy")}
	seat.Snapshot.Lesson = &data.Lesson{Earlier: []data.Lesson{ended}}
	var m Model
	require.Contains(t, m.seatCells(seat), "1/1")
	require.Equal(t, "class: 1 of 1 done (any lesson), 1 of 1 answers correct", classTotals([]Seat{seat}, assignment{}))
}
