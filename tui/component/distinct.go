package component

import (
	"slices"
	"sort"
	"strconv"

	"github.com/charmbracelet/x/ansi"
)

// A Cutter shortens s to at most w cells, and marks each omission with tail. [Cut] and [CutMiddle] are Cutters.
type Cutter func(s string, w int, tail string) string

// CutDistinct shortens each name to at most w cells, so that different names stay different. If cut makes two names
// equal, they show the parts in which they differ instead. If those do not fit, they end with their number in the
// list. The names may contain color sequences.
func CutDistinct(names []string, w int, tail string, cut Cutter) []string {
	plain := make([]string, len(names))
	short := make([]string, len(names))
	for i, name := range names {
		plain[i] = ansi.Strip(name)
		short[i] = cut(name, w, tail)
	}
	for _, i := range findAmbiguous(plain, short) {
		short[i] = cutAround(names[i], findDifferences(plain[i], plain), w, tail)
	}
	for _, i := range findAmbiguous(plain, short) {
		number := "#" + strconv.Itoa(slices.Index(plain, plain[i])+1)
		short[i] = Cut(cut(names[i], w-len(number), tail)+number, w, "")
	}
	return short
}

// findAmbiguous returns the indexes of the names whose short form is also that of a different name.
func findAmbiguous(names, short []string) (indexes []int) {
	byText := map[string][]int{}
	for i, s := range short {
		text := ansi.Strip(s)
		byText[text] = append(byText[text], i)
	}
	for _, group := range byText {
		if slices.ContainsFunc(group, func(i int) bool { return names[i] != names[group[0]] }) {
			indexes = append(indexes, group...)
		}
	}
	return indexes
}

// findDifferences returns the cells at which name begins to differ from each other name, in ascending order.
func findDifferences(name string, names []string) (cells []int) {
	var offsets []int
	for _, other := range names {
		if other == name {
			continue
		}
		common := 0
		for common < min(len(name), len(other)) && name[common] == other[common] {
			common++
		}
		offsets = append(offsets, common)
	}
	slices.Sort(offsets)
	for _, offset := range slices.Compact(offsets) {
		cells = append(cells, Width(Prefix(name, offset)))
	}
	return cells
}

// cutAround shortens s to at most w cells. It keeps the given cells, which are in ascending order, with the widest
// margins that fit.
func cutAround(s string, cells []int, w int, tail string) string {
	width := Width(s)
	excerpt := func(margin int) (text string) {
		end := 0
		for i := 0; i < len(cells); {
			start := max(0, cells[i]-margin)
			if start > end {
				text += tail
			}
			end = start
			for ; i < len(cells) && cells[i]-margin <= end+Width(tail); i++ { // join adjacent parts
				end = cells[i] + margin + 1
			}
			text += ansi.Cut(s, start, end)
		}
		if end < width {
			text += tail
		}
		return text
	}
	margin := sort.Search(w, func(margin int) bool { return Width(excerpt(margin+1)) > w })
	return Cut(excerpt(margin), w, tail)
}
