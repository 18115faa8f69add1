package index

import (
	"slices"

	"baton/store/record"
)

const (
	pointsKept  = 128
	coarseBytes = 1 << 20
)

// hashSamples keeps samples of the log's running hash: one after each recent batch, and one per MiB
// of older log. The older samples let nodes compare logs even if one node lags by several MiB.
type hashSamples struct {
	fine, coarse []Point
}

// add records a fine sample. The first sample in each interval of coarseBytes is also a coarse sample.
func (p *hashSamples) add(at record.Position, chain uint64) {
	point := Point{Position: at, Chain: chain}
	n := len(p.coarse)
	newInterval := n == 0 || p.coarse[n-1].Position/coarseBytes < at/coarseBytes
	if newInterval {
		p.coarse = keepNewest(append(p.coarse, point))
	}
	p.fine = keepNewest(append(p.fine, point))
}

// keepNewest drops old samples in bulk, so that the amortized cost of add is constant.
func keepNewest(s []Point) []Point {
	if len(s) < 2*pointsKept {
		return s
	}
	return slices.Delete(s, 0, len(s)-pointsKept)
}

// all returns the newest fine samples, preceded by the coarse samples that are older than all of them.
func (p *hashSamples) all() []Point {
	fine := p.fine[max(0, len(p.fine)-pointsKept):]
	out := make([]Point, 0, 2*pointsKept)
	for _, c := range p.coarse[max(0, len(p.coarse)-pointsKept):] {
		if len(fine) == 0 || c.Position < fine[0].Position {
			out = append(out, c)
		}
	}
	return append(out, fine...)
}
