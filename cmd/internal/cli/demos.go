package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/demo/control"
)

// findDemo returns the ZooKeeper location of the local demo. It returns a usage error unless
// exactly one demo is running.
func findDemo(cmd *cobra.Command) (at control.ZKLocation, err error) {
	demos, flags := RunningDemos(cmd.Context())
	contexts := "--cluster " + strings.Join(KnownClusters(), ", or --cluster ")
	switch hasContexts := len(KnownClusters()) > 0; {
	case len(demos) > 1:
		return at, UsageError("no cluster is selected, and %d demos are running: select one with %s", len(demos), strings.Join(flags, ", or "))
	case len(demos) == 0 && hasContexts:
		return at, UsageError("no cluster is selected: use %s, or set a default with baton context use", contexts)
	case len(demos) == 0:
		return at, UsageError("no cluster is selected, and no demo is running: use --zk host:port,... (or BATON_ZK), --endpoints or --cluster")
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

// RunningDemos returns the demos on this machine and, for each, the flags that select it.
func RunningDemos(ctx context.Context) (all []RunningDemo, names []string) {
	dir, err := StateDir()
	if err != nil {
		return nil, nil
	}
	sockets, _ := filepath.Glob(filepath.Join(dir, "run", "demo-*.sock"))
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, s := range sockets {
		if st, err := (control.Client{Path: s}).State(ctx); err == nil && len(st.ZooKeeper) > 0 {
			base, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(filepath.Base(s), "demo-"), ".sock"))
			all = append(all, RunningDemo{st.ZKLocation, base})
			names = append(names, "--zk "+strings.Join(st.ZooKeeper, ",")+" --zk-path "+st.Path)
		}
	}
	return all, names
}

// StateDir returns the directory for recordings and demo control sockets. It is
// $XDG_STATE_HOME/baton, or ~/.local/state/baton by default.
func StateDir() (string, error) {
	if d := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(d) {
		return filepath.Join(d, "baton"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cannot locate the state directory: %w; set XDG_STATE_HOME", err)
	}
	return filepath.Join(home, ".local", "state", "baton"), nil
}
