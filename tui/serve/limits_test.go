package serve_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	gossh "golang.org/x/crypto/ssh"

	"baton/cmd/batontest"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/serve"
)

// keyedServer is a server that admits the keys of two viewers, ann and bob.
type keyedServer struct {
	*serve.Server
	t        *testing.T
	keyFile  string
	ann, bob gossh.Signer
}

func newKey(t *testing.T) gossh.Signer {
	_, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	signer, err := gossh.NewSignerFromKey(private)
	require.NoError(t, err)
	return signer
}

func startKeyed(t *testing.T, loginTimeout time.Duration) *keyedServer {
	s := &keyedServer{
		t:       t,
		keyFile: filepath.Join(t.TempDir(), "keys"),
		ann:     newKey(t),
		bob:     newKey(t),
	}
	s.authorize(s.ann, s.bob)
	hub := tui.NewHub(&fakeSource{})
	go hub.Run(t.Context(), func(*data.Snapshot) {})
	var err error
	s.Server, err = serve.Start(serve.Config{
		Listen:         "127.0.0.1:0",
		KeyFile:        filepath.Join(t.TempDir(), "host_key"),
		AuthorizedKeys: s.keyFile,
		Hub:            hub,
		LoginTimeout:   loginTimeout,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

func (s *keyedServer) authorize(keys ...gossh.Signer) {
	text := []byte("# participants\n\n")
	for _, key := range keys {
		text = append(text, gossh.MarshalAuthorizedKey(key.PublicKey())...)
	}
	require.NoError(s.t, os.WriteFile(s.keyFile, text, 0o600))
}

func (s *keyedServer) dial(name string, key gossh.Signer) (*gossh.Client, error) {
	c, err := gossh.Dial("tcp", s.Addr(), &gossh.ClientConfig{
		User:            name,
		Auth:            []gossh.AuthMethod{gossh.PublicKeys(key)},
		HostKeyCallback: gossh.InsecureIgnoreHostKey(),
	})
	if err == nil {
		s.t.Cleanup(func() { c.Close() })
	}
	return c, err
}

func (s *keyedServer) logIn(key gossh.Signer) *gossh.Client {
	c, err := s.dial("guest", key)
	require.NoError(s.t, err)
	return c
}

func (s *keyedServer) dialTCP() net.Conn {
	c, err := net.Dial("tcp", s.Addr())
	require.NoError(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// requireClosed waits until the server closes the connection.
func requireClosed(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(waitTimeout)))
	_, err := io.Copy(io.Discard, c)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the connection stays open")
}

func isConnected(c *gossh.Client) bool {
	_, _, err := c.SendRequest("ping", true, nil)
	return err == nil
}

func TestOnlyAuthorizedKeysLogIn(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	late := newKey(t)
	_, err := s.dial("late", late)
	require.ErrorContains(t, err, "unable to authenticate")
	s.authorize(s.ann, late)
	s.logIn(late)
	_, err = s.dial("bob", s.bob)
	require.ErrorContains(t, err, "unable to authenticate")
}

func TestUnlistedKeyIsToldWhatToDo(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	var shown string
	_, err := identityOfClient(s.Server, gossh.ClientConfig{
		Auth: []gossh.AuthMethod{gossh.PublicKeys(newKey(t))},
		BannerCallback: func(banner string) error {
			shown = banner
			return nil
		},
	})
	require.ErrorContains(t, err, "unable to authenticate")
	require.Contains(t, shown, "send your public SSH key")
}

func TestKeyAfterACarriageReturnLogsIn(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	text := "# participants\r" + string(gossh.MarshalAuthorizedKey(s.ann.PublicKey()))
	text += "\r" + string(gossh.MarshalAuthorizedKey(s.bob.PublicKey()))
	require.NoError(t, os.WriteFile(s.keyFile, []byte(text), 0o600))
	s.logIn(s.ann)
	s.logIn(s.bob)
}

func TestKeyWithOptionsIsRefused(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	text := `expiry-time="20200101" ` + string(gossh.MarshalAuthorizedKey(s.ann.PublicKey()))
	text += string(gossh.MarshalAuthorizedKey(s.bob.PublicKey()))
	require.NoError(t, os.WriteFile(s.keyFile, []byte(text), 0o600))
	_, err := s.dial("ann", s.ann)
	require.ErrorContains(t, err, "unable to authenticate")
	s.logIn(s.bob)

	_, err = serve.Start(serve.Config{
		Listen:         "127.0.0.1:0",
		KeyFile:        filepath.Join(t.TempDir(), "host_key"),
		AuthorizedKeys: s.keyFile,
		Hub:            tui.NewHub(&fakeSource{}),
	})
	require.ErrorContains(t, err, "has options")
}

func TestCertificateIsRefused(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	expired := &gossh.Certificate{
		Key:             s.ann.PublicKey(),
		CertType:        gossh.UserCert,
		ValidPrincipals: []string{"ann"},
		ValidBefore:     1,
	}
	require.NoError(t, expired.SignCert(rand.Reader, newKey(t)))
	signer, err := gossh.NewCertSigner(expired, s.ann)
	require.NoError(t, err)
	text := string(gossh.MarshalAuthorizedKey(s.bob.PublicKey())) + string(gossh.MarshalAuthorizedKey(expired))
	require.NoError(t, os.WriteFile(s.keyFile, []byte(text), 0o600))

	_, err = s.dial("ann", signer)
	require.ErrorContains(t, err, "unable to authenticate")
	s.logIn(s.bob)
	require.ErrorContains(t, serve.CheckAuthorizedKeys(s.keyFile), "line 2 of "+s.keyFile+" is a certificate")
}

func TestUnusableKeyLineIsRefusedAtTheStart(t *testing.T) {
	t.Parallel()
	ann := strings.TrimSpace(string(gossh.MarshalAuthorizedKey(newKey(t).PublicKey())))
	bob := strings.TrimSpace(string(gossh.MarshalAuthorizedKey(newKey(t).PublicKey())))
	_, bobData, _ := strings.Cut(bob, " ")
	start := func(text string) error {
		dir := t.TempDir()
		keyFile := filepath.Join(dir, "keys")
		require.NoError(t, os.WriteFile(keyFile, []byte(text), 0o600))
		s, err := serve.Start(serve.Config{
			Listen:         "127.0.0.1:0",
			KeyFile:        filepath.Join(dir, "host_key"),
			AuthorizedKeys: keyFile,
			Hub:            tui.NewHub(&fakeSource{}),
		})
		if err != nil {
			return err
		}
		return s.Close()
	}

	valid := "# participants\r\n\r\n  " + ann + " Ann's laptop\r\n"
	require.NoError(t, start(valid+"#"+ann+"\n"+bob))
	for line, want := range map[string]string{
		ann + " ann@laptop" + bob + " bob@laptop": "has more than one key",
		ann + bob:         "has more than one key",
		ann + " " + bob:   "has more than one key",
		"restrict " + bob: "has options",
		bob[:len(bob)-4]:  "is not a supported public key",
		bobData:           "is not a supported public key",
		"\ufeff" + bob:    "is not a supported public key",
		"---- BEGIN SSH2 PUBLIC KEY ----\n" + bobData: "ssh-keygen -i",
		"PuTTY-User-Key-File-3: ssh-ed25519":          "not its private .ppk file",
	} {
		err := start(valid + line + "\n")
		require.ErrorIs(t, err, serve.ErrConfig, line)
		require.ErrorContains(t, err, "line 4 of ", line)
		require.ErrorContains(t, err, want, line)
	}
}

func TestLoginHasDeadline(t *testing.T) {
	batontest.Long(t, "waits for the login deadline")
	t.Parallel()
	s := startKeyed(t, 2*time.Second)
	var ann *gossh.Client
	require.Eventually(t, func() bool { // a busy machine can miss the deadline
		ann, _ = s.dial("ann", s.ann)
		return ann != nil
	}, waitTimeout, time.Millisecond)

	silent := s.dialTCP()
	slow := s.dialTCP()
	go func() {
		for range time.Tick(500 * time.Millisecond) {
			_, err := slow.Write([]byte("S"))
			if err != nil {
				return
			}
		}
	}()
	requireClosed(t, silent)
	requireClosed(t, slow)
	require.True(t, isConnected(ann), "the deadline ends with the login")
}

func TestLoginHasSizeLimit(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	_, err := s.dial(strings.Repeat("a", 200<<10), s.ann)
	require.Error(t, err)
}

func TestStrangersAreLimitedAndLockNobodyOut(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	ann := s.logIn(s.ann)
	oldest := s.dialTCP()
	for range 300 {
		s.dialTCP()
	}
	requireClosed(t, oldest)
	require.True(t, isConnected(ann))
	viewOn(t, s.logIn(s.bob), 80, 24).waitFor("HEALTHY")
}

func TestConnectionsOfOneKeyAreLimited(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	bob := s.logIn(s.bob)
	var all []*gossh.Client
	for range 10 {
		c := s.logIn(s.ann)
		require.True(t, isConnected(c))
		all = append(all, c)
	}
	for i, c := range all {
		require.Equal(t, i >= 6, isConnected(c), "connection %d", i)
	}
	require.True(t, isConnected(bob))
}

func TestSessionsOfOneConnectionAreLimited(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	c := s.logIn(s.ann)
	first := viewOn(t, c, 80, 24)
	viewOn(t, c, 80, 24).waitFor("HEALTHY")
	_, err := c.NewSession()
	require.ErrorContains(t, err, "at most 2 sessions")

	require.NoError(t, first.sess.Close())
	require.Eventually(t, func() bool {
		_, err := c.NewSession()
		return err == nil
	}, waitTimeout, time.Millisecond)
}

func TestEnvironmentIsLimited(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	sess, err := s.logIn(s.ann).NewSession()
	require.NoError(t, err)
	require.NoError(t, sess.Setenv("LANG", "C.UTF-8"))
	require.Error(t, sess.Setenv("LARGE", strings.Repeat("x", 20<<10)))
	for i := 0; err == nil; i++ {
		require.Less(t, i, 1000, "the server accepts any number of variables")
		err = sess.Setenv(strings.Repeat("X", i+1), "")
	}
}

// Nothing reads the window size before the console starts.
func TestWindowChangesDoNotQueue(t *testing.T) {
	t.Parallel()
	s := startKeyed(t, time.Hour)
	c := s.logIn(s.ann)
	time.AfterFunc(waitTimeout, func() { c.Close() })
	sess, err := c.NewSession()
	require.NoError(t, err)
	require.NoError(t, sess.RequestPty("xterm", 24, 80, nil))
	for i := range 100 {
		require.NoError(t, sess.WindowChange(1<<30, i))
	}
	require.True(t, isConnected(c))
}

// The SSH library needs much more than a byte of memory for each unread one-byte packet.
func TestUnreadInputDoesNotQueue(t *testing.T) {
	t.Parallel()
	for name, streamOf := range map[string]func(gossh.Channel) io.Writer{
		"standard input": func(ch gossh.Channel) io.Writer { return ch },
		"extended data":  func(ch gossh.Channel) io.Writer { return ch.Stderr() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startKeyed(t, time.Hour)
			client := c.logIn(c.ann)
			timeout := time.AfterFunc(waitTimeout, func() { client.Close() })
			ch, _, err := client.OpenChannel("session", nil)
			require.NoError(t, err)
			_, _ = streamOf(ch).Write(make([]byte, 2<<20+1)) // more than the window; the server may disconnect
			require.True(t, timeout.Stop(), "the server leaves the input in the library's queue")
		})
	}
}

func TestRequestsAreReadAtLimitedRate(t *testing.T) {
	batontest.Long(t, "waits for the rate limit")
	t.Parallel()
	s := startKeyed(t, time.Hour)
	c := s.logIn(s.ann)
	began := time.Now()
	for range 32 {
		accepted, _, err := c.SendRequest("tcpip-forward", true, make([]byte, 32<<10))
		require.NoError(t, err)
		require.False(t, accepted)
	}
	require.Greater(t, time.Since(began), 2*time.Second)
}
