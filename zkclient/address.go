package zkclient

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"

	"baton/zkclient/resolver"
)

// ParseServers parses a ZooKeeper connection string of the form "host:port,host:port/path". The
// default port is 2181. root is the optional chroot path, or "" if there is none. An empty string
// yields no servers.
func ParseServers(s string) (servers []string, root string, err error) {
	hosts, root, _ := strings.Cut(s, "/")
	if root != "" {
		root = "/" + root
		if err := checkRoot(root); err != nil {
			return nil, "", err
		}
	}
	for address := range strings.SplitSeq(hosts, ",") {
		address = strings.TrimSpace(address)
		if address == "" {
			continue
		}
		server, err := FullAddress(address)
		if err != nil {
			return nil, "", err
		}
		servers = append(servers, server)
	}
	if root != "" && len(servers) == 0 {
		return nil, "", fmt.Errorf("%q contains no server address; use host:port%s", s, root)
	}
	return servers, root, nil
}

// checkRoot returns an error unless root is a single valid znode path.
func checkRoot(root string) error {
	if strings.Contains(root, ",") {
		return fmt.Errorf("path %q contains a comma; write the path once, after the last server, as in host1:2181,host2:2181/path", root)
	}
	for part := range strings.SplitSeq(root[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return fmt.Errorf("%q is not a valid ZooKeeper path; use host:port/path", root)
		}
	}
	return nil
}

// FullAddress validates a server address and adds the default port if it has none.
func FullAddress(s string) (string, error) {
	bare := strings.Trim(s, "[]")
	lacksPort := net.ParseIP(bare) != nil || !strings.Contains(s, ":")
	if lacksPort {
		s = net.JoinHostPort(bare, strconv.Itoa(zk.DefaultPort))
	}
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || strings.ContainsAny(host, " \t/") {
		return "", fmt.Errorf("%q must have the form host:port", s)
	}
	if err := resolver.CheckHost(host); err != nil {
		return "", err
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("%q must have a port between 1 and 65535", s)
	}
	return s, nil
}

// Resolve waits until the host name of one server has resolved. It returns an error if no name
// resolves before ctx ends.
func Resolve(ctx context.Context, servers []string) error {
	results := make(chan error, len(servers))
	for _, server := range servers {
		go func() {
			full, err := FullAddress(server)
			if err == nil {
				host, _, _ := net.SplitHostPort(full)
				_, err = resolver.Lookup(ctx, host)
			}
			results <- err
		}()
	}
	var failures []string
	for range servers {
		err := <-results
		if err == nil {
			return nil
		}
		failures = append(failures, err.Error())
	}
	slices.Sort(failures)
	return fmt.Errorf("cannot resolve any ZooKeeper server (%s); check the host names and the DNS configuration",
		strings.Join(failures, "; "))
}
