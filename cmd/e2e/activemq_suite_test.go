package e2e

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
)

var (
	suiteBroker  = flag.String("suite", "", "run ActiveMQ's own tests with this broker: baton or activemq")
	suiteClasses = flag.String("suite-classes", filepath.Join("testdata", "jms", "suite", "classes.txt"),
		"file that names them, below org.apache.activemq")
)

// suitePatience limits the run time of one test class, because some tests never end.
const suitePatience = 3 * time.Minute

// TestActiveMQSuite runs ActiveMQ's own tests, with a new broker for each class. Only the tests
// listed in testdata/jms/suite/failures.txt may fail. To run it with Baton, or with "-suite activemq":
//
//	.ci/setup && eval "$(.ci/setup --env)"
//	go test ./cmd/e2e -v -parallel 6 -run TestActiveMQSuite -suite baton
func TestActiveMQSuite(t *testing.T) {
	if *suiteBroker == "" {
		t.Skip("takes minutes: runs with -suite baton")
	}
	require.Contains(t, []string{"baton", "activemq"}, *suiteBroker)
	classes, err := os.ReadFile(*suiteClasses)
	require.NoError(t, err)
	failures, err := os.ReadFile(filepath.Join("testdata", "jms", "suite", "failures.txt"))
	require.NoError(t, err)
	java := javac(t, filepath.Join("testdata", "jms", "suite"), "suite")
	result := regexp.MustCompile(`(?m)^(ok|failed) (\w+).*`)
	var passed, all atomic.Int64
	t.Cleanup(func() { t.Logf("%s passes %d of %d", *suiteBroker, passed.Load(), all.Load()) })
	for class := range strings.FieldsSeq(string(classes)) {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			results := result.FindAllStringSubmatch(runClass(t, java("Suite", suiteURI(t), "org.apache.activemq."+class)), -1)
			require.NotEmpty(t, results)
			for _, r := range results {
				all.Add(1)
				switch {
				case r[1] == "ok":
					passed.Add(1)
				case slices.Contains(strings.Split(string(failures), "\n"), class+"."+r[2]):
					t.Log(class, r[0])
				default:
					t.Error(class, r[0])
				}
			}
		})
	}
}

// suiteURI starts a broker and returns its URI. The URI of ActiveMQ selects the OpenWire encoding
// that Baton supports.
func suiteURI(t *testing.T) string {
	if *suiteBroker == "activemq" {
		_, openwire := activeMQ(t)
		return "tcp://" + openwire + "?wireFormat.tightEncodingEnabled=false&wireFormat.cacheEnabled=false"
	}
	c := launch(t, func(cfg *cluster.Config) { cfg.Nodes, cfg.NodeArgs = 1, []string{"--like", "activemq"} })
	return "tcp://" + c.OpenWireAddresses()[0]
}

// runClass runs a test class and returns its reported results.
func runClass(t *testing.T, cmd *exec.Cmd) string {
	var out, said strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &said
	cmd.Dir = t.TempDir() // embedded brokers write to the working directory
	require.NoError(t, cmd.Start())
	defer time.AfterFunc(suitePatience, func() { _ = cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); err != nil {
		t.Errorf("the class did not come to its end: %v\n%s%s", err, &out, said.String()[max(0, said.Len()-2000):])
	}
	return out.String()
}
