package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"baton/demo/ensemble"
)

var (
	// ErrPortTaken says that another program listens where the cluster should.
	ErrPortTaken = errors.New("cluster: port is taken")
	// ErrUnknownNode says that no process has that name.
	ErrUnknownNode = errors.New("cluster: no such process")
	// ErrExternal says that ZooKeeper is not ours to stop.
	ErrExternal = errors.New("cluster: ZooKeeper is external; stop and start it where it runs")
	// ErrDirect says that there is no proxy by which a link could be cut.
	ErrDirect = errors.New("cluster: the links are direct and cannot be cut")
	// ErrNoLoad says that no clients send and receive.
	ErrNoLoad = errors.New("cluster: no load runs")
	// ErrNotReady says that the cluster did not come up, or back, in time.
	ErrNotReady = errors.New("cluster: not healthy in time")
)

// DefaultBasePort is the first port of the cluster; see Config.BasePort.
const DefaultBasePort = 61610

const nodesMax = 9

// Config of a cluster. The zero value is three nodes on the default ports.
type Config struct {
	Binary string   // that knows the subcommands node and zk; default this program
	Env    []string // added to the children's environment

	Nodes     int    // default 3
	Sync      string // sync policy; default quorum_disk
	BasePort  int    // B: ZooKeeper at B (of a real ensemble see ensemble.PortsAt), node i at B+10(i-1)+1 (admin), +3 (STOMP), +9 (replication)
	NextPorts bool   // where BasePort's are taken, take the next free ones: see Cluster.BasePort
	DataDir   string // kept at the end; "" is a temporary one that is removed

	ZooKeeper []string // host:port of an external ensemble
	ZKRoot    string   // path on it that ZKPath is below, "" if it is its own root
	Ensemble  int      // servers of a real ZooKeeper to start; 0, without an external one, starts the embedded server
	ZKPath    string   // default /baton/demo, with an external ensemble a path of this run or data directory

	ElectionTimeout  time.Duration // 0 leaves the node's default
	ZKSessionTimeout time.Duration // 0 leaves the node's default
	ClientProxies    bool          // put a proxy in front of each node's STOMP listener, for ClientAddresses
	NodeArgs         []string      // added to every node's command line; {node} stands for its name
	Admin            *http.Client  // for the nodes' admin ports, if they want to know who asks
	Policies         string        // YAML for every node's --config: what holds for destinations
	Direct           bool          // no proxies between the processes and no drill in front of the disks: for measurements; nothing can be cut or filled

	StartTimeout time.Duration // of Launch; default 30 s
	StopTimeout  time.Duration // of one process, then it is killed; default 3 s
	Logger       *slog.Logger
}

func (c Config) withDefaults() (Config, error) {
	if c.Binary == "" {
		exe, err := os.Executable()
		if err != nil {
			return c, fmt.Errorf("find this program: %w", err)
		}
		c.Binary = exe
	}
	c.Nodes = cmp.Or(c.Nodes, 3)
	c.Sync = cmp.Or(c.Sync, "quorum_disk")
	c.BasePort = cmp.Or(c.BasePort, DefaultBasePort)
	if c.StartTimeout <= 0 {
		c.StartTimeout = 30 * time.Second
	}
	if c.StopTimeout <= 0 {
		c.StopTimeout = 3 * time.Second
	}
	if c.Admin == nil {
		c.Admin = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2}}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.ZKPath = cmp.Or(c.ZKPath, c.defaultZKPath())
	c.ZKPath, c.ZKRoot = c.ZKRoot+c.ZKPath, ""
	return c, nil
}

// defaultZKPath keeps runs apart on an ensemble that outlives them: a kept data
// directory finds its own cluster again, a temporary one never an old one.
func (c Config) defaultZKPath() string {
	if len(c.ZooKeeper) == 0 {
		return "/baton/demo"
	}
	if c.DataDir == "" {
		return fmt.Sprintf("/baton/demo-%d-%d", time.Now().UnixMilli(), os.Getpid())
	}
	abs, err := filepath.Abs(c.DataDir)
	if err != nil {
		abs = c.DataDir
	}
	h := fnv.New32a()
	h.Write([]byte(abs))
	return fmt.Sprintf("/baton/demo-%08x", h.Sum32())
}

// Validate reports what makes the configuration unusable.
func (c Config) Validate() error {
	if c.Nodes < 0 || c.Nodes > nodesMax {
		return fmt.Errorf("cluster: %d nodes, want 1 to %d", c.Nodes, nodesMax)
	}
	if c.BasePort != 0 && (c.BasePort < 1 || c.BasePort+10*nodesMax > 65535) {
		return fmt.Errorf("cluster: base port %d, want 1 to %d", c.BasePort, 65535-10*nodesMax)
	}
	if c.Ensemble != 0 {
		if len(c.ZooKeeper) > 0 {
			return errors.New("cluster: ZooKeeper is either external or a real ensemble to start, not both")
		}
		if err := (ensemble.Config{Servers: c.Ensemble, Dir: "any", BasePort: max(c.BasePort, 1)}).Validate(); err != nil {
			return err
		}
	}
	for _, z := range c.ZooKeeper {
		if _, _, err := net.SplitHostPort(z); err != nil {
			return fmt.Errorf("cluster: ZooKeeper address %q is not host:port", z)
		}
	}
	if c.ZKPath != "" && (c.ZKPath[0] != '/' || len(c.ZKPath) > 1 && c.ZKPath[len(c.ZKPath)-1] == '/') {
		return fmt.Errorf("cluster: ZooKeeper path %q must begin and not end with a slash", c.ZKPath)
	}
	return nil
}

func (c Config) ports(base int) []ensemble.Port {
	var out []ensemble.Port
	switch {
	case c.Ensemble > 0:
		out = ensemble.PortsOf(base, c.Ensemble)
	case len(c.ZooKeeper) == 0:
		out = append(out, ensemble.Port{Number: base, Use: "ZooKeeper"})
	}
	for i := range c.Nodes {
		b := base + 10*i
		out = append(out, ensemble.Port{Number: b + 1, Use: fmt.Sprintf("admin of n%d", i+1)},
			ensemble.Port{Number: b + 3, Use: fmt.Sprintf("STOMP of n%d", i+1)}, ensemble.Port{Number: b + 6, Use: fmt.Sprintf("OpenWire of n%d", i+1)}, ensemble.Port{Number: b + 9, Use: fmt.Sprintf("replication of n%d", i+1)})
	}
	return out
}

// portsStep is from one base to the next that is tried.
const portsStep = 100

// takePorts returns the base whose ports are the cluster's now: BasePort, or the
// next free one if the configuration allows that. Its processes are not there yet,
// so the claim, a listener that nobody talks to, keeps others away that start at
// the same time. The caller closes it with the cluster.
func (c Config) takePorts() (base int, claim net.Listener, err error) {
	var taken *ensemble.Port
	for base = c.BasePort; base <= 65535-10*nodesMax && base < c.BasePort+100*portsStep; base += portsStep {
		claim, first := c.claimPorts(base)
		switch {
		case first == nil && (taken == nil || c.NextPorts):
			return base, claim, nil
		case first == nil:
			claim.Close()
			return 0, nil, fmt.Errorf("%w: %d (%s); another cluster may be running; choose other ports with --base-port %d", ErrPortTaken, taken.Number, taken.Use, base)
		case taken == nil:
			taken = first
		}
	}
	return 0, nil, fmt.Errorf("%w: %d (%s); choose other ports with --base-port", ErrPortTaken, taken.Number, taken.Use)
}

// claimPorts claims the ports of a base, or says which is taken. The claim comes first:
// to try the ports of a cluster that starts would take them from its nodes for a moment.
func (c Config) claimPorts(base int) (net.Listener, *ensemble.Port) {
	claim, err := net.Listen("tcp", loopback(base+2)) // which nobody uses
	if err != nil {
		return nil, &ensemble.Port{Number: base + 2, Use: "claimed by a cluster"}
	}
	if taken, _ := ensemble.FirstTaken(c.ports(base)); taken != nil {
		claim.Close()
		return nil, taken
	}
	return claim, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
