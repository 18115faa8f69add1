package shovel

import (
	"context"
	"errors"
	"fmt"

	"baton/node/broker/destination"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// Values of openwire.TransactionInfo.Operation.
const (
	txBegin  = 0
	txCommit = 2 // one-phase commit
)

// targetProducer is the number of the only producer on the connection to a target.
const targetProducer = 1

// OpenWireTarget is a [Target] that sends each copy to the queue named by [Copy.Queue]. Set Endpoint
// before the first call. It is not safe for concurrent use.
//
// Baton receives each batch in one transaction. Any other broker receives one copy at a time, without
// a transaction. While the memory of a queue is full, ActiveMQ defers a send and processes later
// commands. A later send can then overtake the deferred one, and a commit succeeds without it.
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
		_ = t.client.Close() // Store has reported which copies are confirmed
		t.client = nil
	}
}

// Store implements [Target]. If the connection fails, it sends the unconfirmed copies again with the
// same keys.
func (t *OpenWireTarget) Store(ctx context.Context, copies []OpenWireCopy) (confirmed int, err error) {
	failures := 0 // since the last confirmation
	for confirmed < len(copies) {
		n, err := t.storeNext(ctx, copies[confirmed:])
		if err == nil {
			confirmed += n
			failures = 0
			continue
		}
		failures++
		t.Close()
		if err := t.awaitRetry(ctx, err, failures); err != nil {
			return confirmed, fmt.Errorf("the remaining messages stay at the source, because %s did not store them: %w", t, err)
		}
	}
	return confirmed, nil
}

// storeNext stores as many of the first copies as the broker can safely receive at once, and returns
// their number.
func (t *OpenWireTarget) storeNext(ctx context.Context, copies []OpenWireCopy) (int, error) {
	if err := t.Connect(ctx); err != nil {
		return 0, err
	}
	if t.client.Baton() {
		return len(copies), t.withDeadline(ctx, t.client, func(ctx context.Context) error { return t.commitBatch(ctx, copies) })
	}
	m := t.outgoingMessage(copies[0], openwire.TransactionID{})
	err := t.withDeadline(ctx, t.client, func(ctx context.Context) error { return t.client.Request(ctx, m) })
	if err != nil {
		return 0, explainSendError(copies[0], err)
	}
	return 1, nil
}

// explainSendError adds the message, its queue and any known remedy to the error of a send.
func explainSendError(item OpenWireCopy, err error) error {
	err = fmt.Errorf("cannot send message %s to queue %s: %w", item.Message.Message.MessageID, destination.DisplayQueue(item.Queue), err)
	switch {
	case errors.Is(err, openwireclient.ErrTooLarge):
		return fmt.Errorf("%w; raise wireFormat.maxFrameSize in the broker's connector, or move the message to another queue", err)
	case errors.Is(err, errTimeout):
		return fmt.Errorf("%w, whose memory or store may be full", err)
	}
	return err
}

// commitBatch sends the copies in one transaction. It commits only after the broker has accepted each send.
func (t *OpenWireTarget) commitBatch(ctx context.Context, copies []OpenWireCopy) error {
	t.lastTransaction++
	c := t.client
	id := openwire.TransactionID{Kind: openwire.LocalTransactionID, ConnectionID: c.ID(), Value: t.lastTransaction}
	operation := func(op int8) *openwire.TransactionInfo {
		return &openwire.TransactionInfo{ConnectionID: c.ID(), TransactionID: id, Operation: op}
	}
	if err := c.Request(ctx, operation(txBegin)); err != nil {
		return fmt.Errorf("cannot begin a transaction: %w", err)
	}
	responses := make(chan error, len(copies))
	for _, item := range copies {
		onResponse := func(err error) {
			if err != nil {
				err = explainSendError(item, err)
			}
			responses <- err
		}
		if err := c.SendAsync(t.outgoingMessage(item, id), onResponse); err != nil {
			onResponse(err)
			break
		}
	}
	for range copies {
		err := <-responses // the end of ctx aborts the connection, which fails the pending sends
		if err != nil {
			return err
		}
	}
	return c.Request(ctx, operation(txCommit))
}

// outgoingMessage returns the message that stores a copy in the transaction tx, which may be zero.
// Its ID contains the deduplication key. The fields that refer to the source's consumer, transaction
// and cluster are cleared.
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
