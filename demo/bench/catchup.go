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
	For     time.Duration // duration of each baseline measurement; default 5 s
	Settle  time.Duration // timeout for filling the log, and for the catch-up; default 2 min

	// Consume runs the consumer during the measurements. Otherwise it runs only afterwards, to verify
	// that no message was lost.
	Consume bool

	Progress func(string)
}

const (
	catchUpBytesMin = 16 << 20 // with less lag, the follower would catch up before the first status poll
	catchUpBytesMax = 1 << 40
	fillBody        = 256 << 10
	fillQueue       = "/queue/bench.fill"
	fillSenders     = 16
	windowMax       = 4096
	fullRate        = 1e9 // messages per second; effectively unlimited
)

// withDefaults fills in the unset fields. It also forces an unlimited rate, direct links and real syncs.
func (c CatchUpConfig) withDefaults() CatchUpConfig {
	c.Bytes = cmp.Or(c.Bytes, 1<<30)
	c.For = cmp.Or(c.For, 5*time.Second)
	c.Settle = cmp.Or(c.Settle, 2*time.Minute)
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
	if c.Bytes < catchUpBytesMin || c.Bytes > catchUpBytesMax {
		return fmt.Errorf("invalid catch-up size of %d bytes: must be between %d and %d",
			c.Bytes, int64(catchUpBytesMin), int64(catchUpBytesMax))
	}
	if c.Load.Window < 1 || c.Load.Window > windowMax {
		return fmt.Errorf("invalid window %d: must be between 1 and %d", c.Load.Window, windowMax)
	}
	if c.For < 0 {
		return fmt.Errorf("invalid duration %v: must be positive", c.For)
	}
	if c.Settle < 0 {
		return fmt.Errorf("invalid timeout %v: must be positive", c.Settle)
	}
	usesDefaultSize := c.Cluster.Nodes == 0
	if !usesDefaultSize && c.Cluster.Nodes < 3 {
		return errors.New("the catch-up benchmark requires at least 3 nodes, so that a quorum remains while one follower is down")
	}
	return errors.Join(c.Cluster.Validate(), c.Load.Validate())
}

// CatchUpReport holds the results of [CatchUp]. Send rates are in confirmed sends per second.
type CatchUpReport struct {
	Follower   string  `json:"follower"`
	Bytes      uint64  `json:"bytes"`       // log bytes that the follower received until it was in sync
	LagBytes   uint64  `json:"lag_bytes"`   // replication lag in bytes at the restart
	StartMS    float64 `json:"start_ms"`    // time from the restart until the follower connected
	DurationMS float64 `json:"duration_ms"` // time from connecting until the follower was in sync
	Rate       float64 `json:"bytes_per_second"`
	Samples    int     `json:"progress_samples"` // number of status polls that showed catch-up progress

	SendRateBefore float64 `json:"send_rate_before"` // send rate before the follower was killed
	SendRateDown   float64 `json:"send_rate_down"`   // send rate while the follower was down
	SendRateDuring float64 `json:"send_rate_during"` // send rate during the catch-up
	SendRateAfter  float64 `json:"send_rate_after"`  // send rate after the catch-up

	RatioToBefore float64 `json:"ratio_to_before"` // SendRateDuring / SendRateBefore
	RatioToDown   float64 `json:"ratio_to_down"`   // SendRateDuring / SendRateDown

	Sent      uint64 `json:"sent"`
	Confirmed uint64 `json:"confirmed"`
	// Unreceived counts the confirmed messages that the drain did not receive. They may be lost or
	// removed, or may still be in the queue.
	Unreceived  uint64   `json:"unreceived"`
	ChainsEqual bool     `json:"chains_equal"`
	Problems    []string `json:"problems,omitempty"`
}

// Err returns an error if the drain or another step failed, or if the logs of the nodes differ.
func (r CatchUpReport) Err() error {
	switch {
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
		r.Follower, toMB(float64(r.LagBytes)), toMB(float64(r.Bytes)), r.DurationMS/1000, toMB(r.Rate))
	fmt.Fprintf(&b, "confirmed sends per second: %.0f before, %.0f with the follower down, %.0f during catch-up, %.0f after\n",
		r.SendRateBefore, r.SendRateDown, r.SendRateDuring, r.SendRateAfter)
	fmt.Fprintf(&b, "send rate during catch-up: %.0f %% of the initial rate, %.0f %% of the rate with the follower down\n",
		100*r.RatioToBefore, 100*r.RatioToDown)
	fmt.Fprintf(&b, "sent %d, confirmed %d, %s\n", r.Sent, r.Confirmed, describeUnreceived(r.Unreceived))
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
	b := &catchUpBench{cfg: cfg, cluster: c}
	err = b.run(ctx)
	return b.report, errors.Join(err, c.Close())
}

type catchUpBench struct {
	cfg     CatchUpConfig
	cluster *cluster.Cluster
	load    *load.Load
	report  CatchUpReport
}

// run starts the load and runs the phases of the benchmark, which fill in b.report.
func (b *catchUpBench) run(ctx context.Context) error {
	var err error
	b.load, err = b.cluster.StartLoad(b.cfg.Load)
	if err != nil {
		return err
	}
	if !b.cfg.Consume {
		b.load.PauseConsumers(true)
	}
	for _, step := range []func(context.Context) error{b.measureBefore, b.buildBacklog, b.measureCatchUp, b.measureAfter} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// measureRate measures the send rate for cfg.For.
func (b *catchUpBench) measureRate(ctx context.Context, what string) (float64, error) {
	checkpoint := b.newRateCheckpoint()
	if !sleep.For(ctx, b.cfg.For) {
		return 0, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	rate, err := checkpoint.waitRate(ctx, b.receipts)
	if err != nil {
		return 0, err
	}
	b.cfg.Progress(fmt.Sprintf("send rate %s: %.0f messages/s", what, rate))
	return rate, nil
}

// rateCheckpoint is the starting point of a rate measurement.
type rateCheckpoint struct {
	at       time.Time
	receipts uint64
}

func (b *catchUpBench) newRateCheckpoint() rateCheckpoint {
	return rateCheckpoint{at: time.Now(), receipts: b.receipts()}
}

func (b *catchUpBench) receipts() uint64 { return b.load.Summary().Confirmed }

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
	b.report.SendRateBefore, err = b.measureRate(ctx, "with all nodes in sync")
	return err
}

// buildBacklog kills a follower, measures the send rate without it, and grows the log.
func (b *catchUpBench) buildBacklog(ctx context.Context) (err error) {
	b.report.Follower, err = b.cluster.Inject(ctx, fault.Fault{Name: "kill-follower"})
	if err != nil {
		return err
	}
	b.report.SendRateDown, err = b.measureRate(ctx, "with "+b.report.Follower+" down")
	if err != nil {
		return err
	}
	b.load.SetRate(0) // the producers pause while growLog writes
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	b.cfg.Progress(fmt.Sprintf("waiting for the log to grow by %d bytes", b.cfg.Bytes))
	err = b.growLog(ctx)
	b.load.SetRate(fullRate)
	return err
}

// growLog sends cfg.Bytes of large messages to a queue without consumers.
func (b *catchUpBench) growLog(ctx context.Context) error {
	body := make([]byte, fillBody)
	var messagesLeft atomic.Int64
	messagesLeft.Store((b.cfg.Bytes + fillBody - 1) / fillBody) // rounded up
	var senders sync.WaitGroup
	errs := make([]error, fillSenders)
	for i := range fillSenders {
		cl, err := client.New(client.Config{Addresses: b.cluster.StompAddresses(), ReceiptTimeout: b.cfg.Settle})
		if err != nil {
			return err
		}
		senders.Go(func() {
			defer cl.Close()
			for messagesLeft.Add(-1) >= 0 && errs[i] == nil {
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
		for _, candidate := range s.Status.Followers {
			if candidate.Node == follower {
				return candidate, s.Status.Positions.Append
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
		leaderReported := end > 0
		if leaderReported {
			return f, end, nil
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return f, 0, fmt.Errorf("no leader has reported the position of %s: %w", follower, ctx.Err())
		}
	}
}

// measureCatchUp restarts the follower, polls the leader until the follower is in sync, and records the
// duration and the rates of the catch-up in the report.
func (b *catchUpBench) measureCatchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	// The leader retains the last position of a disconnected follower.
	disconnected, end, err := waitFollowerStatus(ctx, b.cluster.Poll, b.report.Follower)
	if err != nil {
		return err
	}
	from := disconnected.Flushed
	b.report.LagBytes = end - min(from, end) // 0 if the follower is ahead
	checkpoint := b.newRateCheckpoint()      // start time to use if the catch-up ends before the first poll
	if err := b.cluster.Start(b.report.Follower); err != nil {
		return err
	}

	started := false
	for {
		follower, end := followerStatus(b.cluster.Poll(ctx), b.report.Follower)
		// Also check the position, because the reported state may be stale.
		target := from + b.report.LagBytes
		caughtUp := follower.State == adminapi.StateInSync && follower.Flushed >= target
		switch {
		case caughtUp:
			return b.recordCatchUp(ctx, checkpoint, follower.Flushed-from)
		case follower.CatchUp != nil && !started: // the follower has connected, so the measurement starts again
			started = true
			b.report.StartMS = textfmt.Millis(time.Since(checkpoint.at))
			checkpoint = b.newRateCheckpoint()
			from = follower.CatchUp.From
			b.report.LagBytes = end - from
		case follower.CatchUp != nil:
			b.reportProgress(follower.CatchUp)
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%s did not catch up in time (state: %s)", b.report.Follower, follower.State)
		}
	}
}

// recordCatchUp records the duration and the rates of a catch-up that began at the checkpoint and copied
// the given number of bytes.
func (b *catchUpBench) recordCatchUp(ctx context.Context, checkpoint rateCheckpoint, copied uint64) (err error) {
	duration := time.Since(checkpoint.at)
	b.report.DurationMS = textfmt.Millis(duration)
	b.report.SendRateDuring, err = checkpoint.waitRate(ctx, b.receipts)
	if err != nil {
		return err
	}
	b.report.Bytes = copied
	b.report.Rate = float64(b.report.Bytes) / duration.Seconds()
	b.report.RatioToBefore = b.report.SendRateDuring / b.report.SendRateBefore
	b.report.RatioToDown = b.report.SendRateDuring / b.report.SendRateDown
	b.cfg.Progress(fmt.Sprintf("caught up at %.0f MB/s; send rate during catch-up: %.0f messages/s",
		toMB(b.report.Rate), b.report.SendRateDuring))
	return nil
}

// reportProgress counts a sample of the catch-up, and prints a line for every 20th sample.
func (b *catchUpBench) reportProgress(catchUp *adminapi.CatchUp) {
	const samplesPerLine = 20
	b.report.Samples++
	if b.report.Samples%samplesPerLine == 0 {
		b.cfg.Progress(fmt.Sprintf("%.0f MB behind; copying %.0f MB/s while the log grows by %.0f MB/s",
			toMB(float64(catchUp.To-catchUp.Done)), toMB(catchUp.Rate), toMB(catchUp.Growth)))
	}
}

// measureAfter measures the send rate, drains the queue, and checks that no message was lost and that
// the logs are equal. A failed check is recorded in the report and is not an error.
func (b *catchUpBench) measureAfter(ctx context.Context) (err error) {
	b.report.SendRateAfter, err = b.measureRate(ctx, "with all nodes in sync again")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Settle)
	defer cancel()
	b.cfg.Progress("consuming all messages to verify that none was lost")
	err = b.load.Drain(ctx)
	if errors.Is(err, context.Canceled) { // the outstanding messages may still be in the queue
		return context.Canceled
	}
	if err != nil {
		b.report.Problems = append(b.report.Problems, err.Error())
	}
	s := b.load.Summary()
	b.report.Sent = s.Sent
	b.report.Confirmed = s.Confirmed
	b.report.Unreceived = s.Outstanding
	err = b.cluster.WaitLogsEqual(ctx)
	b.report.ChainsEqual = err == nil
	if !b.report.ChainsEqual {
		b.report.Problems = append(b.report.Problems, err.Error())
	}
	return nil
}
