package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/demo/load"
	"baton/demo/runreport"
	"baton/node/adminapi/failover"
	"baton/node/client"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
)

// FailoverConfig configures a benchmark of consecutive failovers.
type FailoverConfig struct {
	Cluster cluster.Config
	Load    load.Config   // load settings; the benchmark overrides Addresses and OnReceipt
	Clients int           // number of idle clients; each sends one message when the leader fails
	Runs    int           // number of failovers; default 20
	Fault   string        // kill-leader (default), pause-leader, cut-leader or transfer
	Settle  time.Duration // timeout for one failover, including the recovery; default 30 s

	Progress func(string)
}

// maxIdleClients leaves room for the load generator within the default limit of 10,000 connections
// per node.
const maxIdleClients = 9000

// undoFault maps each fault that causes a failover to the action that undoes it.
var undoFault = map[string]string{
	"kill-leader":  "restart",
	"pause-leader": "resume",
	"cut-leader":   "heal",
	"transfer":     "",
}

// withDefaults fills in the unset fields. It also forces real syncs, as in a production cluster.
func (c FailoverConfig) withDefaults() FailoverConfig {
	c.Cluster.FullSync = true
	c.Runs = cmp.Or(c.Runs, 20)
	c.Fault = cmp.Or(c.Fault, "kill-leader")
	if c.Settle <= 0 {
		c.Settle = 30 * time.Second
	}
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	return c
}

// Validate returns an error if the configuration is invalid.
func (c FailoverConfig) Validate() error {
	c = c.withDefaults()
	if _, ok := undoFault[c.Fault]; !ok {
		return fmt.Errorf("%w: %q is not supported by the failover benchmark; use kill-leader, pause-leader, cut-leader or transfer",
			fault.ErrInvalid, c.Fault)
	}
	if c.Runs < 1 || c.Runs > 10000 {
		return fmt.Errorf("invalid number of runs %d: must be between 1 and 10000", c.Runs)
	}
	if c.Clients < 0 || c.Clients > maxIdleClients {
		return fmt.Errorf("invalid number of clients %d: must be between 0 and %d", c.Clients, maxIdleClients)
	}
	if c.Load.Rate <= 0 {
		return errors.New("the rate must be greater than 0, because the benchmark needs a confirmed send to detect the end of a failover")
	}
	return errors.Join(c.Cluster.Validate(), c.Load.Validate())
}

// DurationSummary summarizes the duration of one failover phase over all runs, in milliseconds.
type DurationSummary struct {
	Min    float64 `json:"min_ms"`
	Median float64 `json:"median_ms"`
	Max    float64 `json:"max_ms"`
}

// summarizeDurations sorts millis in place and summarizes it.
func summarizeDurations(millis []float64) DurationSummary {
	slices.Sort(millis)
	if len(millis) == 0 {
		return DurationSummary{}
	}
	return DurationSummary{Min: millis[0], Median: failover.Median(millis), Max: millis[len(millis)-1]}
}

// FailoverReport holds the results of [Failover]. Each phase is measured from the time of the
// fault. A planned transfer has no detection phase.
type FailoverReport struct {
	Fault     string                     `json:"fault"`
	Runs      int                        `json:"runs"`
	Phases    map[string]DurationSummary `json:"phases"`
	Failovers []runreport.Failover       `json:"failovers"`
	Sent      uint64                     `json:"sent"`
	Confirmed uint64                     `json:"confirmed"`
	// Unreceived counts the confirmed messages that the drain did not receive. They may be lost or
	// removed, or may still be in the queue.
	Unreceived uint64   `json:"unreceived"`
	Problems   []string `json:"problems,omitempty"`
}

// Err returns an error if a run failed or the drain did not receive every message.
func (r FailoverReport) Err() error {
	if len(r.Problems) > 0 {
		return errors.New(strings.Join(r.Problems, "; "))
	}
	return nil
}

// Failover launches a cluster under load and makes its leader fail cfg.Runs times. It waits until
// the cluster is healthy before each fault.
func Failover(ctx context.Context, cfg FailoverConfig) (FailoverReport, error) {
	if err := cfg.Validate(); err != nil {
		return FailoverReport{}, err
	}
	cfg = cfg.withDefaults()
	cfg.Cluster.Direct = cfg.Fault != "cut-leader" // proxies would add latency, so use them only for partitions

	previousGCPercent := debug.SetGCPercent(400) // reduce GC work, because the clients share CPUs with the nodes
	defer debug.SetGCPercent(previousGCPercent)
	c, err := cluster.Launch(ctx, cfg.Cluster)
	if err != nil {
		return FailoverReport{}, err
	}
	r, err := measureFailovers(ctx, cfg, c)
	return r, errors.Join(err, c.Close())
}

// measureFailovers starts the load and the idle clients, measures cfg.Runs failovers, and drains the queue.
// A failed run ends the measurement. It is recorded in the report and is not an error.
func measureFailovers(ctx context.Context, cfg FailoverConfig, c *cluster.Cluster) (FailoverReport, error) {
	report := FailoverReport{Fault: cfg.Fault, Runs: cfg.Runs, Phases: map[string]DurationSummary{}}
	l, err := c.StartLoad(cfg.Load)
	if err != nil {
		return report, err
	}
	idle, err := connectIdleClients(ctx, client.Config{
		Name:       "bystander",
		Resend:     true,
		Addresses:  c.ClientAddresses(),
		Login:      cfg.Load.Login,
		Passcode:   cfg.Load.Passcode,
		Secure:     cfg.Load.TLS != nil,
		TLS:        cfg.Load.TLS,
		HeartBeat:  10 * time.Second,
		ProbeAfter: 2 * time.Second,
	}, cfg.Clients)
	defer idle.closeAll() // some clients may be open even after an error
	if err != nil {
		return report, err
	}

	measureRuns(ctx, cfg, c, idle, &report)

	drainCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cfg.Settle)
	defer cancel()
	if err := l.Drain(drainCtx); err != nil {
		report.Problems = append(report.Problems, err.Error())
	}
	s := l.Summary()
	report.Sent = s.Sent
	report.Confirmed = s.Confirmed
	report.Unreceived = s.Outstanding
	return report, nil
}

// measureRuns measures cfg.Runs failovers, and adds them and the statistics of each phase to the report.
// It stops at the first failed run, which it records as a problem.
func measureRuns(ctx context.Context, cfg FailoverConfig, c *cluster.Cluster, idle idleClients, report *FailoverReport) {
	millisByPhase := map[string][]float64{}
	for i := range cfg.Runs {
		run, allClientsTime, err := measureFailover(ctx, cfg, c, idle)
		if err != nil {
			report.Problems = append(report.Problems, fmt.Sprintf("run %d: %v", i+1, err))
			break
		}
		for _, p := range run.SinceFault().Phases() {
			if p.At >= 0 { // a phase that did not occur has a negative time
				millisByPhase[p.Name] = append(millisByPhase[p.Name], textfmt.Millis(p.At))
			}
		}
		if len(idle) > 0 {
			millisByPhase[phaseAllClients] = append(millisByPhase[phaseAllClients], textfmt.Millis(allClientsTime))
		}
		cfg.Progress(fmt.Sprintf("run %d of %d: %s to %s in %.0f ms", i+1, cfg.Runs, run.LeaderBefore, run.LeaderAfter,
			textfmt.Millis(run.FirstReceipt.Sub(run.Fault))))
		report.Failovers = append(report.Failovers, runreport.NewFailover(run.SinceFault()))
	}
	for name, millis := range millisByPhase {
		report.Phases[name] = summarizeDurations(millis)
	}
}

// phaseAllClients names the phase that ends when the last idle client has received its receipt.
const phaseAllClients = "all clients"

// measureFailover injects the fault, measures the failover, and waits until the cluster is healthy
// again. It also returns the time from the fault until every idle client had a confirmed send.
func measureFailover(
	ctx context.Context, cfg FailoverConfig, c *cluster.Cluster, idle idleClients,
) (run failover.Run, allClientsTime time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.Settle)
	defer cancel()
	previousID := lastFailover(c).ID
	if _, err := c.Inject(ctx, fault.Fault{Name: cfg.Fault}); err != nil {
		return run, 0, err
	}

	// Wait until the failover has ended and every idle client has a confirmed send.
	waitForReceipts := idle.sendAll(ctx)
	for !run.Done() {
		if r := lastFailover(c); r.ID > previousID {
			run = r
		}
		if !sleep.For(ctx, 5*time.Millisecond) {
			return run, 0, errors.New("timed out waiting for a confirmed send after the fault")
		}
	}
	lastReceipt, err := waitForReceipts()
	if err != nil {
		return run, 0, err
	}

	// Restore the cluster for the next run.
	if undo := undoFault[cfg.Fault]; undo != "" {
		if _, err := c.Inject(ctx, fault.Fault{Name: undo}); err != nil {
			return run, 0, err
		}
	}
	return run, lastReceipt.Sub(run.Fault), c.WaitHealthy(ctx)
}

// lastFailover returns the latest failover that is not a false alarm, or the zero value if there was none.
func lastFailover(c *cluster.Cluster) failover.Run {
	for _, run := range slices.Backward(c.Tracker().Runs()) {
		if !run.FalseAlarm() {
			return run
		}
	}
	return failover.Run{}
}

// Text formats the report for a terminal.
func (r FailoverReport) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, %s, milliseconds since the fault\n\n", r.Fault, textfmt.Count(len(r.Failovers), "run"))
	t := textfmt.NewTable(&b)
	fmt.Fprintln(t, "phase\tmin\tmedian\tmax")
	for _, p := range (failover.Election{}).Phases() {
		if s, ok := r.Phases[p.Name]; ok {
			fmt.Fprintf(t, "%s\t%.1f\t%.1f\t%.1f\n", p.Name, s.Min, s.Median, s.Max)
		}
	}
	if s, ok := r.Phases[phaseAllClients]; ok {
		fmt.Fprintf(t, "%s\t%.1f\t%.1f\t%.1f\n", phaseAllClients, s.Min, s.Median, s.Max)
	}
	t.Flush()
	fmt.Fprintf(&b, "\nsent %d, confirmed %d, %s\n", r.Sent, r.Confirmed, describeUnreceived(r.Unreceived))
	return b.String()
}

// describeUnreceived describes the number of confirmed messages that a drain did not receive. Only a
// complete drain shows whether a message is lost.
func describeUnreceived(n uint64) string {
	if n == 0 {
		return "lost 0"
	}
	return fmt.Sprintf("%d not received", n)
}
