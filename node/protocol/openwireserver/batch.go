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

// reportBatchLimit tells the client's ExceptionListener, once per batch, that no further message follows before an
// acknowledgement. A consumer without a batch has only prefetched messages, and continues by itself. The client stays
// connected, so that the application can commit what it has. Any goroutine may call reportBatchLimit.
func (co *consumer) reportBatchLimit(err error) {
	if co.batch.CompareAndSwap(batchOpen, batchStalled) {
		owner := openwire.ConnectionID{Value: co.id.ConnectionID}
		co.conn.writeCommand(&openwire.ConnectionError{Exception: co.conn.toException(err), ConnectionID: owner})
	}
}
