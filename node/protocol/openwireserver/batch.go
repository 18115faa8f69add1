package openwireserver

import "baton/node/protocol/openwire"

// States of consumer.batch. A batch is the messages that the application has received but not acknowledged.
const (
	batchNone    = iota
	batchOpen    // the application has received or requested a message since its last acknowledgement
	batchStalled // the client has been told that the batch cannot grow
)

// openBatch records that the application has received or requested a message.
func (co *consumer) openBatch() { co.batch.CompareAndSwap(batchNone, batchOpen) }

// growBatch records that the application has received n more messages, and extends the prefetch. tx is their
// transaction, or "".
func (co *consumer) growBatch(n int, tx string) {
	co.openBatch()
	if tx != "" && n > 0 && co.conn.Session.JMS.IsOpen(tx) {
		co.receiveInTransaction(n, tx)
	} else {
		co.extendPrefetch(n)
	}
}

// endBatch records that the application has no unacknowledged messages.
func (co *consumer) endBatch() { co.batch.Store(batchNone) }

// shrinkBatch records an acknowledgement, and shrinks the prefetch extension. Call it before applying the
// acknowledgement, or credit would be freed twice.
func (co *consumer) shrinkBatch(ack *openwire.MessageAck) {
	co.endBatch()
	isApplicationAck := ack.AckType != ackExpired
	wasLimited := isApplicationAck && co.leaveBatch()
	used := usedExtension(ack)
	if ack.AckType == ackStandard && !ack.TransactionID.IsNull() {
		used = co.extended // the client reports again what it has kept from a rollback and has not acknowledged
	}
	co.extendPrefetch(-used)
	if wasLimited {
		co.setPrefetch(co.prefetch)
	}
}

// reportBatchLimit tells the client's ExceptionListener, once per batch, that no further message follows before an
// acknowledgement. A consumer without a batch has only prefetched messages, and continues by itself. The client stays
// connected, so that the application can commit what it has. Any goroutine may call reportBatchLimit.
func (co *consumer) reportBatchLimit(err error) {
	if co.batch.CompareAndSwap(batchOpen, batchStalled) {
		co.conn.notifyListener(err)
	}
}
