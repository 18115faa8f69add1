package failover

import (
	"cmp"
	"slices"
	"time"

	"baton/node/pkg/textfmt"
)

// Election is a [Run] with the outage that it ends. It measures all times from the start of that outage.
// The run has a promotion if and only if the outage has ended.
type Election struct {
	Run
	Outage Outage
}

// FindElection returns the election that has ended the outage, or is about to end it. It returns nil if runs
// lacks that election, or if the duration of the outage is unknown.
func (o Outage) FindElection(runs []Run) *Election {
	r := o.FindRun(runs)
	if r == nil || o.DurationUnknown() {
		return nil
	}
	// The events and the records of a promotion arrive in any order. The records take precedence.
	e := &Election{Run: *r, Outage: o}
	if o.Ongoing {
		e.Promoted = time.Time{}
		e.FirstReceipt = time.Time{}
		e.Clients = nil
	} else {
		e.Promoted = cmp.Or(e.Promoted, o.End())
		e.LeaderAfter = o.LeaderAfter
	}
	return e
}

// FindElection is like [Outage.FindElection], but searches for the outage of r.
func (r Run) FindElection(outages []Outage) *Election {
	runs := []Run{r}
	for _, o := range slices.Backward(outages) {
		e := o.FindElection(runs)
		if e != nil {
			return e
		}
	}
	return nil
}

// SinceFault returns an election whose outage starts at the fault. It is for a caller that injects the fault and
// does not read the nodes' records, such as a benchmark.
func (r Run) SinceFault() Election {
	o := Outage{Start: r.Fault, Accuracy: Exact, Ongoing: !r.Served(), Cause: r.Cause}
	if r.Served() {
		r.Promoted = cmp.Or(r.Promoted, r.FirstReceipt)
		o.Duration = max(0, r.Promoted.Sub(r.Fault))
	}
	return Election{Run: r, Outage: o}
}

// Start returns the start of the outage. After the promotion, it uses the clock of the new leader, so that
// differences between the nodes' clocks cannot separate the promotion from the end of the outage.
func (e Election) Start() time.Time {
	if e.Outage.Ongoing {
		return e.Outage.Start
	}
	return e.Promoted.Add(-e.Outage.Duration)
}

// Elapsed returns the time from the start of the outage to at, or 0 if at is earlier.
func (e Election) Elapsed(at time.Time) time.Duration { return max(0, at.Sub(e.Start())) }

// Phase is one step of an election.
type Phase struct {
	Name string
	At   time.Duration // from the start of the outage to the end of the phase; -1 if not reached
	Text string        // At for display, such as "420 ms" or "about 21.0 s"; empty if not reached
}

// The indexes of the phases in [Election.Phases] and [Run.PhaseEnds].
const (
	PhaseSuspected = iota
	PhaseSealed
	PhaseElected
	PhasePromoted
	PhaseFirstReceipt
)

var phaseNames = []string{"suspected", "sealed", "elected", "promoted", "first receipt"}

// Phases returns the five phases in order. Their times never decrease, although different nodes report them.
// The promotion has the duration and the accuracy of the outage.
func (e Election) Phases() []Phase {
	phases := make([]Phase, len(phaseNames))
	var nextEnd time.Time
	for i, end := range slices.Backward(e.PhaseEnds()) {
		p := &phases[i]
		p.Name = phaseNames[i]
		p.At = -1
		switch {
		case end.IsZero():
			continue
		case i == PhaseFirstReceipt && end.Before(e.Promoted):
			end = e.Promoted
		case !nextEnd.IsZero() && end.After(nextEnd):
			end = nextEnd
		}
		nextEnd = end
		p.At = e.Elapsed(end)
		p.Text = textfmt.Duration(p.At)
		if i == PhasePromoted {
			p.Text = e.Outage.DurationText()
		}
	}
	return phases
}

// Impact returns a copy of Run.Clients in which each wait counts from the start of the outage, and is at least as
// long as the outage. It returns nil if the clients are unknown.
func (e Election) Impact() *Impact {
	if e.Clients == nil {
		return nil
	}
	waitMillis := func(sinceFault float64) float64 {
		returned := e.Fault.Add(time.Duration(sinceFault * float64(time.Millisecond)))
		return textfmt.Millis(max(e.Elapsed(returned), e.Outage.Duration))
	}
	impact := *e.Clients
	if impact.Returned > 0 {
		impact.SlowestMS = waitMillis(impact.SlowestMS)
	}
	impact.Clients = slices.Clone(impact.Clients)
	for i, c := range impact.Clients {
		if c.ReconnectMS != nil {
			impact.Clients[i].ReconnectMS = new(waitMillis(*c.ReconnectMS))
		}
	}
	return &impact
}
