package setupcmd

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/listener"
)

// prepareCompose loads the addresses, and fails if the services of the Compose file could not run them.
func (d *deployment) prepareCompose(cmd *cobra.Command, target cli.Target) error {
	imageErr := d.resolveImage(cmd)
	loadErr := d.loadWithZooKeeper(cmd, target)
	if err := cmp.Or(imageErr, loadErr); err != nil {
		return err
	}
	if err := d.checkZooKeeperContainers(); err != nil {
		return err
	}
	for i, n := range d.Nodes {
		address := n.Addresses[listener.Repl] // unlike a client address, this one is never a load balancer
		conflict := slices.IndexFunc(d.Nodes[:i], func(other deployedNode) bool {
			return other.Addresses[listener.Repl] == address
		})
		if conflict >= 0 && isHost(hostOf(address)) {
			return cli.UsageError(
				"%s and %s both use %s, but the containers share the network of their host: "+
					"give each node its own address or its own ports",
				d.Nodes[conflict].ID, n.ID, address)
		}
		warnOfUnmountedFiles(cmd.ErrOrStderr(), n)
		warnOfUnusedDataDir(cmd.ErrOrStderr(), n)
	}
	return nil
}

// checkZooKeeperContainers fails if the containers of the Compose file could not run the ZooKeeper
// servers.
func (d *deployment) checkZooKeeperContainers() error {
	if d.ZooKeeperTLS {
		return cli.UsageError(
			"the nodes connect to ZooKeeper with TLS, which the ZooKeeper containers of the Compose file do not offer: " +
				"create the cluster without --zk-tls",
		)
	}
	for i, s := range d.ZooKeeper {
		sameHost := func(other deployedServer) bool { return other.Host == s.Host }
		if slices.ContainsFunc(d.ZooKeeper[:i], sameHost) {
			return cli.UsageError(
				"two ZooKeeper servers have the host %s, so their containers would use the same peer ports: "+
					"give each server its own address",
				s.Host)
		}
		sameName := func(n deployedNode) bool { return n.ID == s.ID || n.ID == s.ID+"-log" }
		if slices.ContainsFunc(d.Nodes, sameName) {
			return cli.UsageError(
				"the Compose file needs the names %s and %[1]s-log for ZooKeeper, but a node has one of them: choose another node ID",
				s.ID)
		}
	}
	return nil
}

// warnOfUnmountedFiles reports the files in a node's configuration that its container cannot read.
func warnOfUnmountedFiles(w io.Writer, n deployedNode) {
	for _, key := range fileKeys() {
		path := n.settings[key]
		mounted := filepath.IsLocal(path) || strings.HasPrefix(path+"/", "/etc/baton/")
		if path != "" && !mounted {
			fmt.Fprintf(w, "warning: %s has %s: %s, but its container mounts only %s; move the file there, or add a volume\n",
				n.ID, key, path, n.dir)
		}
	}
}

// warnOfUnusedDataDir reports a data-dir other than the default, because a container always uses its volume.
func warnOfUnusedDataDir(w io.Writer, n deployedNode) {
	dir := n.settings["data-dir"]
	if dir != "" && !strings.HasPrefix(dir+"/", defaultDataDir+"/") {
		fmt.Fprintf(w, "warning: %s has data-dir: %s, but its container stores the data in a Docker volume; "+
			"to use a dedicated disk, mount it at /var/lib/docker/volumes\n", n.ID, dir)
	}
}

// DirOf returns a node's subdirectory of the cluster directory. For a running cluster, it assumes the
// layout of baton cluster init.
func (d *deployment) DirOf(n deployedNode) string {
	return cmp.Or(n.dir, filepath.Join(d.Name, n.ID))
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
