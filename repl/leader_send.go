package repl

import (
	"fmt"
	"sync"
	"time"

	"baton/repl/progress"
	"baton/repl/wire"
	"baton/store/record"
	"baton/store/record/reuse"
)

// runSend ships the log from where the follower is, as far as it is written.
// It reads the log only when it is ready to send, so that a slow follower
// costs no memory, and nobody waits for it.
func (s *session) runSend() error {
	defer s.conn.Close() // wakes the reader
	logC, cancel := s.l.cfg.Log.Subscribe(record.WrittenChanged)
	defer cancel()
	beat := time.NewTicker(s.l.cfg.HeartbeatInterval)
	defer beat.Stop()
	late := time.NewTimer(time.Hour)
	late.Stop()
	defer late.Stop()
	var due record.Position // what late is to tell, if nothing else does
	if err := s.heartbeat(); err != nil {
		return err
	}
	for {
		more, err := s.sendAppend()
		if err != nil {
			return err
		}
		if commit := s.l.Commit(); !more && commit > s.sentCommit && !s.telling.Load() {
			due = commit
			s.telling.Store(true)
			late.Reset(commitDelay)
		}
		select {
		case <-s.stop:
			return nil
		case <-atOnce(more):
		case <-logC:
		case <-s.kick:
		case <-beat.C:
			err = s.beat()
		case <-late.C:
			s.telling.Store(false)  // before the commit position is looked at again
			if s.sentCommit < due { // no Append has taken it along
				err = s.heartbeat()
			}
		}
		if err != nil {
			return err
		}
	}
}

// atOnce is for a select that has to look at its signals, but not to wait for them
// if there is more to do.
func atOnce(more bool) <-chan struct{} {
	if more {
		return closed
	}
	return nil
}

var closed = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// stuckBeats is for how many heartbeats a follower may take nothing although the
// leader would not have it to send again.
const stuckBeats = 20

// superseded says that a follower takes nothing, as with a full disk, and that what
// it lacks is no longer retained. Attached anew it gets the whole log, which
// has become short.
func (s *session) superseded() error {
	start := s.l.cfg.Log.Positions().Start
	s.l.mu.Lock()
	match := s.pe.prog.Match()
	s.l.mu.Unlock()
	if match >= start || match != s.stuckAt {
		s.stuckAt, s.stuck = match, 0
		return nil
	}
	if s.stuck++; s.stuck < stuckBeats {
		return nil
	}
	return fmt.Errorf("it takes nothing, and the log from %d is no longer retained", match)
}

// beat is what is done in each HeartbeatInterval.
func (s *session) beat() error {
	if err := s.superseded(); err != nil {
		return err
	}
	return s.heartbeat()
}

// heartbeat tells commit position and end.
func (s *session) heartbeat() error {
	l := s.l
	commit := l.Commit()
	err := s.conn.Send(l.cfg.Epoch, wire.Heartbeat{Commit: commit, LeaderEnd: l.cfg.Log.Positions().Append,
		Time: int64(l.cfg.Now().Sub(l.started))})
	if err != nil {
		return fmt.Errorf("send heartbeat: %w", err)
	}
	s.sentCommit = commit
	return nil
}

// sendAppend sends the next chunk; false if there is none or no room for it.
func (s *session) sendAppend() (more bool, err error) {
	l := s.l
	written := l.cfg.Log.Positions().Written
	l.mu.Lock()
	next, room, state := s.pe.prog.Next(), s.pe.prog.Room(), s.pe.prog.State()
	busy := l.mu.outstanding > 0
	manySmall := l.mu.waiting.len() > 2 && l.mu.outstanding < smallBytes
	s.blocked = room == 0
	current := s.pe.session == s
	flight := int(next - s.pe.prog.Match())
	l.mu.Unlock()
	if room == 0 || next >= written || !current {
		return false, nil
	}
	if state == progress.CatchingUp && busy && !s.paced(flight) {
		return true, nil
	}
	read := l.cfg.Log.ReadInto
	if written-next > chunkSize { // there may be a batch that is larger
		read = s.readAlive
	}
	defer s.buf.Reset()
	b, err := read(&s.buf, next, min(room, chunkSize))
	if err != nil {
		if next < l.cfg.Log.Positions().Start {
			return false, fmt.Errorf("the log from %d is no longer retained: %w", next, err)
		}
		return false, fmt.Errorf("read log at %d: %w: %w", next, ErrLog, err)
	}
	if len(b) == 0 {
		return false, nil
	}
	if !s.sending(next + record.Position(len(b))) {
		return false, nil
	}
	commit := l.Commit()
	if err := s.conn.SendAppend(l.cfg.Epoch, commit, b); err != nil {
		return false, fmt.Errorf("send append at %d: %w", next, err)
	}
	s.sentCommit = commit
	if next+record.Position(len(b)) >= written {
		s.gather(manySmall)
	}
	return true, nil
}

// rank notes whether an ack came in time to be of use: commit is the position before it.
func (s *session) rank(a wire.Ack, commit record.Position) {
	counts := a.Flushed
	if s.l.cfg.Policy.Mem() {
		counts = a.Received
	}
	if counts == s.counted {
		return
	}
	s.counted = counts
	surplus := counts <= commit && s.l.cfg.Policy.Fenced() // else a failover loses what was not sent
	if s.surplus.Swap(surplus) && !surplus {
		poke(s.needed)
	}
}

// gather lets batches gather for a follower that nobody waits for: it then takes
// them with one read and one sync.
func (s *session) gather(longer bool) {
	select {
	case <-s.needed: // of an earlier ack
	default:
	}
	if !s.surplus.Load() {
		return
	}
	wait := gatherFor
	if longer {
		wait = gatherLonger
	}
	select {
	case <-time.After(wait):
	case <-s.needed:
	case <-s.stop:
	}
}

// readPatience is for how long the follower is kept waiting for one read of the
// log. A disk that stands still is a reason to suspect its leader.
const readPatience = 10 * time.Second

// readAlive is Log.ReadInto with heartbeats meanwhile. One batch may hold large
// messages for many queues, and the disk be slow: a follower that hears nothing
// takes the leader for dead, comes back, and waits for the same batch again.
func (s *session) readAlive(buf *reuse.Buffer, from record.Position, most int) ([]byte, error) {
	every := s.l.cfg.HeartbeatInterval
	var mu sync.Mutex // held while a heartbeat is written, which runSend does otherwise
	left := int(readPatience / every)
	mu.Lock()
	var beat *time.Timer
	beat = time.AfterFunc(every, func() {
		mu.Lock()
		defer mu.Unlock()
		if left--; left >= 0 && s.heartbeat() == nil { // an error comes again with the next frame
			beat.Reset(every)
		}
	})
	mu.Unlock()
	b, err := s.l.cfg.Log.ReadInto(buf, from, most)
	mu.Lock()
	defer mu.Unlock()
	left = 0
	beat.Stop()
	return b, err
}

// sending notes what is about to be sent, before an ack of it can arrive.
func (s *session) sending(to record.Position) bool {
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	if s.pe.session != s {
		return false
	}
	s.pe.prog.Sent(to)
	if s.rttEnd == 0 {
		s.rttEnd, s.rttAt = to, s.l.cfg.Now()
	}
	return true
}

// paced says whether a catch-up may go on now beside the producers that are at
// work. If not, it has waited a little.
func (s *session) paced(inFlight int) bool {
	send, wait := s.pace.Next(s.l.cfg.Now(), s.l.Commit(), inFlight)
	if send {
		return true
	}
	select {
	case <-time.After(min(wait, pauseMax)):
	case <-s.stop:
	}
	return false
}
