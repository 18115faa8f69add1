package openwireserver

import (
	"baton/node/broker"
	"baton/node/broker/limit"
	"baton/node/protocol/openwire"
)

// States of consumer.batch. A batch is the messages that the application has received but not acknowledged.
const (
	batchNone    = iota
	batchOpen    // the application has received or requested a message since its last acknowledgement
	batchStalled // the client has been told that the batch cannot grow
)

// openBatch records that the application has received or requested a message.
func (co *consumer) openBatch() { co.batch.CompareAndSwap(batchNone, batchOpen) }

// growBatch records that the application has received n more messages, and extends the prefetch. tx is their
// transaction, or "". The batch of a transaction ends while it can still commit. Otherwise a job that receives until its
// queue is empty would fail at every commit, and its client would reject all the messages.
func (co *consumer) growBatch(n int, tx string) {
	co.openBatch()
	if tx != "" && n > 0 && co.prefetch > 0 {
		received := co.extended + n
		batchMax := co.conn.Session.JMS.BatchMax(tx, received)
		co.batchMax.Store(int64(batchMax))
		isLastReport := received+(co.prefetch+1)/2 > batchMax // the Java client reports after each half of its prefetch
		if isLastReport {
			co.reportBatchLimit(limit.Errorf("--max-transaction-size",
				"%w: this transaction can receive only %d messages; commit it to receive more", broker.ErrFull, batchMax))
		}
	}
	co.extendPrefetch(n)
}

// endBatch records an acknowledgement. The caller must then update the consumer's credit.
func (co *consumer) endBatch() {
	co.batch.Store(batchNone)
	co.batchMax.Store(0)
}

// reportBatchLimit tells the client's ExceptionListener, once per batch, that no further message follows before an
// acknowledgement. A consumer without a batch has only prefetched messages, and continues by itself. The client stays
// connected, so that the application can commit what it has. Any goroutine may call reportBatchLimit.
func (co *consumer) reportBatchLimit(err error) {
	if co.batch.CompareAndSwap(batchOpen, batchStalled) {
		owner := openwire.ConnectionID{Value: co.id.ConnectionID}
		co.conn.writeCommand(&openwire.ConnectionError{Exception: co.conn.toException(err), ConnectionID: owner})
	}
}
