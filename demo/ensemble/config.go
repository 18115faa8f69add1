package ensemble

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"baton/demo/supervisor"
	"baton/store/sysdep"
)

var (
	// ErrConfig is wrapped by errors about an invalid [Config].
	ErrConfig = errors.New("invalid ZooKeeper ensemble configuration")
	// ErrPortTaken is returned if another program listens on a port that a server needs.
	ErrPortTaken = errors.New("port is in use")
)

// serversMax is the size of the largest supported ensemble.
const serversMax = 7

// Config configures an ensemble. Dir and BasePort are required.
type Config struct {
	// Servers is the number of servers: 1 (standalone), 3, 5 or 7. The default is 3.
	Servers int
	// Dir holds one directory and one log file per server, and is created if necessary. An ensemble
	// that reopens Dir recovers its znodes and sessions.
	Dir string
	// BasePort is the client port of server 1. See [PortsAt].
	BasePort int
	// Installation locates Java and ZooKeeper. The default is the result of [Find].
	Installation Installation
	// StopTimeout is the delay between SIGTERM and SIGKILL when a server is stopped. The default is
	// 3 s.
	StopTimeout time.Duration
	// OnEvent, if not nil, is called for each state change of a server process. The events of one
	// server arrive in order. OnEvent must not block.
	OnEvent func(supervisor.Event)
	Logger  *slog.Logger
}

func (c Config) withDefaults() Config {
	c.Servers = cmp.Or(c.Servers, 3)
	c.StopTimeout = cmp.Or(c.StopTimeout, 3*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate returns an error that wraps [ErrConfig] if the configuration is invalid.
func (c Config) Validate() error {
	c = c.withDefaults()
	highestBasePort := 65535 - portStep*c.Servers
	switch {
	case c.Servers < 1 || c.Servers > serversMax || c.Servers%2 == 0:
		return fmt.Errorf("%w: %d servers requested; use 1, 3, 5 or %d, because an even number adds no fault tolerance",
			ErrConfig, c.Servers, serversMax)
	case c.Dir == "":
		return fmt.Errorf("%w: a directory is required", ErrConfig)
	case c.BasePort < 1 || c.BasePort > highestBasePort:
		return fmt.Errorf("%w: base port %d must be between 1 and %d", ErrConfig, c.BasePort, highestBasePort)
	case c.StopTimeout < 0:
		return fmt.Errorf("%w: stop timeout %v must not be negative", ErrConfig, c.StopTimeout)
	}
	return nil
}

// portStep is the difference between the port numbers of consecutive ZooKeeper servers.
const portStep = 10

// Ports lists the ports of one ZooKeeper server.
type Ports struct {
	Client   int // port for clients and four-letter commands
	Peer     int // port on which the ZooKeeper leader accepts its followers
	Election int
}

// PortsAt returns the ports of a server, numbered from 1. With k = number-1, the client port is
// base+10k, the peer port base+10k+7, and the election port base+10k+8. These ports do not collide
// with demo nodes at the same base. A standalone server uses only its client port.
func PortsAt(base, number int) Ports {
	first := base + portStep*(number-1)
	return Ports{Client: first, Peer: first + 7, Election: first + 8}
}

// Port is a port number with a description of its use.
type Port struct {
	Number int
	Use    string
}

// PortsOf returns all ports that an ensemble of the given size uses.
func PortsOf(base, servers int) []Port {
	var out []Port
	for n := 1; n <= servers; n++ {
		p := PortsAt(base, n)
		out = append(out, Port{p.Client, fmt.Sprintf("client port of ZooKeeper server %d", n)})
		if servers > 1 {
			out = append(out, Port{p.Peer, fmt.Sprintf("peer port of ZooKeeper server %d", n)},
				Port{p.Election, fmt.Sprintf("election port of ZooKeeper server %d", n)})
		}
	}
	return out
}

// checkPorts returns an error if a required port cannot be opened. Without this check, ZooKeeper would
// exit or silently fail to form a quorum.
func (c Config) checkPorts() error {
	p, err := FirstPortInUse(PortsOf(c.BasePort, c.Servers))
	if errors.Is(err, sysdep.EADDRINUSE) {
		return fmt.Errorf("%w: %d (%s); stop the process that listens on it or choose another base port: %w",
			ErrPortTaken, p.Number, p.Use, err)
	}
	if err != nil {
		return fmt.Errorf("cannot listen on port %d (%s): %w; choose another base port", p.Number, p.Use, err)
	}
	return nil
}

// FirstPortInUse returns the first loopback port on which Listen fails, with the error. It returns nil
// if all ports are free.
func FirstPortInUse(ports []Port) (*Port, error) {
	for _, p := range ports {
		ln, err := net.Listen("tcp", loopbackAddr(p.Number))
		if err != nil {
			return &p, err
		}
		sysdep.StopListening(ln)
	}
	return nil, nil
}

// checkDir rejects a directory created by an ensemble of a different size. New, empty servers could
// outvote the servers that hold the data.
func (c Config) checkDir() error {
	existing := 0
	for n := 1; n <= serversMax; n++ {
		if _, err := os.Stat(filepath.Join(c.Dir, serverName(n))); err == nil {
			existing++
		}
	}
	isNew := existing == 0
	if !isNew && existing != c.Servers {
		return fmt.Errorf("%w: %s was created for %d ZooKeeper servers, not %d; choose another directory",
			ErrConfig, c.Dir, existing, c.Servers)
	}
	return nil
}

func serverName(number int) string { return "zookeeper" + strconv.Itoa(number) }

func loopbackAddr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// ZooKeeper timing. The init limit gives a server 20 s to load its data and join the quorum. The
// sync limit disconnects an unresponsive peer after 2 s. Both are measured in ticks.
const (
	tick              = 200 * time.Millisecond
	initLimit         = 100
	syncLimit         = 10
	minSessionTimeout = 200 * time.Millisecond
	maxSessionTimeout = 60 * time.Second // ZooKeeper's default maximum of 20 ticks would be only 4 s
)

// zooCfg returns the contents of zoo.cfg for one server.
func (c Config) zooCfg(number int) string {
	dir := filepath.Join(c.Dir, serverName(number))
	var b strings.Builder
	put := func(key string, value any) { fmt.Fprintf(&b, "%s=%v\n", key, value) }
	put("tickTime", tick.Milliseconds())
	put("minSessionTimeout", minSessionTimeout.Milliseconds())
	put("maxSessionTimeout", maxSessionTimeout.Milliseconds())
	put("clientPort", PortsAt(c.BasePort, number).Client)
	put("clientPortAddress", "127.0.0.1")
	put("dataDir", filepath.Join(dir, "data"))
	put("dataLogDir", filepath.Join(dir, "log"))
	put("maxClientCnxns", 0) // no limit, because all clients share the loopback address
	put("admin.enableServer", false)
	// A web page can send a four-letter command as an HTTP method, so none may reveal sessions or znodes.
	put("4lw.commands.whitelist", "conf,isro,mntr,ruok,srvr")
	put("autopurge.snapRetainCount", 3)
	put("autopurge.purgeInterval", 1) // purge interval in hours
	if c.Servers == 1 {
		return b.String()
	}
	put("initLimit", initLimit)
	put("syncLimit", syncLimit)
	for n := 1; n <= c.Servers; n++ {
		p := PortsAt(c.BasePort, n)
		put("server."+strconv.Itoa(n), fmt.Sprintf("127.0.0.1:%d:%d", p.Peer, p.Election))
	}
	return b.String()
}

// javaArgs returns the JVM arguments for one server.
func (c Config) javaArgs(number int) []string {
	args := []string{
		"-Xms32m", "-Xmx128m", "-XX:+UseSerialGC",
		// Lower the JIT thresholds. By default, rarely used code stays interpreted, which makes the
		// writes of an election several times slower.
		"-XX:TieredStopAtLevel=1",
		"-XX:Tier3InvocationThreshold=20",
		"-XX:Tier3MinInvocationThreshold=10",
		"-XX:Tier3CompileThreshold=40",
		"-XX:Tier3BackEdgeThreshold=1000",
		"-cp", strings.Join(c.Installation.ClassPath, string(os.PathListSeparator)),
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
		"-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dzookeeper.preAllocSize=1024", // transaction log preallocation in KiB; the default is 64 MiB
		// Disable the worker thread pools, which only add latency with so few clients.
		"-Dzookeeper.nio.numSelectorThreads=1",
		"-Dzookeeper.nio.numWorkerThreads=0",
		"-Dzookeeper.commitProcessor.numWorkerThreads=0",
	}
	return append(args, "org.apache.zookeeper.server.quorum.QuorumPeerMain", filepath.Join(c.Dir, serverName(number), "zoo.cfg"))
}

// writeServerFiles creates the directory of a server, with its zoo.cfg and myid files.
func (c Config) writeServerFiles(number int) error {
	dir := filepath.Join(c.Dir, serverName(number))
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		return fmt.Errorf("create directory of ZooKeeper server %d: %w", number, err)
	}
	files := map[string]string{
		"zoo.cfg":   c.zooCfg(number),
		"data/myid": strconv.Itoa(number) + "\n",
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return fmt.Errorf("write configuration of ZooKeeper server %d: %w", number, err)
		}
	}
	return nil
}
