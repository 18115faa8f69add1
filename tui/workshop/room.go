package workshop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"baton/demo/control"
	"baton/demo/lesson/runner"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/local"
)

// Cluster is the demo cluster of one seat.
type Cluster struct {
	Source   *data.Source
	Course   *runner.Course
	CLI      data.CLI
	BasePort int
	// Start starts the nodes and the load generator. An error appears on the trainer's screen.
	Start func() error
	// Close stops the cluster and releases its resources.
	Close func() error
}

// Room assigns seats to SSH logins and owns their clusters. It is safe for concurrent use.
type Room struct {
	open   func(ctx context.Context, seat int) (*Cluster, error)
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu    sync.Mutex // mu guards the fields of all seats
	seats []*seat
}

// seat is the state of one seat. The cluster and hub fields do not change once they are set.
type seat struct {
	Seat
	cluster *Cluster
	hub     *tui.Hub
}

// NewRoom returns a room with n free seats, numbered from 1. The open function creates a seat's
// cluster at the first login. It is never called concurrently, and [Room.Close] cancels its
// context.
func NewRoom(n int, open func(ctx context.Context, seat int) (*Cluster, error)) *Room {
	r := &Room{open: open}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	for i := range n {
		r.seats = append(r.seats, &seat{Seat: Seat{Number: i + 1}})
	}
	return r
}

// Join assigns a seat to an SSH user and returns the console configuration. A returning user gets
// the same seat again, unless that seat still has an open console. The caller must call the
// returned function when the console closes.
func (r *Room) Join(_ context.Context, login string) (cfg tui.Config, leave func(), err error) {
	login = cmp.Or(login, "guest")
	r.mu.Lock()
	defer r.mu.Unlock()
	var s *seat
	for _, c := range r.seats {
		if c.Login == login && c.Consoles == 0 {
			s = c
			break
		}
		if c.Login == "" && s == nil {
			s = c
		}
	}
	if s == nil {
		return tui.Config{}, nil, fmt.Errorf("all %d seats are taken; ask the trainer to increase --seats", len(r.seats))
	}
	if s.cluster == nil {
		if err := r.startClusterLocked(s); err != nil {
			return tui.Config{}, nil, fmt.Errorf("cannot create your cluster: %w", err)
		}
	}
	s.Login = login
	s.Consoles++
	c := s.cluster
	cfg = tui.Config{Source: s.hub.Console(), Cluster: fmt.Sprintf("seat %d", s.Number), Launched: true, KeepRunning: true, CLI: c.CLI, Queues: c.Source, Lesson: c.Course}
	return cfg, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		s.Consoles--
	}, nil
}

func (r *Room) startClusterLocked(s *seat) error {
	c, err := r.open(r.ctx, s.Number)
	if err != nil {
		return err
	}
	s.cluster, s.hub, s.BasePort = c, tui.NewHub(c.Source), c.BasePort
	r.wg.Go(func() { _ = s.hub.Run(r.ctx, func(*data.Snapshot) {}) })
	r.wg.Go(func() {
		if err := c.Start(); err != nil && r.ctx.Err() == nil {
			r.mu.Lock()
			s.StartError = err.Error()
			r.mu.Unlock()
		}
	})
	return nil
}

// Seats returns the current state of all seats, ordered by number.
func (r *Room) Seats() []Seat {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []Seat
	for _, s := range r.seats {
		state := s.Seat
		if s.cluster != nil {
			state.Snapshot = s.hub.Last()
		}
		out = append(out, state)
	}
	return out
}

// forEachCluster calls f concurrently for every seat that has a cluster. It returns those seats and
// the result for each.
func (r *Room) forEachCluster(f func(*Cluster) error) ([]*seat, []error) {
	r.mu.Lock()
	var taken []*seat
	for _, s := range r.seats {
		if s.cluster != nil {
			taken = append(taken, s)
		}
	}
	r.mu.Unlock()
	errs := make([]error, len(taken))
	var wg sync.WaitGroup
	for i, s := range taken {
		wg.Go(func() { errs[i] = f(s.cluster) })
	}
	wg.Wait()
	return taken, errs
}

// InjectFault injects the same fault into every cluster concurrently and returns a one-line
// summary.
func (r *Room) InjectFault(ctx context.Context, verb, target string) string {
	taken, errs := r.forEachCluster(func(c *Cluster) error {
		_, err := local.Controller{Source: c.Source}.Do(ctx, control.Request{Verb: verb, Target: target})
		return err
	})
	var failures []string
	for i, err := range errs {
		if err != nil {
			failures = append(failures, fmt.Sprintf("; seat %d: %v", taken[i].Number, err))
		}
	}
	return fmt.Sprintf("%s %s: applied to %d of %d seats", verb, target, len(taken)-len(failures), len(taken)) + strings.Join(failures, "")
}

// Close stops all clusters concurrently and waits for them.
func (r *Room) Close() error {
	r.cancel()
	_, errs := r.forEachCluster(func(c *Cluster) error { return c.Close() })
	r.wg.Wait()
	return errors.Join(errs...)
}
