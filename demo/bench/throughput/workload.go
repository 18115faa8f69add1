package throughput

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrWorkload is returned for an unknown workload name.
var ErrWorkload = errors.New("unknown workload")

// Workload is a combination of producers and consumers. A workload without producers consumes from
// a queue that was filled beforehand.
type Workload struct {
	Name      string
	Producers int
	Window    int // maximum number of unconfirmed sends per producer
	Consumers int
	Queues    int // number of queues to which a producer sends in turn; 0 means one
}

// queueNames returns the queues to which the workload sends, and the destination from which it
// consumes. With several queues, that destination is a wildcard.
func (w Workload) queueNames(name string) (sendTo []string, consumeFrom string) {
	if w.Queues == 0 {
		return []string{name}, name
	}
	for i := range w.Queues {
		sendTo = append(sendTo, fmt.Sprintf("bench.many.%d", i)) // all runs reuse the same queues
	}
	return sendTo, "bench.many.>"
}

// workloads lists the available workloads in report order.
var workloads = []Workload{
	{Name: "publish-sync-1", Producers: 1, Window: 1},
	{Name: "publish-sync-16", Producers: 16, Window: 1},
	{Name: "publish-window-256", Producers: 1, Window: 256},
	{Name: "publish-4x64", Producers: 4, Window: 64},
	{Name: "consume-1", Consumers: 1},
	{Name: "consume-4", Consumers: 4},
	{Name: "both-window-256", Producers: 1, Window: 256, Consumers: 1},
	{Name: "both-sync-16-4", Producers: 16, Window: 1, Consumers: 4},
	{Name: "publish-10000-queues", Producers: 1, Window: 256, Queues: 10000},
}

// Names returns the names of all workloads.
func Names() []string {
	names := make([]string, len(workloads))
	for i, w := range workloads {
		names[i] = w.Name
	}
	return names
}

func findWorkload(name string) (Workload, error) {
	i := slices.IndexFunc(workloads, func(w Workload) bool { return w.Name == name })
	if i < 0 {
		return Workload{}, fmt.Errorf("%w %q (available: %s)", ErrWorkload, name, strings.Join(Names(), ", "))
	}
	return workloads[i], nil
}

// Target is a broker to measure.
type Target struct {
	Name string
	URI  string      // broker URI in the format of client.ParseURI
	TLS  *tls.Config // TLS settings for stomp+ssl:// URIs; nil uses the system CA pool
	PIDs []int       // process IDs of the broker; if empty, CPU time is not measured

	OpenWire bool // use OpenWire instead of STOMP
}

// Config configures a benchmark. Targets is required.
type Config struct {
	Targets   []Target
	Workloads []string      // workload names; default all single-queue workloads
	Sizes     []int         // body sizes in bytes; default 1024
	For       time.Duration // duration of one measurement; default 3 s
	Runs      int           // measurements per workload and target; default 3
	Backlog   int           // messages queued before a consume workload; default 20,000
	Prefetch  int           // prefetch limit of each consumer; default 1000
	Progress  func(string)
}

const (
	sizeMax = 16 << 20
	runsMax = 1000
)

func (c Config) withDefaults() Config {
	if len(c.Workloads) == 0 {
		for _, w := range workloads {
			if w.Queues == 0 { // workloads with thousands of queues run only on request
				c.Workloads = append(c.Workloads, w.Name)
			}
		}
	}
	if len(c.Sizes) == 0 {
		c.Sizes = []int{1024}
	}
	c.For = cmp.Or(c.For, 3*time.Second)
	c.Runs = cmp.Or(c.Runs, 3)
	c.Backlog = cmp.Or(c.Backlog, 20000)
	c.Prefetch = cmp.Or(c.Prefetch, 1000)
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	return c
}

// Validate returns an error if the configuration is invalid.
func (c Config) Validate() error {
	c = c.withDefaults()
	if len(c.Targets) == 0 {
		return errors.New("at least one broker is required")
	}
	for _, name := range c.Workloads {
		if _, err := findWorkload(name); err != nil {
			return err
		}
	}
	for _, s := range c.Sizes {
		if s < 1 || s > sizeMax {
			return fmt.Errorf("invalid message size %d: must be between 1 and %d bytes", s, sizeMax)
		}
	}
	validTimes := c.For >= 100*time.Millisecond && c.Runs >= 1 && c.Runs <= runsMax
	validCounts := c.Backlog >= 1 && c.Prefetch >= 1
	if !validTimes || !validCounts {
		return fmt.Errorf(
			"the duration must be at least 100ms, the number of runs between 1 and %d, and the backlog and prefetch greater than 0",
			runsMax)
	}
	return nil
}
