package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/demo/control"
	"baton/node/pkg/escape"
)

// findDemo returns the ZooKeeper location of the local demo. It returns a usage error unless exactly one
// demo is running. It prints a notice if contexts exist too.
func findDemo(cmd *cobra.Command) (location control.ZKLocation, err error) {
	demos, demoFlags := RunningDemos(cmd.Context())
	contextFlags := "--cluster " + strings.Join(KnownClusters(), ", or --cluster ")
	hasContexts := len(KnownClusters()) > 0
	switch {
	case len(demos) > 1:
		return location, UsageError("no cluster is selected, and %d demos are running: select one with %s",
			len(demos), strings.Join(demoFlags, ", or "))
	case len(demos) == 0 && hasContexts:
		return location, UsageError("no cluster is selected: use %s, or set a default with baton context use", contextFlags)
	case len(demos) == 0:
		return location, UsageError(
			"no cluster is selected, and no demo is running: use --zk host:port,... (or BATON_ZK), --endpoints, --cluster or --config",
		)
	case hasContexts:
		fmt.Fprintf(cmd.ErrOrStderr(), "baton: using the running demo; select another cluster with %s\n", contextFlags)
	}
	return demos[0].ZKLocation, nil
}

// RunningDemo describes a local demo that responds on its control socket.
type RunningDemo struct {
	control.ZKLocation
	BasePort int // first port of the demo's port range
}

// ControlSocket returns the path of a demo's control socket in the given state directory.
func ControlSocket(stateDir string, basePort int) string {
	return filepath.Join(stateDir, "run", "demo-"+strconv.Itoa(basePort)+".sock")
}

// FindControlSocket returns the path of the control socket of the demo with the given base port. If
// no such demo is running, it returns the preferred path.
func FindControlSocket(basePort int) string {
	dirs := stateDirs()
	for _, d := range dirs {
		path := ControlSocket(d.path, basePort)
		if d.checkAccess() == nil && control.IsListening(path) {
			return path
		}
	}
	return ControlSocket(dirs[0].path, basePort)
}

// RunningDemos returns the demos on this machine and, for each, the flags that select it.
func RunningDemos(ctx context.Context) (demos []RunningDemo, flags []string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, dir := range stateDirs() {
		if dir.checkAccess() != nil {
			continue
		}
		for _, socket := range MatchFiles(dir.path, "run/demo-*.sock") {
			state, err := control.Client{Path: socket}.State(ctx)
			if err != nil || len(state.ZooKeeper) == 0 {
				continue
			}
			name := strings.TrimSuffix(filepath.Base(socket), ".sock")
			basePort, _ := strconv.Atoi(strings.TrimPrefix(name, "demo-"))
			demos = append(demos, RunningDemo{ZKLocation: state.ZKLocation, BasePort: basePort})
			servers := strings.Join(state.ZooKeeper, ",")
			flags = append(flags, "--zk "+servers+" --zk-path "+escape.ShellQuote(state.Path))
		}
	}
	return demos, flags
}

// selectorFlags lists the flags that select a cluster without a context.
var selectorFlags = []string{"zk", "endpoints", "uri"}

// isolateDemo prevents BATON_* variables for another cluster from applying to a running demo. If the
// command selects a demo, it clears the addresses and credentials that came from the environment. If
// the environment selects another cluster, it prints a notice instead. Call it only if no context is
// used.
func isolateDemo(cmd *cobra.Command) {
	fs := cmd.Flags()
	if fs.Lookup(ClusterFlag) == nil {
		return
	}
	fromEnv := connectionFlagsFromEnv(fs)
	if len(fromEnv) == 0 || OnCommandLine(fs, "endpoints") || OnCommandLine(fs, "uri") {
		return
	}
	demos, demoFlags := RunningDemos(cmd.Context())
	if len(demos) == 0 {
		return
	}

	zk, _ := fs.Lookup("zk").Value.(zkServersFlag)
	zkNamesDemo := slices.ContainsFunc(demos, func(d RunningDemo) bool {
		return slices.Equal(d.ZooKeeper, zk.Servers) && d.Path == zk.Path
	})
	envSelectsCluster := slices.Contains(selectorFlags, fromEnv[0])
	explicitZK := OnCommandLine(fs, "zk")
	switch {
	case explicitZK && !zkNamesDemo: // the command line selects another cluster
		return
	case !explicitZK && envSelectsCluster: // the environment selects the cluster
		if !zkNamesDemo {
			fmt.Fprintf(cmd.ErrOrStderr(), "baton: using the cluster in %s; select the running demo with %s\n",
				EnvName(fromEnv[0]), strings.Join(demoFlags, ", or "))
		}
		return
	}

	// The command selects a demo, so the values from the environment do not apply.
	for _, name := range fromEnv {
		_ = fs.Lookup(name).Value.Set("") // resolveEndpoints has cleared --endpoints, and the other flags are strings
	}
}

// connectionFlagsFromEnv returns the names of the connection flags that have a value from the
// environment. The flags that select a cluster come first.
func connectionFlagsFromEnv(fs *pflag.FlagSet) []string {
	var names []string
	for _, name := range slices.Concat(selectorFlags, credentialFlags, []string{"zk-tls", "zk-password-file"}) {
		fromEnv := fs.Changed(name) && !OnCommandLine(fs, name)
		if fromEnv && fs.Lookup(name).Value.String() != "" {
			names = append(names, name)
		}
	}
	return names
}
