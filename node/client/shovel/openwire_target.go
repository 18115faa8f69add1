package shovel

import (
	"context"
	"fmt"

	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// Values of openwire.TransactionInfo.Operation.
const (
	txBegin  = 0
	txCommit = 2 // one-phase commit
	txEnd    = 7 // the broker responds after all earlier commands
)

// targetProducer is the number of the only producer on the connection to a target.
const targetProducer = 1

// OpenWireTarget is a [Target] that stores each batch in one transaction. Each copy goes to the
// queue named by [Copy.Queue]. Set Endpoint before the first call. It is not safe for concurrent
// use.
type OpenWireTarget struct {
	Endpoint

	client          *openwireclient.Client // current connection; nil while disconnected
	lastTransaction int64
}

// Connect connects to the target unless it is already connected. Store calls it as needed.
func (t *OpenWireTarget) Connect(ctx context.Context) (err error) {
	if t.client != nil {
		return nil
	}
	t.client, err = t.dial(ctx, nil)
	if err != nil {
		return err
	}
	err = t.withDeadline(ctx, t.client, func(ctx context.Context) error {
		return t.client.Request(ctx, &openwire.ProducerInfo{ProducerID: t.client.ProducerID(targetProducer)})
	})
	if err != nil {
		t.Close()
	}
	return err
}

// Close ends the connection. The broker rolls back an open transaction.
func (t *OpenWireTarget) Close() {
	if t.client != nil {
		_ = t.client.Close() // every commit was confirmed separately
		t.client = nil
	}
}

// Store implements [Target]. If the connection fails, it sends the batch again with the same keys.
func (t *OpenWireTarget) Store(ctx context.Context, copies []OpenWireCopy) (int, error) {
	for failures := 1; ; failures++ {
		err := t.Connect(ctx)
		if err == nil {
			err = t.withDeadline(ctx, t.client, func(ctx context.Context) error { return t.commitBatch(ctx, copies) })
		}
		if err == nil {
			return len(copies), nil
		}
		t.Close()
		if err := t.awaitRetry(ctx, err, failures); err != nil {
			return 0, fmt.Errorf("cannot store messages at %s, so they stay at the source: %w", t, err)
		}
	}
}

// commitBatch sends the copies in one transaction. It returns the first refusal without committing.
func (t *OpenWireTarget) commitBatch(ctx context.Context, copies []OpenWireCopy) error {
	t.lastTransaction++
	c := t.client
	refused := make(firstError, 1)
	id := openwire.TransactionID{Kind: openwire.LocalTransactionID, ConnectionID: c.ID(), Value: t.lastTransaction}
	operation := func(op int8) *openwire.TransactionInfo {
		return &openwire.TransactionInfo{ConnectionID: c.ID(), TransactionID: id, Operation: op}
	}
	if err := c.SendAsync(operation(txBegin), refused.recordAs("begin a transaction")); err != nil {
		return err
	}
	for _, item := range copies {
		m := t.outgoingMessage(item, id)
		action := fmt.Sprintf("send message %s to %s", m.MessageID, item.Queue)
		if err := c.SendAsync(m, refused.recordAs(action)); err != nil {
			return err
		}
	}

	// Check for rejected sends after txEnd, because ActiveMQ would commit the transaction anyway.
	for _, op := range []int8{txEnd, txCommit} {
		err := c.Request(ctx, operation(op))
		if refusal := refused.takeFirst(); refusal != nil {
			return refusal
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// outgoingMessage returns the message that stores a copy in the transaction tx. Its ID contains the
// deduplication key. The fields that refer to the source's consumer, transaction and cluster are
// cleared.
func (t *OpenWireTarget) outgoingMessage(item OpenWireCopy, tx openwire.TransactionID) *openwire.Message {
	m := *item.Message.Message
	m.MessageID = openwire.ShovelMessageID(item.Key, m.MessageID.String())
	m.Destination = queueNamed(item.Queue)
	m.ProducerID = t.client.ProducerID(targetProducer)
	m.TransactionID = tx
	m.RedeliveryCounter = max(m.RedeliveryCounter, item.Message.RedeliveryCounter)
	m.OriginalTransactionID = openwire.TransactionID{}
	m.TargetConsumerID = openwire.ConsumerID{}
	m.Cluster = nil
	m.GroupFirstForConsumer = false
	var info openwire.ShovelInfo
	if t.client.Shovel() {
		info = m.ShovelInfo()
		info.CopyID = ""
	}
	m.SetShovelInfo(info)
	return &m
}
