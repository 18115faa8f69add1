package setupcmd

import (
	"bytes"
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
	"baton/node/znode"
	"baton/zkclient"
	"baton/zkclient/fourletter"
	"baton/zkclient/group"
	"baton/zkclient/resolver"
)

//go:embed deploy/[^.]*.tmpl
var deployFiles embed.FS

// deployment is the data for the templates of baton deploy.
type deployment struct {
	Version      string
	Image        string // name of the Baton image
	Name         string // cluster name
	Secure       bool   // true if the nodes use TLS
	Ports        ports  // listen ports of the first node in the cluster directory, or the defaults
	Nodes        []deployedNode
	ZooKeeper    []deployedServer
	ZooKeeperTLS bool     // true if the nodes connect to ZooKeeper with TLS
	Pace         []string // recommended settings for zoo.cfg
	Kubernetes   kubernetes
	runbookURL   string // URL of the manual's top directory, or ""
}

type deployedNode struct {
	ID        string
	Addresses listener.Addresses // published addresses
	// The node's subdirectory of the cluster directory, and the flags in its configuration file. Both
	// are empty if the addresses come from a running cluster.
	dir      string
	settings map[string]string
}

func (n deployedNode) Stomp() string { return n.Addresses[listener.STOMP] }
func (n deployedNode) Admin() string { return n.Addresses[listener.Admin] }

// fileKeys returns the configuration keys whose values are files or directories that a node reads.
func fileKeys() []string {
	return append(slices.Sorted(maps.Keys(secretFiles)), "tls", "zk-tls", "users")
}

// A deployedPort is an enabled listener and its port number.
type deployedPort struct {
	Listener listener.ID
	Port     string
}

type deployedServer struct {
	ID         string // zk1, zk2, ...
	Number     int
	Host, Port string
}

// A deployKind is one kind of file that "deploy" prints.
type deployKind struct {
	name, short, file string
	prepare           func(*deployment, *cobra.Command, cli.Target) error
}

// deployKinds lists the files that baton deploy can print. prepare loads the data that a file needs,
// and fails if the file cannot match the cluster.
var deployKinds = []deployKind{
	{"systemd", "Print a systemd unit for a node", "/etc/systemd/system/baton.service", (*deployment).prepareStatic},
	{"zookeeper", "Print zoo.cfg for the ZooKeeper servers", "zoo.cfg", (*deployment).prepareZooKeeper},
	{"zookeeper-systemd", "Print a systemd unit for a ZooKeeper server on Debian", "zookeeper.service", (*deployment).prepareStatic},
	{"compose", "Print a Compose file for the nodes and ZooKeeper", "compose.yaml", (*deployment).prepareCompose},
	{"k8s", "Print Kubernetes manifests for the nodes and ZooKeeper", "baton.k8s.yaml", (*deployment).prepareKubernetes},
	{"haproxy", "Print an HAProxy configuration that routes clients to the leader", "haproxy.cfg", (*deployment).loadAddresses},
	{"alerts", "Print Prometheus alert rules and a scrape configuration", "baton.rules.yml", (*deployment).prepareAlerts},
	{"grafana", "Print a Grafana dashboard", "dashboard.json", (*deployment).prepareStatic},
}

const deployLong = `Print files that install and monitor a cluster of this Baton version. Each file
begins with instructions.

The addresses come from the cluster directory that baton cluster init created. If
that is not in the current directory, or if a flag such as --zk describes the
connection, they come from the running cluster. To drop a removed member from the
output, stop that node and delete its directory.`

// DeployCommand returns the command "deploy" with a subcommand for each kind of file.
func DeployCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "deploy",
		Short: "Print files for systemd, containers, HAProxy and monitoring",
		Long:  deployLong,
	}
	for _, kind := range deployKinds {
		c.AddCommand(deploySubcommand(kind))
	}
	return c
}

// deploySubcommand returns the command that prints one kind of file.
func deploySubcommand(kind deployKind) *cobra.Command {
	var target cli.Target
	d := deployment{Version: cli.Version(), Ports: readPorts(nil), Pace: fourletter.RecommendedConfig()}
	sub := &cobra.Command{
		Use:     kind.name,
		Short:   kind.short,
		Example: "  baton deploy " + kind.name + " >" + kind.file,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.Name = cmp.Or(cmd.Flag(cli.ClusterFlag).Value.String(), "baton")
			if err := kind.prepare(&d, cmd, target); err != nil {
				return err
			}
			fmt.Fprint(cmd.ErrOrStderr(), RetiredCAWarning(d.Name))
			text, err := d.renderFile(kind.name)
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	}
	if kind.name == "k8s" || kind.name == "compose" {
		sub.Flags().StringVar(&d.Image, "image", "",
			"`name` of the Baton image (default: the output of baton version --image-name)")
	}
	if kind.name == "alerts" {
		sub.Flags().StringVar(&d.runbookURL, "runbook-url", "",
			"`URL` of your copy of the manual (the directory cmd/baton/docs); each alert gets a runbook_url below it")
	}
	if kind.name == "k8s" {
		d.Kubernetes.addFlags(sub)
	}
	cli.AddClusterFlags(sub, &target)
	sub.Flag(cli.ClusterFlag).Usage = "`context` created by baton cluster init (default: the current context, else the only context); " +
		cli.NoContext + " disables contexts"
	cli.AddTimeoutFlag(sub, cli.DefaultTimeout, nil)
	return sub
}

// findConnectionFlag returns a flag on the command line that describes the connection to a running
// cluster, or "".
func findConnectionFlag(cmd *cobra.Command) string {
	for _, name := range []string{"zk", "endpoints", "config", "zk-path", "zk-tls", "zk-password-file", "ca", "cert"} {
		if cli.OnCommandLine(cmd.Flags(), name) {
			return name
		}
	}
	return ""
}

// rejectConnectionFlags returns a usage error if the command line has a connection flag. Commands that
// never contact a cluster call it.
func rejectConnectionFlags(cmd *cobra.Command) error {
	if name := findConnectionFlag(cmd); name != "" {
		return cli.UsageError("--%s has no effect, because baton deploy %s does not contact a cluster: remove the flag", name, cmd.Name())
	}
	return nil
}

func (d *deployment) prepareZooKeeper(cmd *cobra.Command, target cli.Target) error {
	if err := d.loadWithZooKeeper(cmd, target); err != nil {
		return err
	}
	return d.checkZooKeeperPorts()
}

// resolveImage validates --image, or sets the default.
func (d *deployment) resolveImage(cmd *cobra.Command) error {
	if !cmd.Flag("image").Changed {
		d.Image = cli.ImageName()
	} else if !imagePattern.MatchString(d.Image) {
		return cli.UsageError("--image is %q: specify an image name such as registry.example.com/baton:v1", d.Image)
	}
	return nil
}

// baseURLPattern matches a URL to which a path can be appended. It excludes the characters that are special in
// a quoted YAML string or in a Prometheus template.
var baseURLPattern = regexp.MustCompile(`^https?://[^\s/?#'{}][^\s?#'{}]*$`)

// A runbook is the section of the manual for one alert.
type runbook struct {
	Command string // prints the section
	URL     string // empty without --runbook-url
}

// Runbook returns the section of the troubleshooting page that has the given anchor.
func (d *deployment) Runbook(anchor string) runbook {
	r := runbook{Command: "baton help troubleshooting/" + anchor}
	if d.runbookURL != "" {
		r.URL = strings.TrimRight(d.runbookURL, "/") + "/operations/troubleshooting.md#" + anchor
	}
	return r
}

// prepareAlerts validates --runbook-url, and loads the addresses for the scrape configuration. Unknown
// addresses are only a warning.
func (d *deployment) prepareAlerts(cmd *cobra.Command, target cli.Target) error {
	if cmd.Flag("runbook-url").Changed && !baseURLPattern.MatchString(d.runbookURL) {
		return cli.UsageError("--runbook-url is %q: specify a URL without a query or a fragment, such as https://example.com/baton/docs",
			d.runbookURL)
	}
	if err := d.loadAddresses(cmd, target); err != nil {
		d.Nodes = nil
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: the scrape configuration is omitted because the node addresses are unknown:", err)
	}
	return nil
}

// prepareStatic prepares a file that is the same for every cluster.
func (d *deployment) prepareStatic(cmd *cobra.Command, _ cli.Target) error {
	return rejectConnectionFlags(cmd)
}

// loadWithZooKeeper is like loadAddresses, but fails if the ZooKeeper servers are unknown.
func (d *deployment) loadWithZooKeeper(cmd *cobra.Command, target cli.Target) error {
	if err := d.loadAddresses(cmd, target); err != nil {
		return err
	}
	if len(d.ZooKeeper) == 0 {
		return cli.UsageError("the ZooKeeper servers are unknown: use --cluster or --zk instead of --endpoints")
	}
	return nil
}

// checkZooKeeperPorts fails unless one configuration fits all ZooKeeper servers.
func (d *deployment) checkZooKeeperPorts() error {
	for _, s := range d.ZooKeeper {
		if first := d.ZooKeeper[0]; s.Port != first.Port {
			return cli.UsageError("the ZooKeeper servers have the client ports %s and %s, but share one configuration: use one port in zk",
				first.Port, s.Port)
		}
	}
	return nil
}

// renderFile returns the file of the given kind from deployKinds. The Grafana dashboard is built in code,
// and all other files come from templates.
func (d *deployment) renderFile(kind string) ([]byte, error) {
	if kind == "grafana" {
		return json.MarshalIndent(grafanaDashboard(d.Version), "", "  ")
	}
	name := kind + ".tmpl"
	t, err := template.New(name).Delims("<%", "%>").Funcs(template.FuncMap{
		"host":   hostOf,
		"port":   portOf,
		"isName": isName,
	}).ParseFS(deployFiles, "deploy/"+name)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, d)
	return b.Bytes(), err
}

// HasNodeNames reports whether clients reach any node by a host name.
func (d *deployment) HasNodeNames() bool {
	return slices.ContainsFunc(d.Nodes, func(n deployedNode) bool { return isName(n.Stomp()) })
}

// Port returns the port of the named listener, or "" if it is disabled.
func (d *deployment) Port(name string) string {
	id := listener.ID(slices.Index(listener.Names(), name))
	return d.Ports[id]
}

// ClientPorts returns the enabled client listeners in d.Ports.
func (d *deployment) ClientPorts() (list []deployedPort) {
	for _, id := range listener.All() {
		if id.Spec().Client && d.Ports[id] != "" {
			list = append(list, deployedPort{id, d.Ports[id]})
		}
	}
	return list
}

// OptionalPorts returns each optional listener with the port of the first node that enables it.
func (d *deployment) OptionalPorts() (list []deployedPort) {
	for _, id := range listener.All() {
		first := slices.IndexFunc(d.Nodes, func(n deployedNode) bool { return n.Addresses[id] != "" })
		if id.Spec().Optional && first >= 0 {
			list = append(list, deployedPort{id, portOf(d.Nodes[first].Addresses[id])})
		}
	}
	return list
}

// QuorumSettings returns the lines of zoo.cfg that admit only servers with the quorum certificate to
// the ensemble. Each server needs the files of ZooKeeperDir in /etc/zookeeper/tls.
func (d *deployment) QuorumSettings() []string {
	return []string{
		"sslQuorum=true",
		"ssl.quorum.keyStore.location=/etc/zookeeper/tls/" + quorumKeyStore,
		"ssl.quorum.keyStore.type=PEM",
		"ssl.quorum.trustStore.location=/etc/zookeeper/tls/" + quorumTrustStore,
		"ssl.quorum.trustStore.type=PEM",
		"ssl.quorum.hostnameVerification=false",
		// Closing a TLS connection to an unreachable server must not delay an election.
		"leader.closeSocketAsync=true",
		"learner.closeSocketAsync=true",
	}
}

// ZooKeeperDir returns the subdirectory of the cluster directory with the certificates of the
// ZooKeeper servers.
func (d *deployment) ZooKeeperDir() string {
	return filepath.Join(d.Name, zooKeeperName)
}

// HasZooKeeperNames reports whether any ZooKeeper server is given by a host name.
func (d *deployment) HasZooKeeperNames() bool {
	return slices.ContainsFunc(d.ZooKeeper, func(s deployedServer) bool {
		return isName(net.JoinHostPort(s.Host, s.Port))
	})
}

// isName reports whether a host:port address has a host name instead of an IP address.
func isName(address string) bool { return resolver.HostName(address) != "" }

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// loadAddresses reads the node and ZooKeeper addresses from the directory that "baton cluster init"
// created, or else from the running cluster. It returns a usage error if neither is available.
func (d *deployment) loadAddresses(cmd *cobra.Command, target cli.Target) error {
	if findConnectionFlag(cmd) == "" {
		if err := d.readClusterDir(); err != nil {
			return err
		}
		if len(d.Nodes) > 0 {
			return nil
		}
	}
	if len(target.Servers) == 0 && len(target.Endpoints) == 0 {
		return cli.UsageError("no cluster is selected: use --cluster or --zk, or create one with: baton cluster init %s", d.Name)
	}
	if err := target.SetCredentials(adminapi.Credentials{}); err != nil {
		return err
	}
	snap, err := cli.ReadTree(cmd.Context(), target)
	if err != nil {
		return err
	}
	d.Secure = target.CA != ""
	d.ZooKeeperTLS = target.ZKTLSDir != ""
	d.ZooKeeper = deployedServers(target.Servers)
	d.Nodes, err = deployedNodes(snap)
	return err
}

// deployedServers converts host:port addresses to ZooKeeper servers, which are numbered from 1.
func deployedServers(addresses []string) (servers []deployedServer) {
	for i, address := range addresses {
		servers = append(servers, deployedServer{
			ID:     fmt.Sprintf("zk%d", i+1),
			Number: i + 1,
			Host:   hostOf(address),
			Port:   portOf(address),
		})
	}
	return servers
}

// deployedNodes returns all running nodes, sorted by ID. It includes non-members, because a load
// balancer must know a node before it joins. It fails if a member is down, because clients could
// not reach that member if it became the leader.
func deployedNodes(snap group.Snapshot) (nodes []deployedNode, err error) {
	running := map[string]group.MemberData{}
	for _, m := range snap.Members {
		running[m.Data.Node] = m.Data // a killed node stays listed until its session expires
	}
	if c := snap.Cluster; c != nil {
		for _, id := range slices.Sorted(maps.Keys(c.Members)) {
			if _, ok := running[id]; !ok {
				return nil, fmt.Errorf("%s %s, so its addresses are unknown: start or replace it first", id, cli.MemberDown)
			}
		}
	}
	if len(running) == 0 {
		return nil, errors.New("cannot determine the node addresses because no node is running: start the nodes first")
	}
	for _, id := range slices.Sorted(maps.Keys(running)) {
		nodes = append(nodes, deployedNode{ID: id, Addresses: znode.AddressesOf(running[id])})
	}
	return nodes, nil
}

// publishedAddresses returns the addresses of a node with the given configuration keys.
func publishedAddresses(settings map[string]string) listener.Addresses {
	var listen, advertise listener.Addresses
	for _, id := range listener.All() {
		listen[id] = settings[id.ListenKey()]
		advertise[id] = settings[id.AdvertiseKey()]
	}
	return listener.Publish(listen, advertise)
}

// readSettings returns the flag values in a node configuration file.
func readSettings(path string) (map[string]string, error) {
	text, err := textfile.ReadRaw(path)
	if err != nil {
		return nil, err
	}
	settings, err := strictyaml.Settings(text)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, s := range settings {
		value, err := s.Text()
		if err != nil {
			continue // nested sections such as destinations are not flags
		}
		values[s.Key] = cli.FoldKeyword(s.Key, value)
	}
	return values, nil
}

// readClusterDir loads the node settings from the directory that is named after the cluster. If
// that directory does not exist, d.Nodes stays empty.
func (d *deployment) readClusterDir() error {
	for _, file := range cli.MatchFiles(d.Name, "*/"+cli.SettingsName) {
		settings, err := readSettings(file)
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if settings["id"] == "" { // the operator's configuration has no node ID
			continue
		}
		i := slices.IndexFunc(d.Nodes, func(n deployedNode) bool { return n.ID == settings["id"] })
		if i >= 0 {
			return cli.UsageError("%s and %s both contain the node %s: move the copy out of %s",
				d.Nodes[i].dir, filepath.Dir(file), settings["id"], d.Name)
		}
		servers, _, err := zkclient.ParseServers(settings["zk"])
		if err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		if len(d.Nodes) == 0 { // the first node supplies the settings of the whole cluster
			d.Ports = readPorts(settings)
			d.ZooKeeper = deployedServers(servers)
			d.Secure = settings["tls"] != ""
			d.ZooKeeperTLS = settings["zk-tls"] != ""
		}
		d.Nodes = append(d.Nodes, deployedNode{
			ID:        settings["id"],
			Addresses: publishedAddresses(settings),
			dir:       filepath.Dir(file),
			settings:  settings,
		})
	}
	return nil
}

// panel is one chart of the Grafana dashboard.
type panel struct {
	title, unit string
	queries     [][2]string // pairs of PromQL expression and legend
}

const (
	nodeLegend  = "{{instance}}"
	queueLegend = "{{queue}}"
)

// A follower reports the state of the log that it has applied, which is outdated after a restart and during a catch-up.
const (
	// leaderEnqueued is the number of messages that the existing queues have received, according to the leader.
	leaderEnqueued = `max(baton_messages_total{@,event="enqueued"} and on (instance) baton_leader{@} == 1)`
	// enqueuedStep is the change of leaderEnqueued in a step of 5 s, also across a failover.
	enqueuedStep = "idelta(" + leaderEnqueued + "[1m:5s]) and " + leaderEnqueued
	// arrivedStep is the change of the stored and the consumed messages in a step. Unlike enqueuedStep, it is not lowered by the
	// deletion of an empty queue. It omits messages that have left their queue in another way.
	arrivedStep = `idelta(((baton_messages_total{@,event="enqueued"} - ignoring (event) baton_messages_total{@,event="acked"}` +
		` + ignoring (event) baton_messages_total{@,event="consumed"}) and on (instance) baton_leader{@} == 1)[9s:5s])`
	// sendRate is the number of sends per second in the last minute. It adds the larger change of each of twelve steps,
	// because rate would take a decrease for a reset. A range of 1m would have thirteen steps in Prometheus 2.
	sendRate = "sum_over_time(clamp_min(max((" + enqueuedStep + ") or " + arrivedStep + "), 0)[59s999ms:5s]) / 60"
	// queueDepth omits the followers while there is a leader.
	queueDepth = "baton_queue_depth{@} unless on (instance) (baton_leader{@} == 0 and on () baton_leader{@} == 1)"
)

// panels lists the charts. In a query, "@" stands for the matcher of the selected cluster.
var panels = []panel{
	{"Leader", "short", [][2]string{{"baton_leader{@}", nodeLegend}}},
	{"Replicas in sync", "short", [][2]string{
		{"max(baton_replicas_in_sync{@} and baton_leader{@} == 1)", "in sync"},
		{"max(baton_replicas{@})", "configured"},
	}},
	{"Message rate", "ops", [][2]string{
		{sendRate, "sent"},
		{`sum(rate(baton_messages_total{@,event="consumed"}[1m]))`, "consumed"},
	}},
	{"Commit latency", "s", [][2]string{{"max by (quantile) (baton_commit_seconds{@})", "{{quantile}}"}}},
	{"Deepest queues", "short", [][2]string{{"topk(10, max by (queue) (" + queueDepth + "))", queueLegend}}},
	{"Age of the oldest message", "s", [][2]string{
		{"topk(10, max by (queue) (baton_queue_oldest_seconds{@}))", queueLegend},
	}},
	{"Queue alarms", "short", [][2]string{{"max by (queue, alarm) (baton_queue_alarm{@})", "{{queue}}: {{alarm}}"}}},
	{"Dead-letter rate", "ops", [][2]string{
		{"sum by (queue) (rate(baton_queue_dead_lettered_total{@}[5m])) > 0", queueLegend},
	}},
	{"Follower lag", "bytes", [][2]string{{"baton_follower_lag_bytes{@}", "{{follower}}"}}},
	{"Clients", "short", [][2]string{
		{"sum(baton_client_connections{@})", "connections"},
		{"sum(baton_client_subscriptions{@})", "subscriptions"},
	}},
	{"Store size", "bytes", [][2]string{{"baton_store_bytes{@}", nodeLegend}}},
	{"Free disk space", "bytes", [][2]string{{"baton_disk_free_bytes{@}", nodeLegend}}},
	{"Resident memory", "bytes", [][2]string{
		{"process_resident_memory_bytes{@} and on (job, instance) baton_build_info{@}", nodeLegend},
	}},
	{"Time until certificate expiry", "s", [][2]string{{"baton_certificate_expiry_seconds{@} - time()", nodeLegend}}},
}

// grafanaDashboard returns the dashboard's JSON model, with two panels per row.
func grafanaDashboard(version string) map[string]any {
	const width, height = 12, 8 // size of a panel in grid units; a row has 24
	source := map[string]string{"type": "prometheus", "uid": "${source}"}
	var charts []any
	for i, p := range panels {
		charts = append(charts, map[string]any{
			"id":          i + 1,
			"type":        "timeseries",
			"title":       p.title,
			"datasource":  source,
			"targets":     grafanaTargets(p.queries, source),
			"gridPos":     map[string]int{"h": height, "w": width, "x": width * (i % 2), "y": height * (i / 2)},
			"fieldConfig": map[string]any{"defaults": map[string]any{"unit": p.unit, "min": 0}, "overrides": []any{}},
		})
	}
	variables := []any{
		map[string]any{"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
		map[string]any{
			"name":       "cluster",
			"label":      "Cluster",
			"type":       "query",
			"datasource": source,
			"query":      "label_values(baton_build_info, cluster)",
			"refresh":    2, // when the time range changes
		},
	}
	return map[string]any{
		"uid":           "baton",
		"title":         "Baton",
		"description":   "Generated by Baton " + version,
		"tags":          []string{"baton"},
		"schemaVersion": 39,
		"refresh":       "5s",
		"time":          map[string]string{"from": "now-1h", "to": "now"},
		"panels":        charts,
		"templating":    map[string]any{"list": variables},
	}
}

// grafanaTargets returns the JSON model of a panel's queries. Each query is a PromQL expression and a
// legend. An @ in the expression stands for the label matcher of the selected cluster.
func grafanaTargets(queries [][2]string, source map[string]string) []any {
	var targets []any
	for j, query := range queries {
		promQL, legend := query[0], query[1]
		expr := strings.ReplaceAll(promQL, "@", `cluster="$cluster"`)
		targets = append(targets, map[string]any{
			"refId":        string(rune('A' + j)),
			"datasource":   source,
			"expr":         expr,
			"legendFormat": legend,
		})
	}
	return targets
}
