package nodetest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/store/vfs"
	"baton/store/wal"
)

// A slowStart is a node whose start waits for the disk.
type slowStart struct {
	*node.Node
	admin   string        // address
	resume  chan struct{} // closing it lets the disk continue
	opened  chan error    // receives the result of Open
	sigterm context.CancelFunc
}

// startSlowly starts a node, and returns when it has reached the first disk operation that blocks selects.
func startSlowly(t *testing.T, cfg node.Config, blocks func(vfs.Op) bool) *slowStart {
	s := &slowStart{admin: batontest.ReserveAddress(t), resume: make(chan struct{}), opened: make(chan error, 1)}
	blocked := make(chan struct{})
	var hasBlocked atomic.Bool
	cfg.Listen[listener.Admin] = s.admin
	cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
		if blocks(op) && !hasBlocked.Swap(true) {
			close(blocked)
			<-s.resume
		}
		return nil
	})
	var err error
	s.Node, err = node.New(cfg)
	require.NoError(t, err)
	var ctx context.Context
	ctx, s.sigterm = context.WithCancel(t.Context())
	go func() { s.opened <- s.Open(ctx) }()
	<-blocked
	return s
}

func locksDataDir(op vfs.Op) bool { return op.Kind == vfs.OpLock }

// rebuildsSegment selects the operation with which a rebuild reads the base file of its nth segment.
func rebuildsSegment(nth int32) func(vfs.Op) bool {
	var hasOpenedIndex atomic.Bool
	var segments atomic.Int32
	return func(op vfs.Op) bool {
		name := filepath.Base(op.Name)
		if name == "index" {
			hasOpenedIndex.Store(true)
		}
		_, isBase := wal.ParseBaseName(name)
		return hasOpenedIndex.Load() && isBase && op.Kind == vfs.OpOpen && segments.Add(1) == nth
	}
}

// get returns the HTTP status and the body of a response.
func (s *slowStart) get(t *testing.T, client *http.Client, path string) (int, string) {
	resp, err := client.Get("http://" + s.admin + path)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

func TestNodeReportsARebuildAndContinuesItAfterAStop(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Nodes: 1, Edit: func(cfg *node.Config) { cfg.SegmentSize = 64 << 10 }})
		orders := c.Traffic("orders").Padded(16 << 10)
		orders.Send(40)
		c.Stop("n1")
		c.Remove("n1", "index")

		s := startSlowly(t, c.NodeConfig("n1"), rebuildsSegment(3))
		client := c.HTTP(adminapi.HTTPConfig{})
		api := &adminapi.Client{Address: s.admin, HTTP: client}
		_, err := api.Status(t.Context())
		require.Equal(t, adminapi.NodeStarting, adminapi.AbsenceOf(err), err)
		percent := *adminapi.StartupOf(err).RebuildPercent
		require.InDelta(t, 30, percent, 15)
		activity := fmt.Sprintf("rebuilding its index (%d%%)", percent)

		for _, path := range []string{"/readyz", "/leaderz", "/v1/identity", "/v1/election", "/v1/queues", "/v1/events", "/v1/backup"} {
			code, body := s.get(t, client, path)
			require.Equal(t, http.StatusServiceUnavailable, code, path)
			require.Contains(t, body, activity, path)
		}
		code, _ := s.get(t, client, "/healthz")
		require.Equal(t, http.StatusOK, code, "a liveness probe must not end the rebuild")
		_, metrics := s.get(t, client, "/metrics")
		for _, line := range []string{"baton_starting 1", "baton_ready 0", fmt.Sprint("baton_index_rebuild_ratio ", float64(percent)/100)} {
			require.Contains(t, metrics, "\n"+line+"\n")
		}
		require.NotContains(t, metrics, "baton_position_bytes")

		s.sigterm()
		synctest.Sleep(time.Second)
		close(s.resume)
		require.ErrorIs(t, <-s.opened, node.ErrStopped)

		s = startSlowly(t, c.NodeConfig("n1"), rebuildsSegment(1))
		api.Address = s.admin
		_, err = api.Status(t.Context())
		require.Greater(t, *adminapi.StartupOf(err).RebuildPercent, percent)
		close(s.resume)
		require.NoError(t, <-s.opened)
		_, err = api.Status(t.Context())
		require.NoError(t, err)
		_, metrics = s.get(t, client, "/metrics")
		require.Contains(t, metrics, "\nbaton_starting 0\n")
		s.sigterm()
		s.Shutdown()
		require.NoError(t, s.Run(t.Context()))

		c.StartNodes("n1")
		c.Healthy()
		orders.ExactlyOnce()
	})
}

func TestStopDoesNotWaitForADiskThatHangsDuringTheStart(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.New(t, nodetest.Config{Nodes: 1})
		s := startSlowly(t, c.NodeConfig("n1"), locksDataDir)
		s.sigterm()
		require.ErrorContains(t, <-s.opened, "check the disk")
		require.False(t, adminapi.AcceptsConnections(t.Context(), memnet.For(t), s.admin))
		close(s.resume)
		synctest.Sleep(time.Second) // the node closes its files
	})
}

func TestStartingNodeEnforcesLoginsAndRevocations(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		passcode, hash := auth.NewPasscode()
		path := filepath.Join(t.TempDir(), "users.yaml")
		writeUsers := func(names string) {
			var text []byte
			for name := range strings.FieldsSeq(names) {
				var err error
				text, err = auth.Add(text, auth.Entry{Name: name, Role: "admin", Passcode: hash})
				require.NoError(t, err)
			}
			require.NoError(t, os.WriteFile(path, text, 0o600))
		}
		writeUsers("root ann bob eve")
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			cfg.TLS = dirs[cfg.ID]
			cfg.Users = path
		}})
		leader := c.Healthy()
		follower := c.Followers(leader)[0]
		root := certstest.Keys(t, a, certs.User, "root")
		ann := certstest.Keys(t, a, certs.User, "ann")
		bob := certstest.Keys(t, a, certs.User, "bob")
		clientWith := func(k *certs.Keys) *http.Client { return c.HTTP(adminapi.HTTPConfig{TLS: k.NodeClientConfig("")}) }
		revoke := func(name string) {
			api := &adminapi.Client{Address: c.Status(leader).Addresses[listener.Admin], HTTP: clientWith(root)}
			_, err := api.Revoke(c.RequestContext(), adminapi.Revoke{Entry: revocation.Entry{Name: name}})
			require.NoError(t, err)
		}
		c.Stop(follower)
		revoke("ann")
		copyPath := filepath.Join(c.NodeConfig(follower).DataDir, "REVOCATIONS")
		localCopy, err := os.ReadFile(copyPath)
		require.NoError(t, err)

		s := startSlowly(t, c.NodeConfig(follower), locksDataDir)
		answer := func(client *http.Client) string {
			_, body := s.get(t, client, "/v1/status")
			return body
		}
		loginAs := func(name, password string) *http.Client {
			config := root.NodeClientConfig("")
			config.Certificates = nil
			config.GetClientCertificate = nil
			return c.HTTP(adminapi.HTTPConfig{TLS: config, Credentials: adminapi.Credentials{Login: name, Password: password}})
		}
		require.Contains(t, answer(clientWith(ann)), "was revoked", "the revocation preceded the start")
		require.Contains(t, answer(clientWith(bob)), "opening its store")
		require.Contains(t, answer(loginAs("eve", passcode)), "opening its store")
		require.Contains(t, answer(loginAs("eve", "wrong")), "authentication failed")
		require.Contains(t, answer(loginAs("", "")), "authentication required")
		code, _ := s.get(t, loginAs("", ""), "/metrics")
		require.Equal(t, http.StatusUnauthorized, code)

		revoke("bob")
		writeUsers("root ann bob")
		synctest.Sleep(10 * time.Second)
		require.Contains(t, answer(clientWith(bob)), "was revoked")
		require.Contains(t, answer(loginAs("eve", passcode)), "authentication failed")
		current, err := os.ReadFile(copyPath)
		require.NoError(t, err)
		require.Equal(t, localCopy, current, "the node does not own its data directory yet")
		require.Len(t, c.Status(leader).Peers, 1, "the node has not joined the election")

		close(s.resume)
		require.NoError(t, <-s.opened)
		require.Contains(t, answer(clientWith(ann)), "was revoked")
		s.Shutdown()
		require.NoError(t, s.Run(t.Context()))
	})
}
