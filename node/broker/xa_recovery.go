package broker

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
	"baton/store/record"
)

// recoverAll loads the transactions that were prepared under earlier leaders. It runs after the
// queues are loaded and before clients connect. An unreadable transaction is still listed, so that
// an operator can roll it back. The messages that it acknowledged are redelivered.
func (xa *xaTable) recoverAll() error {
	info, _ := xa.b.store.Index().Queue(destination.Prepared)
	if info.Depth == 0 {
		return nil
	}
	for from := info.Head; ; {
		list, err := xa.b.store.Index().Scan(destination.Prepared, from, bulkRecords)
		if err != nil || len(list) == 0 {
			return err
		}
		for _, entry := range list {
			from = entry.Sequence + 1
			e, gone, err := xa.b.store.Read(destination.Prepared, entry.Sequence, entry.Position)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			if err := xa.recoverPrepared(entry, &e.Message); err != nil {
				xa.b.cfg.Logger.Error("cannot read a prepared transaction; roll it back", "id", e.Message.ID, "error", err)
			}
		}
	}
}

func (xa *xaTable) recoverPrepared(entry Entry, m *record.Message) error {
	t := newTransaction(xa.b)
	x := newPreparedTx(m.ID, preparedBy(m), m.Timestamp, t)
	x.recovered, x.entry = true, entry
	close(x.indexed)
	x.token <- struct{}{}
	if err := xa.addPrepared(x); err != nil {
		return err
	}
	if err := x.countRecords(m.Body); err != nil {
		return err
	}
	for r := range recordsOf(m.Body) {
		ack, is := r.(record.Ack)
		if !is {
			continue
		}
		slices.Sort(ack.Sequences) // the sequences were stored in acknowledgement order
		found, err := xa.b.store.Lookup(ack.Queue, ack.Sequences)
		if err != nil {
			return err
		}
		name, priority := destination.SplitLevel(ack.Queue)
		if d := xa.b.queues.find(name); d != nil {
			for _, e := range found {
				t.heldAcks = groupByLevel(t.heldAcks, d, []*queue.Message{d.queue.LoadPrepared(t.number, priority, e)})
			}
		}
	}
	return nil
}
