package cli

import (
	"net/http"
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
	// FindPeers makes discovery with --endpoints query all nodes that the endpoints know. Otherwise it
	// queries only the endpoints and the leader.
	FindPeers bool

	config         nodeConfigFlag
	command        *cobra.Command // command that has the cluster flags; nil if there is none
	fallbackNotice *sync.Once     // set together with command
}

// ZKConfig returns the ZooKeeper client configuration, including the password and TLS.
func (p *Target) ZKConfig() (zkclient.Config, error) {
	password, err := ReadSecret("zk-password-file", p.ZKPasswordFile)
	if err != nil {
		return zkclient.Config{}, err
	}
	dial, err := certs.DialZooKeeper(p.ZKTLSDir, p.Servers)
	if err != nil {
		return zkclient.Config{}, UsageError("--zk-tls: %w", err)
	}
	return zkclient.Config{Servers: p.Servers, Password: password, Dial: dial}, nil
}

// PlaintextServers returns the ZooKeeper servers that accept four-letter commands. It returns nil
// with TLS or --endpoints.
func (p *Target) PlaintextServers() []string {
	if p.ZKTLSDir != "" || len(p.Endpoints) > 0 {
		return nil
	}
	return p.Servers
}

// ContextName returns the name of the context that selects the cluster, or "" if none does.
func (p *Target) ContextName() string {
	if p.command == nil {
		return ""
	}
	return p.command.Flag(ClusterFlag).Value.String()
}

// Args returns the command-line flags that select the same cluster and the same credentials in another
// command. It omits the values that a context or --config supplies.
func (p *Target) Args() string {
	fs := p.command.Flags()
	var args []string
	add := func(name string) {
		if f := fs.Lookup(name); f != nil && f.Value.String() != "" {
			args = append(args, "--"+name, escape.ShellQuote(f.Value.String()))
		}
	}
	add(ClusterFlag)
	add("config")
	hasSettings := len(args) > 0
	if !hasSettings {
		args = append(args, p.addressArgs())
	}
	for _, name := range []string{"endpoints", "zk", "zk-path", "zk-password-file", "zk-tls"} {
		if hasSettings && OnCommandLine(fs, name) {
			add(name)
		}
	}
	for _, name := range credentialFlags {
		if !hasSettings || OnCommandLine(fs, name) {
			add(name)
		}
	}
	return strings.Join(args, " ")
}

// addressArgs returns the command-line flags for the address of the cluster.
func (p *Target) addressArgs() string {
	if len(p.Endpoints) > 0 {
		return "--endpoints " + strings.Join(p.Endpoints, ",")
	}
	s := "--zk " + strings.Join(p.Servers, ",") + " --zk-path " + escape.ShellQuote(p.Path)
	if p.ZKPasswordFile != "" {
		s += " --zk-password-file " + escape.ShellQuote(p.ZKPasswordFile)
	}
	if p.ZKTLSDir != "" {
		s += " --zk-tls " + escape.ShellQuote(p.ZKTLSDir)
	}
	return s
}

// AddDiscoveryFlags adds the flags that select a running cluster. The default is the local demo. It
// wraps c.RunE with [Target.Locate], so RunE must already be set.
func AddDiscoveryFlags(c *cobra.Command, p *Target) {
	AddClusterFlags(c, p)
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := p.Locate(cmd); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// AddClusterFlags adds the ZooKeeper and TLS flags, --cluster, --config and --endpoints.
func AddClusterFlags(c *cobra.Command, p *Target) {
	AddZKFlags(c, p)
	p.TLSFlags.AddFlags(c)
	addClusterFlag(c)
	p.command = c
	p.fallbackNotice = new(sync.Once)
	c.Flags().Var(&p.config, "config",
		"configuration `file` of a node on this host; supplies the cluster's address and the node's credentials")
	c.Flags().Var((*endpointList)(&p.Endpoints), "endpoints",
		"admin `addresses` of nodes as host:port,...; used instead of ZooKeeper")
}

// Locate selects the local demo if no flag names a cluster. Otherwise it prepares the HTTP client
// for the admin API.
func (p *Target) Locate(cmd *cobra.Command) error {
	if len(p.Servers) > 0 || len(p.Endpoints) > 0 {
		return p.SetCredentials(adminapi.Credentials{})
	}
	at, err := findDemo(cmd)
	if err != nil {
		return err
	}
	for _, name := range []string{"zk-path", "zk-tls", "zk-password-file", "ca", "cert"} {
		matchesDemo := name == "zk-path" && p.Path == at.Path
		if OnCommandLine(cmd.Flags(), name) && !matchesDemo {
			return UsageError("--%s does not apply to the running demo: name the cluster with --zk or --endpoints", name)
		}
	}
	p.Servers = at.ZooKeeper
	p.Path = at.Path
	return nil
}

// SetCredentials creates the HTTP client for the admin API. The client sends the credentials only
// to trusted addresses; see [adminapi.NewHTTPClient].
func (p *Target) SetCredentials(c adminapi.Credentials) error {
	tls, err := p.NodeTLS()
	if err != nil {
		return err
	}
	if tls != nil && p.CA == "" {
		return UsageError("--ca is missing: --cert needs it to verify the nodes' certificates")
	}
	p.Nodes = adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: tls, Credentials: c, Endpoints: p.Endpoints})
	p.Nodes.Transport = adminapi.BackOffWhenRejected(p.Nodes.Transport)
	return nil
}

// AddTargetFlags adds --zk and --zk-path.
func AddTargetFlags(c *cobra.Command, p *Target) {
	p.relativePath = node.DefaultZKPath
	p.updatePath()
	c.Flags().Var(zkServersFlag{p}, "zk", "ZooKeeper `servers` as host:port,..., with an optional chroot path")
	c.Flags().Var(zkPathFlag{p}, "zk-path", "ZooKeeper `path` of the cluster")
}

// AddZKFlags adds --zk, --zk-path, --zk-tls and --zk-password-file.
func AddZKFlags(c *cobra.Command, p *Target) {
	AddTargetFlags(c, p)
	c.Flags().StringVar(&p.ZKTLSDir, "zk-tls", "", "`directory` with tls.crt, tls.key and ca.crt for TLS to ZooKeeper")
	c.Flags().StringVar(&p.ZKPasswordFile, "zk-password-file", "", "`file` containing user:password for ZooKeeper")
}

func (p *Target) updatePath() {
	p.Path = p.relativePath
	if p.chroot != "" && strings.HasPrefix(p.relativePath, "/") {
		p.Path = p.chroot + strings.TrimSuffix(p.relativePath, "/")
	}
}

type zkServersFlag struct{ *Target }

func (p zkServersFlag) Type() string   { return "host:port,..." }
func (p zkServersFlag) String() string { return strings.Join(p.Servers, ",") + p.chroot }

func (p zkServersFlag) Set(s string) (err error) {
	p.Servers, p.chroot, err = zkclient.ParseServers(s)
	p.updatePath()
	return err
}

type zkPathFlag struct{ *Target }

func (p zkPathFlag) Type() string   { return "string" }
func (p zkPathFlag) String() string { return p.relativePath }

func (p zkPathFlag) Set(s string) error {
	p.relativePath = s
	p.updatePath()
	return nil
}

// ensembleKeyword is the value of --zk that starts real ZooKeeper servers.
const ensembleKeyword = "ensemble"

// zkFlag is the value of --zk for commands that launch a cluster. It accepts a connection string,
// "ensemble" to start three real ZooKeeper servers, or "ensemble:N" to start N servers.
type zkFlag struct{ cfg *cluster.Config }

// AddLaunchZKFlag adds --zk to a command that launches a local cluster. See also [IgnoreClusterEnv].
func AddLaunchZKFlag(fs *pflag.FlagSet, cfg *cluster.Config) {
	fs.Var(zkFlag{cfg}, "zk",
		"ZooKeeper `servers` as host:port,..., or \"ensemble\" to start three local servers from Debian's packages (\"ensemble:1\" starts one); "+
			"the default is an embedded server, and BATON_ZK is not used")
}

func (f zkFlag) String() string {
	if f.cfg.Ensemble > 0 {
		return ensembleKeyword + ":" + strconv.Itoa(f.cfg.Ensemble)
	}
	return strings.Join(f.cfg.ZooKeeper, ",") + f.cfg.ZKRoot
}

func (f zkFlag) Type() string { return "ensemble|host:port,..." }

func (f zkFlag) Set(s string) (err error) {
	f.cfg.Ensemble = 0
	word, number, counted := strings.Cut(s, ":")
	if strings.Contains(s, ensembleKeyword+",") {
		return UsageError("%q cannot be combined with server addresses", ensembleKeyword)
	}
	if word != ensembleKeyword {
		f.cfg.ZooKeeper, f.cfg.ZKRoot, err = zkclient.ParseServers(s)
		return err
	}
	f.cfg.ZooKeeper = nil
	f.cfg.ZKRoot = ""
	f.cfg.Ensemble = 3
	if !counted {
		return nil
	}
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 {
		return UsageError("%q is not a number of servers; use for example ensemble:1", number)
	}
	f.cfg.Ensemble = n
	return nil
}
