// Package host identifies the machine that a node runs on, and derives the addresses that the node
// publishes.
//
// A loopback address is valid on one machine only, and a wildcard address cannot be dialed. Host
// names are published unchanged. This includes "localhost", which may be the end of a tunnel.
package host

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"os"
	"slices"
	"time"
)

// Identity describes the local machine or container.
type Identity struct {
	Machine string // equal for processes that share a loopback interface
	IP      string // address at which other machines can probably reach this one
}

// Detect returns the identity of the local machine. It chooses the IP address by the route to the
// ZooKeeper servers zk, which are host:port pairs.
func Detect(zk []string) Identity { return Identity{Machine: machineID(), IP: outboundIP(zk)} }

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
func LocalServer(zk []string) (server string) {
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
func outboundIP(zk []string) string {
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
func (id Identity) Advertise(advertise, listen string) string {
	if advertise != "" {
		return advertise
	}
	host, port, err := net.SplitHostPort(listen)
	if ip := net.ParseIP(host); err != nil || host != "" && (ip == nil || !ip.IsUnspecified()) {
		return listen
	}
	return net.JoinHostPort(id.IP, port)
}

// onLoopback says whether an address can be reached from its own machine only.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
