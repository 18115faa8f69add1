package cli

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"baton/demo/control"
)

// findDemo is where the one demo is that runs on this machine.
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

// RunningDemo is one that takes commands from other terminals.
type RunningDemo struct {
	control.ZKLocation
	BasePort int // of its ports
}

// RunningDemos are those of this machine, and the flags that name each.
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
