package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"
)

const (
	// hedgeDelay is how long the system resolver runs alone. It waits 5 s for each query to a failed
	// name server before it tries the next server.
	hedgeDelay     = 100 * time.Millisecond
	maxNameServers = 3 // MAXNS in resolv.conf(5)
)

// lookupSystem resolves host with the system's configuration. If there is no prompt response, it
// also queries each configured name server directly.
func lookupSystem(ctx context.Context, host string) ([]netip.Addr, error) {
	return lookupHedged(ctx, host, lookupWith(net.DefaultResolver), func() (hedges []lookupFunc) {
		conf, _ := os.ReadFile("/etc/resolv.conf") // without this file, only the system resolver is used
		for _, server := range parseNameServers(string(conf)) {
			hedges = append(hedges, lookupWith(&net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, server)
			}}))
		}
		return hedges
	})
}

// lookupHedged runs primary, and after hedgeDelay also the hedges. The first success wins. Errors
// of the hedges are ignored, because a secondary name server may not know a private zone.
func lookupHedged(ctx context.Context, host string, primary lookupFunc, hedges func() []lookupFunc) ([]netip.Addr, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan Result, 1)
	run := func(lookup lookupFunc, reportError bool) {
		if addrs, err := lookup(ctx, host); err == nil || reportError {
			select {
			case first <- Result{addrs, err}:
			default:
			}
		}
	}
	go run(primary, true)
	defer time.AfterFunc(hedgeDelay, func() {
		for _, hedge := range hedges() {
			go run(hedge, false)
		}
	}).Stop()
	r := <-first
	return r.Addrs, r.Err
}

func lookupWith(r *net.Resolver) lookupFunc {
	return func(ctx context.Context, host string) ([]netip.Addr, error) {
		addrs, err := r.LookupNetIP(ctx, "ip", host)
		for i, a := range addrs {
			addrs[i] = a.Unmap()
		}
		return addrs, err
	}
}

// parseNameServers returns the name servers in a resolv.conf file, as host:port.
func parseNameServers(conf string) (servers []string) {
	for line := range strings.Lines(conf) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == "nameserver" && len(servers) < maxNameServers {
			if ip, err := netip.ParseAddr(f[1]); err == nil {
				servers = append(servers, netip.AddrPortFrom(ip, 53).String())
			}
		}
	}
	return servers
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}
