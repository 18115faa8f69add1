package consolecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/escape"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/style"
)

// consoleFlags holds the display flags of the commands that open a console.
type consoleFlags struct {
	style   style.Options
	noMouse bool
}

func (f *consoleFlags) addFlags(c *cobra.Command) {
	cli.FlagSection(c, "Display flags", func() {
		c.Flags().StringVar(&f.style.Theme, "theme", "auto", "color `theme`: auto, dark, light or mono")
		c.Flags().StringVar(&f.style.Color, "color", "auto",
			"`when` to use color: auto, always or never; auto respects NO_COLOR")
		c.Flags().BoolVar(&f.style.ASCII, "ascii", false,
			"draw with ASCII characters only; automatic if the locale is not UTF-8")
		c.Flags().BoolVar(&f.noMouse, "no-mouse", false, "disable mouse support")
	})
}

func (f *consoleFlags) theme() (style.Theme, error) {
	t, err := style.Detect(f.style, os.Getenv)
	if err != nil {
		return t, cli.Exit(cli.ExitUsage, err)
	}
	return t, nil
}

// checkTerminal returns the theme, or a usage error if the console cannot open on this terminal.
func (f *consoleFlags) checkTerminal() (style.Theme, error) {
	t, err := f.theme()
	if err != nil {
		return t, err
	}
	return t, consoleError(tui.CheckTerminal(os.Stdin, os.Stdout))
}

// consoleError attaches an exit code to a console error. It returns nil if err is nil.
func consoleError(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, tui.ErrNoTerminal) {
		return cli.Exit(cli.ExitUsage, err)
	}
	return cli.Exit(tui.ExitCode(err), err)
}

// newWarningNotifier returns a function that shows a warning in the console's footer and event list.
func newWarningNotifier(src *data.Source, notices tui.Notices) func(error) {
	return func(err error) {
		src.AddEvent("", "warning: "+err.Error())
		notices.Post(tui.Notice{Text: err.Error(), IsError: true})
	}
}

// newWarningPrinter returns a function that prints a warning on standard error.
func newWarningPrinter(cmd *cobra.Command) func(error) {
	return func(err error) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err) }
}

type attachFlags struct {
	console consoleFlags
	record  recordFlags
	serve   serveFlags
	cli.Target
	tokenFile string
	cli.LoginFlags
	actions bool
	isDemo  bool            // the cluster is a demo that runs on this host
	served  data.TreeReader // reads the election state from the nodes; may be nil
	// watchesZooKeeper is true if the console reads the election state in ZooKeeper.
	watchesZooKeeper bool
	// member is the status of a node of the cluster. It is the zero value if no node has responded.
	member adminapi.Status
}

// AttachCommand returns the command "attach".
func AttachCommand() *cobra.Command {
	var f attachFlags
	c := &cobra.Command{
		Use:   "attach",
		Short: "Open the console on a running cluster",
		Long: `Open the console on a running cluster. The console is read-only unless you give
--allow-actions with credentials. Before an action takes a node out of service,
you must type the node's name. The console offers only the actions that your role
allows. On a demo, it is always read-only; use baton chaos for actions.

With a context or --endpoints, the nodes serve the election state, so the console
needs no ZooKeeper credential. With --zk, the nodes are discovered in ZooKeeper.
If --zk-path contains several clusters, you are asked to choose. The
console can also show the ZooKeeper tree of an ActiveMQ replicated store.

Without a writable state directory, as in a container, the session is not
recorded, and the console cannot save reports or use --serve.`,
		Example: "  baton attach --zk zk1:2181\n" +
			"  baton attach --cluster prod --allow-actions\n" +
			"  kubectl exec -it baton-0 -- baton attach",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cli.AddDiscoveryFlags(c, &f.Target)
	cli.AddTokenFlag(c, &f.tokenFile)
	f.LoginFlags.AddFlags(c)
	c.Flags().BoolVar(&f.actions, "allow-actions", false,
		"allow changes to the cluster; needs --token-file, --login or --cert")
	f.console.addFlags(c)
	f.record.addFlags(c)
	f.serve.addFlags(c)
	return c
}

// run checks the flags and the terminal, reads the credentials, selects the cluster, and runs the
// console.
func (f *attachFlags) run(cmd *cobra.Command) error {
	hasCredentials := f.tokenFile != "" || f.Login != "" || f.Cert != ""
	f.isDemo = f.selectsDemo(cmd.Context())
	if f.actions && f.isDemo {
		return cli.UsageError("--allow-actions does not apply to a demo, because its nodes have no credentials: %s", demoActionsAdvice)
	}
	if f.actions && !hasCredentials {
		return cli.UsageError("--allow-actions needs --token-file, --login or --cert, because actions require authentication")
	}
	if err := f.serve.validate(); err != nil {
		return err
	}
	token, err := cli.ReadSecret("token-file", f.tokenFile)
	if err != nil {
		return err
	}
	theme, err := f.console.checkTerminal()
	if err != nil {
		return err
	}
	passcode, err := f.Passcode()
	if err != nil {
		return err
	}
	if err := f.SetCredentials(adminapi.Credentials{Token: token, Login: f.Login, Password: passcode}); err != nil {
		return err
	}
	nodes, err := f.selectCluster(cmd.Context())
	if err != nil {
		return err
	}
	return f.openConsole(cmd, nodes, passcode, theme)
}

// demoActionsAdvice says how to change a demo, whose nodes refuse the actions of an attached console.
const demoActionsAdvice = "use the demo's own console, or baton chaos"

// selectsDemo reports whether the target is a demo that runs on this host.
func (f *attachFlags) selectsDemo(ctx context.Context) bool {
	demos, _ := cli.RunningDemos(ctx)
	for _, d := range demos {
		if d.Path == f.Path && slices.Equal(d.ZooKeeper, f.Servers) {
			return true
		}
	}
	return false
}

// selectCluster sets f.Path to the cluster to show, and chooses the source of the election state. It
// returns the discovered nodes, because ZooKeeper does not list those without a session.
func (f *attachFlags) selectCluster(ctx context.Context) (nodes []data.Endpoint, err error) {
	f.FindPeers = true // otherwise a console that is attached to one follower would miss the other nodes
	discovered, err := cli.Discover(ctx, f.Target)
	exitErr, hasExitCode := errors.AsType[cli.ExitError](err)
	if hasExitCode && exitErr.Code == cli.ExitUsage { // the console itself reports any other error
		return nil, err
	}
	for _, n := range discovered.Nodes {
		if n.Err == nil {
			f.member = n.Status
		}
	}
	nodes = consoleEndpoints(discovered, f.NamedEndpoints())

	// Use the election state that the nodes serve, if the flags prefer it.
	if len(nodes) > 0 && f.PrefersNodes() && !discovered.FromZooKeeper {
		f.useServedState(nodes)
		return nodes, nil
	}

	// Otherwise watch ZooKeeper, and let the user choose among the clusters below the path.
	f.watchesZooKeeper = true
	if errors.Is(cmp.Or(discovered.ZooKeeperErr, err), cli.ErrZooKeeperUnreachable) {
		return nodes, nil // the console reports the outage and waits for ZooKeeper
	}
	discoveredPath := f.Path
	err = f.choosePath(ctx)
	if err != nil || f.Path != discoveredPath {
		return nil, err
	}
	return nodes, nil
}

// choosePath lets the user choose among the clusters at and below f.Path, and stores the choice in f.Path.
// If the search fails with an error that has no exit code, it offers the clusters found so far.
func (f *attachFlags) choosePath(ctx context.Context) error {
	clusters, err := findClusters(ctx, f.Target)
	if exitErr, ok := errors.AsType[cli.ExitError](err); ok {
		return exitErr
	}
	f.Path, err = promptForCluster(clusters, f.Path, os.Stdin, os.Stdout)
	return err
}

// clusterName returns the name that the console shows, and that the user types to confirm a rolling restart.
func (f *attachFlags) clusterName() string {
	return cmp.Or(f.ContextName(), nameWithoutContext(f.Path, &f.member))
}

// nameWithoutContext returns the ZooKeeper path of a cluster. Many clusters have the default path, so such a
// cluster is named after its Kubernetes namespace and the start of its ID, as in "mq-k3x9qa".
func nameWithoutContext(path string, member *adminapi.Status) string {
	knowsClusterID := member.ZooKeeper.Path == path && member.ClusterID != ""
	if path != node.DefaultZKPath || !knowsClusterID {
		return path
	}
	prefix := "baton"
	host, _, _ := strings.Cut(member.Addresses[listener.Admin], ":")
	labels := strings.Split(host, ".")
	svcIndex := slices.Index(labels, "svc")
	if svcIndex > 0 { // a Kubernetes host name has the form POD.SERVICE.NAMESPACE.svc
		prefix = labels[svcIndex-1]
	}
	const idLength = 6
	id := member.ClusterID[:min(idLength, len(member.ClusterID))]
	return escape.Text(prefix + "-" + strings.ToLower(id))
}

// consoleEndpoints returns the given addresses as pinned endpoints, followed by the other addresses of the discovered
// nodes. It includes those that do not respond.
func consoleEndpoints(discovered cli.Cluster, pinned []string) (nodes []data.Endpoint) {
	for _, address := range pinned {
		nodes = append(nodes, data.Endpoint{Admin: address, Pinned: true})
	}
	for _, n := range slices.Concat(discovered.Nodes, discovered.Absent) {
		m := n.Member.Data
		if m.Admin == "" || errors.Is(n.Err, cli.ErrWrongNode) {
			continue
		}
		if m.Node == m.Admin { // the node's ID is not known yet
			m.Node = ""
		}
		i := slices.Index(pinned, m.Admin)
		if i < 0 {
			nodes = append(nodes, data.Endpoint{ID: m.Node, Admin: m.Admin})
		} else {
			nodes[i].ID = m.Node
		}
	}
	return nodes
}

// useServedState makes the console read the election state from the nodes. It also sets f.Path, which the console
// shows as the cluster's name, to the path that the nodes report.
func (f *attachFlags) useServedState(nodes []data.Endpoint) {
	f.Path = cmp.Or(f.member.ZooKeeper.Path, strings.Join(f.Endpoints, ","), f.Path)
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Admin)
	}
	f.served = servedTree(f.Target, addresses)
}

// openConsole runs the console on the selected cluster.
func (f *attachFlags) openConsole(cmd *cobra.Command, nodes []data.Endpoint, passcode string, theme style.Theme) error {
	// The console handles signals itself, so that it can restore the terminal.
	ctx, cancel := context.WithCancel(context.WithoutCancel(cmd.Context()))
	defer cancel()
	logger := slog.New(slog.DiscardHandler)
	cliSettings := data.CLI{Flags: f.Args(), SendFlags: f.Args("token-file")}
	name := f.clusterName()

	// Create the data source. It reads the election state from the nodes or from a ZooKeeper watch.
	clientTLS, err := f.MessagingTLS()
	if err != nil {
		return err
	}
	sourceConfig := data.Config{
		HTTP:      f.Nodes,
		TLS:       clientTLS,
		Login:     f.Login,
		Passcode:  passcode,
		Cluster:   name,
		CLI:       cliSettings,
		ZKServers: f.PlaintextServers(),
		Nodes:     nodes,
	}
	sourceConfig.Tree = f.served
	if f.watchesZooKeeper {
		tree, err := watchTree(f.Target, logger)
		if err != nil {
			return err
		}
		defer tree.close()
		go tree.runWatch(ctx)
		sourceConfig.Tree = tree.readTree
		sourceConfig.TreeChanged = tree.changed
	}
	src, err := data.New(sourceConfig)
	if err != nil {
		return err
	}

	// Record the session, and run the console.
	notices := tui.NewNotices()
	rec, err := f.record.openRecording(recording.Header{Cluster: name}, newWarningNotifier(src, notices))
	if err != nil {
		return err
	}
	defer saveRecording(rec, cmd.ErrOrStderr())
	cfg := tui.Config{
		Source:   withRecording(src, rec),
		Cluster:  name,
		CLI:      cliSettings,
		ReadOnly: !f.actions,
		Theme:    theme,
		NoMouse:  f.console.noMouse,
		Queues:   src,
		Notices:  notices,
		Logger:   logger,
	}
	if f.isDemo {
		cfg.ReadOnlyReason = "read-only; " + demoActionsAdvice
	}
	return f.serve.runConsole(ctx, cmd, cfg, nil)
}
