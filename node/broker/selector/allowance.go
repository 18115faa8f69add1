package selector

// Limits of an Allowance, in steps.
const (
	selectorSteps = 10_000  // for each selector; about the cost of a copy of the message
	sharedSteps   = 500_000 // for all selectors that need more than selectorSteps
	keySteps      = 200_000 // for the keys of all shapes in one search of a Set
	enqueueSteps  = 20_000  // for the keys of the selector indexes of one queue
)

// A Verdict is the result of an evaluation that has a limit.
type Verdict uint8

// The verdicts.
const (
	NoMatch Verdict = iota
	Match
	// Undecided means that the evaluation is too expensive. The caller must keep the message for the
	// subscriber, which finishes the evaluation with an [Evaluator].
	Undecided
)

// An Allowance limits the work that the selectors of other clients cause for the sender of one message.
// It never blocks. The zero value is a full allowance. It is not safe for concurrent use.
type Allowance struct {
	evaluation evaluation
	sharedUsed int64
	keysUsed   int64
}

// EnqueueAllowance returns an allowance for the keys of one message in the indexes of one queue.
func EnqueueAllowance() Allowance {
	return Allowance{keysUsed: keySteps - enqueueSteps}
}

// Evaluate evaluates s on a message as far as the allowance permits.
func (a *Allowance) Evaluate(s *Selector, p Properties) Verdict {
	e := &a.evaluation
	sharedLeft := sharedSteps - a.sharedUsed
	e.begin(p, selectorSteps+sharedLeft)
	matches := s.root(e).isTrue()
	a.sharedUsed += max(sharedLeft-e.left, 0) // the steps beyond selectorSteps
	switch {
	case e.stopped:
		return Undecided
	case matches:
		return Match
	}
	return NoMatch
}

// KeyOf returns the key of a message. The verdict is Match if there is a key, and NoMatch if no
// selector of the shape can match the message, for example because a property is missing.
func (a *Allowance) KeyOf(s *Shape, p Properties) (Key, Verdict) {
	e := &a.evaluation
	e.begin(p, keySteps-a.keysUsed)
	key, ok := s.keyOf(e)
	a.keysUsed = keySteps - e.left
	switch {
	case e.stopped:
		return 0, Undecided
	case ok:
		return key, Match
	}
	return 0, NoMatch
}
