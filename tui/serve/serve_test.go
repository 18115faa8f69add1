package serve_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/stretchr/testify/require"
	gossh "golang.org/x/crypto/ssh"

	"baton/tui"
	"baton/tui/data"
	"baton/tui/serve"
	"baton/tui/tuitest"
)

// waitTimeout limits every wait. It is long because the machine may be busy.
const waitTimeout = time.Minute

// fakeSource is a source that records every action.
type fakeSource struct {
	mu  sync.Mutex
	did []string
}

func (a *fakeSource) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	s := tuitest.Healthy()
	s.Derive()
	publish(s)
	<-ctx.Done()
	return ctx.Err()
}
func (a *fakeSource) Do(_ context.Context, action, node string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.did = append(a.did, action+" "+node)
	return nil
}
func (a *fakeSource) Can(string) (bool, string) { return true, "" }

func start(t *testing.T) (*serve.Server, *fakeSource, string) {
	t.Helper()
	src := &fakeSource{}
	key := filepath.Join(t.TempDir(), "ssh", "host_key")
	hub := tui.NewHub(src)
	s, err := serve.Start(serve.Config{
		Listen:     "127.0.0.1:0",
		KeyFile:    key,
		Hub:        hub,
		Console:    tui.Config{Cluster: "demo"},
		ViewersMax: 3,
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- hub.Run(ctx, func(*data.Snapshot) {}) }()
	t.Cleanup(func() {
		require.NoError(t, s.Close())
		cancel()
		<-ended
	})
	return s, src, key
}

// viewer is an SSH session with a terminal.
type viewer struct {
	t    *testing.T
	sess *gossh.Session
	in   io.Writer
	mu   sync.Mutex
	out  bytes.Buffer
	done chan error
}

func (v *viewer) Write(b []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.out.Write(b)
}

func (v *viewer) text() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return ansi.Strip(v.out.String())
}

func (v *viewer) waitFor(text string) {
	v.t.Helper()
	require.Eventually(v.t, func() bool {
		return strings.Contains(v.text(), text)
	}, waitTimeout, 10*time.Millisecond, "never drawn: %q", text)
}

func connect(t *testing.T, addr string) *gossh.Client {
	t.Helper()
	c, err := gossh.Dial("tcp", addr, &gossh.ClientConfig{
		User:            "guest",
		HostKeyCallback: gossh.InsecureIgnoreHostKey(),
		Timeout:         waitTimeout,
	})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func view(t *testing.T, addr string, w, h int) *viewer {
	t.Helper()
	return viewOn(t, connect(t, addr), w, h)
}

func viewOn(t *testing.T, c *gossh.Client, w, h int) *viewer {
	t.Helper()
	sess, err := c.NewSession()
	require.NoError(t, err)
	v := &viewer{t: t, sess: sess, done: make(chan error, 1)}
	v.in, err = sess.StdinPipe()
	require.NoError(t, err)
	sess.Stdout = v
	require.NoError(t, sess.RequestPty("xterm-256color", h, w, gossh.TerminalModes{}))
	require.NoError(t, sess.Shell())
	go func() { v.done <- sess.Wait() }()
	return v
}

func (v *viewer) press(keys string) {
	_, err := io.WriteString(v.in, keys)
	require.NoError(v.t, err)
}

func TestViewersHaveIndependentReadOnlyScreens(t *testing.T) {
	t.Parallel()
	s, src, key := start(t)
	st, err := os.Stat(key)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), st.Mode().Perm())

	small := view(t, s.Addr(), 80, 24)
	large := view(t, s.Addr(), 140, 40)
	small.waitFor("HEALTHY")
	large.waitFor("zookeeper")
	require.Equal(t, 2, s.Viewers())
	large.press("2")
	large.waitFor("why is n1 the leader?")
	require.NotContains(t, small.text(), "why is n1 the leader?", "the other screen stays what it was")
	require.NoError(t, small.sess.WindowChange(30, 100))
	small.press("3")
	small.waitFor("log positions")

	small.press("x")
	small.waitFor("this console is read-only")
	small.press("ky:kill n1\ry\x1a") // kill, the palette and suspend must have no effect
	small.waitFor("was not started from a shell")
	small.press("E\x13")
	small.waitFor("this console cannot save files")
	require.Empty(t, src.did)

	large.press("q")
	select {
	case <-large.done:
	case <-time.After(waitTimeout):
		t.Fatal("q does not end the session")
	}
	require.Eventually(t, func() bool { return s.Viewers() == 1 }, waitTimeout, time.Millisecond)
	small.sess.Close() // simulate a dropped connection
	require.Eventually(t, func() bool { return s.Viewers() == 0 }, waitTimeout, time.Millisecond)
}

// The viewer's terminal is restored whether the viewer or the server ends the session.
func TestServerRestoresTerminals(t *testing.T) {
	t.Parallel()
	s, _, _ := start(t)
	first := view(t, s.Addr(), 80, 24)
	second := view(t, s.Addr(), 140, 40)
	first.waitFor("HEALTHY")
	second.waitFor("HEALTHY")
	first.press("q")
	require.NoError(t, <-first.done)
	require.NoError(t, s.Close())
	require.NoError(t, <-second.done)
	second.waitFor("The host closed the console")
	for _, v := range []*viewer{first, second} {
		all := v.out.String()
		for _, mode := range []string{"?1049", "?2004"} { // alternate screen, bracketed paste
			require.Greater(t, strings.LastIndex(all, mode+"l"), strings.LastIndex(all, mode+"h"), "mode %s stays on", mode)
		}
		require.Greater(t, strings.LastIndex(all, "?25h"), strings.LastIndex(all, "?25l"), "the cursor stays hidden")
	}
}

func TestServerRejectsCommandsForwardingAndExcessViewers(t *testing.T) {
	s, _, _ := start(t)
	c := connect(t, s.Addr())
	sess, err := c.NewSession()
	require.NoError(t, err)
	out, err := sess.CombinedOutput("ls")
	require.Error(t, err)
	require.Contains(t, string(out), "only shows the Baton console")
	_, err = c.Dial("tcp", "127.0.0.1:22")
	require.Error(t, err, "no forwarding")
	_, err = c.Listen("tcp", "127.0.0.1:0")
	require.Error(t, err, "no forwarding back")
	for range 3 {
		view(t, s.Addr(), 80, 24).waitFor("HEALTHY")
	}
	fourth := view(t, s.Addr(), 80, 24)
	require.Error(t, <-fourth.done)
}

func TestHostKeyIsReusedAndMustBePrivate(t *testing.T) {
	key := filepath.Join(t.TempDir(), "host_key")
	cfg := serve.Config{Listen: "127.0.0.1:0", KeyFile: key, Hub: tui.NewHub(&fakeSource{})}
	s, err := serve.Start(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	before, err := os.ReadFile(key)
	require.NoError(t, err)
	s, err = serve.Start(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	after, err := os.ReadFile(key)
	require.NoError(t, err)
	require.Equal(t, before, after)
	require.NoError(t, os.Chmod(key, 0o644))
	_, err = serve.Start(cfg)
	require.ErrorIs(t, err, serve.ErrConfig)
	require.ErrorContains(t, err, "chmod 600")
}

func TestConfigValidation(t *testing.T) {
	for _, listen := range []string{"", "2222", "0.0.0.0:2222", ":2222", "example.org:22"} {
		require.ErrorIs(t, serve.Config{
			Listen:  listen,
			KeyFile: "k",
			Hub:     tui.NewHub(&fakeSource{}),
		}.Validate(), serve.ErrConfig, listen)
	}
	require.NoError(t, serve.Config{
		Listen:         "0.0.0.0:2222",
		KeyFile:        "k",
		AuthorizedKeys: "f",
		Hub:            tui.NewHub(&fakeSource{}),
	}.Validate())
}

func TestKeepAliveClosesAnUnresponsiveConnection(t *testing.T) {
	t.Parallel()
	s, err := serve.Start(serve.Config{
		Listen:    "127.0.0.1:0",
		KeyFile:   filepath.Join(t.TempDir(), "key"),
		Hub:       tui.NewHub(&fakeSource{}),
		KeepAlive: 20 * time.Millisecond,
	})
	require.NoError(t, err)
	defer s.Close()
	tcp, err := net.Dial("tcp", s.Addr())
	require.NoError(t, err)
	conn, channels, unanswered, err := gossh.NewClientConn(tcp, "", &gossh.ClientConfig{HostKeyCallback: gossh.InsecureIgnoreHostKey()})
	require.NoError(t, err)
	defer conn.Close()
	none := make(chan *gossh.Request)
	close(none)
	sess, err := gossh.NewClient(conn, channels, none).NewSession()
	require.NoError(t, err)
	_, err = sess.StdinPipe() // keeps the session's input open
	require.NoError(t, err)
	require.NoError(t, sess.RequestPty("xterm", 24, 80, nil))
	require.NoError(t, sess.Shell())
	require.Equal(t, "keepalive@openssh.com", (<-unanswered).Type)
	require.Eventually(t, func() bool { return s.Viewers() == 0 }, waitTimeout, time.Millisecond)
}
