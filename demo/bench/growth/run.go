package growth

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"baton/demo/activemq"
	"baton/demo/cluster"
)

// Config configures [Run].
type Config struct {
	Workloads []string       // workloads to run; default all
	Cluster   cluster.Config // DataDir is the parent of each broker's temporary directory
	ActiveMQ  string         // installation directory of ActiveMQ; if empty, only Baton is measured
	WarmUp    time.Duration  // time for which an operation is repeated before the measurement
	JVMWarmUp time.Duration  // replaces WarmUp for ActiveMQ, whose JVM must compile the code first
	For       time.Duration  // time for which an operation is repeated during the measurement
	Timeout   time.Duration  // limit for one workload at one size, including the setup

	Progress func(string) // receives a line after each measurement; must not be nil
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	for _, name := range c.Workloads {
		if !slices.Contains(Names(), name) {
			return fmt.Errorf("unknown workload %q (workloads: %s)", name, strings.Join(Names(), ", "))
		}
	}
	if c.WarmUp < 0 || c.JVMWarmUp < 0 || c.For <= 0 {
		return errors.New("the measured time must be positive, and the warm-up time must not be negative")
	}
	warmUp := c.WarmUp
	if c.ActiveMQ != "" {
		if err := activemq.CheckInstallation(c.ActiveMQ); err != nil {
			return err
		}
		warmUp = max(warmUp, c.JVMWarmUp)
	}
	if c.Timeout <= warmUp+c.For {
		return fmt.Errorf("the timeout of %v must exceed the warm-up time plus the measured time, %v", c.Timeout, warmUp+c.For)
	}
	return c.Cluster.Validate()
}

// A launcher starts a broker in dir, sets the broker's fields of t, and returns a function that
// stops the broker.
type launcher func(t *trial, dir string) (stop func(), err error)

// Run measures the workloads. A workload that fails is recorded in the report, and the others still
// run. Run returns an error if a broker does not start or ctx is cancelled.
func Run(ctx context.Context, cfg Config) (Report, error) {
	var r Report
	if err := cfg.Validate(); err != nil {
		return r, err
	}
	for _, w := range workloads {
		if len(cfg.Workloads) > 0 && !slices.Contains(cfg.Workloads, w.name) {
			continue
		}
		row := Row{Workload: w.name, Operation: w.operation, Unit: w.meter.unit, State: w.state, Small: w.small, Large: w.large}
		err := row.addResult(ctx, cfg, w, "baton", launchBaton)
		if err == nil && cfg.ActiveMQ != "" && !w.batonOnly {
			err = row.addResult(ctx, cfg, w, "activemq", launchActiveMQ)
		}
		if err != nil {
			return r, err
		}
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}

// addResult measures w at both sizes on one kind of broker.
func (r *Row) addResult(ctx context.Context, cfg Config, w workload, broker string, launch launcher) error {
	var costs [2]float64
	result := Result{Broker: broker}
	for i, n := range []int{w.small, w.large} {
		cost, failure, err := runTrial(ctx, cfg, w, n, launch)
		if err != nil {
			return err
		}
		if failure != nil {
			result.Error = fmt.Sprintf("with %d %s: %v", n, w.state, failure)
			break
		}
		costs[i] = cost
		cfg.Progress(fmt.Sprintf("%s on %s with %d %s: %s per %s", w.name, broker, n, w.state, formatCost(cost, r.Unit), w.operation))
	}
	if result.Small, result.Large = costs[0], costs[1]; result.Small > 0 {
		result.Ratio = result.Large / result.Small
	}
	r.Results = append(r.Results, result)
	return nil
}

// runTrial runs w at size n on a new broker. failure is an error of the workload, and err is an
// error that ends the benchmark.
func runTrial(ctx context.Context, cfg Config, w workload, n int, launch launcher) (cost float64, failure, err error) {
	dir, err := os.MkdirTemp(cfg.Cluster.DataDir, "baton-bench-")
	if err != nil {
		return 0, nil, fmt.Errorf("cannot create a directory for the measurement: %w", err)
	}
	defer os.RemoveAll(dir)
	limited, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	t := &trial{ctx: limited, cfg: cfg, meter: w.meter}
	if w.login {
		if err := t.addUser(dir); err != nil {
			return 0, nil, fmt.Errorf("cannot create the users file: %w", err)
		}
	}
	stop, err := launch(t, dir)
	if err != nil {
		return 0, nil, err
	}
	defer stop()
	defer cancel() // close the connections before the broker stops
	switch cost, failure = w.run(t, n); {
	case failure != nil && limited.Err() != nil:
		failure = fmt.Errorf("timed out after %v", cfg.Timeout)
	case failure == nil && cost <= 0:
		failure = errors.New("the cost is too small to measure; increase the measured time")
	}
	return cost, failure, ctx.Err()
}

func launchBaton(t *trial, dir string) (stop func(), err error) {
	cfg := t.cfg.Cluster
	cfg.Direct, cfg.DataDir = true, dir
	c, err := cluster.Launch(t.ctx, cfg)
	if err != nil {
		return nil, err
	}
	leader, err := c.Leader(t.ctx)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	i := slices.Index(c.NodeNames(), leader)
	t.cluster, t.address, t.pid = c, c.StompAddresses()[i], c.Nodes()[i].PID
	return func() { c.Close() }, nil
}

func launchActiveMQ(t *trial, dir string) (stop func(), err error) {
	address := func(offset int) string { return fmt.Sprintf("127.0.0.1:%d", t.cfg.Cluster.BasePort+offset) }
	b, err := activemq.Start(t.ctx, activemq.Config{Home: t.cfg.ActiveMQ, Dir: dir, STOMP: address(0), OpenWire: address(1),
		Policies: activeMQPolicies, JVMArgs: []string{"-Xms1g", "-Xmx1g"}})
	if err != nil {
		return nil, err
	}
	t.address, t.pid, t.cfg.WarmUp = address(0), b.PID(), t.cfg.JVMWarmUp
	return b.Close, nil
}
