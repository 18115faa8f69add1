// Package serve shares the console over SSH. Each session has its own terminal size and screen.
// Sessions are read-only, unless [Config.Seats] gives each user a separate cluster. The server offers
// no shell, port forwarding or file access. Its only command is "handout", which needs Config.Seats.
//
// A client logs in with a key from [Config.AuthorizedKeys], or enrols its key with a join code; see join_code.go.
// Only a server on a loopback address works without authentication.
//
// connection.go limits the connections, and session.go limits what the requests of a session can hold.
// [Server.Close] stops the accept loop and the goroutines of all sessions.
package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"baton/demo/lesson/runner"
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
	// AuthorizedKeys is the path of an OpenSSH authorized_keys file. If it is empty, a loopback address
	// needs no authentication, and any other address needs AllowJoinCode.
	AuthorizedKeys string
	// AllowJoinCode makes a server on a network address without AuthorizedKeys admit clients with [Server.JoinCode].
	AllowJoinCode bool
	Hub           *tui.Hub
	Course        *runner.Course // lessons in which viewers can vote; may be nil
	Seats         Seats          // if not nil, provides the consoles instead of Hub
	Console       tui.Config     // template for the viewers' consoles
	ViewersMax    int            // maximum number of sessions; default 100
	LoginTimeout  time.Duration  // time from the connection to the end of the authentication; default 30 s, or 2 min with a join code
	KeepAlive     time.Duration  // interval of keep-alive requests; default 10 s
	Logger        *slog.Logger
}

// Validate returns an error that wraps [ErrConfig] if the configuration is invalid.
func (c Config) Validate() error {
	hasConsole := c.Hub != nil || c.Seats != nil
	if !hasConsole || c.KeyFile == "" {
		return fmt.Errorf("%w: a console and a host key file are required", ErrConfig)
	}
	return c.ValidateAddress()
}

// ValidateAddress returns an error that wraps [ErrConfig] if the listen address is malformed, or if it is
// a network address without authentication. It reads only Listen, AuthorizedKeys and AllowJoinCode.
func (c Config) ValidateAddress() error {
	_, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return fmt.Errorf("%w: listen address %q must be host:port: %w", ErrConfig, c.Listen, err)
	}
	if c.needsJoinCode() && !c.AllowJoinCode {
		const remedy = "provide an authorized keys file or listen on 127.0.0.1"
		return fmt.Errorf("%w: %s is reachable from other machines and requires authentication; %s", ErrConfig, c.Listen, remedy)
	}
	return nil
}

// needsJoinCode reports whether the server has a network address and no authorized keys.
func (c Config) needsJoinCode() bool { return c.AuthorizedKeys == "" && !isLoopback(c.Listen) }

// isLoopback reports whether the host of an address is localhost or a loopback IP address.
func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Server is an SSH server that shows the console to viewers.
type Server struct {
	cfg       Config
	hostKey   ssh.Signer
	ln        net.Listener
	enrolment *enrolment // nil if the server has no join code

	ctx        context.Context // ends the sessions
	cancel     context.CancelFunc
	connsCtx   context.Context // ends the connections
	closeConns context.CancelFunc
	wg         sync.WaitGroup // tracks runAccept and the connections
	sessions   sync.WaitGroup // tracks the active sessions
	viewers    atomic.Int64

	mu       sync.Mutex // mu guards the fields below
	closed   bool
	keyConns map[string][]ssh.Conn // connections by the fingerprint of their key, oldest first
}

// Start starts an SSH server. The caller must call Close.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.AuthorizedKeys != "" {
		err := CheckAuthorizedKeys(cfg.AuthorizedKeys)
		if err != nil {
			return nil, err
		}
	}
	hostKey, err := loadHostKey(cfg.KeyFile)
	if err != nil {
		return nil, err
	}
	cfg.Listen, err = resolveLocalhost(cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot start the SSH server: %w", err)
	}
	err = cfg.ValidateAddress()
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg:      cfg.withDefaults(),
		hostKey:  hostKey,
		keyConns: map[string][]ssh.Conn{},
	}
	if cfg.needsJoinCode() {
		s.enrolment, err = newEnrolment()
		if err != nil {
			return nil, fmt.Errorf("cannot create the join code: %w", err)
		}
	}
	s.ln, err = net.Listen("tcp", cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot start the SSH server: %w", err)
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.connsCtx, s.closeConns = context.WithCancel(context.Background())
	s.wg.Go(s.runAccept)
	return s, nil
}

// resolveLocalhost replaces a loopback address with its IP address, because localhost can resolve to a network address.
// It returns other addresses unchanged.
func resolveLocalhost(address string) (string, error) {
	if !isLoopback(address) {
		return address, nil
	}
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return "", err
	}
	return resolved.String(), nil
}

// withDefaults returns c with defaults for its unset limits, timeouts and logger.
func (c Config) withDefaults() Config {
	c.ViewersMax = cmp.Or(c.ViewersMax, 100)
	if c.needsJoinCode() {
		c.LoginTimeout = cmp.Or(c.LoginTimeout, codeLoginTimeout)
	}
	c.LoginTimeout = cmp.Or(c.LoginTimeout, 30*time.Second)
	c.KeepAlive = cmp.Or(c.KeepAlive, 10*time.Second)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Addr returns the listen address.
func (s *Server) Addr() string { return s.ln.Addr().String() }

// JoinCode returns the code with which a client enrols its key, or "" if the server has none. Show it only to
// the trainer, and never store it.
func (s *Server) JoinCode() string {
	if s.enrolment == nil {
		return ""
	}
	return s.enrolment.code
}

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
	err := s.ln.Close()
	sessionsEnded := make(chan struct{})
	go func() {
		s.sessions.Wait()
		close(sessionsEnded)
	}()
	select {
	case <-sessionsEnded:
	case <-time.After(closeTimeout):
	}
	s.closeConns()
	<-sessionsEnded
	s.wg.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// trackSession registers a session. It returns false if the server is closing.
func (s *Server) trackSession() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.sessions.Add(1)
	return true
}

// Causes for refusing a session. The client prints the text.
var (
	errClosed     = errors.New("the host closed the console")
	errViewersMax = errors.New("the viewer limit is reached; try again later")
	errNoConsole  = errors.New("this server only shows the Baton console; connect from a terminal, without a command")
)

// handleSession serves a session that the client has started, and closes it.
func (s *Server) handleSession(ctx context.Context, sess *session) {
	tracked := s.trackSession()
	if !tracked {
		sess.exit(errClosed)
		return
	}
	defer s.sessions.Done()
	err := s.runSession(ctx, sess)
	sess.exit(err)
}

// runSession sends the handout, or shows the console until it ends.
// If a console ends with [ErrRejoin], it starts another one on the same session.
func (s *Server) runSession(ctx context.Context, sess *session) error {
	viewers := s.viewers.Add(1)
	defer s.viewers.Add(-1)
	switch {
	case int(viewers) > s.cfg.ViewersMax:
		return errViewersMax
	case s.cfg.Seats != nil && strings.TrimSpace(sess.command) == "handout":
		return s.sendHandout(sess)
	case !sess.hasTerminal || sess.command != "":
		return errNoConsole
	}
	err := s.runConsole(ctx, sess)
	for errors.Is(err, ErrRejoin) {
		err = s.runConsole(ctx, sess)
	}
	switch {
	case s.ctx.Err() != nil:
		_, err = io.WriteString(sess, "The host closed the console.\n")
	case err == nil && s.cfg.Seats != nil:
		_, err = io.WriteString(sess, "Your cluster keeps running. Log in as before to return to it.\n"+
			"To save your handout, append this to your ssh command: handout > handout.md\n")
	}
	return err
}

func (s *Server) sendHandout(sess *session) error {
	text, err := s.cfg.Seats.Handout(userOf(sess.conn))
	if err != nil {
		return err
	}
	_, err = io.WriteString(sess, text)
	return err
}

// runConsole shows one console on a session. It returns nil if the user quit, and otherwise the cause
// that ended the console.
func (s *Server) runConsole(ctx context.Context, sess *session) error {
	ctx, disconnect := context.WithCancelCause(ctx)
	defer disconnect(nil)
	cfg, leave, err := s.consoleConfig(userOf(sess.conn), disconnect)
	if err != nil {
		return err
	}
	defer leave()
	cfg.Theme = detectTheme(sess.env)
	input := consoleInput{ctx: ctx, buffer: &sess.input}
	err = tui.RunRemote(ctx, cfg, input, sess, sess.windowSizes(ctx))
	if err != nil {
		s.cfg.Logger.Warn("SSH session failed", "remote", sess.conn.RemoteAddr().String(), "error", err)
	}
	return context.Cause(ctx)
}

// consoleConfig returns the console configuration for a user. The console is read-only unless
// Config.Seats is set.
// The caller must call the returned function when the console ends.
func (s *Server) consoleConfig(user User, disconnect func(error)) (tui.Config, func(), error) {
	if s.cfg.Seats != nil {
		return s.cfg.Seats.Join(user, disconnect)
	}
	cfg := s.cfg.Console
	viewer := s.cfg.Hub.Viewer()
	cfg.Source = viewer
	cfg.ReadOnly = true
	cfg.Launched = false
	cfg.ExportDir = ""
	cfg.Lesson = nil
	cfg.Player = nil
	cfg.Queues = nil
	cfg.Notices = nil
	if s.cfg.Course != nil {
		voter := s.cfg.Course.Voter(user.ID(), user.Name)
		cfg.Lesson = voter
		viewer.FilterLesson = voter.FilterView
	}
	cfg.ReadOnlyReason = "this console is read-only"
	return cfg, func() {}, nil
}

// SSHInfo returns the connection details for viewers. If the server listens on all addresses, each call looks up
// the current address of the machine.
func (s *Server) SSHInfo() *data.SSHInfo {
	host, port, _ := net.SplitHostPort(s.Addr())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = externalAddress()
	}
	return &data.SSHInfo{
		Command:     "ssh -p " + port + " NAME@" + host,
		Fingerprint: ssh.FingerprintSHA256(s.hostKey.PublicKey()),
		Viewers:     s.Viewers(),
	}
}

// detectTheme chooses a theme from the viewer's environment.
func detectTheme(env map[string]string) style.Theme {
	t, err := style.Detect(style.Options{}, func(name string) string { return env[name] })
	if err != nil { // cannot happen with default options
		return style.New(style.Mono, false, true) // dark background, ASCII only
	}
	return t
}
