package setupcmd

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
)

// prepareCompose loads the addresses, and fails if the services of the Compose file could not run them.
func (d *deployment) prepareCompose(cmd *cobra.Command, at cli.Target) error {
	if err := cmp.Or(d.resolveImage(cmd), d.loadWithZooKeeper(cmd, at)); err != nil {
		return err
	}
	if d.ZooKeeperTLS {
		return cli.UsageError("the nodes connect to ZooKeeper with TLS, which the ZooKeeper containers of the Compose file do not offer: create the cluster without --zk-tls")
	}
	for i, s := range d.ZooKeeper {
		if slices.ContainsFunc(d.ZooKeeper[:i], func(other deployedServer) bool { return other.Host == s.Host }) {
			return cli.UsageError("two ZooKeeper servers have the host %s, so their containers would use the same peer ports: give each server its own address", s.Host)
		}
		if slices.ContainsFunc(d.Nodes, func(n deployedNode) bool { return n.ID == s.ID || n.ID == s.ID+"-log" }) {
			return cli.UsageError("the Compose file needs the names %s and %[1]s-log for ZooKeeper, but a node has one of them: choose another node ID", s.ID)
		}
	}
	return nil
}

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
