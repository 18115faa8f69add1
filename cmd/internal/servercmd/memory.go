package servercmd

import (
	"os"
	"path"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// memoryLimit is how many bytes this process may use: what the machine has, or its
// control groups allow if that is less. 0 means that it is not known. root is "/" but
// for tests.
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
		// A limit holds for all groups below it. In a container the path may be that on
		// its host; then what the container sees at the top is its own group.
		for at := path.Clean("/" + g.Path); ; at = path.Dir(at) {
			for _, file := range []string{filepath.Join(at, "memory.max"), filepath.Join("memory", at, "memory.limit_in_bytes")} { // versions 2 and 1
				b, err := os.ReadFile(filepath.Join(root, "sys/fs/cgroup", file))
				if n, perr := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil && perr == nil { // else "max"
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

// limitHeap has the collector work harder before the process is killed for its
// memory, unless GOMEMLIMIT says when. The rest is for what is not on the heap.
func limitHeap(memory int64) {
	if _, given := os.LookupEnv("GOMEMLIMIT"); !given && memory > 0 {
		debug.SetMemoryLimit(memory / 100 * 85)
	}
}

// gcPercent is GOGC for a heap of which so many bytes are live. A small one may double
// between two collections, as is Go's default. A large one is mostly queues and
// connections, which stay, and grows by less.
func gcPercent(live uint64) int {
	const garbage, least = 32 << 20, 40
	return int(min(max(10*garbage/max(live, 1)*10, least), 100))
}

// tuneCollector sets gcPercent after each collection from now on, unless GOGC is given.
// current is what is set.
func tuneCollector(current int) {
	if _, given := os.LookupEnv("GOGC"); given {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := gcPercent(live[0].Value.Uint64())
	if percent != current {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(new(*byte), tuneCollector, percent)
}
