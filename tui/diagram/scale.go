package diagram

import (
	"cmp"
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
	from := firstCellPosition(all)
	confirmedCells := cells - min(waitingCells, cells/3)
	bytesPerCell := float64(max(1, all.commit-from)) / float64(confirmedCells)

	// Place the marks in proportion to their positions, and then move apart those that share a cell.
	marks := marksOf(all, from, cells, cells-confirmedCells)
	for i := range marks {
		cell := float64(marks[i].position-from) / bytesPerCell
		marks[i].cell = int(math.Round(min(float64(cells), cell)))
	}
	commitMark := slices.IndexFunc(marks, func(m mark) bool { return m.position == all.commit })
	separateMarks(marks, commitMark, cells)

	return scale{commit: marks[commitMark].cell, starts: cellStarts(marks, cells)}
}

// firstCellPosition returns the log position at which the history ends and the cells start.
func firstCellPosition(all logs) uint64 {
	// The recent writes cover at most three quarters of the log, so that a history remains.
	recentBytes := min(max(minSpan, all.span), all.commit-all.commit/4)
	// The cells also reach back to the oldest position that must be shown, with a margin of a third.
	behind := all.commit - all.oldest
	behindWithMargin := behind + behind/3 + 1
	return all.commit - min(all.commit, max(recentBytes, behindWithMargin))
}

// cellStarts returns the first log position of each cell. It divides the positions between two marks
// equally among their cells. The cells after the last mark all start at that mark.
func cellStarts(marks []mark, cells int) []uint64 {
	var starts []uint64
	for i, m := range marks[:len(marks)-1] {
		next := marks[i+1]
		step := (next.position - m.position) / uint64(next.cell-m.cell)
		for x := range next.cell - m.cell {
			starts = append(starts, m.position+step*uint64(x))
		}
	}
	last := marks[len(marks)-1]
	return append(starts, slices.Repeat([]uint64{last.position}, cells-last.cell)...)
}

// marksOf returns the positions that get a cell boundary, in ascending order. The first one is from. If
// the cells do not suffice, the ends of the logs take precedence. Other positions beyond the commit get a
// boundary only if it fits into the waiting cells.
func marksOf(all logs, from uint64, cells, waiting int) []mark {
	required := requiredBoundaries(all, from)
	candidates := slices.Concat(required, optionalBoundaries(all))

	var marks []mark
	beyondCommit := 0
	for i, position := range candidates {
		if len(marks) > cells { // n cells have n+1 boundaries
			break
		}
		if position < from || slices.Contains(marks, mark{position: position}) {
			continue
		}
		isOptional := i >= len(required)
		isBeyond := position > all.commit
		if isOptional && isBeyond && beyondCommit >= waiting {
			continue
		}
		marks = append(marks, mark{position: position})
		if isBeyond {
			beyondCommit++
		}
	}
	slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.position, b.position) })
	return marks
}

// requiredBoundaries returns the positions that need a cell boundary, most important first: from, the
// commit position, the ends of the logs, and the limits of divergent and truncated tails.
func requiredBoundaries(all logs, from uint64) []uint64 {
	positions := []uint64{from, all.commit}
	for _, l := range all.nodes {
		positions = append(positions, l.end)
	}
	for i, l := range all.nodes {
		positions = append(positions, all.divergence(i), l.cutFrom, l.cutTo)
	}
	return positions
}

// optionalBoundaries returns the positions that get a cell boundary if there is room, most important
// first: the starts of the epochs, the flushed positions, and the middles of divergent and truncated tails.
func optionalBoundaries(all logs) []uint64 {
	var positions []uint64
	for _, e := range slices.Backward(all.epochs) {
		positions = append(positions, e.Start)
	}
	for i, l := range all.nodes {
		positions = append(positions, l.flushed)
		// A divergent tail gets two cells, so that it stands out.
		positions = append(positions, middle(all.divergence(i), l.end), middle(l.cutFrom, l.cutTo))
	}
	return positions
}

func middle(from, to uint64) uint64 { return from + (to-from)/2 }

// separateMarks gives each mark its own cell, within the range from 0 to cells. It moves marks[fixed] only if
// the other marks do not fit otherwise. The first mark ends at cell 0.
func separateMarks(marks []mark, fixed, cells int) {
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
