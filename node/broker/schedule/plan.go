package schedule

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Headers with which producers ask for a schedule.
const (
	HeaderDelay  = "AMQ_SCHEDULED_DELAY"
	HeaderPeriod = "AMQ_SCHEDULED_PERIOD"
	HeaderRepeat = "AMQ_SCHEDULED_REPEAT"
	HeaderCron   = "AMQ_SCHEDULED_CRON"
)

// Forever is a Repeat without end.
const Forever = -1

// timeMax is the longest delay and period: 100 years, in milliseconds.
const timeMax = 100 * 366 * 24 * 3600 * 1000

// ErrPlan means that a plan cannot be kept. The text is meant for the client.
var ErrPlan = errors.New("invalid schedule")

// Plan is when a message is sent, and where to. Times are milliseconds.
type Plan struct {
	To     string `json:"to"` // destination, as the client wrote it
	Delay  int64  `json:"delay,omitempty"`
	Period int64  `json:"period,omitempty"`
	Repeat int64  `json:"repeat,omitempty"` // how often again; Forever
	Cron   string `json:"cron,omitempty"`
	// Zone is the time zone of Cron; see LoadZone. Encode omits it, because an
	// earlier version would drop the field when it stores the plan again.
	Zone string `json:"-"`
	// Life is how long each message lives that is sent, 0 for ever.
	Life int64 `json:"life,omitempty"`
	// Sent says that the message was sent before.
	Sent bool `json:"sent,omitempty"`
}

// Check refuses what cannot be kept. Error: ErrPlan.
func (p *Plan) Check() error {
	switch {
	case p.Delay < 0 || p.Delay > timeMax:
		return fmt.Errorf("%w: %s is %d, it is a number of milliseconds from 0 to %d", ErrPlan, HeaderDelay, p.Delay, int64(timeMax))
	case p.Period < 0 || p.Period > timeMax:
		return fmt.Errorf("%w: %s is %d, it is a number of milliseconds from 0 to %d", ErrPlan, HeaderPeriod, p.Period, int64(timeMax))
	case p.Repeat < Forever || p.Repeat > 1<<31-1:
		return fmt.Errorf("%w: %s is %d, it is -1 (for ever) or a number from 0 to %d", ErrPlan, HeaderRepeat, p.Repeat, 1<<31-1)
	case p.Repeat != 0 && p.Period == 0:
		return fmt.Errorf("%w: %s needs %s", ErrPlan, HeaderRepeat, HeaderPeriod)
	case p.Cron != "":
		_, err := ParseCron(p.Cron)
		return err
	}
	return nil
}

// Later says whether there is anything to wait for.
func (p *Plan) Later() bool { return p.Delay > 0 || p.Period > 0 || p.Cron != "" }

// Repeats says whether a message is sent more than once.
func (p *Plan) Repeats() bool { return p.Repeat != 0 || p.Cron != "" }

// wait is from the beginning of a series to its first time.
func (p *Plan) wait() int64 {
	if p.Delay > 0 {
		return p.Delay
	}
	return p.Period
}

// First returns when a plan that is made now is due first.
// Error: ErrPlan if it never is.
func (p *Plan) First(now time.Time) (time.Time, error) {
	if p.Cron == "" {
		return now.Add(ms(p.wait())), nil
	}
	at, err := p.nextCron(now)
	if err != nil || p.Repeat != 0 { // the series waits, and not its beginning
		return at, err
	}
	return at.Add(ms(p.wait())), nil
}

// Next is what becomes of a plan when it is due.
type Next struct {
	Send  bool   // the message is sent now
	Plans []When // instead of this plan there are these, if any
}

// When is a plan and when it is due.
type When struct {
	Plan Plan
	Due  time.Time
}

// Fire returns what becomes of a plan that was due at a time. Times that were
// missed before now are not made up for. Every returned time is after both due and
// now, so a plan cannot fire in a loop.
func (p *Plan) Fire(due, now time.Time) Next {
	if now.Before(due) {
		now = due
	}
	n := Next{Send: true}
	add := func(next Plan, at time.Time) {
		if next.Sent = true; at.UnixMilli() > now.UnixMilli() {
			n.Plans = append(n.Plans, When{next, at})
		}
	}
	switch {
	case p.Cron != "":
		if at, err := p.nextCron(now); err == nil {
			add(*p, at)
		}
		if p.Repeat != 0 {
			series := *p
			series.Cron, series.Zone, n.Send = "", "", false
			add(series, now.Add(ms(p.wait())))
		}
	case p.Repeat != 0:
		again := *p
		if p.Repeat != Forever {
			again.Repeat--
		}
		at := due.Add(ms(p.Period))
		if !at.After(now) {
			at = now.Add(ms(p.Period))
		}
		add(again, at)
	}
	return n
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func (p *Plan) nextCron(after time.Time) (time.Time, error) {
	c, err := ParseCron(p.Cron)
	if err != nil {
		return time.Time{}, err
	}
	return c.Next(after.In(p.location()))
}

// Encode returns the plan as text, for the log.
func (p *Plan) Encode() string {
	b, err := json.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("schedule: encode %+v: %v", p, err)) // it has plain fields only
	}
	return string(b)
}

// Decode reads what Encode wrote.
func Decode(text string) (Plan, error) {
	var p Plan
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return p, fmt.Errorf("decode plan: %w", err)
	}
	return p, nil
}
