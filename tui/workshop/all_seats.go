package workshop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/control"
	"baton/node/pkg/textfmt"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/local"
	"baton/tui/page"
)

// InjectFault injects the same fault into every cluster concurrently. It returns a one-line summary,
// which is an error if any cluster refused the fault.
func (r *Room) InjectFault(ctx context.Context, fault control.Request) (string, error) {
	name := faultName(fault)
	return r.applyToAll(name, tui.Notice{Text: "the trainer injected a fault: " + name}, func(c *Cluster) error {
		_, err := local.Controller{Source: c.Source}.Do(ctx, fault)
		return err
	})
}

// StartLesson starts a lesson on every cluster concurrently, and shows it on the participants'
// consoles. The result is as for [Room.InjectFault].
func (r *Room) StartLesson(ctx context.Context, name string) (string, error) {
	assigned := assignment{lesson: name, at: time.Now()}
	notice := tui.Notice{
		Text: "the trainer started the lesson " + name,
		Link: page.Link{Screen: page.LessonScreen, Item: name},
	}
	return r.applyToAll("lesson "+name, notice, func(c *Cluster) error {
		if err := c.Lessons.Start(ctx, name); err != nil {
			return err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.assigned = assigned
		return nil
	})
}

// An assignment is the last lesson that the trainer has started for everyone. The zero value stands for any lesson.
type assignment struct {
	lesson string
	at     time.Time
}

// isCompletedBy reports whether a run of the assigned lesson began after the assignment, and has passed.
func (a assignment) isCompletedBy(run data.Lesson) bool {
	isAssigned := run.Name != "" && (a.lesson == "" || run.Name == a.lesson)
	return isAssigned && !run.Begun.Before(a.at) && run.Passed()
}

func (r *Room) currentAssignment() assignment {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.assigned
}

func faultName(fault control.Request) string {
	return strings.TrimSpace(fault.Action + " " + fault.Target)
}

// applyToAll calls apply concurrently for every cluster, and shows the notice on each seat where it
// succeeds. It returns a summary, which is an error if any call failed. The error states each cause once.
func (r *Room) applyToAll(action string, notice tui.Notice, apply func(*Cluster) error) (string, error) {
	all := r.occupants()
	var causes []string
	seatsOf := map[string][]string{} // by cause
	applied := 0
	errs := forEach(all, func(o *occupant) error { return apply(o.cluster) })
	for i, err := range errs {
		if err == nil {
			applied++
			r.notify(all[i], notice)
			continue
		}
		cause := err.Error()
		if seatsOf[cause] == nil {
			causes = append(causes, cause)
		}
		seatsOf[cause] = append(seatsOf[cause], strconv.Itoa(all[i].seat.Number))
	}
	parts := []string{fmt.Sprintf("%s: applied to %d of %s", action, applied, textfmt.Count(len(all), "seat"))}
	if causes == nil {
		return parts[0], nil
	}
	for _, cause := range causes {
		noun := "seat "
		if len(seatsOf[cause]) > 1 {
			noun = "seats "
		}
		parts = append(parts, noun+strings.Join(seatsOf[cause], ", ")+": "+cause)
	}
	return "", errors.New(strings.Join(parts, "; "))
}

// outcome holds the facts in which equivalent forecasts agree. It has no node names or durations.
type outcome struct {
	skipped     string // reason why the cluster refuses the fault
	health      data.Health
	onLeader    bool // the fault targets the leader
	remaining   int  // number of voters after the fault
	unavailable bool // the cluster needs an operator after the fault
	warnings    int  // number of sentences in the forecast
}

// seatForecast is the predicted effect of a fault on one cluster.
type seatForecast struct {
	outcome outcome
	text    string
}

// forecastSeat predicts the effect of a fault on one cluster with a dry run. If the cluster refuses the fault,
// the forecast gives the reason.
func forecastSeat(ctx context.Context, c *Cluster, fault control.Request) seatForecast {
	fault.DryRun = true
	response, err := local.Controller{Source: c.Source}.Do(ctx, fault)
	switch {
	case err != nil:
		return seatForecast{outcome: outcome{skipped: err.Error()}, text: "Skipped: " + err.Error()}
	case len(response.Forecast) == 0:
		return seatForecast{text: "No effect on availability is expected."}
	}
	s := c.Source.Snapshot()
	o := outcome{health: s.Health, warnings: len(response.Forecast)}
	if s.NodeByID(response.Target) != nil {
		f := s.Forecast(response.Action, response.Target)
		o.onLeader = response.Target == s.Leader
		o.remaining = f.Remaining
		o.unavailable = f.Unavailable
	}
	return seatForecast{outcome: o, text: strings.Join(response.Forecast, " ")}
}

// Forecast predicts the effect of a fault on every cluster. It returns one paragraph per group of
// seats with the same outcome, smallest group first. It changes nothing and performs no I/O.
func (r *Room) Forecast(ctx context.Context, fault control.Request) []string {
	type group struct {
		seatForecast
		seats []string
	}

	// Group the seats by their outcome.
	all := r.occupants()
	var groups []group
	forecasts := forEach(all, func(o *occupant) seatForecast { return forecastSeat(ctx, o.cluster, fault) })
	for i, f := range forecasts {
		index := slices.IndexFunc(groups, func(g group) bool { return g.outcome == f.outcome })
		if index < 0 {
			index = len(groups)
			groups = append(groups, group{seatForecast: f})
		}
		groups[index].seats = append(groups[index].seats, strconv.Itoa(all[i].seat.Number))
	}
	slices.SortStableFunc(groups, func(a, b group) int { return len(a.seats) - len(b.seats) })

	// Describe each group with the forecast of its first seat.
	var out []string
	for _, g := range groups {
		label := "Seat " + g.seats[0]
		if len(g.seats) > 1 {
			label += " (and similarly " + strings.Join(g.seats[1:], ", ") + ")"
		}
		out = append(out, label+": "+g.text)
	}
	return out
}
