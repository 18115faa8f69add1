package serve

import (
	"cmp"
	"net"
	"os"
	"slices"
	"strings"
)

// A localAddress is a global unicast address of a connected interface.
type localAddress struct {
	ip            net.IP
	virtual       bool // the interface is a tunnel, or a bridge for containers or virtual machines
	defaultSource bool // the default route uses this source address
}

// bridgePrefixes start the names of the bridges that Docker, Podman, libvirt, LXD, VirtualBox and VMware create.
var bridgePrefixes = []string{"docker", "br-", "podman", "cni", "virbr", "lxdbr", "lxcbr", "vboxnet", "vmnet"}

// externalAddress returns the IP address at which other machines most likely reach this one. It returns the host
// name if the machine has no global unicast address.
func externalAddress() string {
	addresses := localAddresses()
	if len(addresses) == 0 {
		name, _ := os.Hostname()
		return name
	}
	return preferredAddress(addresses).String()
}

// preferredAddress prefers a physical interface, then IPv4, and then the source of a default route. It returns
// the first of equal addresses. The list must not be empty.
func preferredAddress(addresses []localAddress) net.IP {
	rank := func(a localAddress) (n int) {
		if a.virtual {
			n += 4
		}
		if a.ip.To4() == nil {
			n += 2
		}
		if !a.defaultSource {
			n++
		}
		return n
	}
	byRank := func(a, b localAddress) int { return cmp.Compare(rank(a), rank(b)) }
	return slices.MinFunc(addresses, byRank).ip
}

// localAddresses returns the current addresses in the order of their interfaces.
func localAddresses() (list []localAddress) {
	// RFC 5737 and RFC 3849 reserve these destinations for documentation, so only a default route matches them.
	sources := []net.IP{sourceAddress("203.0.113.1"), sourceAddress("2001:db8::1")}
	interfaces, _ := net.Interfaces()
	for _, in := range interfaces {
		if in.Flags&net.FlagRunning == 0 {
			continue
		}
		isBridge := slices.ContainsFunc(bridgePrefixes, func(prefix string) bool { return strings.HasPrefix(in.Name, prefix) })
		isTunnel := in.Flags&net.FlagPointToPoint != 0
		addresses, _ := in.Addrs()
		for _, a := range addresses {
			network, ok := a.(*net.IPNet)
			if ok && network.IP.IsGlobalUnicast() {
				list = append(list, localAddress{
					ip:            network.IP,
					virtual:       isBridge || isTunnel,
					defaultSource: slices.ContainsFunc(sources, network.IP.Equal),
				})
			}
		}
	}
	return list
}

// sourceAddress returns the source address of the route to an IP address, or nil if there is no route.
// It sends no packet, because connecting a UDP socket only selects the route.
func sourceAddress(destination string) net.IP {
	const discardPort = 9
	conn, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: net.ParseIP(destination), Port: discardPort})
	if err != nil {
		return nil
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP
}
