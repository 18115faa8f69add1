package consolecmd

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"baton/cmd/internal/cli"
	"baton/store/durable"
	"baton/tui/data"
)

// nodeCache stores the admin addresses of a cluster, so that baton attach can find the nodes while
// ZooKeeper is unavailable.
type nodeCache struct {
	ZooKeeper []string          `json:"zookeeper"`
	Path      string            `json:"path"`
	Admin     map[string]string `json:"admin"` // admin address by node ID
}

// nodeCacheFile returns the name of a cluster's cache file in the state directory.
func nodeCacheFile(at cli.Target) string {
	sorted := slices.Sorted(slices.Values(at.Servers))
	h := fnv.New64a()
	fmt.Fprint(h, strings.Join(sorted, ","), at.Path)
	return fmt.Sprintf("clusters/%016x.json", h.Sum64())
}

// loadNodeCache returns the cached endpoints of a cluster, or nil if the cache is unreadable.
func loadNodeCache(at cli.Target) []data.Endpoint {
	k := loadState[nodeCache](nodeCacheFile(at))
	if k.Path != at.Path {
		return nil
	}
	var out []data.Endpoint
	for id, admin := range k.Admin {
		if admin != "" {
			out = append(out, data.Endpoint{ID: id, Admin: admin})
		}
	}
	return out
}

// saveNodeCache writes the admin addresses in a snapshot to the cluster's cache file.
func saveNodeCache(at cli.Target, s *data.Snapshot) {
	k := nodeCache{ZooKeeper: at.Servers, Path: at.Path, Admin: map[string]string{}}
	for _, m := range s.Tree.Members {
		if m.Admin != "" {
			k.Admin[m.Node] = m.Admin
		}
	}
	if len(k.Admin) > 0 {
		saveState(nodeCacheFile(at), k)
	}
}

// statePath returns the path of a file in [cli.StateDir], or "" if there is no state directory.
func statePath(name string) string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, name)
}

// loadState decodes a JSON file in the state directory. It returns the zero value if the file is
// missing or invalid.
func loadState[T any](name string) T {
	var v, zero T
	if b, err := os.ReadFile(statePath(name)); err != nil || json.Unmarshal(b, &v) != nil {
		return zero
	}
	return v
}

// saveState writes v to a JSON file in the state directory. It ignores errors, because the commands
// work without these files.
func saveState(name string, v any) {
	b, err := json.Marshal(v)
	if path := statePath(name); err == nil && path != "" {
		_ = durable.WriteFile(path, b)
	}
}
