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
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/ensemble"
	"baton/node/listener"
	"baton/store/sysdep"
)

var (
	// ErrPortTaken is returned if another program listens on a port that the cluster needs.
	ErrPortTaken = errors.New("port is in use")
	// ErrUnknownNode is returned for an unknown node or process name.
	ErrUnknownNode = errors.New("no such process")
	// ErrExternal is returned for a fault that targets an external ZooKeeper.
	ErrExternal = errors.New("the demo cannot control an external ZooKeeper; stop or start it on its own host")
	// ErrDirect is returned for a network fault if Config.Direct disables the proxies.
	ErrDirect = errors.New("network faults are unavailable because the nodes are connected without proxies")
	// ErrNoLoad is returned if an action needs the load generator and it is not running.
	ErrNoLoad = errors.New("the load generator is not running")
	// ErrNotReady is returned if the cluster does not become healthy in time.
	ErrNotReady = errors.New("the cluster did not become healthy")
)

// DefaultBasePort is the first port of a demo cluster unless Config.BasePort is set.
const DefaultBasePort = 61610

const nodesMax = 9

// Layout of a cluster's port range.
const (
	portsPerNode      = 10
	reservationOffset = 2 // no node or ZooKeeper server uses this port
)

// Config configures a local cluster. The zero value describes three nodes on the default ports.
//
// ZooKeeper listens on BasePort; see [ensemble.PortsAt] for a real ensemble. Node i uses
// BasePort+10(i-1) plus 1 for the admin API, 3 for STOMP, 6 for OpenWire and 9 for replication.
type Config struct {
	Binary string   // path of the baton executable; defaults to the running program
	Env    []string // additional environment variables for the child processes

	Nodes     int    // number of nodes; default 3
	Sync      string // sync mode; default quorum_disk
	BasePort  int    // first port of the cluster
	NextPorts bool   // try other port ranges if the range at BasePort is in use
	DataDir   string // data directory; if empty, a temporary directory is used and later removed

	ZooKeeper []string // addresses of an external ensemble, as host:port
	ZKRoot    string   // chroot path that is prepended to ZKPath; may be empty
	Ensemble  int      // number of real ZooKeeper servers to start; 0 uses the embedded server
	ZKPath    string   // cluster path in ZooKeeper; default /baton/demo, with a unique suffix on an external ensemble

	ElectionTimeout  time.Duration // election timeout of the nodes; 0 uses their default
	ZKSessionTimeout time.Duration // ZooKeeper session timeout of the nodes; 0 uses their default
	ClientProxies    bool          // proxy each STOMP listener, to allow client network faults
	BrowserExample   []byte        // web page to serve at BasePort+2; if not nil, the nodes accept WebSocket from local pages
	NodeArgs         []string      // extra node arguments; {node} expands to the node name
	Admin            *http.Client  // HTTP client for the admin API, if that requires authentication
	Policies         string        // destination policies in YAML, passed to each node with --config
	LogFileMax       int64         // size in bytes at which the log file of a process is rotated; default 64 MiB
	Direct           bool          // disable proxies and disk fault injection, for benchmarks
	FullSync         bool          // sync like a real node even in a temporary directory, for benchmarks

	// Stepped prepares the cluster for a lesson that holds its replication links. It overrides ElectionTimeout
	// and the other timeouts that a held link would reach. [Cluster.Do] then accepts only one kill.
	Stepped bool

	StartTimeout time.Duration // limit for Launch; default 30 s
	StopTimeout  time.Duration // delay between SIGTERM and SIGKILL; default 3 s
	Logger       *slog.Logger
}

func (c Config) withDefaults() Config {
	c.Nodes = cmp.Or(c.Nodes, 3)
	c.Sync = cmp.Or(c.Sync, "quorum_disk")
	c.BasePort = cmp.Or(c.BasePort, DefaultBasePort)
	c.StartTimeout = cmp.Or(c.StartTimeout, 30*time.Second)
	c.StopTimeout = cmp.Or(c.StopTimeout, 3*time.Second)
	if c.Admin == nil {
		c.Admin = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2}}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.ZKPath = cmp.Or(c.ZKPath, c.defaultZKPath())
	c.ZKPath = c.ZKRoot + c.ZKPath
	c.ZKRoot = "" // a second call must not add the prefix again
	return c
}

// defaultZKPath returns the cluster's path in ZooKeeper. On an external ensemble, the path is
// unique to the data directory, so that several demos can share the ensemble.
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

// basePortMax is the highest base port that leaves ten ports for every node.
const basePortMax = 65535 - portsPerNode*nodesMax

// Validate returns an error if the configuration is invalid. Nodes and BasePort may be 0, which selects
// their defaults.
func (c Config) Validate() error {
	if c.Nodes < 0 || c.Nodes > nodesMax {
		return fmt.Errorf("invalid number of nodes %d: must be between 1 and %d", c.Nodes, nodesMax)
	}
	if c.BasePort < 0 || c.BasePort > basePortMax {
		return fmt.Errorf("invalid base port %d: must be between 1 and %d", c.BasePort, basePortMax)
	}
	return c.validateZooKeeper()
}

// validateZooKeeper checks the local ensemble, the external servers and the ZooKeeper path.
func (c Config) validateZooKeeper() error {
	if c.Ensemble != 0 {
		if len(c.ZooKeeper) > 0 {
			return errors.New("a local ZooKeeper ensemble cannot be combined with external ZooKeeper servers")
		}
		// The directory is not known yet, and the port may be unset, so both get valid placeholders.
		local := ensemble.Config{Servers: c.Ensemble, Dir: "any", BasePort: max(c.BasePort, 1)}
		if err := local.Validate(); err != nil {
			return err
		}
	}
	for _, z := range c.ZooKeeper {
		if _, _, err := net.SplitHostPort(z); err != nil {
			return fmt.Errorf("ZooKeeper address %q must have the form host:port", z)
		}
	}
	if c.ZKPath == "" || c.ZKPath == "/" {
		return nil
	}
	if !strings.HasPrefix(c.ZKPath, "/") || strings.HasSuffix(c.ZKPath, "/") {
		return fmt.Errorf("ZooKeeper path %q must start with a slash and must not end with one", c.ZKPath)
	}
	return nil
}

// requiredPorts returns the ports on which the nodes and the local ZooKeeper servers listen.
func (c Config) requiredPorts(base int) []ensemble.Port {
	var ports []ensemble.Port
	switch {
	case c.Ensemble > 0:
		ports = ensemble.PortsOf(base, c.Ensemble)
	case len(c.ZooKeeper) == 0:
		ports = append(ports, ensemble.Port{Number: base, Use: "ZooKeeper"})
	}
	ids := listener.All()
	slices.SortFunc(ids, func(a, b listener.ID) int { return a.Spec().DemoOffset - b.Spec().DemoOffset })
	for i := range c.Nodes {
		for _, id := range ids {
			ports = append(ports, ensemble.Port{
				Number: nodePort(base, i, id),
				Use:    fmt.Sprintf("%s port of n%d", id.Spec().Title, i+1),
			})
		}
	}
	return ports
}

// nodePort returns the port of a listener of the node with index i, which counts from 0.
func nodePort(base, i int, id listener.ID) int { return base + portsPerNode*i + id.Spec().DemoOffset }

// portsStep is the distance between the base ports that are tried when a port range is in use.
const portsStep = 100

// reservePorts finds a free port range and returns its base port. If the range at BasePort is in use and
// NextPorts is not set, it returns an error that suggests the next free range. The returned listener keeps
// other demos from using the range until the caller closes it.
func (c Config) reservePorts() (base int, reservation net.Listener, err error) {
	reservation, firstTaken, err := c.tryReservePorts(c.BasePort)
	if err == nil {
		return c.BasePort, reservation, nil
	}
	if !c.NextPorts && !errors.Is(err, sysdep.EADDRINUSE) {
		return 0, nil, fmt.Errorf("cannot listen on port %d: %w; choose other ports with --base-port", firstTaken.Number, err)
	}

	for _, base := range otherBasePorts(c.BasePort) {
		reservation, _, err := c.tryReservePorts(base)
		if err != nil {
			continue
		}
		if c.NextPorts {
			return base, reservation, nil
		}
		sysdep.StopListening(reservation)
		return 0, nil, fmt.Errorf("%w: %d (%s); another cluster may be running; choose other ports with --base-port %d",
			ErrPortTaken, firstTaken.Number, firstTaken.Use, base)
	}
	return 0, nil, fmt.Errorf("%w: %d (%s); choose other ports with --base-port", ErrPortTaken, firstTaken.Number, firstTaken.Use)
}

// otherBasePorts returns the base ports to try if the range at first is in use. Higher ports come first. Lower
// ones follow, because fewer ranges lie above the default than a workshop has seats.
func otherBasePorts(first int) (bases []int) {
	const count = 99
	for base := first + portsStep; base <= basePortMax && len(bases) < count; base += portsStep {
		bases = append(bases, base)
	}
	for base := first - portsStep; len(bases) < count; base -= portsStep {
		bases = append(bases, base)
	}
	return bases
}

// tryReservePorts reserves a port range, or returns the first port on which Listen fails, with the error.
// It takes the reservation before it probes the other ports, because a probe could briefly occupy a port
// that another starting demo needs.
func (c Config) tryReservePorts(base int) (net.Listener, *ensemble.Port, error) {
	reservation, err := net.Listen("tcp", loopbackAddr(base+reservationOffset))
	if err != nil {
		return nil, &ensemble.Port{Number: base + reservationOffset, Use: "reserved by another cluster"}, err
	}
	taken, err := ensemble.FirstPortInUse(c.requiredPorts(base))
	if err != nil {
		sysdep.StopListening(reservation)
		return nil, taken, err
	}
	return reservation, nil, nil
}

func loopbackAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
