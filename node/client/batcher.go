package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/node/protocol/stomp"
)

// BatchBytesMax bounds the total [Outgoing.Size] of a batch with several messages. A broker refuses a batch of 4 MiB.
const BatchBytesMax = 3 << 20

const (
	// slowBatch is the duration from which batches stop growing, so that a slow link causes no timeout.
	slowBatch = 2 * time.Second
	// firstBatchBytes limits the bytes of a batch until the link has proved faster. A tunnel accepts megabytes at once,
	// so [Client.WithTimeout] does not see its upload.
	firstBatchBytes = 64 << 10
	// retryGrowthAfter is the number of full batches after which a Batcher that has failed tries a larger one.
	retryGrowthAfter = 8
)

// Outgoing is one message of a [Batcher].
type Outgoing struct {
	Headers map[string]string // may be nil, and is not modified
	Body    []byte
}

// Size returns the bytes of the body and the headers.
func (m Outgoing) Size() int {
	size := len(m.Body)
	for name, value := range m.Headers {
		size += len(name) + len(value)
	}
	return size
}

// A Batcher sends many messages per round trip to one destination. Unlike a [Stream], it lets no message pass one that
// the broker refuses. It sends each batch as a transaction with [stomp.HeaderBatch], and repeats a failed batch in smaller
// parts. Each message has a [DedupHeader], so a Baton queue stores it once. A broker without batches receives one
// message at a time.
//
// Set the exported fields before the first call. A Batcher is not safe for concurrent use.
type Batcher struct {
	Client      *Client
	Destination string
	// OrdinaryMax is the number of messages that a broker with the shovel extension receives in an ordinary transaction.
	// That works with all destinations, but can exceed a queue's limit, and a topic subscriber can receive it twice.
	// The caller limits the bytes of that many messages.
	OrdinaryMax int

	size       int // largest number of messages in the next batch; 0 before the first one
	bytes      int // largest total Outgoing.Size of the next batch, if that exceeds firstBatchBytes
	untilGrown int // full batches that must succeed before size doubles
	sent       int
	inDoubt    int // number of the next messages that a failed batch may have stored
}

// Sent returns the number of confirmed messages.
func (b *Batcher) Sent() int { return b.sent }

// Send sends the first messages of a list that is not empty, and returns how many were confirmed. The next call must
// begin with the remaining elements, because Send replaces their headers to add a [DedupHeader].
//
// Send confirms at least one message, or returns an error of [Client.Send] for the first one. The later messages
// are then not stored, unless the error text reports them as in doubt.
func (b *Batcher) Send(ctx context.Context, messages []Outgoing) (int, error) {
	if b.size == 0 {
		b.size = max(b.OrdinaryMax, 1)
	}
	for {
		s, err := b.Client.awaitSession(ctx)
		if err != nil {
			return 0, b.addDoubt(sendError(b.Destination, err))
		}
		batch := b.nextBatch(s, messages)
		began := time.Now()
		if len(batch) == 1 {
			err = b.sendSingle(ctx, batch[0])
		} else {
			err = b.sendBatch(ctx, s, batch)
		}
		if err == nil {
			b.confirm(batch, time.Since(began))
			return len(batch), nil
		}
		if len(batch) == 1 {
			return 0, b.addDoubt(err)
		}
		if ctx.Err() != nil {
			return 0, b.addDoubt(streamError(b.sent+1, b.Destination, err))
		}
		if onRetry := b.Client.cfg.OnRetry; onRetry != nil && errors.Is(err, ErrInDoubt) {
			onRetry(err)
		}
	}
}

// nextBatch returns the messages for the next round trip on s, and gives each one a DedupHeader.
func (b *Batcher) nextBatch(s *session, messages []Outgoing) []Outgoing {
	limit := 1
	if s.batches {
		limit = b.size
	}
	batch := messages[:min(limit, len(messages))]
	bytes := 0
	for i := range batch {
		batch[i].Headers = b.Client.withDedupID(batch[i].Headers)
		bytes += batch[i].Size()
		if i >= max(b.OrdinaryMax, 1) && bytes > max(b.bytes, firstBatchBytes) {
			return batch[:i]
		}
	}
	return batch
}

// sendSingle sends a message outside a transaction, and resends it while it is in doubt.
func (b *Batcher) sendSingle(ctx context.Context, m Outgoing) error {
	stream := Stream{client: b.Client, window: 1, sent: b.sent}
	return stream.Send(ctx, b.Destination, "", m.Body, m.Headers)
}

// sendBatch sends one transaction. After a failure, it lowers b.size below the size of the batch.
func (b *Batcher) sendBatch(ctx context.Context, s *session, batch []Outgoing) error {
	isOrdinary := s.shovel && len(batch) <= b.OrdinaryMax
	accepted, err := s.sendTransaction(ctx, b.Destination, batch, isOrdinary)
	if err == nil {
		return nil
	}
	if errors.Is(err, ErrInDoubt) {
		b.inDoubt = max(b.inDoubt, len(batch))
	}
	b.untilGrown = retryGrowthAfter
	switch {
	case accepted < len(batch):
		b.size = max(accepted, 1)
	case isOrdinary: // each further attempt could wait for space again
		b.size = 1
	default:
		b.size = min(max(len(batch)/2, b.OrdinaryMax), len(batch)-1)
	}
	return err
}

// confirm counts a batch as stored, and adapts b.bytes to its duration. It raises b.size if that has limited enough batches.
func (b *Batcher) confirm(batch []Outgoing, took time.Duration) {
	bytes := 0
	for _, m := range batch {
		bytes += m.Size()
	}
	if took < slowBatch {
		b.bytes = min(max(b.bytes, 2*bytes), BatchBytesMax)
	} else {
		b.bytes = bytes / 2
	}

	n := len(batch)
	b.sent += n
	b.inDoubt = max(b.inDoubt-n, 0)
	if n < b.size || took >= slowBatch {
		return
	}
	b.untilGrown = max(b.untilGrown-1, 0)
	if b.untilGrown == 0 {
		b.size *= 2
	}
}

// addDoubt adds the messages that a failed batch may have stored to the text of an error.
func (b *Batcher) addDoubt(err error) error {
	if b.inDoubt > 0 {
		return fmt.Errorf("%w (messages %d to %d are in doubt)", err, b.sent+1, b.sent+b.inDoubt)
	}
	return err
}

// sendTransaction sends messages in one transaction, which takes one round trip. accepted is the index of the message
// that the server has refused, or else the number of messages. The errors are those of [session.roundTrip].
//
// The server must be Baton, which refuses a commit after it has refused a send of the transaction. Another broker
// may commit the other sends.
func (s *session) sendTransaction(
	ctx context.Context, destination string, messages []Outgoing, isOrdinary bool,
) (accepted int, err error) {
	frames := []*stomp.Frame{{Command: stomp.CmdBegin}}
	for _, m := range messages {
		frames = append(frames, newSendFrame(destination, "", m.Body, m.Headers))
	}
	frames = append(frames, &stomp.Frame{Command: stomp.CmdCommit})

	transaction := s.c.nextID()
	outcomes := make([]error, len(frames))
	answered := make(chan struct{}, len(frames))
	for i, f := range frames {
		f.Set("transaction", transaction)
		if !isOrdinary {
			f.Set(stomp.HeaderBatch, "true")
		}
		_, err := s.sendWithReceipt(ctx, f, func(err error) {
			outcomes[i] = err
			answered <- struct{}{}
		})
		if err != nil {
			s.closeWithError(err) // the server rolls the transaction back
			return len(messages), err
		}
	}
	for range frames {
		select {
		case <-answered:
		case <-ctx.Done():
			return len(messages), fmt.Errorf("%w: %w", ErrInDoubt, ctx.Err())
		}
	}
	for i, outcome := range outcomes[1 : 1+len(messages)] {
		if outcome != nil && !errors.Is(outcome, ErrInDoubt) {
			return i, outcome
		}
	}
	return len(messages), outcomes[len(frames)-1]
}
