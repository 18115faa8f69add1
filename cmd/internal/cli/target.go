package cli

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/demo/cluster"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/pkg/escape"
	"baton/zkclient"
)

// Target holds the address of a cluster and the settings for connecting to it. Path joins the
// chroot in --zk with --zk-path, in whichever order the flags are given.
type Target struct {
	Endpoints            []string // admin addresses from --endpoints, as host:port; if set, ZooKeeper is not used
	Servers              []string
	Path                 string // ZooKeeper path of the cluster, including the chroot
	ZKPasswordFile       string
	ZKTLSDir             string // certificate directory for ZooKeeper; "" disables TLS
	chroot, relativePath string
	Nodes                *http.Client // HTTP client for the admin API; SetCredentials creates it
	TLSFlags
	// FindPeers makes discovery query every known node. Otherwise it omits the followers that --endpoints
	// does not name, and those without a ZooKeeper session.
	FindPeers bool

	config         nodeConfigFlag
	command        *cobra.Command // command that has the cluster flags; nil if there is none
	fallbackNotice *sync.Once     // set together with command
}

// ZKConfig returns the ZooKeeper client configuration, including the password and TLS.
func (t *Target) ZKConfig() (zkclient.Config, error) {
	password, err := ReadSecret("zk-password-file", t.ZKPasswordFile)
	if err != nil {
		return zkclient.Config{}, err
	}
	dial, err := certs.DialZooKeeper(t.ZKTLSDir, t.Servers)
	if err != nil {
		return zkclient.Config{}, UsageError("--zk-tls: %w", err)
	}
	return zkclient.Config{Servers: t.Servers, Password: password, Dial: dial}, nil
}

// PlaintextServers returns the ZooKeeper servers that accept four-letter commands. It returns nil
// with TLS or --endpoints.
func (t *Target) PlaintextServers() []string {
	if t.ZKTLSDir != "" || len(t.Endpoints) > 0 {
		return nil
	}
	return t.Servers
}

// ContextName returns the name of the context that selects the cluster, or "" if none does.
func (t *Target) ContextName() string {
	if t.command == nil {
		return ""
	}
	return t.command.Flag(ClusterFlag).Value.String()
}

// Args returns the command-line flags that select the same cluster and the same credentials in another
// command. It omits the values that a context or --config supplies, and the flags with the given names.
func (t *Target) Args(omitted ...string) string {
	fs := t.command.Flags()
	var args []string
	addIfSet := func(name string) {
		if f := fs.Lookup(name); f != nil && f.Value.String() != "" && !slices.Contains(omitted, name) {
			args = append(args, "--"+name, escape.ShellQuote(f.Value.String()))
		}
	}
	addIfSet(ClusterFlag)
	addIfSet("config")
	hasContextOrConfig := len(args) > 0
	if !hasContextOrConfig {
		args = append(args, t.addressArgs())
		for _, name := range credentialFlags {
			addIfSet(name)
		}
		return strings.Join(args, " ")
	}

	// Add only the flags that override the context or the file.
	addressFlags := []string{"endpoints", "zk", "zk-path", "zk-password-file", "zk-tls"}
	for _, name := range slices.Concat(addressFlags, credentialFlags) {
		if OnCommandLine(fs, name) {
			addIfSet(name)
		}
	}
	return strings.Join(args, " ")
}

// addressArgs returns the command-line flags for the address of the cluster.
func (t *Target) addressArgs() string {
	if len(t.Endpoints) > 0 {
		return "--endpoints " + strings.Join(t.Endpoints, ",")
	}
	args := "--zk " + strings.Join(t.Servers, ",") + " --zk-path " + escape.ShellQuote(t.Path)
	if t.ZKPasswordFile != "" {
		args += " --zk-password-file " + escape.ShellQuote(t.ZKPasswordFile)
	}
	if t.ZKTLSDir != "" {
		args += " --zk-tls " + escape.ShellQuote(t.ZKTLSDir)
	}
	return args
}

// AddDiscoveryFlags adds the flags that select a running cluster. The default is the local demo. It
// wraps c.RunE with [Target.Locate], so RunE must already be set.
func AddDiscoveryFlags(c *cobra.Command, t *Target) {
	AddClusterFlags(c, t)
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := t.Locate(cmd); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// AddClusterFlags adds the ZooKeeper and TLS flags, --cluster, --config and --endpoints.
func AddClusterFlags(c *cobra.Command, t *Target) {
	AddZKFlags(c, t)
	t.TLSFlags.AddFlags(c)
	addClusterFlag(c)
	t.command = c
	t.fallbackNotice = new(sync.Once)
	c.Flags().Var(&t.config, "config",
		"configuration `file` of a node on this host; supplies the cluster's address and the node's credentials")
	c.Flags().Var((*endpointList)(&t.Endpoints), "endpoints",
		"admin `addresses` of nodes as host:port,...; used instead of ZooKeeper")
}

// Locate selects the local demo if no flag names a cluster. Otherwise it prepares the HTTP client
// for the admin API.
func (t *Target) Locate(cmd *cobra.Command) error {
	err := node.CheckZKPath(t.Path)
	if err != nil {
		return Exit(ExitUsage, err)
	}
	if len(t.Servers) > 0 || len(t.Endpoints) > 0 {
		return t.SetCredentials(adminapi.Credentials{})
	}
	if name := t.ContextName(); name != "" {
		return UsageError("the context %q names no cluster: add the key zk or endpoints to its %s", name, SettingsName)
	}
	demo, err := findDemo(cmd)
	if err != nil {
		return err
	}
	if cmd.Flags().Changed("zk-path") && t.Path != demo.Path {
		return otherPathError(cmd.Flags(), t.Path, "the running demo", demo.Path)
	}
	for _, name := range []string{"zk-tls", "zk-password-file", "ca", "cert"} {
		if OnCommandLine(cmd.Flags(), name) {
			return UsageError("--%s does not apply to the running demo: name the cluster with --zk or --endpoints", name)
		}
	}
	t.Servers = demo.ZooKeeper
	t.Path = demo.Path
	return nil
}

// otherPathError returns the usage error for a --zk-path or BATON_ZK_PATH that differs from the path of
// the selected cluster. source describes that cluster, as in "the running demo".
func otherPathError(fs *pflag.FlagSet, path, source, sourcePath string) error {
	setting := EnvName("zk-path")
	if OnCommandLine(fs, "zk-path") {
		setting = "--zk-path"
	}
	return UsageError("%s %s does not apply to %s, whose path is %s: correct the path, or name the cluster with --zk or --cluster",
		setting, escape.ShellQuote(path), source, sourcePath)
}

// SetCredentials creates the HTTP client for the admin API. The client sends the credentials only
// to trusted addresses; see [adminapi.NewHTTPClient].
func (t *Target) SetCredentials(c adminapi.Credentials) error {
	tls, err := t.NodeTLS()
	if err != nil {
		return err
	}
	if tls != nil && t.CA == "" {
		return UsageError("--ca is missing: --cert needs it to verify the nodes' certificates")
	}
	t.Nodes = adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: tls, Credentials: c, Endpoints: t.Endpoints})
	t.Nodes.Transport = adminapi.BackOffWhenRejected(t.Nodes.Transport)
	return nil
}

// AddTargetFlags adds --zk and --zk-path.
func AddTargetFlags(c *cobra.Command, t *Target) {
	t.relativePath = node.DefaultZKPath
	t.updatePath()
	c.Flags().Var(zkServersFlag{t}, "zk", "ZooKeeper `servers` as host:port,..., with an optional chroot path")
	c.Flags().Var(zkPathFlag{t}, "zk-path", "ZooKeeper `path` of the cluster")
}

// AddZKFlags adds --zk, --zk-path, --zk-tls and --zk-password-file.
func AddZKFlags(c *cobra.Command, t *Target) {
	AddTargetFlags(c, t)
	c.Flags().StringVar(&t.ZKTLSDir, "zk-tls", "", "`directory` with tls.crt, tls.key and ca.crt for TLS to ZooKeeper")
	c.Flags().StringVar(&t.ZKPasswordFile, "zk-password-file", "", "`file` containing user:password for ZooKeeper")
}

// updatePath sets t.Path from the chroot of --zk and the value of --zk-path.
// A path without a leading slash is used without the chroot.
func (t *Target) updatePath() {
	t.Path = t.relativePath
	if t.chroot != "" && strings.HasPrefix(t.relativePath, "/") {
		t.Path = t.chroot + strings.TrimSuffix(t.relativePath, "/")
	}
}

// zkServersFlag is the value of --zk for commands that connect to a cluster.
type zkServersFlag struct{ *Target }

func (f zkServersFlag) Type() string   { return "host:port,..." }
func (f zkServersFlag) String() string { return strings.Join(f.Servers, ",") + f.chroot }

func (f zkServersFlag) Set(s string) (err error) {
	f.Servers, f.chroot, err = zkclient.ParseServers(s)
	f.updatePath()
	if err == nil && s != "" && len(f.Servers) == 0 {
		return fmt.Errorf("%q contains no server address; use host:port", s)
	}
	return err
}

// zkPathFlag is the value of --zk-path.
type zkPathFlag struct{ *Target }

func (f zkPathFlag) Type() string   { return "string" }
func (f zkPathFlag) String() string { return f.relativePath }

func (f zkPathFlag) Set(s string) error {
	f.relativePath = s
	f.updatePath()
	return nil
}

// ensembleKeyword is the value of --zk that starts real ZooKeeper servers.
const ensembleKeyword = "ensemble"

// defaultEnsembleSize is the number of servers that "--zk ensemble" starts.
const defaultEnsembleSize = 3

// zkFlag is the value of --zk for commands that launch a cluster. It accepts a connection string,
// "ensemble" to start three real ZooKeeper servers, or "ensemble:N" to start N servers.
type zkFlag struct{ cfg *cluster.Config }

// AddLaunchZKFlag adds --zk to a command that launches a local cluster.
func AddLaunchZKFlag(fs *pflag.FlagSet, cfg *cluster.Config) {
	fs.Var(zkFlag{cfg}, "zk",
		"ZooKeeper `servers` as host:port,..., "+
			"or \"ensemble\" to start three real servers from Debian's packages (\"ensemble:1\" starts one); "+
			"the default is Baton's own compatible server, and BATON_ZK is not used")
}

func (f zkFlag) String() string {
	if f.cfg.Ensemble > 0 {
		return ensembleKeyword + ":" + strconv.Itoa(f.cfg.Ensemble)
	}
	return strings.Join(f.cfg.ZooKeeper, ",") + f.cfg.ZKRoot
}

func (f zkFlag) Type() string { return "ensemble|host:port,..." }

// Set parses a connection string, "ensemble" or "ensemble:N". It replaces any earlier value.
func (f zkFlag) Set(s string) (err error) {
	f.cfg.Ensemble = 0
	keyword, countText, hasCount := strings.Cut(s, ":")
	if strings.Contains(s, ensembleKeyword+",") {
		return UsageError("%q cannot be combined with server addresses", ensembleKeyword)
	}
	if keyword != ensembleKeyword {
		f.cfg.ZooKeeper, f.cfg.ZKRoot, err = zkclient.ParseServers(s)
		return err
	}
	f.cfg.ZooKeeper = nil
	f.cfg.ZKRoot = ""
	f.cfg.Ensemble = defaultEnsembleSize
	if !hasCount {
		return nil
	}
	n, err := strconv.Atoi(countText)
	if err != nil || n < 1 {
		return UsageError("%q is not a number of servers; use for example ensemble:1", countText)
	}
	f.cfg.Ensemble = n
	return nil
}
