package growth

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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

	login, passcode string // credentials of all clients; empty without authentication
}

// addUser creates a users file in dir with one user for the trial's clients, and passes the file to
// the nodes.
func (t *trial) addUser(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "users.yaml")
	t.login, t.passcode = "bench", rand.Text()
	add := exec.CommandContext(t.ctx, cmp.Or(t.cfg.Cluster.Binary, self), "user", "add", t.login, "--users", path,
		"--own-passcode", "--role", "view", "--send", "/queue/>", "--receive", "/queue/>")
	add.Stdin = strings.NewReader(t.passcode + "\n")
	if out, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	t.cfg.Cluster.NodeArgs = slices.Concat(t.cfg.Cluster.NodeArgs, []string{"--users", path})
	t.cfg.Cluster.Admin = &http.Client{Transport: basicAuth{t.login, t.passcode}, Timeout: 2 * time.Second}
	return nil
}

// basicAuth adds credentials to requests to the admin API.
type basicAuth struct{ login, passcode string }

// RoundTrip implements [http.RoundTripper].
func (a basicAuth) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(a.login, a.passcode)
	return http.DefaultTransport.RoundTrip(r)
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
