package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// This file boots the hosts of a site, and cuts their power.

// container is a host that has power.
type container struct {
	parent *exec.Cmd // the kernel kills all processes of the host when this process ends
	init   string    // process ID of the host's systemd
}

// bootScript boots a host in new mount and PID namespaces. Its arguments are the image, the host's directory and the
// host's name. The host's directory holds the upper layer of its root file system.
const bootScript = `cd "$2"
mkdir -p work root
mount -t overlay -o "lowerdir=$1,upperdir=disk,workdir=work" overlay root
mount -t tmpfs tmpfs /run
exec systemd-nspawn --quiet --directory root --machine "$3" --register=no --keep-unit \
	--capability=CAP_NET_ADMIN --resolv-conf=off --timezone=off --link-journal=no --console=read-only --boot`

// networkFile configures systemd-networkd. A host has its address only while its link is up.
const networkFile = "[Match]\nName=eth0\n[Network]\nAddress=%s/24\nLinkLocalAddressing=no\n"

// mountTmpfs returns a new directory on its own tmpfs. The upper layer of an overlay cannot be on another overlay,
// such as the root file system of a container.
func mountTmpfs(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, ""), "the test must run as root")
	t.Cleanup(func() { assert.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
	return dir
}

// diskFile returns the path of a file on the disk of a host that has no power.
func (s *site) diskFile(host int, name string) string {
	return filepath.Join(s.machine(host), "disk", name)
}

// file returns the path by which the test reaches a file of a running host.
func (s *site) file(host int, name string) string {
	return filepath.Join("/proc", s.running[host].init, "root", name)
}

// provision gives a host a disk with Debian and the baton binary.
func (s *site) provision(host int) {
	s.run(exec.Command("install", "-D", os.Getenv(builtAs), s.diskFile(host, "/usr/local/bin/baton")))
}

// login returns a command that runs in the home directory of root on a running host. It needs no network.
func (s *site) login(host int, args ...string) *exec.Cmd {
	prefix := []string{"--target", s.running[host].init, "--all", "env", "-i", "--chdir", hostHome,
		sitePath, "HOME=" + hostHome, "BATON_RECORD=off"}
	return exec.Command("nsenter", append(prefix, args...)...)
}

// setLink sets the switch port of a host to "up" or "down".
func (s *site) setLink(host int, state string) {
	s.t.Helper()
	s.run(s.in(switchHost, "ip", "link", "set", fmt.Sprint("p", host), state))
}

// cgroups returns a host's own control group in each hierarchy that systemd uses.
func (s *site) cgroups(host int) []string {
	const root = "/sys/fs/cgroup"
	name := fmt.Sprint(s.name, host)
	var groups []string
	for _, hierarchy := range []string{root, root + "/systemd", root + "/unified"} {
		_, err := os.Stat(hierarchy + "/cgroup.procs")
		if err == nil {
			groups = append(groups, filepath.Join(hierarchy, name))
		}
	}
	return groups
}

// boot starts hosts without connecting them to the network. It returns when their systemd runs.
func (s *site) boot(hosts ...int) {
	s.t.Helper()
	for _, host := range hosts {
		s.startContainer(host)
	}
	for _, host := range hosts {
		require.EventuallyWithT(s.t, func(t *assert.CollectT) {
			pids, err := os.ReadFile(s.cgroups(host)[0] + "/payload/init.scope/cgroup.procs")
			require.NoError(t, err)
			require.Len(t, strings.Fields(string(pids)), 1)
			s.running[host].init = strings.TrimSpace(string(pids))
			require.NoError(t, s.login(host, "systemctl", "is-active", "basic.target").Run())
		}, patience, 100*time.Millisecond, "%s does not boot", s.address(host))
	}
}

// startContainer starts the boot of a host. The host's console is the file console.log in its directory.
func (s *site) startContainer(host int) {
	s.t.Helper()
	s.run(s.in(host, "ip", "address", "flush", "dev", "eth0"))
	install := exec.Command("install", "-D", "-m", "644", "/dev/stdin", s.diskFile(host, "/etc/systemd/network/lan.network"))
	install.Stdin = strings.NewReader(fmt.Sprintf(networkFile, s.address(host)))
	s.run(install)

	var script string
	for _, group := range s.cgroups(host) {
		require.NoError(s.t, os.Mkdir(group, 0o755))
		script += fmt.Sprintf("echo $$ > %s/cgroup.procs\n", group)
	}
	console, err := os.Create(filepath.Join(s.machine(host), "console.log"))
	require.NoError(s.t, err)
	defer console.Close()
	cmd := exec.Command("sh", "-ec", script+`exec "$@"`, "boot",
		"nsenter", fmt.Sprint("--net=/run/netns/", s.name, host),
		"unshare", "--pid", "--kill-child", "--mount-proc",
		"sh", "-ec", bootScript, "boot", s.image, s.machine(host), fmt.Sprint("host", host))
	cmd.Env = []string{sitePath}
	cmd.Stdout = console
	cmd.Stderr = console
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(s.t, cmd.Start())
	s.running[host] = &container{parent: cmd}
}

// connect connects running hosts to the network, and waits until each has its address and accepts SSH connections.
func (s *site) connect(hosts ...int) {
	s.t.Helper()
	for _, host := range hosts {
		s.setLink(host, "up")
	}
	for _, host := range hosts {
		require.Eventually(s.t, func() bool {
			return s.login(host, "ssh", s.address(host), "true").Run() == nil
		}, patience, 100*time.Millisecond, "%s has no SSH server", s.address(host))
	}
}

// powerOn boots hosts while the network works.
func (s *site) powerOn(hosts ...int) {
	s.t.Helper()
	for _, host := range hosts {
		s.setLink(host, "up")
	}
	s.boot(hosts...)
	s.connect(hosts...)
}

// powerOff kills all processes of the hosts. The other hosts receive no more packets from them.
func (s *site) powerOff(hosts ...int) {
	s.t.Helper()
	for _, host := range hosts {
		s.t.Logf("%s loses power", s.address(host))
		s.setLink(host, "down")
		require.NoError(s.t, s.running[host].parent.Process.Kill())
	}
	for _, host := range hosts {
		_ = s.running[host].parent.Wait() // reports the signal
		delete(s.running, host)
		for _, group := range s.cgroups(host) {
			require.Eventually(s.t, func() bool { return removeCgroup(group) == nil }, patience, 20*time.Millisecond)
		}
	}
}

// removeCgroup removes a control group and its descendants. It fails while one of them has a process.
func removeCgroup(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, removeCgroup(filepath.Join(dir, entry.Name())))
		}
	}
	return errors.Join(err, os.Remove(dir))
}

// lose powers a host off and erases its disk. powerOn then boots a new host at the same address.
func (s *site) lose(host int) {
	s.t.Helper()
	s.powerOff(host)
	require.NoError(s.t, os.RemoveAll(s.machine(host)))
	s.provision(host)
}

// runningHosts returns the hosts that have power, without the workstation.
func (s *site) runningHosts() []int {
	hosts := slices.Sorted(maps.Keys(s.running))
	return slices.DeleteFunc(hosts, func(host int) bool { return host == 0 })
}

// awaitFailuresScript waits until the services of a host without an address have failed. By default, systemd gives
// up after 5 restarts. Only a ZooKeeper server with peers binds to its address.
const awaitFailuresScript = `await() { until [ "$(systemctl show -P NRestarts $1)" -ge $2 ]; do sleep 0.5; done; }
if systemctl --quiet is-enabled baton; then await baton 5; fi
if grep -qs '^server\.2=' /etc/zookeeper/conf/zoo.cfg; then await zookeeper 1; fi`

// cutAllPower cuts the power of all hosts, and boots them. The network returns only after their services have
// failed. It gives no command to a service.
func (s *site) cutAllPower() {
	s.t.Helper()
	hosts := s.runningHosts()
	s.powerOff(hosts...)
	s.boot(hosts...)
	for _, host := range hosts {
		out, err := s.login(host, "timeout", fmt.Sprint(patience.Seconds()), "sh", "-ec", awaitFailuresScript).CombinedOutput()
		require.NoError(s.t, err, "systemd does not restart the services of %s: %s", s.address(host), out)
	}
	s.t.Log("the network returns")
	s.connect(hosts...)
}

// shutDown ends all hosts. If the test has failed, it first prints the end of their consoles and journals.
func (s *site) shutDown() {
	hosts := slices.Sorted(maps.Keys(s.running))
	for _, host := range hosts {
		if !s.t.Failed() {
			break
		}
		log, _ := os.ReadFile(filepath.Join(s.machine(host), "console.log"))
		s.t.Logf("console of %s:\n%s", s.address(host), log[max(0, len(log)-500):])
		for _, unit := range []string{"zookeeper", "baton"} {
			log, _ = s.login(host, "journalctl", "--quiet", "--unit", unit, "--lines", "40").CombinedOutput()
			s.t.Logf("%s on %s:\n%s", unit, s.address(host), log)
		}
	}
	s.powerOff(hosts...)
}
