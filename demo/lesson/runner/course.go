package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"baton/demo/cluster"
	"baton/demo/lesson"
	"baton/demo/load"
)

// CourseConfig of a Course. Cluster is what the nodes run with.
type CourseConfig struct {
	Running *cluster.Cluster
	Cluster cluster.Config
	Load    load.Config
	Passed  []string          // names of lessons that were passed earlier
	OnPass  func(name string) // hears of each that is passed; may be nil
}

// Course is the lessons of one running cluster: one at a time, any of them
// again. It is safe for concurrent use. It has a thread per lesson under way;
// all end with its context.
type Course struct {
	cfg CourseConfig
	ctx context.Context // its lifecycle

	mu struct {
		sync.Mutex
		now      *class // nil before the first
		earlier  []*class
		passed   []string
		starting bool
		names    map[string]string // of voters
	}
}

// class is one lesson that was started, with what its audience said.
type class struct {
	*lesson.Session
	stop  context.CancelFunc
	polls []poll // by step
}

// NewCourse returns the course of a cluster, with no lesson under way.
func NewCourse(ctx context.Context, cfg CourseConfig) *Course {
	c := &Course{cfg: cfg, ctx: ctx}
	c.mu.passed = slices.Clone(cfg.Passed)
	c.mu.names = map[string]string{}
	return c
}

// book is the table of contents. The caller holds the lock.
func (c *Course) book() []lesson.Entry {
	var out []lesson.Entry
	for _, l := range lesson.Book() {
		out = append(out, lesson.Entry{Name: l.Name, Title: l.Title, About: l.About, Passed: slices.Contains(c.mu.passed, l.Name), Why: unfit(l, c.cfg.Cluster)})
	}
	return out
}

// unfit says why a lesson cannot be taken on a cluster as it was started, "" if
// it can.
func unfit(l lesson.Lesson, c cluster.Config) string {
	const usual = "quorum_disk"
	switch sync := cmp.Or(l.Sync, usual); {
	case sync != cmp.Or(c.Sync, usual):
		return "it needs nodes with sync " + sync + ": baton demo --lesson " + l.Name
	case c.Nodes != 0 && c.Nodes != 3:
		return "it needs three nodes: baton demo --lesson " + l.Name
	case l.OwnZooKeeper && len(c.ZooKeeper) > 0:
		return "it stops ZooKeeper, and this one is not the demo's own"
	case l.Policies != "" && l.Policies != c.Policies:
		return "its queue has no limit here: baton demo --lesson " + l.Name
	}
	return ""
}

// Begin takes a lesson on a cluster that nothing was done to yet.
func (c *Course) Begin(l lesson.Lesson) {
	ctx, cancel := context.WithCancel(c.ctx)
	n := &class{Session: lesson.NewSession(l, NewLive(c.cfg.Running), false), stop: cancel}
	n.polls = make([]poll, len(n.View().Steps))
	c.mu.Lock()
	if c.mu.now != nil {
		c.mu.now.stop()
		c.mu.earlier = append(c.mu.earlier, c.mu.now)
	}
	c.mu.now = n
	c.mu.Unlock()
	go func() { // ends with the lesson, or with ctx
		defer cancel()
		n.Run(ctx)
		if v := n.View(); n.Err() == nil && v.Step == len(v.Steps) {
			c.pass(l.Name)
		}
		if ld := c.cfg.Running.Load(); ld != nil && ctx.Err() == nil {
			ld.Reset() // the last step stopped the producers
		}
	}()
}

func (c *Course) pass(name string) {
	c.mu.Lock()
	if !slices.Contains(c.mu.passed, name) {
		c.mu.passed = append(c.mu.passed, name)
	}
	c.mu.Unlock()
	if c.cfg.OnPass != nil {
		c.cfg.OnPass(name)
	}
}

// Start puts the cluster in order and takes a lesson on it, in place of the one
// under way. It may block until ctx ends.
func (c *Course) Start(ctx context.Context, name string) error {
	l, err := lesson.Find(name)
	if err != nil {
		return err
	}
	if why := unfit(l, c.cfg.Cluster); why != "" {
		return fmt.Errorf("%s: %s", l.Title, why)
	}
	c.mu.Lock()
	busy := c.mu.starting
	c.mu.starting = true
	if n := c.mu.now; n != nil && !busy {
		n.stop() // it must not judge what is put in order now
	}
	c.mu.Unlock()
	if busy {
		return errors.New("a lesson is being started")
	}
	defer func() {
		c.mu.Lock()
		c.mu.starting = false
		c.mu.Unlock()
	}()
	of, ld := c.cfg.Cluster, c.cfg.Load
	Prepare(l, &of, &ld)
	if err := NewLive(c.cfg.Running).tidy(ctx, ld); err != nil {
		return fmt.Errorf("put the cluster in order for the lesson: %w", err)
	}
	c.Begin(l)
	return nil
}

func (c *Course) current() *class {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.now
}

// Guess notes a prediction for the step under way, as Session.Guess.
func (c *Course) Guess(choice int) {
	if n := c.current(); n != nil {
		n.Guess(choice)
	}
}

// Act does what the step under way asks for, as Session.Act.
func (c *Course) Act(ctx context.Context) error {
	if n := c.current(); n != nil {
		return n.Act(ctx)
	}
	return lesson.ErrNotNow
}

// Next goes on to the next step, as Session.Next.
func (c *Course) Next() {
	if n := c.current(); n != nil {
		n.Next()
	}
}

// View is the lesson under way, with the table of contents; its Name is "" while
// there is none. It shares nothing with the course.
func (c *Course) View() *lesson.View {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &lesson.View{}
	if c.mu.now != nil {
		v = c.mu.now.seen()
	}
	v.Book, v.Scores = c.book(), c.scores()
	for _, e := range c.mu.earlier {
		v.Earlier = append(v.Earlier, *e.seen())
	}
	return v
}
