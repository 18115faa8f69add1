package consolecmd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"baton/demo/cluster"
	"baton/demo/lesson"
	"baton/demo/load"
	"baton/tui"
	"baton/tui/control"
	"baton/tui/data"
	"baton/tui/workshop"
)

const (
	// seatSilence is how long a leader may say nothing: others compile meanwhile.
	seatSilence = 3 * time.Second
	// seatPatience bounds the start of ZooKeeper's servers and nodes.
	seatPatience = 2 * time.Minute
)

// room is all seats of a workshop.
type room struct {
	flags  *workshopFlags
	zk     string
	ctx    context.Context // its lifecycle
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu    sync.Mutex // guards the rest, and the seats' fields
	seats []*seat
}

// seat is one cluster and who uses it. What is set by sit stays.
type seat struct {
	number   int
	who      string // "" while nobody came
	consoles int
	problem  string

	cluster *cluster.Cluster
	source  *data.Source
	hub     *tui.Hub
	course  *lesson.Course
	stop    func()
}

func newRoom(f *workshopFlags, zk string) *room {
	r := &room{flags: f, zk: zk}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	for i := range f.seats {
		r.seats = append(r.seats, &seat{number: i + 1})
	}
	return r
}

func (f *workshopFlags) load() load.Config {
	return load.Config{Rate: f.rate, Producers: 2, Consumers: 2, Queues: []string{"orders", "payments"}}
}

// enter gives a login its seat: the one that it left, else a free one.
func (r *room) enter(_ context.Context, who string) (tui.Config, func(), error) {
	if who == "" {
		who = "guest"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var s *seat
	for _, c := range r.seats {
		if c.who == who && c.consoles == 0 {
			s = c
			break
		}
		if c.who == "" && s == nil {
			s = c
		}
	}
	if s == nil {
		return tui.Config{}, nil, fmt.Errorf("all %d seats are taken: ask the trainer for one more (--seats)", len(r.seats))
	}
	if s.cluster == nil {
		if err := r.sit(s); err != nil {
			return tui.Config{}, nil, fmt.Errorf("there is no cluster for you: %w", err)
		}
	}
	s.who = who
	s.consoles++
	cfg := tui.Config{Source: s.hub.Console(), Cluster: fmt.Sprintf("seat %d", s.number), Launched: true, Stays: true, CLI: cliOf(s.cluster), Queues: s.source, Lesson: s.course}
	return cfg, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		s.consoles--
	}, nil
}

// sit starts the cluster of a seat. The caller holds the lock, so that no two
// look for ports at the same time.
func (r *room) sit(s *seat) error {
	cfg := r.flags.seatConfig(s.number, r.zk)
	c, err := cluster.Open(cfg)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.ctx)
	logger := slog.New(slog.DiscardHandler)
	course := lesson.NewCourse(ctx, lesson.CourseConfig{Running: c, Cluster: cfg, Load: r.flags.load()})
	src, stopTree, err := localSource(ctx, c, &localCluster{c: c, begun: time.Now(), cli: cliOf(c)}, course.View, logger)
	if err != nil {
		cancel()
		return errors.Join(err, c.Close())
	}
	s.cluster, s.source, s.course, s.hub = c, src, course, tui.NewHub(src)
	stopControl := serveControl(c, src, logger)
	s.stop = func() {
		stopControl()
		cancel()
		stopTree()
	}
	r.wg.Go(func() { _ = s.hub.Run(ctx, func(*data.Snapshot) {}) }) // ends with ctx
	r.wg.Go(func() {
		if err := s.launch(ctx, c, r.flags); err != nil && ctx.Err() == nil {
			r.mu.Lock()
			s.problem = err.Error()
			r.mu.Unlock()
		}
	})
	return nil
}

// list is the seats as the trainer sees them.
func (r *room) list() []workshop.Seat {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []workshop.Seat
	for _, s := range r.seats {
		w := workshop.Seat{Number: s.number, Who: s.who, Consoles: s.consoles, Problem: s.problem}
		if s.cluster != nil {
			w.BasePort, w.Snap = s.cluster.BasePort(), s.hub.Last()
		}
		out = append(out, w)
	}
	return out
}

// send does a verb to every cluster at the same time.
func (r *room) send(ctx context.Context, verb, target string) string {
	r.mu.Lock()
	var taken []*seat
	for _, s := range r.seats {
		if s.cluster != nil {
			taken = append(taken, s)
		}
	}
	r.mu.Unlock()
	errs := make([]error, len(taken))
	var all sync.WaitGroup
	for i, s := range taken {
		all.Go(func() { _, errs[i] = control.Do(ctx, s.source, control.Request{Verb: verb, Target: target}) })
	}
	all.Wait()
	done, why := 0, []string{}
	for i, err := range errs {
		if err == nil {
			done++
		} else {
			why = append(why, fmt.Sprintf("seat %d: %v", taken[i].number, err))
		}
	}
	text := fmt.Sprintf("%s %s: done at %d of %d seats", verb, target, done, len(taken))
	if len(why) > 0 {
		text += "; " + strings.Join(why, "; ")
	}
	return text
}

// close stops every cluster, all at the same time.
func (r *room) close() error {
	r.cancel()
	r.mu.Lock()
	seats := r.seats
	r.mu.Unlock()
	errs := make([]error, len(seats))
	var all sync.WaitGroup
	for i, s := range seats {
		if s.cluster != nil {
			all.Go(func() {
				s.stop()
				errs[i] = s.cluster.Close()
			})
		}
	}
	all.Wait()
	r.wg.Wait()
	return errors.Join(errs...)
}
