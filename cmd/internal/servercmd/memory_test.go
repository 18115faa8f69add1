package servercmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimit(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		groups string // content of /proc/self/cgroup
		files  map[string]string
		want   int64
	}{
		"no cgroup limit": {"0::/\n", nil, 4096 * mib},
		"cgroup v2": {
			"0::/system.slice/baton.service\n",
			map[string]string{"system.slice/baton.service/memory.max": "1073741824\n"},
			1024 * mib,
		},
		"limit on a parent cgroup": {
			"0::/pods/one\n",
			map[string]string{"pods/one/memory.max": "max\n", "pods/memory.max": "536870912\n"},
			512 * mib,
		},
		"cgroup v1": {
			"4:memory:/docker/1\n0::/\n",
			map[string]string{"memory/docker/1/memory.limit_in_bytes": "1073741824\n"},
			1024 * mib,
		},
		"cgroup v1 without a limit": {
			"4:memory:/\n",
			map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"},
			4096 * mib,
		},
		"host cgroup path in a container": {"0::/../../kubepods/x\n", map[string]string{"memory.max": "1073741824\n"}, 1024 * mib},
		"limit exceeds physical memory":   {"0::/a\n", map[string]string{"a/memory.max": "1099511627776\n"}, 4096 * mib},
		"malformed limit":                 {"0::/a\n", map[string]string{"a/memory.max": "plenty\n"}, 4096 * mib},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			write := func(path, text string) {
				path = filepath.Join(root, path)
				require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
				require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
			}
			write("proc/meminfo", "MemTotal:        4194304 kB\n")
			write("proc/7/cgroup", c.groups)
			require.NoError(t, os.Symlink("7", filepath.Join(root, "proc/self")))
			for path, text := range c.files {
				write(filepath.Join("sys/fs/cgroup", path), text)
			}
			require.Equal(t, c.want, memoryLimit(root))
		})
	}
	require.Zero(t, memoryLimit(t.TempDir()))
}
