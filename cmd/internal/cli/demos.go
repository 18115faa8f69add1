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

	"baton/demo/control"
	"baton/node/pkg/escape"
)

// findDemo returns the ZooKeeper location of the local demo. It returns a usage error unless
// exactly one demo is running.
func findDemo(cmd *cobra.Command) (at control.ZKLocation, err error) {
	demos, flags := RunningDemos(cmd.Context())
	contexts := "--cluster " + strings.Join(KnownClusters(), ", or --cluster ")
	switch hasContexts := len(KnownClusters()) > 0; {
	case len(demos) > 1:
		return at, UsageError("no cluster is selected, and %d demos are running: select one with %s",
			len(demos), strings.Join(flags, ", or "))
	case len(demos) == 0 && hasContexts:
		return at, UsageError("no cluster is selected: use %s, or set a default with baton context use", contexts)
	case len(demos) == 0:
		return at, UsageError("no cluster is selected, and no demo is running: use --zk host:port,... (or BATON_ZK), --endpoints, --cluster or --config")
	case hasContexts:
		fmt.Fprintf(cmd.ErrOrStderr(), "baton: using the running demo; select another cluster with %s\n", contexts)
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
		if path := ControlSocket(d.path, basePort); d.checkAccess() == nil && control.IsListening(path) {
			return path
		}
	}
	return ControlSocket(dirs[0].path, basePort)
}

// RunningDemos returns the demos on this machine and, for each, the flags that select it.
func RunningDemos(ctx context.Context) (all []RunningDemo, names []string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, d := range stateDirs() {
		if d.checkAccess() != nil {
			continue
		}
		for _, s := range MatchFiles(d.path, "run/demo-*.sock") {
			if st, err := (control.Client{Path: s}).State(ctx); err == nil && len(st.ZooKeeper) > 0 {
				base, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(filepath.Base(s), "demo-"), ".sock"))
				all = append(all, RunningDemo{st.ZKLocation, base})
				names = append(names, "--zk "+strings.Join(st.ZooKeeper, ",")+" --zk-path "+escape.ShellQuote(st.Path))
			}
		}
	}
	return all, names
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
	fromEnv := slices.DeleteFunc(slices.Concat(selectorFlags, credentialFlags, []string{"zk-tls", "zk-password-file"}), func(name string) bool {
		return !fs.Changed(name) || OnCommandLine(fs, name) || fs.Lookup(name).Value.String() == ""
	})
	if len(fromEnv) == 0 || OnCommandLine(fs, "endpoints") || OnCommandLine(fs, "uri") {
		return
	}
	demos, flags := RunningDemos(cmd.Context())
	if len(demos) == 0 {
		return
	}
	zk, _ := fs.Lookup("zk").Value.(zkServersFlag)
	named := slices.ContainsFunc(demos, func(d RunningDemo) bool {
		return slices.Equal(d.ZooKeeper, zk.Servers) && d.Path == zk.Path
	})
	switch selected := slices.Contains(selectorFlags, fromEnv[0]); {
	case OnCommandLine(fs, "zk") && !named:
	case OnCommandLine(fs, "zk") || !selected:
		for _, name := range fromEnv {
			_ = fs.Lookup(name).Value.Set("") // checkEndpoints has cleared --endpoints, and the other flags are strings
		}
	case !named:
		fmt.Fprintf(cmd.ErrOrStderr(), "baton: using the cluster in %s; select the running demo with %s\n",
			EnvName(fromEnv[0]), strings.Join(flags, ", or "))
	}
}
