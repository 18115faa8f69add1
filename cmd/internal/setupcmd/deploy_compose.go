package setupcmd

import (
	"net"
	"strings"
)

// ServicesByHost maps each host to the names of its Compose services, separated by spaces.
func (d *deployment) ServicesByHost() map[string]string {
	services := map[string]string{}
	add := func(host, name string) { services[host] = strings.TrimSpace(services[host] + " " + name) }
	for _, n := range d.Nodes {
		add(hostOf(n.Admin()), n.ID)
	}
	for _, s := range d.ZooKeeper {
		add(s.Host, s.ID)
	}
	return services
}

// URLHost returns the host in the form that precedes a port. An IPv6 address has brackets.
func (s deployedServer) URLHost() string {
	return strings.TrimSuffix(net.JoinHostPort(s.Host, ""), ":")
}
