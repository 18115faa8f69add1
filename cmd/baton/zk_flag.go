package main

import (
	"context"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/demo/cluster"
	"baton/node"
	"baton/node/auth/certs"
	"baton/tui/control"
	"baton/zkclient"
)

// place is where a cluster is found: --zk, which may end in a path as in any
// connection string of ZooKeeper, and --zk-path, which is below that. servers and
// path are kept up to date, whichever comes first.
type place struct {
	servers      []string
	path         string // of the cluster, in ZooKeeper
	passwordFile string
	tlsFolder    string // of certificates for ZooKeeper, "" = no TLS
	root, below  string
	nodes        *http.Client // speaks to the nodes that are found; nil = http.DefaultClient
	trust
}

// zookeeper says how to speak to the servers.
func (p *place) zookeeper() (zkclient.Config, error) {
	password, err := readSecret("zk-password-file", p.passwordFile)
	if err != nil {
		return zkclient.Config{}, err
	}
	dial, err := certs.DialZooKeeper(p.tlsFolder, p.servers)
	if err != nil {
		return zkclient.Config{}, usageError("--zk-tls: %w", err)
	}
	return zkclient.Config{Servers: p.servers, Password: password, Dial: dial}, nil
}

// talkative are the servers that tell about themselves: the port for TLS does not.
func (p *place) talkative() []string {
	if p.tlsFolder != "" {
		return nil
	}
	return p.servers
}

// flags are those that lead another command to the same cluster.
func (p *place) flags() string {
	s := "--zk " + strings.Join(p.servers, ",") + " --zk-path " + p.path
	if p.passwordFile != "" {
		s += " --zk-password-file " + p.passwordFile
	}
	if p.tlsFolder != "" {
		s += " --zk-tls " + p.tlsFolder
	}
	return s + p.trust.flags()
}

// findFlags adds the flags by which every command finds a cluster that runs. If
// none of them is given it is the demo that runs on this machine. They stand
// after RunE, which learns where the cluster is.
func findFlags(c *cobra.Command, p *place) {
	clusterFlags(c, p)
	run := c.RunE
	if run == nil {
		panic("findFlags: " + c.Name() + " has no RunE yet")
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := p.locate(cmd.Context()); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// clusterFlags adds the flags that name a cluster, and say who its nodes are.
func clusterFlags(c *cobra.Command, p *place) {
	zkFlags(c, p)
	p.trust.add(c)
	addClusterFlag(c)
}

// locate fills in where the demo is, unless a cluster was named, and how its nodes are
// spoken to.
func (p *place) locate(ctx context.Context) (err error) {
	if len(p.servers) > 0 {
		p.nodes, err = p.trust.http()
		return err
	}
	at, err := findDemo(ctx)
	p.servers, p.path = at.ZooKeeper, at.Path
	return err
}

// findDemo is where the one demo is that runs on this machine.
func findDemo(ctx context.Context) (control.Place, error) {
	switch all, names := runningDemos(ctx); len(all) {
	case 0:
		return control.Place{}, usageError("--zk is missing, and no demo runs here: say where your cluster is with --zk host:port,... or in the environment as BATON_ZK")
	case 1:
		return all[0].Place, nil
	default:
		return control.Place{}, usageError("--zk is missing, and %d demos run here: choose with %s", len(all), strings.Join(names, ", or "))
	}
}

// runningDemo is one that takes commands from other terminals.
type runningDemo struct {
	control.Place
	base int // of its ports
}

// runningDemos are those of this machine, and the flags that name each.
func runningDemos(ctx context.Context) (all []runningDemo, names []string) {
	dir, err := stateDir()
	if err != nil {
		return nil, nil
	}
	sockets, _ := filepath.Glob(filepath.Join(dir, "run", "demo-*.sock"))
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, s := range sockets {
		if st, err := (control.Client{Path: s}).State(ctx); err == nil && len(st.ZooKeeper) > 0 {
			base, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(filepath.Base(s), "demo-"), ".sock"))
			all = append(all, runningDemo{st.Place, base})
			names = append(names, "--zk "+strings.Join(st.ZooKeeper, ",")+" --zk-path "+st.Path)
		}
	}
	return all, names
}

// placeFlags adds the flags by which a cluster is named.
func placeFlags(c *cobra.Command, p *place) {
	p.below = node.DefaultZKPath
	p.join()
	c.Flags().Var(placeServers{p}, "zk", "ZooKeeper servers, host:port,...; with a path behind them, --zk-path is below it (environment: BATON_ZK)")
	c.Flags().Var(placePath{p}, "zk-path", "ZooKeeper path of the cluster (environment: BATON_ZK_PATH)")
}

// zkFlags adds those, and the flags that say how to speak to ZooKeeper.
func zkFlags(c *cobra.Command, p *place) {
	placeFlags(c, p)
	c.Flags().StringVar(&p.tlsFolder, "zk-tls", "", "folder with tls.crt, tls.key and ca.crt: TLS to ZooKeeper, whose secureClientPort --zk names (environment: BATON_ZK_TLS)")
	c.Flags().StringVar(&p.passwordFile, "zk-password-file", "", "file with user:password for ZooKeeper, the same for nodes and commands (environment: BATON_ZK_PASSWORD_FILE)")
}

func (p *place) join() {
	p.path = p.below
	if p.root != "" && strings.HasPrefix(p.below, "/") {
		p.path = p.root + strings.TrimSuffix(p.below, "/")
	}
}

type placeServers struct{ *place }

func (p placeServers) Type() string { return "host:port,..." }
func (p placeServers) String() string {
	if p.place == nil {
		return ""
	}
	return strings.Join(p.servers, ",") + p.root
}

func (p placeServers) Set(s string) (err error) {
	p.servers, p.root, err = zkclient.ParseServers(s)
	p.join()
	return err
}

type placePath struct{ *place }

func (p placePath) Type() string { return "string" }
func (p placePath) String() string {
	if p.place == nil {
		return ""
	}
	return p.below
}

func (p placePath) Set(s string) error {
	p.below = s
	p.join()
	return nil
}

// ensembleWord is the value of --zk that starts real servers.
const ensembleWord = "ensemble"

// zkFlag is --zk of the commands that start a cluster: the connection string of
// servers that run already, "ensemble" for three real ones of the demo's own, or
// "ensemble:N" for another number of them.
type zkFlag struct{ cfg *cluster.Config }

func addZKFlag(fs *pflag.FlagSet, cfg *cluster.Config) {
	fs.Var(zkFlag{cfg}, "zk", `"ensemble" starts three real ZooKeeper servers (ensemble:1 one) if Debian's packages are installed; `+
		`host:port,... uses servers that run already; empty = the embedded one, whatever BATON_ZK says`)
	_ = fs.SetAnnotation("zk", commandLineOnly, nil) // it is there
}

func (f zkFlag) String() string {
	switch {
	case f.cfg == nil:
		return ""
	case f.cfg.Ensemble > 0:
		return ensembleWord + ":" + strconv.Itoa(f.cfg.Ensemble)
	}
	return strings.Join(f.cfg.ZooKeeper, ",") + f.cfg.ZKRoot
}

func (f zkFlag) Type() string { return "ensemble|host:port,..." }

func (f zkFlag) Set(s string) (err error) {
	f.cfg.Ensemble = 0
	word, number, counted := strings.Cut(s, ":")
	if strings.Contains(s, ensembleWord+",") {
		return usageError("%q starts servers: it stands alone", ensembleWord)
	}
	if word != ensembleWord {
		f.cfg.ZooKeeper, f.cfg.ZKRoot, err = zkclient.ParseServers(s)
		return err
	}
	f.cfg.ZooKeeper, f.cfg.ZKRoot, f.cfg.Ensemble = nil, "", 3
	if !counted {
		return nil
	}
	n, err := strconv.Atoi(number)
	if err != nil || n < 1 {
		return usageError("%q is no number of servers; write for example ensemble:1", number)
	}
	f.cfg.Ensemble = n
	return nil
}
