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

// nodeCacheFile returns the path of a cluster's cache file, or "" if there is no state directory.
func nodeCacheFile(at cli.Target) string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	sorted := slices.Sorted(slices.Values(at.Servers))
	h := fnv.New64a()
	fmt.Fprint(h, strings.Join(sorted, ","), at.Path)
	return filepath.Join(dir, "clusters", fmt.Sprintf("%016x.json", h.Sum64()))
}

// loadNodeCache returns the cached endpoints of a cluster, or nil if the cache is unreadable.
func loadNodeCache(at cli.Target) []data.Endpoint {
	b, err := os.ReadFile(nodeCacheFile(at))
	var k nodeCache
	if err != nil || json.Unmarshal(b, &k) != nil || k.Path != at.Path {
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
	file := nodeCacheFile(at)
	if len(k.Admin) == 0 || file == "" {
		return
	}
	if b, err := json.Marshal(k); err == nil {
		_ = durable.WriteFile(file, b) // the console works without this cache
	}
}
