package node

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"baton/node/admin/adminapi"
)

// Members of a cluster find each other by the addresses that they publish. One of
// the loopback interface is good on one machine only, and all interfaces are no
// address at all. What is given by name is taken at its word: tunnels end on
// "localhost".

// machineID tells apart the machines, and the containers on one, in each of which
// 127.0.0.1 is somebody else.
func machineID() string {
	name, _ := os.Hostname()
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if network, nerr := os.Readlink("/proc/self/ns/net"); err == nil && nerr == nil {
		name = string(boot) + network
	}
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:8])
}

// route is the address of this machine on the way to another one. here says that it
// is the same one.
func route(to string) (own net.IP, here bool) {
	c, err := net.DialTimeout("udp", to, time.Second) // which sends nothing
	if err != nil {
		return nil, false
	}
	defer c.Close()
	own = c.LocalAddr().(*net.UDPAddr).IP
	return own, own.Equal(c.RemoteAddr().(*net.UDPAddr).IP)
}

// beside is the ZooKeeper server on this machine, "" if there is none or several. A
// node that is connected to it loses nothing when another machine is cut off.
func beside(zk []string) (server string) {
	for _, to := range zk {
		switch _, here := route(to); {
		case here && server != "":
			return ""
		case here:
			server = to
		}
	}
	return server
}

// ownHost is the address of this machine on the way to ZooKeeper or, if that runs
// here, to the rest of the world.
func ownHost(zk []string) string {
	for _, to := range append(slices.Clip(zk), "192.0.2.1:9", "[2001:db8::1]:9") { // nobody's
		if ip, _ := route(to); ip != nil && !ip.IsLoopback() {
			return ip.String()
		}
	}
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}
	return "127.0.0.1"
}

// published is what others are told of a listener.
func (n *Node) published(advertise, listen string) string {
	if advertise != "" {
		return advertise
	}
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listen
	}
	return net.JoinHostPort(n.host, port)
}

// onLoopback says whether an address can be reached from its own machine only.
func onLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// astray is since when members on other machines cannot reach this node, or it them.
// Touched by the role loop alone.
type astray struct {
	since time.Time // that this node's own addresses were of no use, zero if they are
	said  string
}

// apart says why this node and the members on other machines could not find each
// other, "" if they can. own: it is this node that has to be started otherwise.
func (r *role) apart() (why string, own bool) {
	n := r.n
	for _, m := range r.snap.Members {
		d := m.Data
		if d.Machine == "" || d.Machine == n.machine || d.Node == n.cfg.ID || d.State == adminapi.RoleRefused {
			continue
		}
		for _, a := range []struct{ flag, address string }{{"admin", n.adminAddress()}, {"repl", n.replAddress()}} {
			if onLoopback(a.address) {
				return fmt.Sprintf("%s runs on another machine and cannot reach %s at %s: give an address of this machine with --listen-%s, as in %s, or with --advertise-%s",
					d.Node, n.cfg.ID, a.address, a.flag, net.JoinHostPort(n.host, port(a.address)), a.flag), true
			}
		}
		if onLoopback(d.Admin) {
			why = fmt.Sprintf("%s runs on another machine and publishes %s, which only that machine can reach: start %s with an address of its machine in --listen-admin and --listen-repl",
				d.Node, d.Admin, d.Node)
		}
	}
	return why, false
}

func port(address string) string {
	_, p, _ := net.SplitHostPort(address)
	return p
}

// placed says whether the addresses of this node and of the members are of any use
// to each other. A node that has to be started with other ones ends, unless it
// leads; before that it waits until members that are dead have left ZooKeeper.
func (r *role) placed() (why string, ok bool) {
	why, own := r.apart()
	if why != "" && why != r.astray.said {
		r.n.events.Add(adminapi.KindRefused, uint64(r.Self.Sealed), why)
	}
	r.astray.said = why
	if !own || r.leadership != nil {
		r.astray.since = time.Time{}
		return why, why == ""
	}
	if r.astray.since.IsZero() {
		r.astray.since = time.Now()
	}
	if time.Since(r.astray.since) > 2*r.n.cfg.SessionTimeout {
		r.n.fail(fmt.Errorf("%w: %s", ErrConfig, why))
	}
	return why, false
}
