package cli

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"baton/demo/control"
)

// findDemo returns the ZooKeeper location of the local demo. It returns a usage error unless
// exactly one demo is running.
func findDemo(ctx context.Context) (control.ZKLocation, error) {
	switch all, names := RunningDemos(ctx); len(all) {
	case 0:
		return control.ZKLocation{}, UsageError("--zk is missing, and no demo runs here: name the cluster with --zk host:port,... (or BATON_ZK), --endpoints or --cluster")
	case 1:
		return all[0].ZKLocation, nil
	default:
		return control.ZKLocation{}, UsageError("--zk is missing, and %d demos run here: choose with %s", len(all), strings.Join(names, ", or "))
	}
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
