package e2e

import (
	"cmp"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
)

// unsynced replays a system call trace and tracks what a power loss could lose. Its
// keys are absolute paths.
type unsynced struct {
	cwd            string
	content, names map[string]bool
}

var (
	syscallLine = regexp.MustCompile(`(?m)^\d+ +(\w+)\((.*)$`)
	pathArg     = regexp.MustCompile(`(?:AT_FDCWD[^,]*|\d+<([^>]*)>), "([^"]*)"`) // directory and path
	fdArg       = regexp.MustCompile(`^\d+<([^>]*)>`)
)

func (u *unsynced) replay(call, args string) {
	var paths []string
	for _, m := range pathArg.FindAllStringSubmatch(args, -1) {
		path := m[2]
		if !filepath.IsAbs(path) {
			path = filepath.Join(cmp.Or(m[1], u.cwd), path)
		}
		paths = append(paths, filepath.Clean(path))
	}
	fd := fdArg.FindStringSubmatch(args)
	switch {
	case strings.Contains(args, " = -1 "):
	case call == "mkdirat", call == "openat" && strings.Contains(args, "O_CREAT"):
		u.names[paths[0]] = true
	case strings.HasPrefix(call, "renameat"):
		for _, set := range []map[string]bool{u.content, u.names} {
			delete(set, paths[1])
			for path := range set {
				if rest, ok := strings.CutPrefix(path, paths[0]); ok && (rest == "" || rest[0] == '/') {
					delete(set, path)
					set[paths[1]+rest] = true
				}
			}
		}
		u.names[paths[1]] = true
	case fd == nil:
	case call == "write", call == "pwrite64":
		u.content[fd[1]] = true
	case call == "fsync", call == "fdatasync":
		delete(u.content, fd[1])
		for path := range u.names {
			if filepath.Dir(path) == fd[1] {
				delete(u.names, path)
			}
		}
	}
}

// requireSynced runs a command in dir under strace. It fails if the command leaves a
// file or a directory entry below dir unsynced.
func requireSynced(t *testing.T, dir string, args ...string) {
	trace := filepath.Join(t.TempDir(), "trace")
	cmd := exec.Command("strace", append([]string{"-f", "-y", "-o", trace,
		"-e", "trace=/^(openat|mkdirat|renameat2?|write|pwrite64|fsync|fdatasync)$", os.Getenv(builtAs)}, args...)...)
	cmd.Dir, cmd.Env = dir, append(cleanEnv(), "XDG_CONFIG_HOME="+filepath.Join(dir, "home", "config"))
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	text, err := os.ReadFile(trace)
	require.NoError(t, err)
	require.Contains(t, string(text), "O_CREAT", "the command writes files")

	u := unsynced{cwd: dir, content: map[string]bool{}, names: map[string]bool{}}
	for _, m := range syscallLine.FindAllStringSubmatch(string(text), -1) {
		u.replay(m[1], m[2])
	}
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		// A node recreates its lock file and rebuilds its index from the log.
		derived := filepath.Base(path) == "lock" || filepath.Base(filepath.Dir(path)) == "index"
		if !derived && (u.content[path] || u.names[path]) {
			t.Errorf("baton %s: %s: unsynced content %t, unsynced name %t", args[0], path, u.content[path], u.names[path])
		}
		return err
	}))
}

func skipWithoutStrace(t *testing.T) {
	err := exec.Command("strace", "-o", os.DevNull, "true").Run()
	if err != nil {
		t.Skipf("strace is unavailable: %v", err)
	}
}

// os.File.Sync is F_FULLFSYNC on macOS and fsync on Linux. The processes of a temporary demo must not
// call it, except that goleveldb syncs its manifest when ZooKeeper starts.
func TestOnlyATemporaryDemoAvoidsFullSyncs(t *testing.T) {
	batontest.Long(t, "launches clusters")
	t.Parallel()
	skipWithoutStrace(t)
	const demo = "demo --headless --nodes 1 --for 1s --rate 20"
	nodeSync := regexp.MustCompile(`fsync\(\d+<[^>]*/n1[/>]`)
	zooKeeperSync := regexp.MustCompile(`fsync\(\d+<[^>]*/zk/\d+\.log>`)
	for line, full := range map[string]bool{
		demo:                      false,
		demo + " --data-dir kept": true,
		"bench messages --nodes 1 --for 100ms --runs 1 --workload publish-sync-1": true,
	} {
		t.Run(line, func(t *testing.T) {
			dir := t.TempDir()
			args := []string{"-f", "-y", "--seccomp-bpf", "-o", "trace", "-e", "trace=fsync", os.Getenv(builtAs)}
			args = append(args, strings.Fields(line)...)
			args = append(args, "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
			cmd := exec.CommandContext(within(t), "strace", args...)
			cmd.Dir = dir
			cmd.Env = append(cleanEnv(), "BATON_DEMO_TEMPORARY_DIR=kept") // the children must not inherit it
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			trace, err := os.ReadFile(filepath.Join(dir, "trace"))
			require.NoError(t, err)
			require.Equal(t, full, nodeSync.Match(trace), "full syncs of the node:\n%s", trace)
			require.Equal(t, full, zooKeeperSync.Match(trace), "full syncs of ZooKeeper:\n%s", trace)
		})
	}
}

func TestCommandsSyncTheirFiles(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	skipWithoutStrace(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	at := startSingleNode(t)
	require.Zero(t, baton(t, "", append([]string{"send", "q", "--body", "x"}, at...)...).code)
	for _, args := range []string{
		"cluster init prod --nodes n1=10.0.0.1,n2=10.0.0.2 --zk 10.0.0.1 --zk-tls",
		"user add ann --users prod/users.yaml --role view",
		"user passwd ann --users prod/users.yaml",
		"cert issue prod ann",
		"cert issue prod n1",
		"cert issue prod n3 --address 10.0.0.3",
		"user remove ann --users prod/users.yaml",
		"backup create monday.backup " + strings.Join(at, " "),
		"backup restore monday.backup --data-dir new/nested/n1/",
	} {
		requireSynced(t, dir, strings.Fields(args)...)
	}
}
