package deliverytime

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"time"
)

// Headers that producers use to schedule a message.
const (
	HeaderDelay  = "AMQ_SCHEDULED_DELAY"
	HeaderPeriod = "AMQ_SCHEDULED_PERIOD"
	HeaderRepeat = "AMQ_SCHEDULED_REPEAT"
	HeaderCron   = "AMQ_SCHEDULED_CRON"
)

// Forever is the Plan.Repeat value for unlimited repetition.
const Forever = -1

// timeMax is the maximum delay and period in milliseconds, about 100 years.
const timeMax = 100 * 366 * 24 * 3600 * 1000

// ErrPlan means that a schedule is invalid. The error text is suitable for the client.
var ErrPlan = errors.New("invalid schedule")

// A Plan specifies when and where a scheduled message is sent. Durations are in milliseconds.
type Plan struct {
	To     string `json:"to"` // destination in STOMP notation
	Delay  int64  `json:"delay,omitempty"`
	Period int64  `json:"period,omitempty"`
	Repeat int64  `json:"repeat,omitempty"` // remaining repetitions, or Forever
	Cron   string `json:"cron,omitempty"`
	// SentCron is the producer's expression if [Plan.ImitateActiveMQ] has changed it. It does not affect the times.
	SentCron string `json:"sent_cron,omitempty"`
	// Zone is the time zone of the cron expression; see LoadZone. It is empty without Cron.
	Zone string `json:"zone,omitempty"`
	// TTL is the time to live of each delivered message. 0 means that it never expires.
	TTL int64 `json:"life,omitempty"`
	// Sent is true if the plan has fired before.
	Sent bool `json:"sent,omitempty"`
	// Skipped is the number of occurrences that were missed before the last delivery; see [Plan.Missed].
	Skipped int64 `json:"skipped,omitempty"`
	// DelayOrPeriodSet is true if the producer set a delay or a period, which may be 0. It is not stored.
	DelayOrPeriodSet bool `json:"-"`
}

// CronAsSent returns the cron expression that the producer wrote.
func (p *Plan) CronAsSent() string { return cmp.Or(p.SentCron, p.Cron) }

// LimitDurations shortens a delay or a period of more than about 100 years to that time.
func (p *Plan) LimitDurations() {
	p.Delay = min(p.Delay, timeMax)
	p.Period = min(p.Period, timeMax)
}

// Check validates the plan. Error: ErrPlan.
func (p *Plan) Check() error {
	switch {
	case p.Delay < 0 || p.Delay > timeMax:
		return fmt.Errorf("%w: %s is %d, but must be a number of milliseconds from 0 to %d", ErrPlan, HeaderDelay, p.Delay, int64(timeMax))
	case p.Period < 0 || p.Period > timeMax:
		return fmt.Errorf("%w: %s is %d, but must be a number of milliseconds from 0 to %d",
			ErrPlan, HeaderPeriod, p.Period, int64(timeMax))
	case p.Repeat < Forever || p.Repeat > math.MaxInt32:
		return fmt.Errorf("%w: %s is %d, but must be -1 (repeat forever) or a number from 0 to %d",
			ErrPlan, HeaderRepeat, p.Repeat, math.MaxInt32)
	case p.Cron != "":
		_, err := ParseCron(p.Cron)
		return err
	}
	return nil
}

// IsScheduled reports whether the plan schedules its message. A positive delay, a positive period or a
// cron expression always does. As in ActiveMQ, a repeat count does only if the producer also set a delay
// or a period, even one of 0.
func (p *Plan) IsScheduled() bool {
	hasTime := p.Delay > 0 || p.Period > 0 || p.Cron != ""
	repeats := p.DelayOrPeriodSet && p.Repeat != 0
	return hasTime || repeats
}

// Repeats reports whether the message is sent more than once.
func (p *Plan) Repeats() bool { return p.Repeat != 0 || p.Cron != "" }

// initialDelay returns the milliseconds from the start of a series to its first delivery.
func (p *Plan) initialDelay() int64 {
	if p.Delay > 0 {
		return p.Delay
	}
	return p.interval()
}

// interval returns the period in milliseconds. Repetitions without a period are 1 ms apart.
func (p *Plan) interval() int64 {
	if p.Repeat != 0 && p.Period == 0 {
		return 1
	}
	return p.Period
}

// First returns the first due time of a plan, given its creation time. It returns ErrPlan if the
// plan is never due.
func (p *Plan) First(now time.Time) (time.Time, error) {
	if p.Cron == "" {
		return now.Add(ms(p.initialDelay())), nil
	}
	at, err := p.nextCron(now)
	if err != nil {
		return at, err
	}
	startsSeries := p.Repeat != 0
	if startsSeries {
		return at, nil // fireCron adds the delay when it starts the series
	}
	return at.Add(ms(p.initialDelay())), nil
}

// Next is the result of [Plan.Fire].
type Next struct {
	Send  bool         // send the message now
	Plans []Occurrence // plans that replace the fired plan; may be empty
}

// An Occurrence is a plan with its next due time.
type Occurrence struct {
	Plan Plan
	Due  time.Time
}

// missedCronMax limits the work of counting the missed occurrences of a cron expression.
const missedCronMax = 10_000

// Missed returns the number of further occurrences that have become due since the given due time. For a
// cron expression the result is at most 10,000.
func (p *Plan) Missed(due, now time.Time) int64 {
	// The last occurrence of a series has Repeat 0, but has been sent before.
	isPeriodic := p.Period > 0 && (p.Repeat != 0 || p.Sent)
	switch {
	case now.Before(due):
		return 0
	case p.Cron != "":
		return p.countCronMatches(due, now)
	case isPeriodic:
		return now.Sub(due).Milliseconds() / p.Period
	}
	return 0
}

// countCronMatches counts the times after due and up to now that match p.Cron. It stops at missedCronMax.
func (p *Plan) countCronMatches(due, now time.Time) (count int64) {
	cron, err := ParseCron(p.Cron)
	if err != nil {
		return 0
	}
	at := due.In(p.timeZone())
	for count < missedCronMax {
		at, err = cron.Next(at)
		if err != nil || at.After(now) {
			break
		}
		count++
	}
	return count
}

// Fire advances a plan past its current due time. Missed occurrences are skipped and counted, and do not
// use up the repeat count. Every returned time is later than both the due time and the current time, so a
// plan cannot fire in a loop.
func (p *Plan) Fire(due, now time.Time) Next {
	if now.Before(due) {
		now = due
	}
	switch {
	case p.Cron != "":
		return p.fireCron(due, now)
	case p.Repeat != 0:
		return p.firePeriodic(due, now)
	}
	return Next{Send: true}
}

// fireCron implements Fire for a plan with a cron expression. If the plan also has a repeat count, the occurrence
// sends no message. It starts a periodic series instead, which sends the messages.
func (p *Plan) fireCron(due, now time.Time) Next {
	startsSeries := p.Repeat != 0
	result := Next{Send: !startsSeries}

	again := *p
	again.Skipped += p.Missed(due, now)
	nextDue, err := p.nextCron(now)
	if err == nil {
		result.addIfFuture(again, nextDue, now)
	}

	if startsSeries {
		series := *p
		series.Cron = ""
		series.SentCron = ""
		series.Zone = ""
		series.Skipped = 0
		result.addIfFuture(series, now.Add(ms(p.initialDelay())), now)
	}
	return result
}

// firePeriodic implements Fire for a plan that repeats at a fixed interval. If the next due time has already
// passed, the interval starts at now.
func (p *Plan) firePeriodic(due, now time.Time) Next {
	again := *p
	again.Skipped += p.Missed(due, now)
	if p.Repeat != Forever {
		again.Repeat--
	}
	nextDue := due.Add(ms(p.interval()))
	if !nextDue.After(now) {
		nextDue = now.Add(ms(p.interval()))
	}

	result := Next{Send: true}
	result.addIfFuture(again, nextDue, now)
	return result
}

// addIfFuture adds an occurrence of the plan, marked as sent, if it is due in a later millisecond than now.
func (n *Next) addIfFuture(plan Plan, due, now time.Time) {
	plan.Sent = true
	if due.UnixMilli() > now.UnixMilli() {
		n.Plans = append(n.Plans, Occurrence{plan, due})
	}
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// nextCron returns the first time after the given one that the plan's cron expression matches in its time
// zone.
func (p *Plan) nextCron(after time.Time) (time.Time, error) {
	c, err := ParseCron(p.Cron)
	if err != nil {
		return time.Time{}, err
	}
	return c.Next(after.In(p.timeZone()))
}

// Encode returns the plan's stored form, which is JSON.
func (p *Plan) Encode() string {
	b, err := json.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("schedule: encode %+v: %v", p, err)) // encoding cannot fail, because a Plan has only basic types
	}
	return string(b)
}

// storedFormat accepts what [json.Unmarshal] accepts, but omits its separate pass that validates the whole input.
var storedFormat = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// Decode parses the output of Encode.
func Decode(text string) (Plan, error) {
	var p Plan
	if err := jsonv2.Unmarshal([]byte(text), &p, storedFormat); err != nil {
		return p, fmt.Errorf("cannot decode the schedule: %w", err)
	}
	return p, nil
}
