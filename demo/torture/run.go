package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"baton/demo/cluster"
	"baton/demo/history"
	"baton/node/admin/adminapi"
	"baton/node/sleep"
)

// Config of a run.
type Config struct {
	Cluster cluster.Config  // DataDir is required; it gets the nodes' configuration file, too
	For     time.Duration   // no round begins after that; default 1 m
	Round   time.Duration   // how long clients send in one; default 30 s
	Seed    uint64          // of the first round; each further one has the next
	Rate    float64         // messages per second; default 100
	Faults  []cluster.Fault // of each round, in place of random ones; nil for these

	NoStorageFaults bool // omit storage faults from random plans

	Progress func(string) // a line for each thing that happens; may be nil
	Logger   *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.For <= 0 {
		c.For = time.Minute
	}
	if c.Round <= 0 {
		c.Round = 30 * time.Second
	}
	if c.Rate <= 0 {
		c.Rate = 100
	}
	c.Cluster.Nodes = cmp.Or(c.Cluster.Nodes, 3)
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate reports what makes a run impossible, before anything is started.
func (c Config) Validate() error {
	for _, f := range c.Faults {
		if err := c.Cluster.CheckFault(f); err != nil {
			return err
		}
	}
	return c.Cluster.Validate()
}

// Report is what a run did.
type Report struct {
	Seed       uint64              `json:"seed"`
	Rounds     int                 `json:"rounds"`
	ElapsedMS  int64               `json:"elapsed_ms"`
	Faults     map[string]int      `json:"faults"`
	Skipped    map[string]int      `json:"skipped,omitempty"` // faults that would have exceeded the fault model
	Repairs    int                 `json:"repairs"`           // recoveries of a node from storage faults or a wipe
	Counts     history.Counts      `json:"counts"`
	OutageMS   int64               `json:"outage_ms"` // the longest time without a receipt for any producer
	Refusals   map[string]int      `json:"refusals"`  // what the broker answered with an ERROR, by its text
	Problems   []string            `json:"problems,omitempty"`
	Violations []history.Violation `json:"violations,omitempty"`
	Again      string              `json:"again,omitempty"` // flags that do the round again which failed
}

// ErrFailed says that a promise was broken.
var ErrFailed = errors.New("torture: a promise was broken")

// Err is nil if all went well.
func (r Report) Err() error {
	if len(r.Problems)+len(r.Violations) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d violations, %d problems", ErrFailed, len(r.Violations), len(r.Problems))
}

// Run runs rounds until the time is over, ctx ends or one fails. The error says
// that the cluster could not be started; whether it kept its promises is
// Report.Err.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.Validate(); err != nil {
		return Report{}, err
	}
	if cfg.Cluster.DataDir == "" {
		return Report{}, errors.New("torture: no data directory")
	}
	cfg = cfg.withDefaults()
	r := Report{Seed: cfg.Seed, Faults: map[string]int{}, Skipped: map[string]int{}, Refusals: map[string]int{}}
	if err := os.MkdirAll(cfg.Cluster.DataDir, 0o700); err != nil {
		return r, fmt.Errorf("create data directory: %w", err)
	}
	file := filepath.Join(cfg.Cluster.DataDir, "nodes.yaml")
	if err := os.WriteFile(file, []byte(policies), 0o600); err != nil {
		return r, fmt.Errorf("write configuration: %w", err)
	}
	// Small segments, of which few are kept, so that logs are shortened, compacted
	// and replaced by snapshots within minutes. But no id may be forgotten while its
	// message can still be sent again. Clients stay with a paused leader, to hear what it says then.
	// A leader abandons a snapshot that pins more than --retain-bytes, so that bound
	// must hold several of the largest messages.
	// Frequent scrubbing finds a flipped bit within the round.
	cfg.Cluster.NodeArgs = append([]string{"--config", file, "--segment-size", "1048576", "--retain-bytes", "67108864",
		"--scrub-rate", "67108864", "--scrub-pause", "5s",
		"--dedup-window", (2 * mendTimeout).String(), "--dedup-bytes", "1073741824", "--watchdog=false"}, cfg.Cluster.NodeArgs...)
	cfg.Progress("starting the cluster")
	c, err := cluster.Launch(ctx, cfg.Cluster)
	if err != nil {
		return r, err
	}
	began := time.Now()
	for r.Rounds == 0 || time.Since(began) < cfg.For && ctx.Err() == nil && r.Err() == nil {
		one := round{cfg: cfg, c: c, number: r.Rounds + 1, seed: cfg.Seed + uint64(r.Rounds), report: &r, budget: newBudget(cfg.Cluster.Nodes)}
		one.run(ctx)
		r.Rounds++
	}
	r.ElapsedMS = time.Since(began).Milliseconds()
	if err := c.Close(); err != nil {
		return r, fmt.Errorf("stop the cluster: %w", err)
	}
	return r, nil
}

// round is one round of a run.
type round struct {
	cfg    Config
	c      *cluster.Cluster
	number int
	seed   uint64
	report *Report
	budget *budget
	w      *workers
	began  time.Time
}

const (
	mendTimeout  = time.Minute // from the end of the faults to a healthy cluster
	drainTimeout = time.Minute // without a delivery, while something is missing
	quietTime    = time.Second // nothing comes for so long when all is drained
	faultTimeout = 15 * time.Second
)

func (r *round) run(ctx context.Context) {
	rng := rand.New(rand.NewPCG(r.seed, 0))
	plan := r.cfg.Faults
	if plan == nil {
		plan = Plan(rng, r.cfg.Round, r.cfg.Cluster.Nodes, !r.cfg.NoStorageFaults)
	}
	r.c.SeedStorageFaults(r.seed)
	r.began = time.Now()
	r.say("round %d, seed %d", r.number, r.seed)
	r.w = &workers{rec: newRecorder(r.number), addresses: r.c.StompAddresses(), rng: rng, refusals: map[string]int{}}
	load, stopLoad := context.WithTimeout(ctx, r.cfg.Round)
	defer stopLoad()
	// Once a round has begun it is judged, however the run ends.
	hard, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.cfg.Round+2*mendTimeout)
	defer cancel()
	r.w.start(load, hard, r.cfg.Rate)
	r.play(load, plan)
	<-load.Done()
	r.mend(hard)
	r.w.load.Wait()
	r.drain()
	r.reportExits()
	r.judge(plan)
	if err := r.w.unsubscribe(hard); err != nil && r.report.Err() == nil {
		r.problem("remove the durable subscriptions: %v", err)
	}
	if r.report.Err() == nil {
		r.removeLeftovers()
	}
}

func (r *round) say(format string, args ...any) {
	r.cfg.Progress(fmt.Sprintf("%6.1fs  ", time.Since(r.began).Seconds()) + fmt.Sprintf(format, args...))
}

func (r *round) problem(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	r.say("%s", text)
	r.report.Problems = append(r.report.Problems, text)
}

// drain takes everything out of the queues.
func (r *round) drain() {
	ctx, cancel := context.WithCancel(context.Background())
	defer r.w.drain.Wait()
	defer cancel()
	r.w.finish(ctx)
	began := time.Now()
	for sleep.For(ctx, 100*time.Millisecond) {
		quiet := min(r.w.rec.quiet(), time.Since(began))
		missing, left := r.w.rec.missing(), r.left(ctx)
		switch {
		case quiet > quietTime && missing == 0 && left == "":
			return
		case quiet > drainTimeout:
			left = cmp.Or(left, "; the queues are empty")
			r.problem("not drained: %d messages are missing%s", missing, left)
			return
		}
	}
}

// left says what is in the queues.
func (r *round) left(ctx context.Context) string {
	leader, err := r.c.Leader(ctx)
	if err != nil {
		return "; nobody leads"
	}
	queues, err := (&adminapi.Client{Address: r.c.AdminAddresses()[leader]}).Queues(ctx)
	if err != nil {
		return "; " + err.Error()
	}
	text := ""
	for _, q := range queues {
		if q.Depth > 0 {
			text += fmt.Sprintf("; %s holds %d, %d of them given to its %d consumers", q.Label(), q.Depth, q.Pending, q.Consumers)
		}
	}
	return text
}

func (r *round) judge(plan []cluster.Fault) {
	ctx, cancel := context.WithTimeout(context.Background(), mendTimeout)
	defer cancel()
	if err := r.c.WaitEqual(ctx); err != nil {
		r.problem("%v", err)
	}
	counts, violations := r.w.rec.h.Judge()
	r.report.Counts.Add(counts)
	for text, n := range r.w.refusals {
		r.report.Refusals[text] += n
	}
	r.report.Violations = violations
	outage := r.w.rec.h.Outage().Milliseconds()
	r.report.OutageMS = max(r.report.OutageMS, outage)
	r.say("%d messages, %d violations, no receipt for %d ms at the longest", counts.Messages, len(violations), outage)
	if r.report.Err() != nil {
		faults := "none"
		if len(plan) > 0 {
			faults = cluster.FormatFaults(plan)
		}
		r.report.Again = fmt.Sprintf("--seed %d --round %v --rate %v --fault %s", r.seed, r.cfg.Round, r.cfg.Rate, faults)
	}
}
