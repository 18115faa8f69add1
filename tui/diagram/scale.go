package diagram

import (
	"math"
	"slices"
)

// scale maps log positions to the cells of the latest writes. All logs share one scale. The positions
// before the first cell are the history, which every log has.
//
// The scale is linear, with one exception: each position at which a log or an epoch ends gets a cell
// boundary of its own. A difference of a single record is therefore visible beside megabytes of log,
// and a longer log always has more cells.
type scale struct {
	starts []uint64 // position of the first byte of each cell, in ascending order
	commit int      // index of the first cell at or beyond the commit position
}

// end returns the position after the last byte of a cell.
func (s scale) end(cell int) uint64 {
	if cell+1 < len(s.starts) {
		return s.starts[cell+1]
	}
	return math.MaxUint64
}

const (
	// minSpan is the smallest range of positions that the confirmed cells cover, in bytes.
	minSpan = 4 << 10
	// waitingCells is the usual number of cells beyond the commit position.
	waitingCells = 3
)

// mark is a position that is drawn at the left edge of a cell.
type mark struct {
	position uint64
	cell     int
}

// newScale returns a scale with the given number of cells. The cells cover the recent writes and the end
// of every log. The commit position keeps its cell, unless the ends of the logs do not fit otherwise.
func newScale(all logs, cells int) scale {
	if cells < 2 {
		return scale{}
	}
	// The recent writes cover at most three quarters of the log, so that a history remains.
	recentBytes := min(max(minSpan, all.span), all.commit-all.commit/4)
	// The cells also reach back to the oldest position that must be shown, with a margin of a third.
	behind := all.commit - all.oldest
	behindWithMargin := behind + behind/3 + 1
	from := all.commit - min(all.commit, max(recentBytes, behindWithMargin))
	confirmedCells := cells - min(waitingCells, cells/3)
	bytesPerCell := float64(max(1, all.commit-from)) / float64(confirmedCells)

	marks := marksOf(all, from, cells, cells-confirmedCells)
	for i := range marks {
		cell := float64(marks[i].position-from) / bytesPerCell
		marks[i].cell = int(math.Round(min(float64(cells), cell)))
	}
	commitMark := slices.IndexFunc(marks, func(m mark) bool { return m.position == all.commit })
	spread(marks, commitMark, cells)

	// Divide the positions between two marks equally among their cells.
	s := scale{commit: marks[commitMark].cell}
	last := marks[len(marks)-1]
	for i, m := range marks[:len(marks)-1] {
		next := marks[i+1]
		step := (next.position - m.position) / uint64(next.cell-m.cell)
		for x := range next.cell - m.cell {
			s.starts = append(s.starts, m.position+step*uint64(x))
		}
	}
	s.starts = append(s.starts, slices.Repeat([]uint64{last.position}, cells-last.cell)...)
	return s
}

// marksOf returns the positions that get a cell boundary, in ascending order. The first one is from. If
// the cells do not suffice, the ends of the logs take precedence. Other positions beyond the commit get a
// boundary only if it fits into the waiting cells.
func marksOf(all logs, from uint64, cells, waiting int) []mark {
	var positions []uint64
	beyondCommit := 0
	add := func(position uint64, isRequired bool) {
		beyond := position > all.commit
		waitingFull := beyond && !isRequired && beyondCommit >= waiting
		full := len(positions) > cells || waitingFull
		if full || position < from || slices.Contains(positions, position) {
			return
		}
		positions = append(positions, position)
		if beyond {
			beyondCommit++
		}
	}
	const required, optional = true, false
	add(from, required)
	add(all.commit, required)
	for _, l := range all.nodes {
		add(l.end, required)
	}
	for i, l := range all.nodes {
		add(all.divergence(i), required)
		add(l.cutFrom, required)
		add(l.cutTo, required)
	}
	for _, e := range slices.Backward(all.epochs) {
		add(e.Start, optional)
	}
	for i, l := range all.nodes {
		add(l.flushed, optional)
		// A divergent tail gets two cells, so that it stands out.
		add(middle(all.divergence(i), l.end), optional)
		add(middle(l.cutFrom, l.cutTo), optional)
	}
	slices.Sort(positions)
	marks := make([]mark, len(positions))
	for i, position := range positions {
		marks[i].position = position
	}
	return marks
}

func middle(from, to uint64) uint64 { return from + (to-from)/2 }

// spread gives each mark its own cell, within the range from 0 to cells. It moves marks[fixed] only if
// the other marks do not fit otherwise. The first mark ends at cell 0.
func spread(marks []mark, fixed, cells int) {
	last := len(marks) - 1
	// Mark i needs i cells for the marks before it, and must leave one cell for each mark after it.
	highest := func(i int) int { return cells - (last - i) }

	marks[fixed].cell = max(fixed, min(marks[fixed].cell, highest(fixed)))
	for i := fixed + 1; i <= last; i++ {
		afterPrevious := max(marks[i].cell, marks[i-1].cell+1)
		marks[i].cell = min(afterPrevious, highest(i))
	}
	for i := fixed - 1; i >= 0; i-- {
		beforeNext := min(marks[i].cell, marks[i+1].cell-1)
		marks[i].cell = max(beforeNext, i)
	}
	marks[0].cell = 0
}
