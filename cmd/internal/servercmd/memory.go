package servercmd

import (
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// memoryLimit returns the smaller of the physical memory and the cgroup limit in bytes, or 0 if
// both are unknown. The root directory is "/" except in tests.
func memoryLimit(root string) int64 {
	fs, err := procfs.NewFS(filepath.Join(root, "proc"))
	if err != nil {
		return 0
	}
	var least int64
	note := func(n int64) {
		if n > 0 && (least == 0 || n < least) {
			least = n
		}
	}
	if m, err := fs.Meminfo(); err == nil && m.MemTotal != nil {
		note(int64(*m.MemTotal) << 10)
	}
	self, err := fs.Self()
	if err != nil {
		return least
	}
	groups, err := self.Cgroups()
	if err != nil {
		return least
	}
	for _, g := range groups {
		// A cgroup limit also applies to all descendants, so check every ancestor. This also finds
		// a container's limit, which is at the root even if the path refers to the host.
		for at := path.Clean("/" + g.Path); ; at = path.Dir(at) {
			for _, file := range []string{filepath.Join(at, "memory.max"), filepath.Join("memory", at, "memory.limit_in_bytes")} { // the limit files of cgroup v2 and v1
				b, err := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", file))
				if n, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && perr == nil { // a cgroup without a limit has the value "max"
					note(n)
				}
			}
			if at == "/" {
				break
			}
		}
	}
	return least
}

// limitHeap sets the Go memory limit to 85% of memory, unless GOMEMLIMIT is set. The remainder is
// reserved for memory outside the Go runtime.
func limitHeap(memory int64) {
	if _, given := os.LookupEnv("GOMEMLIMIT"); !given && memory > 0 {
		debug.SetMemoryLimit(memory / 100 * 85)
	}
}
