package setupcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
	"baton/node/client"
	"baton/node/listener"
	"baton/node/pkg/bytesize"
)

const kubernetesLong = `Print Kubernetes manifests for the cluster directory that baton cluster init
created. Run the command in the directory that contains it.

The nodes must have the addresses baton-0.NAMESPACE.svc, baton-1.NAMESPACE.svc and
so on. Each address is the Service of one pod. If the ZooKeeper servers are
zookeeper-0.NAMESPACE.svc and so on, the manifests include ZooKeeper. Servers with
other names are external.

If no cluster is selected, the manifests are for three nodes and three ZooKeeper
servers, and begin with the command that creates this cluster.

For the full guide, run baton help kubernetes.`

// kubernetes holds the flags of baton deploy k8s, and the pods that follow from the cluster.
type kubernetes struct {
	Namespace             string
	Storage, StorageClass string
	ServiceMonitor        bool

	Pods          []nodePod // in the order of their ordinals
	ZooKeeperPods []string  // names in the order of their ordinals; empty if ZooKeeper is external
	Example       string    // flags of baton cluster init, if the cluster does not exist yet
}

// JMSURI returns the recommended URI for JMS clients of the pods' OpenWire port.
func (k *kubernetes) JMSURI(port string) string {
	var addresses []string
	for _, pod := range k.Pods {
		addresses = append(addresses, net.JoinHostPort(pod.Host, port))
	}
	const useTLS = true
	return client.JMSURI(addresses, useTLS)
}

// A nodePod is the pod of one node. Its Service and its Secret have the same name.
type nodePod struct {
	Name string
	Host string // the node's address
	Dir  string // the node's subdirectory of the cluster directory
}

// The patterns follow the validation of the Kubernetes API and the OCI distribution specification.
const dnsLabel = `[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?`

var (
	namespacePattern    = regexp.MustCompile(`^` + dnsLabel + `$`)
	storageClassPattern = regexp.MustCompile(`^` + dnsLabel + `(\.` + dnsLabel + `)*$`)
	storagePattern      = regexp.MustCompile(`^[1-9]\d*(\.\d+)?[MGTP]i?$`)
	imagePattern        = regexp.MustCompile(`^(\w[\w.-]*(:\d+)?/)?[a-z0-9]+([._/-]+[a-z0-9]+)*(:\w[\w.-]{0,127})?(@sha256:[0-9a-f]{64})?$`)
)

var zooKeeperPodPattern = regexp.MustCompile(`^zookeeper-\d+$`)

func (k *kubernetes) addFlags(c *cobra.Command) {
	c.Long = kubernetesLong
	c.Example += "\n  baton deploy k8s --image registry.example.com/baton:v1 --storage 50Gi"
	c.Flags().StringVar(&k.Namespace, "namespace", "",
		"Kubernetes `namespace`; must match the node addresses (default: their namespace)")
	c.Flags().StringVar(&k.Storage, "storage", "10Gi", "`size` of each node's volume, as a Kubernetes quantity")
	c.Flags().StringVar(&k.StorageClass, "storage-class", "",
		"storage `class` of all volumes (default: the default class of Kubernetes)")
	c.Flags().BoolVar(&k.ServiceMonitor, "service-monitor", false, "add a ServiceMonitor for the Prometheus Operator")
}

// checkFlags returns a usage error if --namespace, --storage or --storage-class has an invalid value.
func (k *kubernetes) checkFlags(cmd *cobra.Command) error {
	rules := []struct {
		name    string
		pattern *regexp.Regexp
		want    string
	}{
		{"namespace", namespacePattern, "at most 63 lowercase letters, digits and hyphens"},
		{"storage", storagePattern, "a Kubernetes quantity with a unit, such as 500Mi or 50Gi"},
		{"storage-class", storageClassPattern, "a name from kubectl get storageclass"},
	}
	for _, rule := range rules {
		flag := cmd.Flag(rule.name)
		if flag.Changed && !rule.pattern.MatchString(flag.Value.String()) {
			return cli.UsageError("--%s is %q: specify %s", rule.name, flag.Value, rule.want)
		}
	}
	return nil
}

// prepareKubernetes reads the cluster directory and assigns the pods, or uses an example if no cluster
// is selected. It prints notes and warnings on standard error.
func (d *deployment) prepareKubernetes(cmd *cobra.Command, _ cli.Target) error {
	k := &d.Kubernetes
	connectionErr := rejectConnectionFlags(cmd)
	imageErr := d.resolveImage(cmd)
	flagErr := k.checkFlags(cmd)
	readErr := d.readClusterDir()
	if err := cmp.Or(connectionErr, imageErr, flagErr, readErr); err != nil {
		return err
	}
	switch {
	case len(d.Nodes) > 0:
		if err := d.assignPods(); err != nil {
			return cli.UsageError("%w", err)
		}
		if err := d.assignZooKeeperPods(); err != nil {
			return cli.UsageError("%w", err)
		}
	case cmd.Flag(cli.ClusterFlag).Value.String() != "":
		return cli.UsageError(
			"the manifests need the cluster directory %s, which is not in the current directory: "+
				"change to the directory that contains it, or use --cluster none to print an example",
			d.Name)
	default:
		d.useExample()
		fmt.Fprintln(cmd.ErrOrStderr(),
			"note: no cluster is selected, so the manifests are for the new cluster that their first lines create",
		)
	}
	externalZooKeeper := len(k.ZooKeeperPods) == 0
	if externalZooKeeper {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the manifests do not include ZooKeeper, because the nodes use the external servers %s\n",
			d.Nodes[0].settings["zk"])
	}
	d.printPodWarnings(cmd.ErrOrStderr())
	return nil
}

// printPodWarnings reports the properties of the cluster that would interrupt its clients later.
func (d *deployment) printPodWarnings(w io.Writer) {
	k := &d.Kubernetes
	quorumNeedsAllNodes := len(k.Pods) < 3
	if quorumNeedsAllNodes {
		fmt.Fprintln(w,
			"warning: the quorum needs every node, so clients wait while any pod is updated or evicted; use at least three nodes",
		)
	}
	volumeBytes, err := bytesize.Parse(k.Storage)
	if err != nil {
		return
	}
	for _, n := range d.Nodes {
		limit, _ := bytesize.Parse(n.settings["store-limit"])
		if limit >= volumeBytes/2 {
			fmt.Fprintf(w,
				"warning: %s has store-limit: %s, but queues can use only half of its volume of %s; raise --storage, or lower store-limit\n",
				n.ID, n.settings["store-limit"], k.Storage)
			break
		}
	}
}

// serviceHosts returns the addresses of the first n pods of a StatefulSet.
func serviceHosts(statefulSet, namespace string, n int) (hosts []string) {
	for i := range n {
		hosts = append(hosts, fmt.Sprintf("%s-%d.%s.svc", statefulSet, i, namespace))
	}
	return hosts
}

// podNames returns the names of the first n pods of a StatefulSet.
func podNames(statefulSet string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("%s-%d", statefulSet, i))
	}
	return names
}

// nodesFlag returns the flag of baton cluster init for n pods.
func nodesFlag(namespace string, n int) string {
	list := podNames("baton", n)
	for i, host := range serviceHosts("baton", namespace, n) {
		list[i] += "=" + host
	}
	return "--nodes " + strings.Join(list, ",")
}

// examplePods is the number of nodes, and of ZooKeeper servers, in an example cluster.
const examplePods = 3

// useExample describes a cluster of three nodes and three ZooKeeper servers with the default ports.
func (d *deployment) useExample() {
	k := &d.Kubernetes
	k.Namespace = cmp.Or(k.Namespace, "default")
	hosts := serviceHosts("baton", k.Namespace, examplePods)
	servers := serviceHosts("zookeeper", k.Namespace, examplePods)
	const continuation = " \\\n#     " // continues a shell command in a YAML comment
	k.Example = nodesFlag(k.Namespace, examplePods) + continuation + "--zk " + strings.Join(servers, ",")
	k.ZooKeeperPods = podNames("zookeeper", examplePods)
	for i, name := range podNames("baton", examplePods) {
		k.Pods = append(k.Pods, nodePod{Name: name, Host: hosts[i], Dir: filepath.Join(d.Name, name)})
	}
	for i := range servers {
		servers[i] += ":2181"
	}
	d.ZooKeeper = deployedServers(servers)
}

// assignPods finds the pod of each node. The address selects the pod, so a node keeps its volume
// when other nodes are added or removed.
func (d *deployment) assignPods() error {
	k := &d.Kubernetes
	names := podNames("baton", len(d.Nodes))
	k.Pods = make([]nodePod, len(names))
	for _, n := range d.Nodes {
		host := hostOf(n.Admin())
		name, namespace, ok := splitServiceHost(host)
		k.Namespace = cmp.Or(k.Namespace, namespace)
		i := slices.Index(names, name)
		namesFreePod := ok && i >= 0 && k.Pods[i].Name == ""
		switch {
		case !namesFreePod:
			return fmt.Errorf(
				"%s has the address %s, but each node needs the address of its own Service, numbered from 0: "+
					"move the node with baton cert issue --address, or create the cluster with %s",
				n.ID, host, nodesFlag(cmp.Or(k.Namespace, "NAMESPACE"), len(names)))
		case !namespacePattern.MatchString(namespace):
			return fmt.Errorf(
				"%s has the address %s, but %s is not a valid namespace: use at most 63 lowercase letters, digits and hyphens",
				n.ID, host, namespace)
		case namespace != k.Namespace:
			return fmt.Errorf(
				"the manifests are for the namespace %s, but the address and the certificate of %s are for the namespace %s: "+
					"use that namespace, or run: baton cert issue %s %[2]s --address %[5]s.%[1]s.svc",
				k.Namespace, n.ID, namespace, d.Name, name)
		}
		k.Pods[i] = nodePod{Name: name, Host: host, Dir: n.dir}

		if err := d.checkPodSettings(n, host); err != nil {
			return fmt.Errorf("%s: %w", filepath.Join(n.dir, cli.SettingsName), err)
		}
		if err := d.checkPodCertificate(n, host); err != nil {
			return err
		}
	}
	return nil
}

// checkPodSettings fails if a node's configuration would not work in its pod, whose Service is host.
func (d *deployment) checkPodSettings(n deployedNode, host string) error {
	first := d.Nodes[0]
	switch {
	case n.settings["tls"] == "":
		return fmt.Errorf("TLS is off, but the probes of the pods use it: set %q, and use the key plain for clients without TLS", "tls: .")
	case filepath.Clean(n.settings["data-dir"]) != defaultDataDir:
		return fmt.Errorf("data-dir is %q, but the pods mount their volume at %s: set data-dir to that path",
			n.settings["data-dir"], defaultDataDir)
	case !maps.Equal(readPorts(n.settings), d.Ports):
		return fmt.Errorf("the ports differ from those of %s, but all pods have the same ports: use the same listen keys for all nodes",
			first.ID)
	case n.settings["zk"] != first.settings["zk"]:
		return fmt.Errorf("zk differs from that of %s: use the same value for all nodes", first.ID)
	}

	if err := d.checkPodAddresses(n, host); err != nil {
		return err
	}

	return checkPodFiles(n)
}

// checkPodFiles fails if a setting names a file that is not directly in the node's directory.
func checkPodFiles(n deployedNode) error {
	for _, key := range fileKeys() {
		path := n.settings[key]
		if filepath.Clean(path) == "." { // the key is unset, or names the node's directory
			continue
		}
		info, err := os.Stat(filepath.Join(n.dir, path))
		isFile := err == nil && !info.IsDir()
		if !isFile || filepath.Dir(path) != "." {
			return fmt.Errorf("%s is %q, but a pod gets only the files directly in %s: copy the files there, and use a relative path",
				key, path, n.dir)
		}
	}
	return nil
}

// checkPodAddresses fails unless the node listens on all interfaces, and advertises its Service, host.
func (d *deployment) checkPodAddresses(n deployedNode, host string) error {
	for _, id := range listener.All() {
		port := d.Ports[id]
		if port == "" {
			continue
		}
		listenHost := hostOf(cmp.Or(n.settings[id.ListenKey()], id.Default()))
		if listenHost != "" && !net.ParseIP(listenHost).IsUnspecified() {
			return fmt.Errorf("the address of a pod is not known in advance: set %s to 0.0.0.0:%s", id.ListenKey(), port)
		}
		want := net.JoinHostPort(host, port)
		if id.Spec().Advertised && n.Addresses[id] != want {
			return fmt.Errorf("the node must advertise its Service: set %s to %s", id.AdvertiseKey(), want)
		}
	}
	return nil
}

// checkPodCertificate fails unless the node's certificate is valid for host, the name of its Service.
func (d *deployment) checkPodCertificate(n deployedNode, host string) error {
	chain, err := certs.ReadCertificates(certs.FilesIn(n.dir).Cert)
	if err == nil {
		err = chain[0].VerifyHostname(host)
	}
	if err != nil {
		return fmt.Errorf("clients could not verify the certificate of %s: %w; run: baton cert issue %s %[1]s", n.ID, err, d.Name)
	}
	return nil
}

// assignZooKeeperPods includes ZooKeeper in the manifests if the nodes use the names of its Services.
func (d *deployment) assignZooKeeperPods() error {
	k := &d.Kubernetes
	expectedPods := podNames("zookeeper", len(d.ZooKeeper))
	services := serviceHosts("zookeeper", k.Namespace, cmp.Or(len(expectedPods), examplePods))
	advice := "set zk to " + strings.Join(services, ",") + " for all nodes, or to external servers"
	var usedPods []string
	for _, s := range d.ZooKeeper {
		if isLoopback(s.Host) || s.Host == "localhost" {
			return fmt.Errorf("the pods cannot reach ZooKeeper at %s: %s", s.Host, advice)
		}
		name, namespace, _ := splitServiceHost(s.Host)
		if namespace == k.Namespace && zooKeeperPodPattern.MatchString(name) {
			usedPods = append(usedPods, name)
		}
	}

	isMissing := func(name string) bool { return !slices.Contains(usedPods, name) }
	switch {
	case len(expectedPods) == 0:
		return fmt.Errorf("the nodes have no ZooKeeper servers: %s", advice)
	case len(usedPods) == 0: // the servers are external
		return nil
	case slices.ContainsFunc(expectedPods, isMissing):
		return fmt.Errorf("the ZooKeeper servers %s are not the pods of one StatefulSet: %s", d.Nodes[0].settings["zk"], advice)
	case d.ZooKeeperTLS:
		return fmt.Errorf(
			"the nodes connect to ZooKeeper with TLS, which the ZooKeeper pods do not offer: "+
				"remove zk-tls from %s, or use external servers",
			filepath.Join(d.Name, "*", cli.SettingsName))
	}
	k.ZooKeeperPods = expectedPods
	return d.checkZooKeeperPorts()
}
