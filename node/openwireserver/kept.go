package openwireserver

import (
	"hash/maphash"
	"slices"

	"baton/node/broker"
	"baton/node/openwire"
)

// kept is a delivery of a message that its consumer has kept through a failover, in an open
// transaction. For the client these come before all others, and have their old numbers. Here
// others may lie between them: who had 1 and 3 while another consumer had 2 may now be given
// all three, and "from 1 to 3" must not settle 2, which no application has seen.
type kept struct {
	tag uint64
	id  uint64 // a hash: ids are as long as clients like
}

// keptMax bounds those of a consumer, as the largest prefetch does.
const keptMax = 32768

func (c *conn) hash(id openwire.MessageID) uint64 { return maphash.String(c.p.seed, id.String()) }

// keep notes that the client has recognised a delivery.
func (co *consumer) keep(id openwire.MessageID) {
	tag, n := co.conn.tag(id.BrokerSequenceID), len(co.kept)
	if tag > 0 && tag <= co.lastTag.Load() && n < keptMax && (n == 0 || co.kept[n-1].tag < tag) {
		co.kept = append(co.kept, kept{tag, co.conn.hash(id)})
	}
}

// covered returns what an acknowledgement settles: a range, and single deliveries before that,
// of which some may be settled already.
func (co *consumer) covered(x *openwire.MessageAck) (before []kept, ref broker.Ref) {
	ref = co.conn.rangeOf(x)
	if ref.FromID == "" {
		return nil, ref
	}
	index := func(id openwire.MessageID) int {
		hash := co.conn.hash(id)
		return slices.IndexFunc(co.kept, func(k kept) bool { return k.id == hash })
	}
	first, last, n := index(x.FirstMessageID), index(x.LastMessageID), int(x.MessageCount)
	switch {
	case first < 0:
	case ref.Tag != 0: // all that were kept, and new ones
		return co.kept, broker.Ref{Tag: ref.Tag, ID: ref.ID, UpTo: true}
	case last >= 0 && n == len(co.kept):
		return co.kept[:n-1], broker.Ref{Tag: co.kept[n-1].tag}
	case last >= first && n == last-first+1:
		return co.kept[first:last], broker.Ref{Tag: co.kept[last].tag}
	}
	ref.Most = max(n, 1)
	return nil, ref
}
