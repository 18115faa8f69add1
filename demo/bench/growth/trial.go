package growth

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/procfs"

	"baton/demo/cluster"
)

// A trial is one run of a workload at one size on a new broker.
type trial struct {
	ctx     context.Context // cancelled when the trial ends or times out
	cfg     Config
	meter   meter
	cluster *cluster.Cluster // nil if the broker is ActiveMQ
	address string           // STOMP address of the leader or of ActiveMQ
	pid     int              // process ID of the leader or of ActiveMQ
}

// A meter reads a cumulative cost of a process.
type meter struct {
	unit string
	read func(pid int) (float64, error)
}

var (
	// cpuTime is the user and system time of all threads. Its resolution is 10 ms.
	cpuTime = meter{"cpu_us", func(pid int) (float64, error) {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, err
		}
		stat, err := p.Stat()
		return stat.CPUTime() * 1e6, err
	}}
	// bytesWritten counts writes to files and sockets.
	bytesWritten = meter{"written_bytes", func(pid int) (float64, error) {
		p, err := procfs.NewProc(pid)
		if err != nil {
			return 0, err
		}
		io, err := p.IO()
		return float64(io.WChar), err
	}}
)

// A step performs some operations and returns their number.
type step func() (operations int, err error)

// measure runs s once and returns the cost per operation.
func (t *trial) measure(s step) (float64, error) {
	before, err := t.meter.read(t.pid)
	if err != nil {
		return 0, fmt.Errorf("read the cost of process %d: %w", t.pid, err)
	}
	operations, err := s()
	if err != nil {
		return 0, err
	}
	after, err := t.meter.read(t.pid)
	if err != nil {
		return 0, fmt.Errorf("read the cost of process %d: %w", t.pid, err)
	}
	return (after - before) / float64(operations), nil
}

// measureRepeated repeats s for the warm-up time, and then for the measured time. It returns the
// cost per operation of the second phase.
func (t *trial) measureRepeated(s step) (float64, error) {
	if _, err := repeat(s, t.cfg.WarmUp)(); err != nil {
		return 0, err
	}
	return t.measure(repeat(s, t.cfg.For))
}

// repeat returns a step that runs s at least once, and until d has passed.
func repeat(s step, d time.Duration) step {
	return func() (total int, err error) {
		for start := time.Now(); ; {
			n, err := s()
			if total += n; err != nil || time.Since(start) >= d {
				return total, err
			}
		}
	}
}
