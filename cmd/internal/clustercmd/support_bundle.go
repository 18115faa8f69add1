package clustercmd

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/zkclient/fourletter"
)

const supportBundleHelp = `Write a tar.gz archive for a bug report or an incident review. It contains the
cluster's status and problems, the ZooKeeper state, and each reachable node's
status, history of the last 24 hours, recent events and logs, effective
configuration, queues, and goroutine and heap profiles. It also lists the leader's
clients. The default FILE is baton-support-TIME.tar.gz. If FILE is -, the archive
goes to standard output and the summary to standard error.

The command needs neither ZooKeeper nor a leader. It reports the items that it
could not collect, and lists them in manifest.json. Logs and configuration need
the "operate" role, and profiles need "admin". The exit code is 3 if no node
responds.

The archive contains no passwords, tokens, keys, message bodies or message
headers. Text that can quote them, such as selectors and rejection reasons, is
redacted. It does contain addresses, paths and the names of queues, clients and
users.`

// SupportBundleCommand returns the command "support-bundle".
func SupportBundleCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}}
	c := &cobra.Command{
		Use:   "support-bundle [FILE]",
		Short: "Collect status, logs and configuration in one archive",
		Long:  supportBundleHelp,
		Example: "  baton support-bundle\n" +
			"  baton support-bundle incident.tar.gz --config /etc/baton/baton.yaml\n" +
			"  kubectl exec baton-0 -- baton support-bundle - >incident.tar.gz",
		RunE: func(cmd *cobra.Command, args []string) error {
			return writeSupportBundle(cmd, &operator, args)
		},
	}
	operator.AddFlags(c)
	return c
}

// writeSupportBundle collects a bundle, writes it to the file in args or to a file with a default name,
// and prints a summary. If no node responds, it still writes the bundle, and then returns an error.
func writeSupportBundle(cmd *cobra.Command, operator *cli.OperatorFlags, args []string) error {
	b := &bundle{
		createdAt: time.Now().UTC().Truncate(time.Second),
		files:     map[string][]byte{},
		missing:   []missingItem{},
	}
	file := b.directory() + ".tar.gz"
	if len(args) > 0 {
		file = args[0]
	}
	stream, err := openOutputStream(cmd, file, "a support bundle")
	if err != nil {
		return err
	}

	cluster, err := operator.Discover(cmd.Context())
	if err != nil {
		return err
	}
	b.collect(cmd.Context(), operator.Target, cluster)
	if errors.Is(cmd.Context().Err(), context.Canceled) {
		return cmd.Context().Err()
	}

	summary := b.addManifest()
	if err := writeOutput(cmd.Context(), file, stream, b.writeArchive); err != nil {
		return fmt.Errorf("cannot write the support bundle to %s: %w", describeFile(file, "standard output"), err)
	}
	if !slices.ContainsFunc(cluster.Nodes, func(n cli.Node) bool { return n.Err == nil }) {
		err = cli.Exit(cli.ExitUnreachable, errors.New("no node responds, so the support bundle contains only the ZooKeeper state"))
	}
	summary.File = file
	return errors.Join(err, cli.Print(cmd, summary, summary.print))
}

// manifest describes a support bundle. It is the command's result and the file manifest.json.
type manifest struct {
	File      string        `json:"file,omitempty"` // path of the archive; not set in manifest.json
	CreatedAt time.Time     `json:"created_at"`
	Version   string        `json:"version"` // version of the command
	Collected []string      `json:"collected"`
	Missing   []missingItem `json:"missing"`
}

// missingItem is a file or directory of the archive that could not be collected.
type missingItem struct {
	Item  string `json:"item"`
	Error string `json:"error"`
}

func (m manifest) print(w io.Writer) error {
	fmt.Fprintf(w, "Wrote the support bundle %s (%s).\n",
		describeFile(m.File, "to standard output"), textfmt.Count(len(m.Collected), "file"))
	for _, missing := range m.Missing {
		fmt.Fprintf(w, "Not collected: %s: %s\n", missing.Item, missing.Error)
	}
	return nil
}

// bundle holds the content of a support bundle. Its add methods are safe for concurrent use.
type bundle struct {
	createdAt time.Time

	mu      sync.Mutex
	files   map[string][]byte // content by path in the archive
	missing []missingItem
}

// directory returns the name of the top directory in the archive.
func (b *bundle) directory() string { return "baton-support-" + b.createdAt.Format("20060102T150405Z") }

// add stores a file, or records the error that prevented its collection.
func (b *bundle) add(name string, content []byte, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		b.missing = append(b.missing, missingItem{name, err.Error()})
	} else {
		b.files[name] = content
	}
}

// addJSON is like add for a value that is stored as indented JSON.
func (b *bundle) addJSON(name string, v any, err error) {
	text, encodeErr := json.MarshalIndent(v, "", "  ")
	b.add(name, append(text, '\n'), cmp.Or(err, encodeErr))
}

// itemTimeout limits the collection of one item, so that a frozen server does not delay the bundle.
const itemTimeout = 10 * time.Second

// collect gathers all items concurrently. It redacts the statuses in cluster.Nodes in place.
func (b *bundle) collect(ctx context.Context, target cli.Target, cluster cli.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, itemTimeout)
	defer cancel()
	for i := range cluster.Nodes {
		redactStatus(&cluster.Nodes[i].Status)
	}
	b.addClusterStatus(cluster)

	var wg sync.WaitGroup
	wg.Go(func() { b.collectZooKeeper(ctx, target, cluster) })
	for _, id := range cluster.NodeIDs() {
		n, listed := cluster.Node(id)
		if !listed {
			n.Err = errors.New("the node is down, or its address is unknown")
		}
		dir := "nodes/" + url.PathEscape(id)
		if n.Err != nil {
			b.add(dir, nil, n.Err)
		} else {
			b.collectNode(ctx, &wg, dir, n.Status, &adminapi.Client{Address: n.Member.Data.Admin, HTTP: target.Nodes})
		}
	}
	b.addUnreachableEndpoints(cluster)
	wg.Wait()
}

// addUnreachableEndpoints records the error of each endpoint that did not respond with a node ID.
func (b *bundle) addUnreachableEndpoints(cluster cli.Cluster) {
	for _, n := range cluster.Nodes {
		m := n.Member.Data
		lacksID := m.Node == m.Admin // an unreachable endpoint has its address as its ID
		if lacksID && n.Err != nil {
			b.add("endpoint "+m.Admin, nil, n.Err)
		}
	}
}

// addClusterStatus adds the output of "baton status" as text and as JSON.
func (b *bundle) addClusterStatus(cluster cli.Cluster) {
	status := assessCluster(cluster)
	var text bytes.Buffer
	err := status.print(&text)
	b.add("status.txt", text.Bytes(), err)
	b.addJSON("status.json", status, nil)
}

// collectZooKeeper adds the cluster's znodes and the statistics of each ZooKeeper server.
func (b *bundle) collectZooKeeper(ctx context.Context, target cli.Target, cluster cli.Cluster) {
	if !cluster.Snapshot.Connected {
		b.add("zookeeper", nil, cmp.Or(cluster.ZooKeeperErr, errors.New("the election state is not available at the node addresses")))
		return
	}
	b.addJSON("zookeeper/znodes.json", map[string]any{
		"path":    target.Path,
		"cluster": cluster.Snapshot.Cluster,
		"members": cluster.Snapshot.Members,
	}, nil)
	for _, server := range target.PlaintextServers() {
		stats, err := fourletter.Send(ctx, server, "srvr", time.Second)
		b.add("zookeeper/"+strings.ReplaceAll(server, ":", "_")+".txt", []byte(stats), err)
	}
}

// collectNode adds the status of one node, and starts a goroutine in wg for each other item.
func (b *bundle) collectNode(ctx context.Context, wg *sync.WaitGroup, dir string, status adminapi.Status, node *adminapi.Client) {
	b.addJSON(dir+"/status.json", status, nil)
	wg.Go(func() {
		config, err := node.Config(ctx)
		b.addJSON(dir+"/config.json", config, err)
	})
	wg.Go(func() {
		queues, err := node.Queues(ctx)
		b.addJSON(dir+"/queues.json", queues, err)
	})
	wg.Go(func() {
		record, err := history.Fetch(ctx, node)
		redactEpisodes(record.Episodes)
		b.addJSON(dir+"/history.json", record, err)
	})
	wg.Go(func() {
		events, err := recentEvents(ctx, node)
		b.addJSON(dir+"/events.json", events, err)
	})
	wg.Go(func() {
		lines, err := node.Log(ctx, 0)
		var text []byte
		for _, line := range lines {
			text = fmt.Appendln(text, redactLogLine(line.Text))
		}
		b.add(dir+"/log.txt", text, err)
	})
	for _, name := range []string{"goroutine", "heap"} { // these profiles hold call stacks and counts, but no data
		wg.Go(func() {
			profile, err := node.Profile(ctx, name)
			b.add(dir+"/"+name+".pprof", profile, err)
		})
	}
	if status.Role == adminapi.RoleLeader {
		wg.Go(func() {
			clients, err := node.Connections(ctx, "")
			redactSelectors(clients)
			b.addJSON(dir+"/clients.json", clients, err)
		})
	}
}

// recentEvents returns the redacted events that a node has retained. The node sends them in one
// burst and keeps the stream open, so reading ends at the first pause.
func recentEvents(ctx context.Context, node *adminapi.Client) (list []adminapi.Event, err error) {
	const endOfBurst = 500 * time.Millisecond
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	idle := time.AfterFunc(itemTimeout, cancel)
	defer idle.Stop()
	err = node.Events(ctx, 0, func(e adminapi.Event) {
		list = append(list, redactEvent(e))
		idle.Reset(endOfBurst)
	})
	if len(list) > 0 { // the pause has canceled the request, so err is expected
		return list, nil
	}
	return nil, err
}

// addManifest adds manifest.json and returns its content. Call it after the collection has ended.
func (b *bundle) addManifest() manifest {
	slices.SortFunc(b.missing, func(x, y missingItem) int { return strings.Compare(x.Item, y.Item) })
	m := manifest{
		CreatedAt: b.createdAt,
		Version:   cli.Version(),
		Collected: slices.Sorted(maps.Keys(b.files)),
		Missing:   b.missing,
	}
	b.addJSON("manifest.json", m, nil)
	return m
}

// writeArchive writes the collected files as a tar.gz archive, sorted by name.
func (b *bundle) writeArchive(w io.Writer) error {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		content := b.files[name]
		header := &tar.Header{
			Name:    path.Join(b.directory(), name),
			Mode:    0o600,
			Size:    int64(len(content)),
			ModTime: b.createdAt,
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
