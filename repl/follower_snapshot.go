package repl

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"baton/repl/internal/accept"
	"baton/repl/wire"
	"baton/store/record"
)

// incoming is a follower that receives a snapshot. The link's reader owns snapshot;
// runWant is the only one that writes to the connection.
type incoming struct {
	f        *Follower
	l        *link
	snapshot IncomingSnapshot
	stop     chan struct{} // closed when the reader has ended
	wake     chan struct{} // there is something to say
	mu       struct {
		sync.Mutex
		want   wire.Want
		echo   int64
		pinged bool
	}
}

// receive takes in the leader's log in place of catching up. Nothing is
// acknowledged meanwhile. It always returns an error: an *over if the snapshot
// is complete, for whoever follows has to install it first.
func (l *link) receive(b wire.Snapshot) error {
	f := l.f
	e := f.cfg.Epoch
	if f.cfg.Snapshots == nil {
		return refuse(wire.CodeSnapshot, e, "node %s needs the whole log of node %s and cannot take it in", f.cfg.Identity.Node, f.cfg.Leader)
	}
	if v, why := accept.Whole(b.End, accept.Log{Known: f.known(), Durable: f.cfg.Policy.Durable()}); v != accept.Take {
		return &over{err: fmt.Errorf("%w: leader %s of epoch %d wants %s under %s",
			ErrBelowCommit, f.cfg.Leader, f.cfg.Epoch, why, f.cfg.Policy)}
	}
	alive := l.keepAlive()
	snapshot, err := f.cfg.Snapshots.Receive(b.Manifest)
	alive()
	event := SnapshotEvent{Node: f.cfg.Leader, Start: b.Start, End: b.End}
	if l.noRoom(b.Start, err) {
		return &over{err: err, noRoom: &event}
	}
	if err != nil {
		r := refuse(wire.CodeReceive, e, "node %s cannot take in the snapshot: %v", f.cfg.Identity.Node, err)
		l.conn.Refuse(e, r.Refuse)
		return r
	}
	defer snapshot.Close()
	t := &incoming{f: f, l: l, snapshot: snapshot, stop: make(chan struct{}), wake: make(chan struct{}, 1)}
	t.mu.want, event.Resumed, _ = snapshot.Want()
	event.Resumed = max(event.Resumed, b.Start)
	f.setSnapshot(&transfer{event, event.Resumed})
	defer f.setSnapshot(nil)
	f.heard(b.LeaderEnd, 0)
	f.cfg.Logger.Info("receiving a snapshot", "start", b.Start, "end", b.End, keyPosition, event.Resumed)
	if cb := f.cfg.Listener.SnapshotStarted; cb != nil {
		cb(event)
	}
	wanted := make(chan struct{})
	go t.runWant(wanted)
	err = t.read()
	close(t.stop)
	<-wanted
	l.conn.Close()
	if l.noRoom(b.Start, err) {
		return &over{err: err, noRoom: &event}
	}
	if err != nil {
		return err
	}
	return &over{err: fmt.Errorf("%w: the snapshot of the %s is complete", ErrSnapshot, event), received: &event}
}

// noRoom says that a snapshot from start on failed for want of space, and that
// the log which takes it up is of no use.
func (l *link) noRoom(start record.Position, err error) bool {
	p := l.f.cfg.Log.Positions()
	return errors.Is(err, ErrFull) && accept.Superseded(start, accept.Log{Start: p.Start, End: p.Append})
}

// keepAlive says something to the leader until the function that it returns is
// called, which waits for the last word: a receiver that goes on with gigabytes
// reads them first, and the leader must not take that for silence.
func (l *link) keepAlive() (end func()) {
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		beat := time.NewTicker(l.f.cfg.HeartbeatInterval)
		defer beat.Stop()
		for {
			select {
			case <-beat.C:
			case <-stop:
				return
			}
			if l.conn.Send(l.f.cfg.Epoch, wire.HeartbeatAck{}) != nil {
				return // the reader will find out
			}
		}
	}()
	return func() {
		close(stop)
		<-ended
	}
}

// read handles the leader's frames until everything is here, and then makes it
// durable.
func (t *incoming) read() error {
	for {
		if _, _, complete := t.snapshot.Want(); complete {
			break
		}
		epoch, body, err := t.l.conn.Next()
		if err != nil {
			return err
		}
		if err := t.handle(epoch, body); err != nil {
			return err
		}
	}
	if err := t.snapshot.Finish(t.f.ctx); err != nil {
		return t.failed(fmt.Sprintf("node %s cannot keep the snapshot", t.f.cfg.Identity.Node), err)
	}
	if sealed := t.f.cfg.Sealed(); sealed > t.f.cfg.Epoch {
		return fencedBy(sealed, "this node has sealed epoch %d", sealed)
	}
	return nil
}

// failed is a refusal because of an error of the receiver, which it wraps.
func (t *incoming) failed(what string, err error) error {
	return fmt.Errorf("%w (%w)", refuse(wire.CodeReceive, t.f.cfg.Epoch, "%s: %v", what, err), err)
}

func (t *incoming) handle(epoch record.Epoch, body wire.Body) error {
	f := t.f
	if err := t.l.check(epoch, body); err != nil {
		return err
	}
	switch b := body.(type) {
	case wire.Chunk:
		if err := t.snapshot.Write(b); err != nil {
			return t.failed(fmt.Sprintf("node %s cannot take in the snapshot at %d", f.cfg.Identity.Node, b.At), err)
		}
		want, at, _ := t.snapshot.Want()
		t.mu.Lock()
		t.mu.want = want
		t.mu.Unlock()
		f.snapshotAt(at)
		f.heard(0, 0)
		poke(t.wake)
	case wire.Heartbeat:
		// Its commit position is not passed on: the log that this node has now
		// may part from the leader's below it.
		f.heard(b.LeaderEnd, 0)
		t.mu.Lock()
		t.mu.echo, t.mu.pinged = b.Time, true
		t.mu.Unlock()
		poke(t.wake)
	default:
		return refuse(wire.CodeProtocol, epoch, "unexpected %s frame", body.Type())
	}
	return nil
}

// runWant tells the leader how far the snapshot is, and something at least
// every HeartbeatInterval, also while a write hangs.
func (t *incoming) runWant(done chan<- struct{}) {
	defer close(done)
	beat := time.NewTicker(t.f.cfg.HeartbeatInterval)
	defer beat.Stop()
	for {
		if err := t.say(); err != nil {
			t.l.conn.Close() // wakes the reader
			return
		}
		select {
		case <-t.wake:
		case <-beat.C:
		case <-t.stop:
			t.say() // the last word: all of it is here, or not
			return
		case <-t.f.ctx.Done():
			t.l.conn.Close()
			return
		}
	}
}

func (t *incoming) say() error {
	t.mu.Lock()
	want, echo, pinged := t.mu.want, t.mu.echo, t.mu.pinged
	t.mu.pinged = false
	t.mu.Unlock()
	if pinged {
		if err := t.l.conn.Send(t.f.cfg.Epoch, wire.HeartbeatAck{Time: echo}); err != nil {
			return err
		}
	}
	return t.l.conn.Send(t.f.cfg.Epoch, want)
}

func (f *Follower) setSnapshot(t *transfer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.incoming = t
}

func (f *Follower) snapshotAt(at record.Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.incoming.at = at
}
