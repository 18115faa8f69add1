package stompws

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"baton/node/listener"
)

// Origins is an allow-list of web origins (RFC 6454). The zero value allows no web page.
type Origins struct {
	all      bool
	patterns []origin
}

// origin is an origin or a pattern, in lower case and with an explicit port if the scheme has a
// default port. The host of a pattern may start with "*.", and its port may be "*".
type origin struct{ scheme, host, port string }

// ParseOrigins parses an allow-list. A pattern is "*" or scheme://host[:port]. A host that starts
// with "*." matches all subdomains at any depth, and the port "*" matches any port. The error
// names the first invalid pattern.
func ParseOrigins(patterns []string) (Origins, error) {
	var list Origins
	for _, text := range patterns {
		text = strings.TrimSpace(text)
		if text == "*" {
			list.all = true
			continue
		}
		p, err := parseOrigin(text)
		if err != nil {
			return Origins{}, fmt.Errorf("invalid origin %q: %w", text, err)
		}
		list.patterns = append(list.patterns, p)
	}
	return list, nil
}

var (
	originSyntax = regexp.MustCompile(`^([a-z][a-z0-9+.-]*)://((?:\*\.)?[a-z0-9_-]+(?:\.[a-z0-9_-]+)*|\[[0-9a-f:.]+\])(?::([0-9]+|\*))?$`)
	defaultPorts = map[string]string{"http": "80", "https": "443"}
)

// parseOrigin parses and normalizes an origin or a pattern.
func parseOrigin(text string) (origin, error) {
	if text == "null" || strings.HasPrefix(text, "file:") {
		return origin{}, errors.New("a local file has the origin null, which any web page can also claim; serve the file over HTTP")
	}
	match := originSyntax.FindStringSubmatch(strings.ToLower(text))
	if match == nil {
		return origin{}, errors.New(
			"expected scheme://host[:port] without a path, such as https://shop.example.com, https://*.example.com or http://localhost:*")
	}
	o := origin{scheme: match[1], host: match[2], port: match[3]}
	if o.scheme == "ws" || o.scheme == "wss" {
		return origin{}, errors.New("an origin is the address of the web page, not of the broker; use http:// or https://")
	}

	o.port = cmp.Or(o.port, defaultPorts[o.scheme])
	if o.port != "" && o.port != "*" {
		n, err := strconv.ParseUint(o.port, 10, 16)
		leadingZero := o.port[0] == '0'
		if err != nil || n == 0 || leadingZero {
			return origin{}, errors.New("the port must be a number from 1 to 65535, or *")
		}
	}

	if o.host[0] == '[' {
		ip, err := netip.ParseAddr(strings.Trim(o.host, "[]"))
		if err != nil || !ip.Is6() {
			return origin{}, errors.New("the host in brackets must be an IPv6 address")
		}
		o.host = "[" + ip.String() + "]"
	}
	return o, nil
}

// Allows reports whether a handshake with the given Origin and Host headers is accepted.
//
// Browsers always send an Origin, so a handshake without one is accepted. Some other clients send
// the broker's own address. That origin is accepted only for an IP address or localhost. With DNS
// rebinding, a web page can make any other name resolve to the broker.
func (l Origins) Allows(originHeader, hostHeader string) bool {
	if originHeader == "" || l.all {
		return true
	}
	o, err := parseOrigin(originHeader)
	if err != nil {
		return false
	}
	own, err := parseOrigin(o.scheme + "://" + hostHeader)
	sameOrigin := err == nil && own == o
	if sameOrigin && !listener.CanRebind(o.host) {
		return true
	}
	return slices.ContainsFunc(l.patterns, o.matches)
}

// matches reports whether o matches a pattern, which may have a wildcard host or port.
func (o origin) matches(pattern origin) bool {
	if o.scheme != pattern.scheme {
		return false
	}
	if o.port != pattern.port && pattern.port != "*" {
		return false
	}
	if o.host == pattern.host {
		return true
	}
	suffix, wildcard := strings.CutPrefix(pattern.host, "*")
	return wildcard && strings.HasSuffix(o.host, suffix)
}
