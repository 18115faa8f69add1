package scheduler

import (
	"fmt"
	"math"
	"sync"
	"time"

	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
	"baton/store/index"
)

const (
	dueBatch = 256
	// dueWaitMax limits the sleep of a deadlineScan. Deadlines use the wall clock, and timers use the
	// monotonic clock. After a forward step of the wall clock, a message is late by at most dueWaitMax.
	dueWaitMax = time.Second
	// indexRetryWait is the sleep of a deadlineScan after an index error.
	indexRetryWait = time.Minute
	// lookaheadMin is the smallest range of deadlines in which a deadlineScan searches for the next
	// one.
	lookaheadMin = 16 * time.Millisecond
)

// A deadlineScan follows the index's deadline order for some queues, and processes each message
// when it is due. Its position only advances, unless a deadline is added behind it.
//
// The index also has to skip the keys of removed messages and of other queues. To visit each of
// them only a few times, the scan searches for the next deadline with an exponential search. It
// looks ahead as far as the time since its last rewind, and then advances over the empty range.
// This affects only the cost. Every message is processed at its deadline.
type deadlineScan struct {
	term  *term.Term
	match func(queue string) bool
	wake  chan struct{}
	tasks chan func() // functions that the scan's goroutine runs between batches; may be nil

	// Only the scan's goroutine uses these fields.
	position index.Due // all messages up to this position are processed or skipped
	rewound  time.Time // time of the last rewind

	mu       sync.Mutex // guards the fields below, which are in Unix milliseconds
	earliest int64      // earliest deadline that was added since the last wakeup; 0 if none
	latest   int64      // later deadlines need no wakeup, because the scan reaches them in time
}

func newDeadlineScan(t *term.Term, match func(queue string) bool) *deadlineScan {
	return &deadlineScan{term: t, match: match, wake: make(chan struct{}, 1), latest: math.MaxInt64}
}

// noteDeadline makes the scan return to a deadline in Unix milliseconds, if the scan may have
// passed it. Call it after a message is indexed, and after a skipped message is requeued.
func (s *deadlineScan) noteDeadline(deadline int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isEarliest := s.earliest == 0 || deadline < s.earliest
	needsWakeup := deadline <= s.latest // the scan reaches a later deadline in time
	if needsWakeup && isEarliest {
		s.earliest = deadline
		sleep.Wake(s.wake)
	}
}

// takeEarliest returns and clears the earliest added deadline. Until the next call to setSleep,
// every added deadline is recorded, because the position may pass it.
func (s *deadlineScan) takeEarliest() (deadline int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	deadline = s.earliest
	s.earliest = 0
	s.latest = math.MaxInt64
	return deadline
}

// setSleep records that the scan sleeps until the given time. No wakeup is lost, because any
// deadline added since takeEarliest has already signaled the scan.
func (s *deadlineScan) setSleep(until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = max(s.position.Deadline, until.UnixMilli()-1)
}

// positionAfter returns the position that follows all messages with the given deadline.
func positionAfter(deadline int64) index.Due {
	return index.Due{QueueID: math.MaxUint64, Entry: index.Entry{Deadline: deadline}}
}

// isAfterDeadline reports whether a position is a result of positionAfter.
func isAfterDeadline(position index.Due) bool { return position.QueueID == math.MaxUint64 }

// rewindTo moves the position before a deadline. It ignores 0.
func (s *deadlineScan) rewindTo(deadline int64) {
	if deadline != 0 && deadline <= s.position.Deadline {
		s.position = positionAfter(deadline - 1)
		s.rewound = s.term.Now()
	}
}

// run calls step after each wakeup, until step returns false or the broker closes. step returns the time until
// the next call. Between the steps, run also executes the functions from s.tasks.
func (s *deadlineScan) run(step func() (wait time.Duration, leading bool)) {
	timer := time.NewTimer(dueWaitMax)
	defer timer.Stop()
	for s.term.Context().Err() == nil {
		earliest := s.takeEarliest()
		s.rewindTo(earliest)
		wait, leading := step()
		if !leading {
			return
		}
		s.setSleep(s.term.Now().Add(wait))
		timer.Reset(wait)
		select {
		case <-s.term.Context().Done():
		case <-timer.C:
		case <-s.wake:
		case task := <-s.tasks:
			task()
		}
	}
}

// processAllDue calls processNext until no more messages are due. It returns the time until the scan must
// continue, and whether this node is still the leader. It reports an index error through Term.Fail.
func (s *deadlineScan) processAllDue(processNext func() (more, leading bool, err error)) (wait time.Duration, leading bool) {
	var err error
	for more := true; more; {
		more, leading, err = processNext()
		if !leading {
			return 0, false
		}
	}
	if err == nil {
		wait, err = s.advanceToNext()
	}
	if err != nil {
		s.term.Fail(fmt.Errorf("cannot read the messages that are due for expiry or scheduled delivery: %w", err))
		return indexRetryWait, true
	}
	return wait, true
}

// processBatch passes one batch of due messages to process. It advances the position if process
// has stored its changes. It reports whether more messages may be due and whether this node is
// still the leader. Errors come from the index.
func (s *deadlineScan) processBatch(process func(list []index.Due, now time.Time) (stored, leading bool)) (more, leading bool, err error) {
	now := s.term.Now()
	list, err := s.term.Store().Index().DueBefore(now.UnixMilli(), s.position, dueBatch, s.match)
	if err != nil || len(list) == 0 {
		return false, true, err
	}
	stored, leading := process(list, now)
	if stored {
		s.position = list[len(list)-1]
	}
	return true, leading, nil
}

// advanceToNext advances the position up to the next message, or to the end of the lookahead. It
// returns the time until a message after the position can be due.
func (s *deadlineScan) advanceToNext() (time.Duration, error) {
	now := s.term.Now()
	lookahead := min(max(now.Sub(s.rewound), lookaheadMin), dueWaitMax)
	emptyUntil := now.Add(lookahead).UnixMilli() // end of the range without messages
	list, err := s.term.Store().Index().DueBefore(emptyUntil, s.position, 1, s.match)
	if err != nil {
		return 0, err
	}
	if len(list) > 0 {
		emptyUntil = list[0].Deadline - 1
	}
	if emptyUntil > s.position.Deadline {
		s.position = positionAfter(emptyUntil)
	} else if len(list) == 0 && isAfterDeadline(s.position) {
		emptyUntil = s.position.Deadline // an earlier search went further
	}
	wait := time.UnixMilli(emptyUntil + 1).Sub(s.term.Now())
	return min(max(wait, time.Millisecond), dueWaitMax), nil
}
