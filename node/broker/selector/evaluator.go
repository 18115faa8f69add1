package selector

import (
	"errors"
	"runtime"
)

// ErrCanceled means that an expensive evaluation was stopped before it had a result.
var ErrCanceled = errors.New("the evaluation of the selector was canceled")

// Limits of an Evaluator, in steps.
const (
	unthrottledSteps = 25_000    // an evaluation needs a turn of the Throttle for further steps
	quantumSteps     = 1_000_000 // length of a turn
	messageSteps     = 2_000     // the caller's work to provide one message
	yieldSteps       = 100_000   // cheap evaluations yield the processor after this many steps in total
)

// A Throttle limits the number of expensive evaluations that run at the same time, so that they leave
// processors for other work. Its clients take turns. It is safe for concurrent use.
type Throttle struct {
	running chan struct{} // holds one element per running evaluation
}

// NewThrottle returns a throttle that runs at most n expensive evaluations at a time. n must be positive.
func NewThrottle(n int) *Throttle {
	return &Throttle{running: make(chan struct{}, n)}
}

// A ThrottleClient runs the expensive evaluations of one client, one after another. The client's share
// of the throttle therefore does not depend on its number of selectors. It is safe for concurrent use.
type ThrottleClient struct {
	throttle *Throttle
	busy     chan struct{} // holds an element during an expensive evaluation
}

// NewClient returns a new client of the throttle. It needs no cleanup.
func (t *Throttle) NewClient() *ThrottleClient {
	return &ThrottleClient{throttle: t, busy: make(chan struct{}, 1)}
}

// An Evaluator evaluates a selector completely, on behalf of the client that owns the selector. Its
// methods may block for a long time, so the caller must hold no lock. It is not safe for concurrent use.
type Evaluator struct {
	done     <-chan struct{}
	client   *ThrottleClient
	selector *Selector

	evaluation      evaluation
	hasClientSlot   bool  // the evaluator has an element in client.busy
	hasThrottleSlot bool  // the evaluator has an element in client.throttle.running
	unyielded       int64 // steps since the goroutine last yielded the processor
}

// NewEvaluator returns an evaluator for s. Expensive evaluations fail once done is closed.
func (c *ThrottleClient) NewEvaluator(done <-chan struct{}, s *Selector) *Evaluator {
	v := &Evaluator{done: done, client: c, selector: s}
	v.evaluation.wait = v.waitForTurn
	return v
}

// Filter returns the filter of the selector, or nil if there is none or v is nil.
func (v *Evaluator) Filter() *Filter {
	if v == nil {
		return nil
	}
	return v.selector.Filter()
}

// Matches reports whether the selector evaluates to true for a message. Error: ErrCanceled.
func (v *Evaluator) Matches(p Properties) (bool, error) {
	v.evaluation.begin(p, unthrottledSteps)
	defer v.finish()
	matches := v.selector.root(&v.evaluation).isTrue()
	if v.evaluation.stopped {
		return false, ErrCanceled
	}
	return matches, nil
}

// KeyOf returns the key of a message. ok is false if no selector of the shape can match the message.
// Error: ErrCanceled.
func (v *Evaluator) KeyOf(s *Shape, p Properties) (key Key, ok bool, err error) {
	v.evaluation.begin(p, unthrottledSteps)
	defer v.finish()
	key, ok = s.keyOf(&v.evaluation)
	if v.evaluation.stopped {
		return 0, false, ErrCanceled
	}
	return key, ok, nil
}

// waitForTurn ends the current turn, if any, and waits for the next. It returns false if it is canceled. A
// turn needs the client's only slot, which is kept until finish, and a slot of the throttle.
func (v *Evaluator) waitForTurn() bool {
	if v.hasThrottleSlot {
		v.endTurn()
		runtime.Gosched()
	}
	if !v.hasClientSlot {
		v.hasClientSlot = v.acquire(v.client.busy)
		if !v.hasClientSlot {
			return false
		}
	}
	v.hasThrottleSlot = v.acquire(v.client.throttle.running)
	return v.hasThrottleSlot
}

// acquire waits for a slot of a semaphore. It returns false once v.done is closed, even if a slot is
// free.
func (v *Evaluator) acquire(slots chan<- struct{}) bool {
	select {
	case <-v.done:
		return false
	default:
	}
	select {
	case slots <- struct{}{}:
		return true
	case <-v.done:
		return false
	}
}

// endTurn releases the evaluator's slot of the throttle, if it holds one.
func (v *Evaluator) endTurn() {
	if v.hasThrottleSlot {
		v.hasThrottleSlot = false
		<-v.client.throttle.running
	}
}

// finish releases the throttle and the message. It yields the processor regularly, because the runtime
// would let each of many scanning goroutines run for 10 ms.
func (v *Evaluator) finish() {
	granted := int64(unthrottledSteps)
	if v.hasClientSlot {
		granted = quantumSteps
		v.endTurn()
		v.hasClientSlot = false
		<-v.client.busy
	}
	spent := granted - v.evaluation.left // of a throttled evaluation, only the last turn counts
	v.unyielded += messageSteps + spent
	v.evaluation.properties = nil
	v.evaluation.costs = nil
	if v.unyielded >= yieldSteps {
		v.unyielded = 0
		runtime.Gosched()
	}
}
