package diagram

import (
	"slices"
)

// scale maps log positions to the cells of a bar. All bars share one scale.
//
// The scale is linear, with one exception: each position at which a log or an epoch ends gets a cell
// boundary of its own. A difference of a single record is therefore visible beside megabytes of log,
// and a longer log always has a longer bar.
type scale struct {
	starts []uint64 // position of the first byte of each cell, in ascending order
	commit int      // index of the first cell at or beyond the commit position
	scroll int      // number of cells that have left the bar; it moves the labels as the log grows
}

// minSpan is the smallest range of positions that a bar covers, in bytes.
const minSpan = 4 << 10

// mark is a position that is drawn at the left edge of a cell.
type mark struct {
	position uint64
	cell     int
}

// newScale returns a scale with the given number of cells. The bars end near the right edge, and
// cover the recent log and the end of every log. A log that is shorter than that starts at the left edge.
func newScale(all logs, cells int) scale {
	if cells < 2 {
		return scale{}
	}
	step := 1 + cells/60                    // minimum number of cells between two marks
	head := cells - max(1, min(cells/6, 8)) // cell of the commit position; the rest is for uncommitted records
	span := max(minSpan, all.span)
	behind := all.commit - all.oldest
	from := all.commit - min(all.commit, max(span, behind+behind/3))
	bytesPerCell := float64(max(span, all.commit-from)) / float64(head)

	marks := marksOf(all, from)
	for i := range marks {
		marks[i].cell = int(min(float64(cells), float64(marks[i].position-from)/bytesPerCell+0.5))
	}
	at := slices.IndexFunc(marks, func(m mark) bool { return m.position == all.commit })
	spread(marks, at, min(step, cells/len(marks)), cells)

	s := scale{commit: marks[at].cell, scroll: int(from / max(1, span/uint64(head)) % (1 << 30))}
	last := marks[len(marks)-1]
	for i, m := range marks[:len(marks)-1] {
		next := marks[i+1]
		for x := m.cell; x < next.cell; x++ {
			s.starts = append(s.starts, m.position+(next.position-m.position)/uint64(next.cell-m.cell)*uint64(x-m.cell))
		}
	}
	s.starts = append(s.starts, slices.Repeat([]uint64{last.position}, cells-last.cell)...)
	return s
}

// marksOf returns the distinct positions that need a cell boundary, in ascending order. The first one is from.
func marksOf(all logs, from uint64) []mark {
	positions := []uint64{from, all.commit}
	addTail := func(start, end uint64) { // a divergent tail gets three steps, so that it stands out
		positions = append(positions, start, start+(end-start)/3, end-(end-start)/3, end)
	}
	for i, l := range all.nodes {
		positions = append(positions, l.end)
		addTail(l.cutFrom, l.cutTo)
		addTail(all.divergence(i), l.end)
		for _, e := range l.epochs {
			positions = append(positions, min(e.Start, l.end))
		}
	}
	slices.Sort(positions)
	var marks []mark
	for _, p := range slices.Compact(positions) {
		if p >= from {
			marks = append(marks, mark{position: p})
		}
	}
	return marks
}

// spread moves the marks at least step cells apart, within the range from 0 to cells. It moves
// marks[fixed] only if the other marks do not fit otherwise. The first mark ends at cell 0.
func spread(marks []mark, fixed, step, cells int) {
	last := len(marks) - 1
	marks[fixed].cell = max(fixed*step, min(marks[fixed].cell, cells-(last-fixed)*step))
	for i := fixed + 1; i <= last; i++ {
		marks[i].cell = min(max(marks[i].cell, marks[i-1].cell+step), cells-(last-i)*step)
	}
	for i := fixed - 1; i >= 0; i-- {
		marks[i].cell = max(min(marks[i].cell, marks[i+1].cell-step), i*step)
	}
	marks[0].cell = 0
}
