package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/health"
)

// site is a workstation and five Debian hosts, 10.0.0.1 to 10.0.0.5, on which a test follows the manual.
// Each is a container that boots with systemd, and has its own network, processes and disk. Several sites
// can share a machine. testdata/host-image builds their root file system, which takes a few minutes the first time.
// A power failure kills the processes of a host, but does not discard unflushed writes.
//
// To test a procedure, add a function like this one to manual_linux_test.go:
//
//	func TestManualReplaceNode(t *testing.T) {
//		s := newSite(t)
//		s.install(tlsZooKeeper)
//		load := s.startLoad()
//		s.lose(3)
//		s.follow(maintenancePage, "Replace a node")
//		s.verify(load)
//	}
//
// Run it as root:
//
//	eval "$(.ci/setup --env)"
//	BATON_MANUAL=1 go test -v -timeout 30m -run TestManualReplaceNode ./cmd/e2e
type site struct {
	*hosts
	image    string // directory with the root file system of a new host
	running  map[int]*container
	shell    *process // the operator's shell on the workstation
	keyboard io.Writer
	password string // of the user "app"
}

const (
	sitePath = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// stepTimeout limits one step, which can restart all nodes and ZooKeeper servers.
	stepTimeout = 5 * patience
	// endOfScript is the line that the shell prints after a successful script.
	endOfScript = "--- end of script ---"
)

// newSite starts the workstation and the hosts. Only the baton binary is installed on them.
func newSite(t *testing.T) *site {
	if os.Getenv("BATON_MANUAL") == "" {
		t.Skip("follows the manual for several minutes: runs with BATON_MANUAL=1")
	}
	image := os.Getenv("BATON_HOST_IMAGE")
	require.NotEmpty(t, image, "run .ci/setup, and set the variables of .ci/setup --env")
	out, err := exec.Command("unshare", "--net", "--mount", "--pid", "--fork", "true").CombinedOutput()
	require.NoError(t, err, "the test must be allowed to create namespaces: %s", out)
	s := &site{
		hosts:   newHostsIn(t, mountTmpfs(t)),
		image:   image,
		running: map[int]*container{},
	}
	s.run(exec.Command("testdata/host-image", image))
	t.Cleanup(s.shutDown)
	var all []int
	for host := range 1 + serverHosts {
		s.provision(host)
		all = append(all, host)
	}
	s.powerOn(all...)
	s.startShell()
	return s
}

// hostHome is the home directory of root on a host. The manual's commands run in it.
const hostHome = "/root"

func (s *site) startShell() {
	cmd := s.login(0, "bash", "-e")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	keyboard, err := cmd.StdinPipe()
	require.NoError(s.t, err)
	s.keyboard = keyboard
	s.shell = s.startCommand("workstation", cmd)
	s.t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
}

// paste runs a script in the operator's shell, and returns its output. The shell keeps its variables and
// its directory between scripts. The test fails at the first command that fails.
func (s *site) paste(script string) string {
	s.t.Helper()
	s.t.Log("$", script)
	require.NoError(s.t, os.WriteFile(s.file(0, "/run/script"), []byte(script+"\n"), 0o600))
	_, err := fmt.Fprintf(s.keyboard, "source /run/script </dev/null 2>&1\nprintf '\\n%%s\\n' '%s'\n", endOfScript)
	require.NoError(s.t, err)
	var output string
	timeout := time.After(stepTimeout)
	for {
		select {
		case line, open := <-s.shell.lines:
			require.True(s.t, open, "the script failed:\n%s\noutput:\n%s", script, output)
			if line == endOfScript {
				s.t.Log(strings.TrimSpace(output))
				return output
			}
			output += line + "\n"
		case <-timeout:
			s.t.Fatalf("the script does not end:\n%s\noutput:\n%s", script, output)
		}
	}
}

// pasteOn is like paste, but uses a new shell on a host.
func (s *site) pasteOn(host int, script string) string {
	s.t.Helper()
	quoted := "'" + strings.ReplaceAll(script, "'", `'\''`) + "'"
	return s.paste(fmt.Sprintf("ssh root@%s 'set -e;' %s", s.address(host), quoted))
}

// procedure is a section of the manual.
type procedure struct {
	site      *site
	page      string
	heading   string
	variables string // the first block, with the test's edits
	steps     []string
}

// procedure reads a section. The page is relative to the manual's directory. Each assignment, such as
// "NEW_NODE=n7", replaces a line of the block of variables. A test cannot edit any other block.
func (s *site) procedure(page, heading string, assignments ...string) *procedure {
	s.t.Helper()
	return &procedure{
		site:      s,
		page:      page,
		heading:   heading,
		variables: manualVariables(s.t, page, heading, assignments...),
		steps:     manualSteps(s.t, page, heading),
	}
}

// follow runs all steps of a section, and returns their output.
func (s *site) follow(page, heading string, assignments ...string) string {
	s.t.Helper()
	p := s.procedure(page, heading, assignments...)
	return p.run(1, len(p.steps))
}

// run sets the variables, runs the steps from first to last, and returns their output. The first step has
// the number 1.
func (p *procedure) run(first, last int) string {
	p.site.t.Helper()
	p.site.paste(p.variables)
	var output string
	for number := first; number <= last; number++ {
		p.site.t.Logf("=== %s, step %d", p.heading, number)
		output += p.runStep(p.steps[number-1])
	}
	return output
}

// runStep runs the code blocks of a step on the workstation.
func (p *procedure) runStep(step string) string {
	p.site.t.Helper()
	script := shellScript(step)
	require.NotEmpty(p.site.t, script, "%s, %q: this step has no command:\n%s", p.page, p.heading, step)
	return p.site.paste(script)
}

const (
	installPage      = "operations/install.md"
	maintenancePage  = "operations/maintenance.md"
	securityPage     = "operations/security.md"
	certificatesPage = "operations/certificates.md"
)

// zooKeeperTransport is how the nodes connect to ZooKeeper. All other connections always use TLS.
type zooKeeperTransport uint8

const (
	plainZooKeeper zooKeeperTransport = iota
	tlsZooKeeper
)

// install follows the installation guide. The assignments edit its variables.
func (s *site) install(transport zooKeeperTransport, assignments ...string) {
	s.t.Helper()
	guide := s.procedure(installPage, "Install on three hosts", assignments...)
	first := guide
	if transport == tlsZooKeeper {
		first = s.procedure(certificatesPage, "TLS to ZooKeeper", assignments...)
	}
	s.password = generatedPassword.FindString(first.run(1, 1))
	require.NotEmpty(s.t, s.password)
	guide.run(2, 6)
	s.awaitHealthy()
	guide.run(7, len(guide.steps))
}

// startLoad starts a client that sends messages to all five addresses, and trusts prod/ca.crt. It returns
// after the first confirmations.
func (s *site) startLoad() *producer {
	s.t.Helper()
	return s.startLoadTrusting(hostHome + "/prod/ca.crt")
}

// startLoadTrusting is like startLoad. The client reads the workstation's file caFile for each connection.
func (s *site) startLoadTrusting(caFile string) *producer {
	s.t.Helper()
	var addresses []string
	for host := 1; host <= serverHosts; host++ {
		addresses = append(addresses, s.address(host)+":61613")
	}
	const rate = 50
	load := s.produceAt(addresses, "app", s.password, s.file(0, caFile), rate)
	load.outage(s.t, 0, func() {})
	return load
}

// awaitHealthy waits until the status is healthy and has no problem, not even a warning, and until all
// ZooKeeper servers serve. It accepts the listed kinds of problem, and queues without consumers, because the
// load consumes only at its end. It returns the ID of the leader.
func (s *site) awaitHealthy(accepted ...health.Kind) (leader string) {
	s.t.Helper()
	accepted = append(accepted, health.NoConsumers)
	require.EventuallyWithT(s.t, func(t *assert.CollectT) {
		out, err := s.login(0, "baton", "status", "-o", "json").Output()
		var status struct {
			Health    string
			Leader    string
			Problems  []health.Problem
			ZooKeeper health.Ensemble
		}
		require.NoError(t, json.Unmarshal(out, &status), "baton status: %v", err)
		want := "healthy"
		for _, p := range status.Problems {
			require.Contains(t, accepted, p.Kind, p.Cause)
			if p.Degrades {
				want = "degraded"
			}
		}
		require.Equal(t, want, status.Health, "%s", out)
		require.Empty(t, status.ZooKeeper.Down)
		leader = status.Leader
	}, patience, 500*time.Millisecond)
	return leader
}

// awaitZooKeeper waits until the ZooKeeper server of a host serves, if the host has one. It asks the server itself,
// because the status can miss an outage of a few seconds.
func (s *site) awaitZooKeeper(host int) {
	s.t.Helper()
	s.pasteOn(host, `if [ -e /etc/zookeeper ]; then
  until /usr/share/zookeeper/bin/zkServer.sh status 2>&1 | grep Mode; do sleep 1; done
fi`)
}

// members returns the host of each member, by node ID.
func (s *site) members() map[string]int {
	s.t.Helper()
	var list []struct {
		Node    string
		Address string `json:"admin"`
	}
	out := s.run(s.login(0, "baton", "member", "list", "-o", "json"))
	require.NoError(s.t, json.Unmarshal([]byte(out), &list))
	require.NotEmpty(s.t, list)
	hostOf := map[string]int{}
	for _, member := range list {
		var host int
		_, err := fmt.Sscanf(member.Address, "10.0.0.%d:", &host)
		require.NoError(s.t, err, "address of %s", member.Node)
		hostOf[member.Node] = host
	}
	return hostOf
}

// makeLeader waits until the cluster is healthy, and transfers leadership to a node unless it is the leader.
func (s *site) makeLeader(node string) {
	s.t.Helper()
	if s.awaitHealthy(health.RepeatedElections) != node {
		s.paste("baton cluster transfer-leader --to " + node)
	}
}

// verify checks the result of a procedure, and ends the load. The status must have no problem except the
// accepted kinds. Then each member in turn becomes the leader, and its host loses power; the other members
// must serve the load. Then all hosts lose power. Finally, the client must receive each confirmed message
// exactly once.
func (s *site) verify(load *producer, accepted ...health.Kind) {
	s.t.Helper()
	s.awaitHealthy(accepted...)
	hostOf := s.members()
	for _, node := range slices.Sorted(maps.Keys(hostOf)) {
		s.makeLeader(node)
		load.outage(s.t, 0, func() { s.powerOff(hostOf[node]) })
		s.powerOn(hostOf[node])
		s.awaitZooKeeper(hostOf[node])
	}
	s.survivePowerCut(load)
	load.end(s.t, 1)
}

// survivePowerCut cuts the power of all hosts, and returns the network late. The cluster must then serve the load
// and become healthy, without a command. It accepts the listed kinds of problem.
func (s *site) survivePowerCut(load *producer, accepted ...health.Kind) {
	s.t.Helper()
	load.outage(s.t, 0, s.cutAllPower)
	for _, host := range s.runningHosts() {
		s.awaitZooKeeper(host)
	}
	s.awaitHealthy(append(accepted, health.RepeatedElections)...)
}
