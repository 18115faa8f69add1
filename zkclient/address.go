package zkclient

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/go-zookeeper/zk"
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
	for h := range strings.SplitSeq(hosts, ",") {
		if h = strings.TrimSpace(h); h == "" {
			continue
		}
		server, err := FullAddress(h)
		if err != nil {
			return nil, "", err
		}
		servers = append(servers, server)
	}
	if root != "" && len(servers) == 0 {
		return nil, "", fmt.Errorf("%q names no server: write host:port%s", s, root)
	}
	return servers, root, nil
}

// checkRoot returns an error unless root is a single valid znode path.
func checkRoot(root string) error {
	if strings.Contains(root, ",") {
		return fmt.Errorf("path %q has a comma: the path stands once, behind the last server, and is that of all", root)
	}
	for part := range strings.SplitSeq(root[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return fmt.Errorf("path %q is none of ZooKeeper's: write it as in host:port/path", root)
		}
	}
	return nil
}

// FullAddress validates a server address and adds the default port if it has none.
func FullAddress(s string) (string, error) {
	if bare := strings.Trim(s, "[]"); net.ParseIP(bare) != nil || !strings.Contains(s, ":") {
		s = net.JoinHostPort(bare, strconv.Itoa(zk.DefaultPort))
	}
	host, port, err := net.SplitHostPort(s)
	if err != nil || host == "" || strings.ContainsAny(host, " \t/") {
		return "", fmt.Errorf("%q is not host:port", s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("%q has no port from 1 to 65535", s)
	}
	return s, nil
}

// Resolve looks up the host names of the servers. It returns an error if no name resolves.
// Otherwise some describes the failed lookups, and is empty if there were none. A failed name can
// resolve later, because every connection attempt repeats the lookup.
func Resolve(ctx context.Context, servers []string) (some string, err error) {
	errs := make([]error, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			full, err := FullAddress(s)
			if err == nil {
				host, _, _ := net.SplitHostPort(full)
				_, err = net.DefaultResolver.LookupHost(ctx, host)
			}
			errs[i] = err
		})
	}
	wg.Wait()
	var texts []string
	for _, e := range errs {
		if e != nil {
			texts = append(texts, e.Error())
		}
	}
	some = strings.Join(texts, "; ")
	if len(texts) < len(servers) {
		return some, nil
	}
	return "", fmt.Errorf("no ZooKeeper server has an address (%s): check the names, and that this machine can resolve them", some)
}
