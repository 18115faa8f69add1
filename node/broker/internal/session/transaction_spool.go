package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/spool"
	"baton/store/record/reuse"
)

// This file moves the messages of a transaction to the disk while Config.TransactionMemory is short. A send must not
// fail, because a JMS worker dead-letters its input after a few failed commits. Nor may it wait for other
// transactions, which may wait for that worker.

// spoolTransactions is the limit of the spool as a multiple of Config.TransactionBytes.
const spoolTransactions = 256

// spooledContent is the part of a transaction that is in the spool.
type spooledContent struct {
	records   spool.Stream // precede the records in the transaction's batch
	bodies    spool.Stream // those of the first publications, which have no body meanwhile
	bodySizes []int
}

func newSpooledContent(s *spool.Spool) spooledContent {
	return spooledContent{records: s.NewStream(), bodies: s.NewStream()}
}

func (c *spooledContent) size() int64 { return c.records.Len() + c.bodies.Len() }

func (c *spooledContent) free() {
	c.records.Free()
	c.bodies.Free()
	c.bodySizes = nil
}

// errNoSendPermission keeps a user who can send only to temporary destinations from using the disk.
var errNoSendPermission = errors.New("the user has no send permission")

// reserveForSend adds the size and the memory of a send to the transaction that contains it. Messages stay in the first
// half of the memory. The second half is for what cannot be spooled.
func (s *Session) reserveForSend(t *transaction, addedSize, addedMemory int) error {
	share := s.core.inTransaction
	size := t.size + addedSize
	memory := t.memory + addedMemory
	err := t.resize(size, memory, 0)
	isShort := isTemporary(err) || (err == nil && share.Used() > share.Limit()/2)
	if !isShort {
		return err
	}

	spoolErr := errNoSendPermission
	if s.peer.User.HasSendPermission() {
		spoolErr = t.moveToSpool()
	}
	if spoolErr == nil {
		return t.resize(size, t.residentBytes(), consumerAllowance)
	}
	err = t.resize(size, memory, consumerAllowance)
	if err != nil {
		return share.Errorf("the memory for transactions is full, and this one cannot move to the disk: %w; try again later", spoolErr)
	}
	return nil
}

// moveToSpool moves the unrouted sends, the records and the bodies of the publications to the spool. After an error,
// the remainder is still in memory.
func (t *transaction) moveToSpool() error {
	if err := t.unrouted.moveToSpool(); err != nil {
		return err
	}
	c := &t.spooled
	if t.HasRecords() {
		_, err := t.EnsureBatch(0).WriteTo(&c.records)
		if err != nil {
			return err
		}
		reuse.Put(t.TakeBatch().TakeMemory())
	}
	for _, p := range t.Published[len(c.bodySizes):] {
		n, err := c.bodies.Write(p.Content.Body)
		if err != nil {
			return err
		}
		c.bodySizes = append(c.bodySizes, n)
		p.Content.Body = nil
		t.AddMemory(-n)
	}
	return nil
}

// acquireReadMemory waits until n bytes may be read from the spool, and keeps that memory until p ends. The wait
// depends only on the log, because each holder is being proposed. If route has acquired memory, p gets that instead.
// Error: ErrClosed.
func (t *transaction) acquireReadMemory(ctx context.Context, p *proposal.Proposal, n int64) error {
	budget := t.core.readFromSpool
	switch {
	case t.readMemory > 0:
		n = t.readMemory
		t.readMemory = 0
	case n == 0:
		return nil
	case !budget.Acquire(n, ctx.Done()):
		return brokererr.ErrClosed
	}
	p.Attach(proposal.ResourceFunc(func(proposal.Outcome) { budget.Release(n) }))
	return nil
}

// loadForCommit moves all contents of the transaction back from the spool. After an error, the caller must roll
// the transaction back.
func (t *transaction) loadForCommit(ctx context.Context) error {
	err := t.acquireReadMemory(ctx, &t.Proposal, t.spooled.size())
	if err != nil {
		return err
	}
	err = t.loadRecords()
	if err != nil {
		return err
	}
	bodies, err := t.readBodies()
	if err != nil {
		return err
	}
	t.restoreBodies(bodies)
	t.AddMemory(int(t.spooled.bodies.Len()))
	t.spooled.free()
	return nil
}

// loadForPrepare is like loadForCommit, but leaves the bodies of the publications in the spool until the decision.
// p is the proposal of the prepare.
func (t *transaction) loadForPrepare(ctx context.Context, p *proposal.Proposal) error {
	err := t.acquireReadMemory(ctx, p, t.spooled.records.Len())
	if err != nil {
		return err
	}
	return t.loadRecords()
}

// readForDecision returns the spooled bodies of a prepared transaction, which p commits, and the publications of its
// unrouted sends. The transaction keeps its contents.
func (t *transaction) readForDecision(ctx context.Context, p *proposal.Proposal) ([][]byte, []dispatch.Publication, error) {
	published, err := t.publicationsAtDecision(ctx)
	if err != nil {
		return nil, nil, err
	}
	err = t.acquireReadMemory(ctx, p, t.spooled.bodies.Len())
	if err != nil {
		return nil, nil, err
	}
	bodies, err := t.readBodies()
	return bodies, published, err
}

// loadRecords moves the spooled records to the start of the transaction's batch.
func (t *transaction) loadRecords() error {
	records := &t.spooled.records
	if records.Len() == 0 {
		return nil
	}
	ackBytes := dispatch.CountAckedMessages(t.heldAcks) * settlementBytes // the commit adds their records
	capacity := int(records.Len()) + t.RecordBytes() + ackBytes
	later := t.TakeBatch()
	batch := t.EnsureBatch(capacity)
	_, err := batch.ReadFrom(bufio.NewReader(records.NewReader()))
	if err != nil {
		return spoolReadError(err)
	}
	if later != nil {
		batch.Append(later)
	}
	records.Free()
	return nil
}

// readBodies returns the spooled bodies of the publications.
func (t *transaction) readBodies() (bodies [][]byte, err error) {
	if t.spooled.bodies.Len() == 0 {
		return nil, nil
	}
	r := t.spooled.bodies.NewReader()
	for _, size := range t.spooled.bodySizes {
		body := make([]byte, size)
		_, err := io.ReadFull(r, body)
		if err != nil {
			return nil, spoolReadError(err)
		}
		bodies = append(bodies, body)
	}
	return bodies, nil
}

// restoreBodies returns the result of readBodies to the publications, unless those have been discarded.
func (t *transaction) restoreBodies(bodies [][]byte) {
	for i := range min(len(bodies), len(t.Published)) {
		t.Published[i].Content.Body = bodies[i]
	}
}

func spoolReadError(err error) error {
	return fmt.Errorf("the leader cannot read the messages of the transaction from its disk: %w", err)
}
