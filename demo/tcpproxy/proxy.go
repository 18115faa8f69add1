// Package tcpproxy is a TCP proxy that partitions, delays or throttles a link. The demo and the tests
// use it to inject network faults.
//
// Each proxy has one runAccept goroutine, and a reader and a writer for each direction of a
// connection. [Proxy.Close] stops all of them.
package tcpproxy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"baton/node/pkg/sleep"
	"baton/zkclient/resolver"
)

// PartitionMode selects how a network partition affects the connections of a [Proxy].
type PartitionMode int

const (
	// PartitionSilent blocks both directions without an error, as if packets were dropped. New
	// connections are accepted but carry no data. All connections resume after Heal.
	PartitionSilent PartitionMode = iota
	// PartitionReset resets all existing connections, and resets each new connection immediately.
	PartitionReset
	// PartitionToTarget and PartitionToDialler block one direction of existing connections. New
	// connections wait for Heal, because a TCP handshake needs both directions.
	PartitionToTarget
	PartitionToDialler
)

type direction int

const (
	toTarget direction = iota
	toDialler
)

// blocks reports whether a partition of this mode stops the data in a direction.
func (m PartitionMode) blocks(d direction) bool {
	switch m {
	case PartitionToTarget:
		return d != toDialler
	case PartitionToDialler:
		return d != toTarget
	}
	return true
}

// Config configures a [Proxy].
type Config struct {
	Name    string           // display name, such as "n2->n1"
	Listen  string           // listen address; default 127.0.0.1:0
	Target  string           // address to which connections are forwarded; required
	Network resolver.Network // nil means the operating system's
	Logger  *slog.Logger

	ConnectionsMax int // connections above this limit are reset; default 256

	// WrapTarget, if not nil, wraps each connection to the target. The wrapper can inspect the traffic,
	// and can end the connection by returning an error. A wrapped connection has no half-close.
	WrapTarget func(net.Conn) net.Conn
}

// Proxy is a TCP proxy that can inject network faults. It connects to the target once for each
// accepted connection and copies data in both directions. If the target refuses, the proxy resets
// the accepted connection.
type Proxy struct {
	cfg    Config
	ln     net.Listener
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu               sync.Mutex // mu guards the fields below
	conns            map[*proxyConn]struct{}
	partitioned      bool
	mode             PartitionMode
	partitionChanged chan struct{} // closed and replaced whenever the partition state changes
	delay            time.Duration
	rate             float64 // bandwidth limit per connection and direction, in bytes per second; 0 means none
	replyRate        float64 // limit for the data from the target, which applies while rate is 0
	forwarded        uint64
}

// State is a snapshot of the faults and counters of a proxy.
type State struct {
	Name        string
	Partitioned bool
	Delay       time.Duration
	Rate        float64
	ReplyRate   float64 // limit set by LimitReplies
	Connections int
	Bytes       uint64 // total bytes forwarded in both directions
}

// New starts a proxy. The caller must close it.
func New(cfg Config) (*Proxy, error) {
	if cfg.Target == "" {
		return nil, fmt.Errorf("proxy %s has no target", cfg.Name)
	}
	cfg.Listen = cmp.Or(cfg.Listen, "127.0.0.1:0")
	cfg.ConnectionsMax = cmp.Or(cfg.ConnectionsMax, 256)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Network = resolver.OrSystem(cfg.Network)
	ln, err := cfg.Network.Listen(context.Background(), cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("open proxy %s: %w", cfg.Name, err)
	}
	p := &Proxy{cfg: cfg, ln: ln, conns: map[*proxyConn]struct{}{}, partitionChanged: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.wg.Go(p.runAccept)
	return p, nil
}

// Addr returns the listen address of the proxy.
func (p *Proxy) Addr() string { return p.ln.Addr().String() }

// State returns the current state of the proxy.
func (p *Proxy) State() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return State{
		Name:        p.cfg.Name,
		Partitioned: p.partitioned,
		Delay:       p.delay,
		Rate:        p.rate,
		ReplyRate:   p.replyRate,
		Connections: len(p.conns),
		Bytes:       p.forwarded,
	}
}

// Partition simulates a network partition until [Proxy.Heal] is called. Calling it again changes
// the partition mode.
func (p *Proxy) Partition(mode PartitionMode) {
	p.mu.Lock()
	p.partitioned = true
	p.mode = mode
	p.notifyPartitionChanged()
	p.mu.Unlock()
	if mode == PartitionReset {
		p.ResetConnections()
	}
}

// ResetConnections resets all open connections and discards their buffered data.
func (p *Proxy) ResetConnections() {
	p.mu.Lock()
	all := slices.Collect(maps.Keys(p.conns))
	p.mu.Unlock()
	for _, pc := range all {
		pc.reset()
	}
}

// Heal ends the partition. It does not change the delay or the bandwidth limit.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.partitioned = false
	p.notifyPartitionChanged()
}

// notifyPartitionChanged wakes the goroutines in waitUnblocked. The caller must hold p.mu.
func (p *Proxy) notifyPartitionChanged() {
	close(p.partitionChanged)
	p.partitionChanged = make(chan struct{})
}

// Delay adds the given latency in each direction; 0 removes the latency. Data that is already
// queued keeps its previous delay.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = max(0, d)
}

// Throttle limits the bandwidth of each connection in each direction; 0 removes the limit.
func (p *Proxy) Throttle(bytesPerSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate = max(0, bytesPerSecond)
}

// LimitReplies limits the bandwidth from the target on each connection; 0 removes the limit. It is
// independent of [Proxy.Throttle], which takes precedence.
func (p *Proxy) LimitReplies(bytesPerSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replyRate = max(0, bytesPerSecond)
}

// Close resets all connections and waits for their goroutines to exit.
func (p *Proxy) Close() error {
	p.cancel()
	err := p.ln.Close()
	p.ResetConnections()
	p.wg.Wait()
	return err
}

// runAccept accepts connections until the proxy is closed.
func (p *Proxy) runAccept() {
	for {
		c, err := p.ln.Accept()
		if p.ctx.Err() != nil {
			if err == nil {
				resetConn(c)
			}
			return
		}
		if err != nil { // Accept probably ran out of file descriptors, so retry
			p.cfg.Logger.Warn("proxy cannot accept a connection", "proxy", p.cfg.Name, "error", err)
			sleep.For(p.ctx, 50*time.Millisecond)
			continue
		}
		p.startConn(c)
	}
}

// startConn starts forwarding an accepted connection. It resets the connection instead if the mode
// is PartitionReset, the connection limit is reached, or the proxy is closed.
func (p *Proxy) startConn(c net.Conn) {
	pc := &proxyConn{proxy: p, client: c}
	pc.ctx, pc.cancel = context.WithCancel(p.ctx)
	p.mu.Lock()
	resetting := p.partitioned && p.mode == PartitionReset
	full := len(p.conns) >= p.cfg.ConnectionsMax
	refuse := resetting || full || p.ctx.Err() != nil
	if !refuse {
		p.conns[pc] = struct{}{}
		p.wg.Add(1)
	}
	p.mu.Unlock()
	if refuse {
		pc.reset()
		return
	}
	go pc.run()
}

// waitUnblocked waits until no partition blocks any of the given directions. It returns false if
// ctx is cancelled first.
func (p *Proxy) waitUnblocked(ctx context.Context, dirs ...direction) bool {
	for {
		p.mu.Lock()
		blocked := p.partitioned && slices.ContainsFunc(dirs, p.mode.blocks)
		changed := p.partitionChanged
		p.mu.Unlock()
		if !blocked {
			return ctx.Err() == nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// hasFault reports whether a partition, a delay or a bandwidth limit affects either direction.
func (p *Proxy) hasFault() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.partitioned || p.delay > 0 || p.rate > 0 || p.replyRate > 0
}

// delayAndRate returns the latency and the bandwidth limit of a direction. The limit is in bytes per
// second, and 0 means none.
func (p *Proxy) delayAndRate(dir direction) (time.Duration, float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dir == toDialler {
		return p.delay, cmp.Or(p.rate, p.replyRate)
	}
	return p.delay, p.rate
}
