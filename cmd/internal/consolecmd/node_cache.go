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

// known is what an attached console remembers of a cluster, so that it finds
// the nodes again while ZooKeeper is away.
type known struct {
	ZooKeeper []string          `json:"zookeeper"`
	Path      string            `json:"path"`
	Admin     map[string]string `json:"admin"` // listener by node
}

// knownFile is where a cluster is remembered, "" if there is no place.
func knownFile(at cli.Target) string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	sorted := slices.Sorted(slices.Values(at.Servers))
	h := fnv.New64a()
	fmt.Fprint(h, strings.Join(sorted, ","), at.Path)
	return filepath.Join(dir, "clusters", fmt.Sprintf("%016x.json", h.Sum64()))
}

// recall returns the nodes that were seen the last time. A file that cannot be
// read is as good as none.
func recall(at cli.Target) []data.Endpoint {
	b, err := os.ReadFile(knownFile(at))
	var k known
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

// keep remembers the nodes of a snapshot.
func keep(at cli.Target, s *data.Snapshot) {
	k := known{ZooKeeper: at.Servers, Path: at.Path, Admin: map[string]string{}}
	for _, m := range s.Tree.Members {
		if m.Admin != "" {
			k.Admin[m.Node] = m.Admin
		}
	}
	file := knownFile(at)
	if len(k.Admin) == 0 || file == "" {
		return
	}
	if b, err := json.Marshal(k); err == nil {
		_ = durable.WriteFile(file, b) // the console works without this cache
	}
}
