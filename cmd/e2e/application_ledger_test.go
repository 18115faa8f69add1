package e2e

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// An appLedger holds what the clients of the application test have observed. It is safe for concurrent use.
type appLedger struct {
	plan     *appPlan
	lateAcks atomic.Int64 // batches that STOMP workers have acknowledged on a later connection

	mu          sync.Mutex
	confirmed   []string            // paths of the confirmed jobs
	received    map[string][]string // names of the workers that received a path, once for each delivery
	deadLetters map[string]string   // cause by path
	answers     map[string]int      // number of answered requests by requester
	events      map[string]bool     // steps that the busy listeners have reached
	notes       map[string]int      // number of occurrences of each error or event
}

func newAppLedger(plan *appPlan) *appLedger {
	return &appLedger{
		plan:        plan,
		received:    map[string][]string{},
		deadLetters: map[string]string{},
		answers:     map[string]int{},
		events:      map[string]bool{},
		notes:       map[string]int{},
	}
}

func (l *appLedger) confirm(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.confirmed = append(l.confirmed, path)
}

// receive records a delivery. The length of the path determines the stage.
func (l *appLedger) receive(worker, path string) {
	if strings.HasSuffix(worker, appCopySuffix) {
		path += appCopySuffix
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.received[path] = append(l.received[path], worker)
}

func (l *appLedger) deadLetter(path, cause string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deadLetters[path] = cause
}

func (l *appLedger) answer(requester string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answers[requester]++
}

func (l *appLedger) answerCounts() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.answers)
}

func (l *appLedger) event(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events[name] = true
}

func (l *appLedger) hasEvent(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.events[name]
}

// appNumbers matches the numbers that distinguish otherwise equal errors, but not those in queue names.
var appNumbers = regexp.MustCompile(`([^.\d])\d[\d.]*`)

// note counts an error or an event of a worker, for the report of a failure.
func (l *appLedger) note(worker, text string) {
	text = appNumbers.ReplaceAllString(text, "${1}N")
	l.mu.Lock()
	defer l.mu.Unlock()
	l.notes[fmt.Sprintf("%s: %.250s", worker, text)]++
}

// progress returns the number of confirmed jobs, and the number of distinct records of any kind.
func (l *appLedger) progress() (confirmed, records int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.confirmed), len(l.confirmed) + len(l.received) + len(l.deadLetters)
}

// missing describes each result or dead letter of a confirmed job that has not arrived.
func (l *appLedger) missing() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var missing []string
	for _, job := range l.confirmed {
		for _, want := range l.plan.outcomes(1, job) {
			_, isDead := l.deadLetters[want.path]
			switch {
			case want.rejected && !isDead:
				missing = append(missing, fmt.Sprintf("dead letter %s: %s", want.path, l.traceLocked(want)))
			case !want.rejected && len(l.received[want.path]) == 0:
				missing = append(missing, fmt.Sprintf("result %s: %s", want.path, l.traceLocked(want)))
			}
		}
	}
	return missing
}

// unexpectedDeadLetters describes each dead letter that no worker rejects.
func (l *appLedger) unexpectedDeadLetters() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var unexpected []string
	for _, path := range slices.Sorted(maps.Keys(l.deadLetters)) {
		stage := 1 + strings.Count(path, ".")
		if !dividesJob(l.plan.stages[stage].rejectEvery, path) {
			unexpected = append(unexpected,
				fmt.Sprintf("%s became a dead letter after deliveries to %v: %s", path, l.received[path], l.deadLetters[path]))
		}
	}
	return unexpected
}

// traceLocked describes the last record on the way to an outcome.
func (l *appLedger) traceLocked(want appOutcome) string {
	segments := strings.Split(want.path, ".")
	for stage := want.stage; stage > 0; stage-- {
		path := strings.Join(segments[:stage], ".")
		workers := l.received[path]
		if cause, ok := l.deadLetters[path]; ok {
			return fmt.Sprintf("%s became a dead letter of stage %d after deliveries to %v: %s", path, stage, workers, cause)
		}
		if len(workers) > 0 {
			return fmt.Sprintf("stage %d was the last to receive it, as %s, in deliveries to %v", stage, path, workers)
		}
	}
	return "no stage received it"
}

// summary returns the totals on one line.
func (l *appLedger) summary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	deliveries := 0
	for _, workers := range l.received {
		deliveries += len(workers)
	}
	return fmt.Sprintf("%d confirmed jobs, %d messages in %d deliveries, %d dead letters, %d late acknowledgements",
		len(l.confirmed), len(l.received), deliveries, len(l.deadLetters), l.lateAcks.Load())
}

// describeNotes returns one line for each distinct note.
func (l *appLedger) describeNotes() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b strings.Builder
	for _, text := range slices.Sorted(maps.Keys(l.notes)) {
		fmt.Fprintf(&b, "%5d times %s\n", l.notes[text], text)
	}
	return b.String()
}
