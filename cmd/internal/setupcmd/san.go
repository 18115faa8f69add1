package setupcmd

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
	"baton/node/listener"
	"baton/zkclient"
)

// impliedNames returns the names that a node's certificate has in addition to the node's addresses:
// the other names of a Kubernetes Service, and loopback for clients on the node's host.
func impliedNames(addresses ...string) (names []string) {
	for _, address := range addresses {
		if name, namespace, ok := splitServiceHost(address); ok {
			qualified := name + "." + namespace
			names = append(names, name, qualified, qualified+".svc", qualified+".svc.cluster.local")
		}
	}
	return append(names, "localhost", "127.0.0.1", "::1")
}

// splitServiceHost parses the DNS name of a Kubernetes Service: NAME.NAMESPACE.svc, optionally
// followed by a cluster domain that ends in .local. Other domains could be ordinary DNS zones.
func splitServiceHost(host string) (name, namespace string, ok bool) {
	labels := strings.Split(canonicalHost(host), ".")
	if len(labels) < 3 || labels[2] != "svc" {
		return "", "", false
	}
	hasDomain := len(labels) > 3
	if hasDomain && labels[len(labels)-1] != "local" {
		return "", "", false
	}
	return labels[0], labels[1], true
}

// sanList is a repeatable flag that holds subject alternative names (SANs) in canonical form.
type sanList []string

func (l *sanList) String() string { return strings.Join(*l, ",") }

func (l *sanList) Type() string { return "list" }

// Set appends a comma-separated list of host names, wildcard names and IP addresses. It accepts
// OpenSSL's prefixes "DNS:" and "IP:".
func (l *sanList) Set(list string) error {
	for text := range strings.SplitSeq(list, ",") {
		name := strings.ToLower(strings.TrimSpace(text))
		name = strings.TrimPrefix(name, "dns:")
		name = strings.TrimPrefix(name, "ip:")
		name = canonicalHost(name)
		if !isSAN(name) {
			return fmt.Errorf(
				"%q is not a host name, a wildcard name or an IP address: "+
					"specify a name without a port, such as mq.example.com, *.example.com or 10.0.0.9",
				text)
		}
		*l = append(*l, name)
	}
	return nil
}

// isSAN reports whether name is a host name, a wildcard name or an IP address.
func isSAN(name string) bool {
	const maxNameLength = 253
	domain, wildcard := strings.CutPrefix(name, "*.")
	if wildcard && net.ParseIP(domain) != nil {
		return false
	}
	return isHost(domain) && len(name) <= maxNameLength
}

// canonicalHost returns a host name or an IP address in the form that a certificate holds.
func canonicalHost(host string) string {
	if ip := net.ParseIP(strings.Trim(host, "[]")); ip != nil {
		return ip.String()
	}
	return strings.TrimSuffix(strings.ToLower(host), ".")
}

// mergeNames returns the canonical form of all names in order, without duplicates and empty names.
func mergeNames(lists ...[]string) (names []string) {
	for _, name := range slices.Concat(lists...) {
		name = canonicalHost(name)
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func withoutNames(names, remove []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(remove, name) })
}

// holder is a node, a user or the ZooKeeper ensemble, as its subdirectory of the cluster directory
// describes it.
type holder struct {
	kind      certs.Kind // empty if the holder is new
	addresses []string   // hosts in the configuration, which the certificate must name
	extra     []string   // other names in the certificate, except those of impliedNames
	certified bool       // true if the directory contains a certificate
	operator  string     // user name in the operator's certificate, which can differ from the directory's name; empty for other holders
}

// readHolder reads the configuration and the certificate in dir/id. The configuration identifies a
// node or ZooKeeper even if the certificate was deleted.
func readHolder(dir, id string) (h holder, err error) {
	holderDir := filepath.Join(dir, id)
	identity, certifiedHosts, err := readCertificateIdentity(holderDir)
	if err != nil {
		return h, err
	}
	h = holder{kind: identity.Kind, certified: identity.Kind != ""}
	if id == operatorName {
		h.operator = identity.ID
	}

	// Find the addresses at which the holder runs.
	settings, err := readSettings(filepath.Join(holderDir, cli.SettingsName))
	if err != nil && !os.IsNotExist(err) {
		return h, fmt.Errorf("cannot read the configuration in %s: %w", holderDir, err)
	}
	isNode := settings["id"] != ""
	if isNode {
		h.kind = certs.Node
		for i, address := range publishedAddresses(settings) {
			host := hostOf(address)
			if listener.ID(i).Spec().Advertised && isHost(host) {
				h.addresses = append(h.addresses, host)
			}
		}
	} else if id == zooKeeperName {
		h.kind = certs.Server
		h.addresses = readZooKeeperHosts(dir)
	}
	h.addresses = mergeNames(h.addresses)

	// The extra names are the certificate's names that do not follow from those addresses.
	h.extra = withoutNames(mergeNames(certifiedHosts), h.addresses)
	if h.kind == certs.Node {
		h.extra = withoutNames(h.extra, impliedNames(h.addresses...))
	}
	return h, nil
}

// readZooKeeperHosts returns the ZooKeeper hosts in all readable configuration files of the cluster
// directory.
func readZooKeeperHosts(dir string) (hosts []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		settings, _ := readSettings(filepath.Join(dir, e.Name(), cli.SettingsName))
		servers, _, _ := zkclient.ParseServers(settings["zk"])
		for _, s := range servers {
			hosts = append(hosts, hostOf(s))
		}
	}
	return hosts
}

// readSharedNames returns the extra names that the certificates of all nodes except id have in
// common, such as the name of a load balancer. It skips unreadable directories.
func readSharedNames(dir, id string) (shared []string) {
	entries, _ := os.ReadDir(dir)
	var otherNodes []holder
	for _, e := range entries {
		h, err := readHolder(dir, e.Name())
		isCertifiedNode := err == nil && h.kind == certs.Node && h.certified
		if isCertifiedNode && e.Name() != id {
			otherNodes = append(otherNodes, h)
		}
	}
	if len(otherNodes) == 0 {
		return nil
	}

	shared = otherNodes[0].extra
	for _, h := range otherNodes[1:] {
		shared = slices.DeleteFunc(shared, func(name string) bool { return !slices.Contains(h.extra, name) })
	}
	return shared
}

// nameChanges holds the flags of "cert issue" that change the names in a certificate.
type nameChanges struct {
	address     []string // at most one new address of the node
	add, remove sanList
}

// apply returns the host names and IP addresses for the new certificate of dir/id. A node without a
// certificate inherits the names that the other nodes share. Errors are usage errors.
func (c nameChanges) apply(dir, id string, h holder) ([]string, error) {
	changesNames := len(c.add) > 0 || len(c.remove) > 0
	if h.kind == certs.User && changesNames {
		return nil, cli.UsageError(
			"--san and --remove-san apply only to nodes and ZooKeeper, but %s is not a node in %s: "+
				"check the name, or add --address to create a node",
			id, dir)
	}

	required := h.addresses
	if h.kind == certs.Node {
		shared := readSharedNames(dir, id)
		if !h.certified {
			h.extra = shared
		}
		if len(c.address) > 0 {
			required = mergeNames(c.address)
			address := required[0]
			if slices.Contains(shared, address) && !slices.Contains(h.addresses, address) {
				return nil, cli.UsageError(
					"--address would move %s to %s, which is an extra name of the other nodes: "+
						"to add the name to the certificate, use --san %s",
					id, address, address)
			}
		}
		required = mergeNames(required, impliedNames(required...))
	}

	if err := c.checkRemovals(id, required, h.extra); err != nil {
		return nil, err
	}
	return mergeNames(required, withoutNames(h.extra, c.remove), c.add), nil
}

// checkRemovals fails unless each name of --remove-san is an extra name of id, and not a required one.
func (c nameChanges) checkRemovals(id string, required, extra []string) error {
	for _, name := range c.remove {
		switch {
		case slices.Contains(required, name):
			return cli.UsageError("cannot remove %s, because it is an address of %s: to move a node, use --address", name, id)
		case !slices.Contains(extra, name):
			return cli.UsageError("cannot remove %s, because the certificate of %s does not have that name; its extra names are: %s",
				name, id, cmp.Or(strings.Join(extra, ", "), "none"))
		}
	}
	return nil
}
