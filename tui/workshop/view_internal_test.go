package workshop

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/lesson"
	"baton/demo/runreport"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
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

// The second run of a lesson that compares sync modes starts the message counts again at zero.
func TestTableShowsTheLossOfASyncModeLesson(t *testing.T) {
	weak := runreport.SyncResult{Sync: "local_disk", Lost: 1485}
	partition := data.Lesson{Name: "partition", Step: 2, Totals: []lesson.Total{{Lesson: "partition"}}, Steps: []data.LessonStep{
		{Results: runreport.SyncResults{weak}},
		{Results: runreport.SyncResults{weak, {Sync: "quorum_disk"}}},
	}}
	seat := Seat{Number: 1, Login: "ann", Connected: true, Snapshot: tuitest.MustState("healthy")}
	var m Model
	row := func() string {
		table := component.Table{Columns: columns, Rows: [][]string{m.seatCells(seat)}}
		return table.Render(m.cfg.Theme, 78, 2)[1]
	}

	seat.Snapshot.Lesson = &partition
	require.Regexp(t, `partition done +0/0 +1 485 *$`, row())
	seat.Snapshot.Ledger.Lost = 3
	require.Regexp(t, ` 3 *$`, row(), "a loss in the current run comes first")
	seat.Snapshot.Ledger.Lost = 0

	seat.Snapshot.Lesson = &data.Lesson{Earlier: []data.Lesson{partition}, Totals: partition.Totals}
	require.Regexp(t, `last: 1 485 lost +0/0 +0 *$`, row(), "LOST describes the participant's own cluster again")

	partition.Steps[0].Results = runreport.SyncResults{{LossUnknown: true}}
	seat.Snapshot.Lesson = &partition
	require.Regexp(t, ` \? *$`, row())
}

func TestScoreStaysBetweenLessons(t *testing.T) {
	ended := data.Lesson{Name: "transfer", Step: 1, Steps: []data.LessonStep{{Ask: "Who leads?", Choices: []string{"n1"}, Ready: true}}}
	seat := Seat{Login: "ann", Snapshot: tuitest.MustState("healthy")}
	seat.Snapshot.Lesson = &data.Lesson{Earlier: []data.Lesson{ended}, Totals: []lesson.Total{{Right: 1, Asked: 1}}}
	var m Model
	require.Contains(t, m.seatCells(seat), "1/1")
	require.Equal(t, "class: 1 of 1 done (any lesson), 1 of 1 points", classTotals(style.Theme{}, []Seat{seat}, assignment{}))

	seat.Snapshot.Lesson.Earlier = nil
	require.Contains(t, m.seatCells(seat), "1/1", "after a reset")
}

func TestTableMarksTasks(t *testing.T) {
	l := &data.Lesson{Name: "lab", Step: 2, Steps: []data.LessonStep{
		{Task: &lesson.TaskView{}, Ready: true},
		{Task: &lesson.TaskView{Lost: "the solution was used"}, Ready: true},
		{Task: &lesson.TaskView{Open: true}},
	}}
	var card lesson.Scorecard
	card.Record(l)
	l.Totals = card.Totals()
	_, answers, score := lessonCells(style.New(style.Plain, false, false), l)
	require.Equal(t, "t✓ t✗ t", answers)
	require.Equal(t, "1/2", score)
}
