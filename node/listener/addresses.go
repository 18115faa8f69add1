package listener

import (
	"cmp"
	"net"
	"strconv"
)

// None is the listen address that disables an optional listener.
const None = "none"

// Addresses holds one host:port address for each [ID]. An empty string means that it is not set.
type Addresses [count]string

// Derive returns the default address of an optional listener for a STOMP address. It returns "" if
// the STOMP port is 0 or invalid, or if the resulting port is out of range.
func (id ID) Derive(stomp string) string {
	host, port, err := net.SplitHostPort(stomp)
	if err != nil {
		return ""
	}
	stompPort, err := strconv.Atoi(port)
	if err != nil || stompPort == 0 {
		return ""
	}
	defaultDistance := table[id].Port - table[STOMP].Port
	derived := stompPort + defaultDistance
	if derived < 1 || derived > 65535 {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(derived))
}

// Publish returns the addresses at which others reach a node, given the values of its listen and
// advertise flags. A disabled listener has no address.
func Publish(listen, advertise Addresses) (published Addresses) {
	for id := range count {
		spec := table[id]
		switch {
		case spec.Optional && listen[id] == None:
			continue
		case spec.Optional && listen[id] == "":
			published[id] = cmp.Or(advertise[id], id.Derive(published[STOMP]))
		case spec.Advertised:
			published[id] = cmp.Or(advertise[id], listen[id])
		default: // the published STOMP host with the listener's own port
			host, _, _ := net.SplitHostPort(published[STOMP])
			_, port, _ := net.SplitHostPort(listen[id])
			published[id] = net.JoinHostPort(host, port)
		}
	}
	return published
}
