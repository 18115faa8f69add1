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
	// An allowance counts the steps used, so the steps beyond enqueueSteps start as used.
	const withheld = keySteps - enqueueSteps
	return Allowance{keysUsed: withheld}
}

// Evaluate evaluates s on a message. Each selector has selectorSteps of its own, and takes further steps from
// a pool that all selectors share. The verdict is Undecided if the steps run out.
func (a *Allowance) Evaluate(s *Selector, p Properties) Verdict {
	e := &a.evaluation
	sharedLeft := sharedSteps - a.sharedUsed
	granted := selectorSteps + sharedLeft
	e.begin(p, granted)
	matches := s.root(e).isTrue()
	spent := granted - e.left
	a.sharedUsed += max(spent-selectorSteps, 0)
	switch {
	case e.stopped:
		return Undecided
	case matches:
		return Match
	}
	return NoMatch
}

// KeyOf returns the key of a message. The verdict is Match if there is a key, and NoMatch if no selector of
// the shape can match the message, for example because a property is missing. It is Undecided if the steps for
// keys, which all calls share, run out.
func (a *Allowance) KeyOf(s *Shape, p Properties) (Key, Verdict) {
	e := &a.evaluation
	granted := keySteps - a.keysUsed
	e.begin(p, granted)
	key, ok := s.keyOf(e)
	spent := granted - e.left
	a.keysUsed += spent
	switch {
	case e.stopped:
		return 0, Undecided
	case ok:
		return key, Match
	}
	return 0, NoMatch
}
