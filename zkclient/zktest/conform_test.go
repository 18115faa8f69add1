package zktest_test

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ensemble/ensembletest"
	"baton/zkclient/devserver"
	"baton/zkclient/devserver/wire"
	"baton/zkclient/zktest"
)

var update = flag.Bool("update", false, "record the transcripts in testdata from the real ZooKeeper")

// scripts run against both servers, each with its own session and znode. The directory testdata
// holds the real server's transcripts.
var scripts = []struct {
	name string
	run  func(x *transcript)
}{
	{"create", scriptCreate},
	{"create_raw", scriptCreateRaw},
	{"sequence", scriptSequence},
	{"data", scriptData},
	{"delete", scriptDelete},
	{"children", scriptChildren},
	{"watch_once", scriptWatchOnce},
	{"watch_order", scriptWatchOrder},
	{"watch_restore", scriptWatchRestore},
	{"watch_reconnect", scriptWatchReconnect},
	{"multi", scriptMulti},
	{"multi_raw", scriptMultiRaw},
	{"acl", scriptACL},
	{"acl_raw", scriptACLRaw},
	{"ephemeral_close", scriptEphemeralClose},
	{"ephemeral_expiry", scriptEphemeralExpiry},
	{"session", scriptSession},
	{"session_client", scriptSessionClient},
	{"queries", scriptQueries},
	{"malformed", scriptMalformed},
	{"frames", scriptFrames},
	{"words", scriptWords},
}

// TestEmbeddedServerMatchesRecording compares the embedded server with the
// recorded transcripts of the real one, so it needs no Java.
func TestEmbeddedServerMatchesRecording(t *testing.T) {
	batontest.Long(t, "waits for session timeouts")
	t.Parallel()
	server := zktest.StartDev(t, devserver.Config{})
	compare(t, server.Addr())
}

// TestEmbeddedServerWithDataDirMatchesRecording repeats the comparison with a data directory.
func TestEmbeddedServerWithDataDirMatchesRecording(t *testing.T) {
	batontest.Long(t, "waits for session timeouts")
	t.Parallel()
	server := zktest.StartDev(t, devserver.Config{DataDir: t.TempDir()})
	compare(t, server.Addr())
}

// TestZooKeeperMatchesRecording checks that a real server still produces the recorded transcripts.
func TestZooKeeperMatchesRecording(t *testing.T) {
	batontest.Long(t, "starts a Java process")
	compare(t, ensembletest.Standalone(t))
}

func compare(t *testing.T, addr string) {
	for _, script := range scripts {
		t.Run(script.name, func(t *testing.T) {
			x := newTranscript(t, addr)
			script.run(x)
			got := strings.Join(x.lines, "\n") + "\n"
			path := filepath.Join("testdata", script.name+".txt")
			if *update && strings.HasPrefix(t.Name(), "TestZooKeeper") {
				require.NoError(t, os.MkdirAll("testdata", 0o755))
				require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
			}
			want, err := os.ReadFile(path)
			require.NoError(t, err)
			require.Equal(t, string(want), got, "transcript differs from the real server's")
		})
	}
}

func showSorted(d *wire.Decoder) string {
	items := d.Strings()
	slices.Sort(items)
	return strings.Join(items, ",")
}
