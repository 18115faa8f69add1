package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/activemq"
	"baton/demo/cluster/clustertest"
)

// features lists the features that each program testdata/tour.* exercises, in order.
var features = []string{"receipts", "ack_client", "ack_individual", "nack", "transactions", "selector", "durable", "reply"}

// tours holds a program for each third-party client library. A program exercises all features. If
// it then receives input, it reconnects after a failover and exercises them again.
var tours = map[string]func(t *testing.T) func(addresses, prefix string) *exec.Cmd{
	"stomp.py": func(t *testing.T) func(string, string) *exec.Cmd {
		requireStompPy(t)
		return tour("/usr/bin/python3", "tour.py")
	},
	"Net::Stomp": func(t *testing.T) func(string, string) *exec.Cmd {
		if out, err := exec.Command("perl", "-MNet::Stomp", "-e", "1").CombinedOutput(); err != nil {
			missing(t, "perl has no module Net::Stomp (Debian: libnet-stomp-perl): %v %s", err, out)
		}
		return tour("perl", "tour.pl")
	},
	"stompit": func(t *testing.T) func(string, string) *exec.Cmd {
		requireStompit(t)
		return tour("node", "tour.js", "stompit")
	},
	"stompjs": func(t *testing.T) func(string, string) *exec.Cmd {
		requireStompit(t)
		if _, err := os.Stat(filepath.Join(os.Getenv(stompitAt), "@stomp", "stompjs", "package.json")); err != nil {
			missing(t, "%s does not contain @stomp/stompjs: %v", stompitAt, err)
		}
		return tour("node", "tour.js", "stompjs")
	},
	"PHP": func(t *testing.T) func(string, string) *exec.Cmd {
		if out, err := exec.Command("php", "-r", "exit(class_exists('Stomp') ? 0 : 1);").CombinedOutput(); err != nil {
			missing(t, "php has no extension stomp (Debian: php-cli php-stomp): %v %s", err, out)
		}
		return tour("php", "tour.php")
	},
	"go-stomp": func(t *testing.T) func(string, string) *exec.Cmd {
		bin := filepath.Join(t.TempDir(), "tour")
		out, err := exec.Command("go", "build", "-buildvcs=false", "-o", bin, filepath.Join("testdata", "tour.go")).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return func(addresses, prefix string) *exec.Cmd { return exec.Command(bin, addresses, prefix) }
	},
}

func tour(program, script string, args ...string) func(addresses, prefix string) *exec.Cmd {
	return func(addresses, prefix string) *exec.Cmd {
		return exec.Command(program, append(append([]string{filepath.Join("testdata", script)}, args...), addresses, prefix)...)
	}
}

// walk runs a tour and returns its result for each feature. It calls kill after the first pass. If
// kill is nil, the tour ends after that pass.
func walk(t *testing.T, cmd *exec.Cmd, kill func()) []string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	stuck := time.AfterFunc(4*patience, func() { _ = cmd.Process.Kill() })
	defer stuck.Stop()
	lines := make(chan string, 100)
	go eachLine(out, lines)
	var said []string
	for line := range lines {
		if line != "kill" {
			said = append(said, strings.TrimSpace(line))
			continue
		}
		if kill == nil {
			require.NoError(t, in.Close())
			continue
		}
		kill()
		stuck.Reset(4 * patience)
		_, err := io.WriteString(in, "go on\n")
		require.NoError(t, err)
	}
	require.NoError(t, cmd.Wait(), "it said:\n%s\n%s", strings.Join(said, "\n"), &stderr)
	return said
}

// expected returns the expected output of a tour. nack is the expected result of the NACK feature.
func expected(nack string) []string {
	var want []string
	for _, f := range features {
		line := "ok " + f
		if f == "nack" {
			line += " " + nack
		}
		want = append(want, line)
	}
	return want
}

// TestClientLibraryFeaturesSurviveFailover runs each tour before and after a leader kill. The
// client must find the new leader in its initial address list.
func TestClientLibraryFeaturesSurviveFailover(t *testing.T) {
	batontest.Long(t, "kills a leader per client")
	t.Parallel()
	c := launch(t, nil)
	for name, command := range tours {
		t.Run(name, func(t *testing.T) {
			cmd := command(t)(uri(c), "tour-"+strings.Map(plain, name))
			require.NoError(t, c.WaitHealthy(within(t)))
			said := walk(t, cmd, func() {
				l := leaderOf(t, c)
				require.NoError(t, c.Do(t.Context(), "kill", l))
				require.NoError(t, c.Start(l))
			})
			once := expected("redelivered")
			require.Equal(t, append(append(append([]string(nil), once...), "ok survived"), once...), said)
		})
	}
}

func plain(r rune) rune {
	if r == ':' || r == '.' {
		return '-'
	}
	return r
}

// TestClientLibraryFeaturesOnActiveMQ checks that the tours get the same results from ActiveMQ,
// except for the documented differences.
func TestClientLibraryFeaturesOnActiveMQ(t *testing.T) {
	batontest.Exhaustive(t, "starts ActiveMQ")
	t.Parallel()
	address, _ := activeMQ(t)
	for name, command := range tours {
		t.Run(name, func(t *testing.T) {
			cmd := command(t)(address, "tour-"+strings.Map(plain, name))
			require.Equal(t, expected("dead-lettered"), walk(t, cmd, nil))
		})
	}
}

// activeMQ runs Debian's ActiveMQ until the test ends, and returns its address for each protocol.
func activeMQ(t *testing.T) (stomp, openwire string) {
	t.Helper()
	if err := activemq.CheckInstallation(activeMQHome); err != nil {
		missing(t, "%v", err)
	}
	base := clustertest.FreeBase(t)
	stomp, openwire = fmt.Sprintf("127.0.0.1:%d", base), fmt.Sprintf("127.0.0.1:%d", base+1)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	b, err := activemq.Start(ctx, activemq.Config{
		Home:     activeMQHome,
		Dir:      t.TempDir(),
		STOMP:    stomp,
		OpenWire: openwire,
		JVMArgs:  activeMQJVM,
	})
	require.NoError(t, err)
	t.Cleanup(b.Close)
	return stomp, openwire
}

// activeMQHome is where Debian installs ActiveMQ.
const activeMQHome = "/usr/share/activemq"

var activeMQJVM = []string{briefJVM, "-XX:+UseSerialGC", "-Xms128m", "-Xmx512m"}
