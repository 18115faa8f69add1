package listener

import (
	"net/netip"
	"net/url"
	"strings"
)

// CanRebind reports whether a web page could have sent an HTTP request with the given Host header by
// DNS rebinding, that is, by making its own name resolve to the server. This is true for every name
// except localhost and the names of the trusted addresses, which have the form host:port. It is false
// for an IP address, and for an empty header, which browsers never send.
func CanRebind(hostHeader string, trusted ...string) bool {
	name := hostName(hostHeader)
	_, err := netip.ParseAddr(name)
	isIP := err == nil
	if isIP || hostHeader == "" || name == "localhost" {
		return false
	}
	for _, address := range trusted {
		if name == hostName(address) {
			return false
		}
	}
	return true
}

// hostName returns the host of an address with an optional port, in lower case and without brackets.
func hostName(address string) string {
	u := url.URL{Host: address}
	return strings.ToLower(u.Hostname())
}
