package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/load"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
)

// CatchUpConfig configures the catch-up benchmark. The benchmark kills one follower, writes to the
// log, and restarts the follower while producers send at full speed.
type CatchUpConfig struct {
	Cluster cluster.Config
	Load    load.Config   // load settings; the benchmark overrides Addresses and Rate
	Bytes   int64         // bytes written to the log while the follower is down; default 1 GiB
	Measure time.Duration // duration of each baseline measurement; default 5 s
	Settle  time.Duration // timeout for filling the log, and for the catch-up; default 2 min

	// Consume runs the consumer during the measurements. Otherwise it runs only afterwards, to verify
	// that no message was lost.
	Consume bool

	Progress func(string)
}

const (
	catchUpBytesMin = 16 << 20 // with less lag, the follower would catch up before the first status poll
	fillBody        = 256 << 10
	fillQueue       = "/queue/bench.fill"
	fillSenders     = 16
	windowMax       = 4096
	fullRate        = 1e9 // messages per second; effectively unlimited
)

func (c CatchUpConfig) withDefaults() CatchUpConfig {
	c.Bytes = cmp.Or(c.Bytes, 1<<30)
	if c.Measure <= 0 {
		c.Measure = 5 * time.Second
	}
	if c.Settle <= 0 {
		c.Settle = 2 * time.Minute
	}
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	c.Load.Producers = cmp.Or(c.Load.Producers, 4)
	c.Load.Window = cmp.Or(c.Load.Window, 256)
	c.Load.Prefetch = cmp.Or(c.Load.Prefetch, 2000)
	c.Load.BodySize = cmp.Or(c.Load.BodySize, 1024)
	c.Load.Rate = fullRate
	c.Cluster.Direct = true
	c.Cluster.FullSync = true
	return c
}

// Validate returns an error if the configuration is invalid.
func (c CatchUpConfig) Validate() error {
	c = c.withDefaults()
	if c.Bytes < catchUpBytesMin || c.Bytes > 1<<40 {
		return fmt.Errorf("invalid catch-up size of %d bytes: must be between %d and %d", c.Bytes, int64(catchUpBytesMin), int64(1<<40))
	}
	if c.Load.Window < 1 || c.Load.Window > windowMax {
		return fmt.Errorf("invalid window %d: must be between 1 and %d", c.Load.Window, windowMax)
	}
	if c.Cluster.Nodes != 0 && c.Cluster.Nodes < 3 {
		return errors.New("the catch-up benchmark requires at least 3 nodes, so that a quorum remains while one follower is down")
	}
	return errors.Join(c.Cluster.Validate(), c.Load.Validate())
}

// CatchUpReport holds the results of [CatchUp]. Producer rates are in receipts per second.
type CatchUpReport struct {
	Follower string  `json:"follower"`
	Bytes    uint64  `json:"bytes"`            // log bytes that the follower received until it was in sync
	Behind   uint64  `json:"behind"`           // replication lag in bytes at the restart
	StartMS  float64 `json:"start_ms"`         // time from the restart until the follower connected
	Seconds  float64 `json:"duration_seconds"` // time from connecting until the follower was in sync
	Rate     float64 `json:"bytes_per_second"`
	Samples  int     `json:"progress_samples"` // number of status polls that showed catch-up progress

	Before float64 `json:"producers_before"` // producer rate before the follower was killed
	Away   float64 `json:"producers_away"`   // producer rate while the follower was down
	During float64 `json:"producers_during"` // producer rate during the catch-up
	After  float64 `json:"producers_after"`  // producer rate after the catch-up

	ToBefore float64 `json:"ratio_to_before"` // ratio of the producer rate during the catch-up to the initial rate
	ToAway   float64 `json:"ratio_to_away"`   // ratio of the producer rate during the catch-up to the rate with the follower down

	Sent        uint64   `json:"sent"`
	Receipted   uint64   `json:"receipted"`
	Lost        uint64   `json:"lost"`
	ChainsEqual bool     `json:"chains_equal"`
	Problems    []string `json:"problems,omitempty"`
}

// Err returns an error if a message was lost, a step failed, or the logs of the nodes differ.
func (r CatchUpReport) Err() error {
	switch {
	case r.Lost > 0:
		return fmt.Errorf("%d confirmed messages were lost", r.Lost)
	case len(r.Problems) > 0:
		return errors.New(strings.Join(r.Problems, "; "))
	case !r.ChainsEqual:
		return errors.New("the logs of the nodes differ")
	}
	return nil
}

// Text formats the report for a terminal.
func (r CatchUpReport) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s was %.0f MB behind and received %.0f MB in %.1f s (%.0f MB/s)\n",
		r.Follower, toMB(float64(r.Behind)), toMB(float64(r.Bytes)), r.Seconds, toMB(r.Rate))
	fmt.Fprintf(&b, "confirmed sends per second: %.0f before, %.0f with the follower down, %.0f during catch-up, %.0f after\n",
		r.Before, r.Away, r.During, r.After)
	fmt.Fprintf(&b, "send rate during catch-up: %.0f %% of the initial rate, %.0f %% of the rate with the follower down\n",
		100*r.ToBefore, 100*r.ToAway)
	fmt.Fprintf(&b, "sent %d, confirmed %d, lost %d\n", r.Sent, r.Receipted, r.Lost)
	return b.String()
}

func toMB(b float64) float64 { return b / 1e6 }

// CatchUp launches a cluster and measures how fast a follower catches up, and how much that slows
// down the producers.
func CatchUp(ctx context.Context, cfg CatchUpConfig) (CatchUpReport, error) {
	if err := cfg.Validate(); err != nil {
		return CatchUpReport{}, err
	}
	cfg = cfg.withDefaults()
	c, err := cluster.Launch(ctx, cfg.Cluster)
	if err != nil {
		return CatchUpReport{}, err
	}
	b := &catchUpBench{cfg: cfg, c: c}
	err = b.run(ctx)
	return b.r, errors.Join(err, c.Close())
}

type catchUpBench struct {
	cfg CatchUpConfig
	c   *cluster.Cluster
	l   *load.Load
	r   CatchUpReport
}

func (b *catchUpBench) run(ctx context.Context) error {
	var err error
	b.l, err = b.c.StartLoad(b.cfg.Load)
	if err != nil {
		return err
	}
	if !b.cfg.Consume {
		b.l.PauseConsumers(true)
	}
	for _, step := range []func(context.Context) error{b.measureBefore, b.buildBacklog, b.measureCatchUp, b.measureAfter} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// measureRate measures the producer rate for cfg.Measure.
func (b *catchUpBench) measureRate(ctx context.Context, what string) (float64, error) {
	m := b.newRateCheckpoint()
	if !sleep.For(ctx, b.cfg.Measure) {
		return 0, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	r, err := m.waitRate(ctx, b.receipts)
	if err != nil {
		return 0, err
	}
	b.cfg.Progress(fmt.Sprintf("send rate %s: %.0f messages/s", what, r))
	return r, nil
}

// rateCheckpoint is the starting point of a rate measurement.
type rateCheckpoint struct {
	at       time.Time
	receipts uint64
}

func (b *catchUpBench) newRateCheckpoint() rateCheckpoint {
	return rateCheckpoint{at: time.Now(), receipts: b.receipts()}
}

func (b *catchUpBench) receipts() uint64 { return b.l.Summary().Receipted }

// waitRate returns the receipts per second since the checkpoint. It extends the measurement until it
// includes a receipt, because one slow commit can outlast a short measurement. The rate is therefore
// never 0, and can be a divisor.
func (m rateCheckpoint) waitRate(ctx context.Context, receipts func() uint64) (float64, error) {
	for receipts() == m.receipts {
		if !sleep.For(ctx, time.Millisecond) {
			return 0, fmt.Errorf("no send was confirmed during the measurement: %w", ctx.Err())
		}
	}
	return float64(receipts()-m.receipts) / time.Since(m.at).Seconds(), nil
}

func (b *catchUpBench) measureBefore(ctx context.Context) (err error) {
	if !sleep.For(ctx, time.Second) { // warm up connections and caches
		return ctx.Err()
	}
	b.r.Before, err = b.measureRate(ctx, "with all nodes in sync")
	return err
}

// buildBacklog kills a follower, measures the producer rate without it, and grows the log.
func (b *catchUpBench) buildBacklog(ctx context.Context) (err error) {
	b.r.Follower, err = b.c.Inject(ctx, fault.Fault{Name: "kill-follower"})
	if err != nil {
		return err
	}
	b.r.Away, err = b.measureRate(ctx, "with "+b.r.Follower+" down")
	if err != nil {
		return err
	}
	b.l.SetRate(0)
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	b.cfg.Progress(fmt.Sprintf("waiting for the log to grow by %d bytes", b.cfg.Bytes))
	err = b.growLog(ctx)
	b.l.SetRate(fullRate)
	return err
}

// growLog sends cfg.Bytes of large messages to a queue without consumers.
func (b *catchUpBench) growLog(ctx context.Context) error {
	body := make([]byte, fillBody)
	var left atomic.Int64
	left.Store((b.cfg.Bytes + fillBody - 1) / fillBody)
	var senders sync.WaitGroup
	errs := make([]error, fillSenders)
	for i := range fillSenders {
		cl, err := client.New(client.Config{Addresses: b.c.StompAddresses(), ReceiptTimeout: b.cfg.Settle})
		if err != nil {
			return err
		}
		senders.Go(func() {
			defer cl.Close()
			for left.Add(-1) >= 0 && errs[i] == nil {
				_, errs[i] = cl.Send(ctx, fillQueue, "application/octet-stream", body, nil)
			}
		})
	}
	senders.Wait()
	return errors.Join(errs...)
}

// followerStatus returns the follower's status as reported by the leader, and the end position of
// the leader's log. The position is 0 if no leader has reported on the follower.
func followerStatus(statuses []cluster.NodeStatus, follower string) (f adminapi.Follower, end uint64) {
	for _, s := range statuses {
		if s.Err != nil || s.Status.Role != adminapi.RoleLeader {
			continue
		}
		for _, of := range s.Status.Followers {
			if of.Node == follower {
				return of, s.Status.Positions.Append
			}
		}
	}
	return f, 0
}

// waitFollowerStatus is like followerStatus, but repeats the poll until the leader answers. One status
// request can time out while the leader is under full load.
func waitFollowerStatus(
	ctx context.Context, poll func(context.Context) []cluster.NodeStatus, follower string,
) (f adminapi.Follower, end uint64, err error) {
	for {
		f, end = followerStatus(poll(ctx), follower)
		if end > 0 {
			return f, end, nil
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return f, 0, fmt.Errorf("no leader has reported the position of %s: %w", follower, ctx.Err())
		}
	}
}

func (b *catchUpBench) measureCatchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	// The leader retains the last position of a disconnected follower.
	lost, end, err := waitFollowerStatus(ctx, b.c.Poll, b.r.Follower)
	if err != nil {
		return err
	}
	from := lost.Flushed
	b.r.Behind = end - min(from, end)
	m := b.newRateCheckpoint() // start time to use if the catch-up ends before the first poll
	if err := b.c.Start(b.r.Follower); err != nil {
		return err
	}
	seen := false
	for {
		f, end := followerStatus(b.c.Poll(ctx), b.r.Follower)
		// Also check the position, because the reported state may be stale.
		caughtUp := f.State == adminapi.StateInSync && f.Flushed >= from+b.r.Behind
		switch {
		case caughtUp:
			b.r.Seconds = time.Since(m.at).Seconds()
			b.r.During, err = m.waitRate(ctx, b.receipts)
			if err != nil {
				return err
			}
			b.r.Bytes = f.Flushed - from
			b.r.Rate = float64(b.r.Bytes) / b.r.Seconds
			b.r.ToBefore = b.r.During / b.r.Before
			b.r.ToAway = b.r.During / b.r.Away
			b.cfg.Progress(fmt.Sprintf("caught up at %.0f MB/s; send rate during catch-up: %.0f messages/s",
				toMB(b.r.Rate), b.r.During))
			return nil
		case f.CatchUp != nil && !seen:
			seen = true
			b.r.StartMS = textfmt.Millis(time.Since(m.at))
			m = b.newRateCheckpoint()
			from = f.CatchUp.From
			b.r.Behind = end - from
		case f.CatchUp != nil:
			b.r.Samples++
			if b.r.Samples%20 == 0 {
				b.cfg.Progress(fmt.Sprintf("%.0f MB behind; copying %.0f MB/s while the log grows by %.0f MB/s",
					toMB(float64(f.CatchUp.To-f.CatchUp.Done)), toMB(f.CatchUp.Rate), toMB(f.CatchUp.Growth)))
			}
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%s did not catch up in time (state: %s)", b.r.Follower, f.State)
		}
	}
}

func (b *catchUpBench) measureAfter(ctx context.Context) (err error) {
	b.r.After, err = b.measureRate(ctx, "with all nodes in sync again")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	b.cfg.Progress("consuming all messages to verify that none was lost")
	if err := b.l.Drain(ctx); err != nil {
		b.r.Problems = append(b.r.Problems, err.Error())
	}
	s := b.l.Summary()
	b.r.Sent = s.Sent
	b.r.Receipted = s.Receipted
	b.r.Lost = s.Outstanding
	err = b.c.WaitLogsEqual(ctx)
	b.r.ChainsEqual = err == nil
	if !b.r.ChainsEqual {
		b.r.Problems = append(b.r.Problems, err.Error())
	}
	return nil
}
