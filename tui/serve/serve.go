// Package serve shares the console over SSH. Each session has its own terminal size and screen.
// Sessions are read-only, unless [Config.Seats] gives each user a separate cluster. The server offers
// no shell, port forwarding or file access. Its only command is "handout", which needs Config.Seats.
//
// [Server.Close] stops the accept loop and the goroutines of all sessions.
package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/charmbracelet/ssh"
	"github.com/charmbracelet/wish"
	gossh "golang.org/x/crypto/ssh"

	"baton/demo/lesson/runner"
	"baton/store/durable"
	"baton/tui"
	"baton/tui/data"
	"baton/tui/style"
)

// ErrConfig is wrapped by errors about an invalid [Config].
var ErrConfig = errors.New("invalid SSH server configuration")

// Config configures a [Server].
type Config struct {
	Listen  string // listen address as host:port
	KeyFile string // host key file; created with mode 0600 if missing
	// AuthorizedKeys is the path of an OpenSSH authorized_keys file. An empty path disables
	// authentication, which is allowed only on a loopback address.
	AuthorizedKeys string
	Hub            *tui.Hub
	Course         *runner.Course // lessons in which viewers can vote; may be nil
	Seats          Seats          // if not nil, provides the consoles instead of Hub
	Console        tui.Config     // template for the viewers' consoles
	ViewersMax     int            // maximum number of sessions; default 100
	IdleTimeout    time.Duration  // idle sessions are closed after this time; default 2 h
	KeepAlive      time.Duration  // interval of keep-alive requests; default 10 s
	Logger         *slog.Logger
}

// Validate returns an error that wraps [ErrConfig] if the configuration is invalid.
func (c Config) Validate() error {
	if c.Hub == nil && c.Seats == nil || c.KeyFile == "" {
		return fmt.Errorf("%w: a console and a host key file are required", ErrConfig)
	}
	return ValidateAddress(c.Listen, c.AuthorizedKeys)
}

// ValidateAddress returns an error that wraps [ErrConfig] if the listen address is malformed, or if
// it requires an authorized_keys file and none is given.
func ValidateAddress(listen, authorizedKeys string) error {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return fmt.Errorf("%w: listen address %q must be host:port: %w", ErrConfig, listen, err)
	}
	ip := net.ParseIP(host)
	if loopback := host == "localhost" || ip != nil && ip.IsLoopback(); !loopback && authorizedKeys == "" {
		return fmt.Errorf("%w: %s is reachable from other machines and requires authentication; provide an authorized keys file or listen on 127.0.0.1", ErrConfig, listen)
	}
	return nil
}

// Server is an SSH server that shows the console to viewers.
type Server struct {
	cfg      Config
	ssh      *ssh.Server
	ln       net.Listener
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	wg       sync.WaitGroup // tracks runServe
	sessions sync.WaitGroup // tracks the active sessions
	viewers  atomic.Int64

	fingerprint string // SHA-256 fingerprint of the host key

	mu     sync.Mutex // mu guards closed
	closed bool
}

// Start starts an SSH server. The caller must call Close.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.ViewersMax = cmp.Or(cfg.ViewersMax, 100)
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, 2*time.Hour)
	cfg.KeepAlive = cmp.Or(cfg.KeepAlive, 10*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if err := durable.MkdirAll(filepath.Dir(cfg.KeyFile)); err != nil {
		return nil, fmt.Errorf("cannot create the host key directory: %w", err)
	}
	_, keyErr := os.Stat(cfg.KeyFile)
	s := &Server{cfg: cfg}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	options := []ssh.Option{
		wish.WithHostKeyPath(cfg.KeyFile), wish.WithIdleTimeout(cfg.IdleTimeout),
		wish.WithMiddleware(func(ssh.Handler) ssh.Handler { return s.handleSession }),
	}
	if cfg.AuthorizedKeys != "" {
		options = append(options, wish.WithAuthorizedKeys(cfg.AuthorizedKeys))
	}
	var err error
	if s.ssh, err = wish.NewServer(options...); err != nil {
		return nil, fmt.Errorf("cannot start the SSH server: %w", err)
	}
	if err := checkKeyMode(cfg.KeyFile); err != nil {
		return nil, err
	}
	if errors.Is(keyErr, os.ErrNotExist) { // wish.NewServer generated the key
		if err := durable.Sync(cfg.KeyFile); err != nil {
			return nil, fmt.Errorf("cannot sync the host key: %w", err)
		}
	}
	if s.fingerprint, err = keyFingerprint(cfg.KeyFile); err != nil {
		return nil, err
	}
	if s.ln, err = net.Listen("tcp", cfg.Listen); err != nil {
		return nil, fmt.Errorf("cannot start the SSH server: %w", err)
	}
	s.wg.Go(s.runServe)
	return s, nil
}

// checkKeyMode returns an error if anyone but the owner can access the host key file.
func checkKeyMode(path string) error {
	st, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("cannot read the host key: %w", err)
	}
	if st.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%w: host key %s is accessible to other users (mode %#o); run chmod 600 on it", ErrConfig, path, st.Mode().Perm())
	}
	return nil
}

// Addr returns the listen address.
func (s *Server) Addr() string { return s.ln.Addr().String() }

// Viewers returns the number of active sessions.
func (s *Server) Viewers() int { return int(s.viewers.Load()) }

// closeTimeout is how long Close waits for sessions to restore their terminals.
const closeTimeout = 3 * time.Second

// Close ends all sessions and waits for them. It keeps the connections open for up to three
// seconds, so that each session can restore its terminal.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	err := s.ln.Close() // close the listener directly, in case Serve has not started yet
	left := make(chan struct{})
	go func() { s.sessions.Wait(); close(left) }()
	select {
	case <-left:
	case <-time.After(closeTimeout):
	}
	err = errors.Join(err, s.ssh.Close())
	<-left
	s.wg.Wait()
	if errors.Is(err, ssh.ErrServerClosed) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (s *Server) runServe() {
	if err := s.ssh.Serve(s.ln); err != nil && s.ctx.Err() == nil {
		s.cfg.Logger.Error("SSH server failed", "error", err)
	}
}

// trackSession registers a session. It returns false if the server is closing.
func (s *Server) trackSession() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.sessions.Add(1)
	}
	return !s.closed
}

// handleSession runs the console for one SSH session.
func (s *Server) handleSession(sess ssh.Session) {
	if !s.trackSession() {
		return
	}
	defer s.sessions.Done()
	defer func() { _ = sess.Exit(0) }() // has no effect if an exit status was already sent
	if n := s.viewers.Add(1); int(n) > s.cfg.ViewersMax {
		s.viewers.Add(-1)
		wish.Fatalln(sess, "The viewer limit is reached. Try again later.")
		return
	}
	defer s.viewers.Add(-1)
	if s.cfg.Seats != nil && slices.Equal(sess.Command(), []string{"handout"}) {
		s.sendHandout(sess)
		return
	}
	if _, _, ok := sess.Pty(); !ok || len(sess.Command()) > 0 {
		wish.Fatalln(sess, "This server only shows the Baton console. Connect from a terminal, without a command.")
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	stop := context.AfterFunc(sess.Context(), cancel)
	defer stop()
	go runKeepAlive(ctx, sess.Context().Value(ssh.ContextKeyConn).(gossh.Conn), s.cfg.KeepAlive)
	input, err := readInput(ctx, sess, cancel), ErrRejoin
	for errors.Is(err, ErrRejoin) {
		err = s.runConsole(ctx, sess, input)
	}
	switch {
	case s.ctx.Err() != nil:
		wish.Println(sess, "The host closed the console.")
	case err != nil:
		wish.Fatalln(sess, "baton: "+err.Error())
	case s.cfg.Seats != nil:
		wish.Print(sess, "Your cluster keeps running. Log in with the same name to return to it.\r\n"+
			"To save your handout, append this to your ssh command: handout > handout.md\r\n")
	}
}

func (s *Server) sendHandout(sess ssh.Session) {
	text, err := s.cfg.Seats.Handout(userOf(sess))
	if err != nil {
		wish.Fatalln(sess, "baton: "+err.Error())
		return
	}
	wish.Print(sess, text)
}

// runConsole shows one console on a session. It returns nil if the user quit, and otherwise the cause
// that ended the console.
func (s *Server) runConsole(ctx context.Context, sess ssh.Session, input <-chan []byte) error {
	ctx, disconnect := context.WithCancelCause(ctx)
	defer disconnect(nil)
	cfg, leave, err := s.consoleConfig(userOf(sess), disconnect)
	if err != nil {
		return err
	}
	defer leave()
	pty, windows, _ := sess.Pty()
	cfg.Theme = detectTheme(sess.Environ(), pty.Term)
	if err := tui.RunRemote(ctx, cfg, &consoleInput{ctx: ctx, chunks: input}, sess, windowSizes(ctx, pty.Window, windows)); err != nil {
		s.cfg.Logger.Warn("SSH session failed", "remote", sess.RemoteAddr().String(), "error", err)
	}
	return context.Cause(ctx)
}

// consoleConfig returns the console configuration for a user. The console is read-only unless
// Config.Seats is set.
func (s *Server) consoleConfig(user User, disconnect func(error)) (tui.Config, func(), error) {
	if s.cfg.Seats != nil {
		return s.cfg.Seats.Join(user, disconnect)
	}
	cfg, viewer := s.cfg.Console, s.cfg.Hub.Viewer()
	cfg.Source, cfg.ReadOnly, cfg.Launched, cfg.ExportDir = viewer, true, false, ""
	cfg.Lesson, cfg.Player, cfg.Queues, cfg.Notices = nil, nil, nil, nil
	if s.cfg.Course != nil {
		voter := s.cfg.Course.Voter(cmp.Or(user.Key, user.Login), user.Name) // a person can change the login, but not the key
		cfg.Lesson, viewer.FilterLesson = voter, voter.FilterView
	}
	cfg.ReadOnlyReason = "this console is read-only"
	return cfg, func() {}, nil
}

// SSHInfo returns the connection details for viewers.
func (s *Server) SSHInfo() *data.SSHInfo {
	host, port, _ := net.SplitHostPort(s.Addr())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = externalAddress()
	}
	return &data.SSHInfo{Command: "ssh -p " + port + " NAME@" + host, Fingerprint: s.fingerprint, Viewers: s.Viewers()}
}

// externalAddress returns a global unicast IPv4 address of this machine, or else its host name.
func externalAddress() string {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() && n.IP.To4() != nil {
			return n.IP.String()
		}
	}
	name, _ := os.Hostname()
	return name
}

// keyFingerprint returns the SHA-256 fingerprint of a host key, in the format that SSH clients
// display.
func keyFingerprint(file string) (string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("cannot read the host key: %w", err)
	}
	key, err := gossh.ParsePrivateKey(b)
	if err != nil {
		return "", fmt.Errorf("cannot read host key %s: %w", file, err)
	}
	return gossh.FingerprintSHA256(key.PublicKey()), nil
}

// windowSizes yields the initial terminal size and each size change until ctx is done.
func windowSizes(ctx context.Context, size ssh.Window, more <-chan ssh.Window) iter.Seq2[int, int] {
	return func(yield func(w, h int) bool) {
		for ok := true; ok && yield(size.Width, size.Height); {
			select {
			case <-ctx.Done():
				return
			case size, ok = <-more:
			}
		}
	}
}

// detectTheme chooses a theme from the viewer's environment and terminal type.
func detectTheme(env []string, term string) style.Theme {
	t, err := style.Detect(style.Options{}, func(key string) string {
		if key == "TERM" {
			return term
		}
		for _, e := range env {
			if v, ok := strings.CutPrefix(e, key+"="); ok {
				return v
			}
		}
		return ""
	})
	if err != nil { // cannot happen with default options
		return style.New(style.Mono, false, true)
	}
	return t
}
