package serve_test

import (
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	gossh "golang.org/x/crypto/ssh"

	"baton/tui"
	"baton/tui/serve"
)

// keySeats gives no consoles. Its handout is the identity of the user.
type keySeats struct{}

func (keySeats) Join(serve.User, func(error)) (tui.Config, func(), error) {
	return tui.Config{}, nil, errors.New("no console")
}

func (keySeats) Handout(u serve.User) (string, error) { return u.ID(), nil }

// startOn starts a server that allows a join code.
func startOn(t *testing.T, listen, authorizedKeys string) *serve.Server {
	s, err := serve.Start(serve.Config{
		Listen:         listen,
		KeyFile:        filepath.Join(t.TempDir(), "host_key"),
		AuthorizedKeys: authorizedKeys,
		AllowJoinCode:  true,
		Seats:          keySeats{},
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// identityAt logs in through the loopback interface, and returns the identity that the server has assigned.
func identityAt(s *serve.Server, methods ...gossh.AuthMethod) (string, error) {
	return identityOfClient(s, gossh.ClientConfig{Auth: methods})
}

// identityOfClient is like identityAt, but takes the client's configuration.
func identityOfClient(s *serve.Server, cfg gossh.ClientConfig) (string, error) {
	_, port, _ := net.SplitHostPort(s.Addr())
	cfg.User = "ann"
	cfg.HostKeyCallback = gossh.InsecureIgnoreHostKey()
	c, err := gossh.Dial("tcp", net.JoinHostPort("127.0.0.1", port), &cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	sess, err := c.NewSession()
	if err != nil {
		return "", err
	}
	identity, err := sess.Output("handout")
	return string(identity), err
}

// typing answers the server's questions in order. It appends all that the server displays to shown, which may be nil.
func typing(shown *string, answers ...string) gossh.AuthMethod {
	challenge := func(_, instruction string, questions []string, _ []bool) ([]string, error) {
		if shown != nil {
			*shown += instruction + strings.Join(questions, "")
		}
		given := answers[:len(questions)]
		answers = answers[len(questions):]
		return given, nil
	}
	return gossh.RetryableAuthMethod(gossh.KeyboardInteractive(challenge), len(answers))
}

func TestJoinCodeEnrolsAKey(t *testing.T) {
	t.Parallel()
	s := startOn(t, "0.0.0.0:0", "")
	require.Regexp(t, `^\w{3}-\w{3}-\w{3}$`, s.JoinCode())
	key := newKey(t)
	fingerprint := gossh.FingerprintSHA256(key.PublicKey())

	_, err := identityAt(s, gossh.PublicKeys(key), typing(nil, "", s.JoinCode()[:7]))
	require.ErrorContains(t, err, "unable to authenticate")
	_, err = identityAt(s, gossh.PublicKeys(key))
	require.ErrorContains(t, err, "unable to authenticate")

	var shown string
	began := time.Now()
	asTyped := strings.ToUpper(strings.ReplaceAll(s.JoinCode(), "-", " "))
	identity, err := identityAt(s, gossh.PublicKeys(key), typing(&shown, "wrong", asTyped))
	require.NoError(t, err)
	require.Equal(t, fingerprint, identity)
	require.Contains(t, shown, "That is not the join code")
	require.GreaterOrEqual(t, time.Since(began), 2*time.Second, "each attempt is delayed")

	identity, err = identityAt(s, gossh.PublicKeys(key))
	require.NoError(t, err)
	require.Equal(t, fingerprint, identity)
}

func TestJoinCodeNeedsAKey(t *testing.T) {
	t.Parallel()
	s := startOn(t, "0.0.0.0:0", "")
	var shown string
	_, err := identityAt(s, typing(&shown, s.JoinCode(), s.JoinCode()))
	require.Error(t, err)
	require.Equal(t, 1, strings.Count(shown, "ssh-keygen"))
}

func TestRefusedClientGetsAdviceForItsProgram(t *testing.T) {
	t.Parallel()
	const openSSH, putty = "SSH-2.0-OpenSSH_9.2", "SSH-2.0-PuTTY_Release_0.78"
	s := startOn(t, "0.0.0.0:0", "")
	var shown string
	refuse := func(version string, methods ...gossh.AuthMethod) string {
		shown = ""
		_, err := identityOfClient(s, gossh.ClientConfig{
			ClientVersion: version,
			Auth:          methods,
			BannerCallback: func(banner string) error {
				shown += banner
				return nil
			},
		})
		require.ErrorContains(t, err, "unable to authenticate")
		require.NotContains(t, shown, s.JoinCode())
		return shown
	}

	// These clients have turned off keyboard-interactive.
	key := gossh.PublicKeys(newKey(t))
	require.Contains(t, refuse(openSSH, key), "-o KbdInteractiveAuthentication=yes")
	require.Contains(t, refuse(openSSH), "-o KbdInteractiveAuthentication=yes")
	require.Regexp(t, "PuTTY.*keyboard-interactive", refuse(putty, key))

	require.Contains(t, refuse(putty, typing(&shown, "")), "PuTTYgen")
	require.NotContains(t, shown, "ssh-keygen")
}

// forgedSigner offers a public key, but signs with another key.
type forgedSigner struct {
	offered gossh.PublicKey
	signer  gossh.Signer
}

func (f forgedSigner) PublicKey() gossh.PublicKey { return f.offered }

func (f forgedSigner) Sign(rand io.Reader, data []byte) (*gossh.Signature, error) {
	return f.signer.Sign(rand, data)
}

func TestJoinCodeGivesNoIdentityWithoutASignature(t *testing.T) {
	t.Parallel()
	s := startOn(t, "0.0.0.0:0", "")
	victim := newKey(t)
	forged := gossh.PublicKeys(forgedSigner{offered: victim.PublicKey(), signer: newKey(t)})
	_, err := identityAt(s, forged, typing(nil, s.JoinCode()))
	require.Error(t, err)

	_, err = identityAt(s, gossh.PublicKeys(victim), typing(nil, s.JoinCode()))
	require.NoError(t, err)
	_, err = identityAt(s, forged, typing(nil, s.JoinCode()))
	require.Error(t, err)
}

func TestNoNetworkAddressIsOpen(t *testing.T) {
	t.Parallel()
	keys := startKeyed(t, time.Hour).keyFile
	for _, listen := range []string{"0.0.0.0:0", ":0"} {
		for _, authorizedKeys := range []string{"", keys} {
			s := startOn(t, listen, authorizedKeys)
			require.Equal(t, authorizedKeys == "", s.JoinCode() != "")
			for _, methods := range [][]gossh.AuthMethod{nil, {gossh.Password(s.JoinCode())}, {gossh.PublicKeys(newKey(t))}} {
				_, err := identityAt(s, methods...)
				require.ErrorContains(t, err, "unable to authenticate")
			}
		}
		_, err := serve.Start(serve.Config{Listen: listen, KeyFile: filepath.Join(t.TempDir(), "host_key"), Seats: keySeats{}})
		require.ErrorIs(t, err, serve.ErrConfig)
	}
}

func TestLoopbackHasNoJoinCode(t *testing.T) {
	t.Parallel()
	s := startOn(t, "127.0.0.1:0", "")
	require.Empty(t, s.JoinCode())
	identity, err := identityAt(s)
	require.NoError(t, err)
	require.Equal(t, "ann", identity)
}

// A participant needs several seconds to type the code. Meanwhile, clients without the code fill the table of connections.
func TestFloodDoesNotDisconnectATypingParticipant(t *testing.T) {
	t.Parallel()
	s := startOn(t, "0.0.0.0:0", "")
	_, port, _ := net.SplitHostPort(s.Addr())
	address := net.JoinHostPort("127.0.0.1", port)
	typeAfterFlood := func(string, string, []string, []bool) ([]string, error) {
		for range 300 {
			nc, err := net.Dial("tcp", address)
			require.NoError(t, err)
			t.Cleanup(func() { nc.Close() })
			// The stranger stays connected after a failed login.
			_, _, _, err = gossh.NewClientConn(unclosable{nc}, address, &gossh.ClientConfig{HostKeyCallback: gossh.InsecureIgnoreHostKey()})
			require.Error(t, err)
		}
		return []string{s.JoinCode()}, nil
	}
	_, err := identityAt(s, gossh.PublicKeys(newKey(t)), gossh.KeyboardInteractive(typeAfterFlood))
	require.NoError(t, err)
}

type unclosable struct{ net.Conn }

func (unclosable) Close() error { return nil }
