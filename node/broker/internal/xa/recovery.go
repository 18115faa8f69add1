package xa

import (
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/storage"
	"baton/store/index"
	"baton/store/record"
)

// Recover loads the transactions that were prepared under earlier leaders. It runs after the
// queues are loaded and before clients connect. An unreadable transaction is still listed, so that
// an operator can roll it back. The messages that it acknowledged are redelivered.
func (table *Table) Recover() error {
	info, _ := table.term.Store().Index().Queue(destination.Prepared)
	if info.Depth == 0 {
		return nil
	}
	from := info.Head
	for {
		list, err := table.term.Store().Index().Scan(destination.Prepared, from, storage.PageSize)
		if err != nil || len(list) == 0 {
			return err
		}
		for _, entry := range list {
			from = entry.Sequence + 1
			stored, gone, err := table.term.Store().Read(destination.Prepared, entry.Sequence, entry.Position)
			if err != nil {
				return err
			}
			if gone {
				continue
			}
			if err := table.recoverPrepared(entry, &stored.Message); err != nil {
				table.term.Logger().Error("cannot read a prepared transaction; roll it back", "id", stored.Message.ID, "error", err)
			}
		}
	}
}

// recoverPrepared adds a stored transaction to the table, and withholds the messages that it has
// acknowledged. The transaction stays in the table if its records are unreadable.
func (table *Table) recoverPrepared(entry index.Entry, m *record.Message) error {
	t := table.queues.NewTransaction()
	prepared := newPreparedTx(m.ID, preparedBy(m), m.Timestamp, t)
	prepared.recovered = true
	prepared.entry = entry
	close(prepared.indexed)
	prepared.releaseToken() // newPreparedTx acquires the token for a prepare, which is already complete
	if err := table.addPrepared(prepared); err != nil {
		return err
	}
	if err := prepared.countRecords(m.Body); err != nil {
		return err
	}
	return table.holdAcked(t, m.Body)
}

// holdAcked finds the messages that a stored batch acknowledges. It makes t hold them, so that they are not
// redelivered. The caller has checked that the batch is readable.
func (table *Table) holdAcked(t Transaction, batch []byte) error {
	for r := range recordsOf(batch) {
		ack, ok := r.(record.Ack)
		if !ok {
			continue
		}
		slices.Sort(ack.Sequences) // the sequences were stored in acknowledgement order
		found, err := table.term.Store().Lookup(ack.Queue, ack.Sequences)
		if err != nil {
			return err
		}
		name, priority := destination.SplitLevel(ack.Queue)
		t.HoldAcks(name, priority, found)
	}
	return nil
}
