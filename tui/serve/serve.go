// Package serve shows the console over SSH to a workshop's audience: many
// viewers at once, each with a terminal size and a screen of its own, and none
// with any way to act. There is no shell, no command, no forwarding and no file
// behind the connection.
//
// Threads: runServe, and per viewer those of the SSH library; all end in Close.
package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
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
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// Errors of a Server.
var (
	ErrConfig = errors.New("serve: bad configuration")
)

// Config of a Server.
type Config struct {
	Listen  string // host:port
	KeyFile string // of the host key, made with mode 0600 if it is not there
	// AuthorizedKeys lets in only who holds one of the keys in this file; ""
	// lets in anybody, which is refused beyond loopback.
	AuthorizedKeys string
	Hub            *tui.Hub
	Course         *runner.Course // whose questions viewers answer, nil if there is none
	// Own, if not nil, gives each login a console of its own in place of the hub's:
	// one that may act. It may block until ctx ends; leave is called at the end.
	Own         func(ctx context.Context, login string) (c tui.Config, leave func(), err error)
	Console     tui.Config    // what viewers see: cluster, product; the rest is set per viewer
	ViewersMax  int           // default 100
	IdleTimeout time.Duration // of a viewer that presses nothing; default 2 h
	Logger      *slog.Logger
}

// Validate says what is wrong with the configuration.
func (c Config) Validate() error {
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return fmt.Errorf("%w: %q is not host:port: %w", ErrConfig, c.Listen, err)
	}
	ip := net.ParseIP(host)
	if loopback := host == "localhost" || ip != nil && ip.IsLoopback(); !loopback && c.AuthorizedKeys == "" {
		return fmt.Errorf("%w: %s can be reached from other machines: say who may look with a file of authorized keys, or listen on 127.0.0.1", ErrConfig, c.Listen)
	}
	if c.Hub == nil && c.Own == nil || c.KeyFile == "" {
		return fmt.Errorf("%w: no hub or no host key file", ErrConfig)
	}
	return nil
}

// Server serves viewers until it is closed.
type Server struct {
	cfg     Config
	ssh     *ssh.Server
	ln      net.Listener
	ctx     context.Context // its lifecycle
	cancel  context.CancelFunc
	wg      sync.WaitGroup // of runServe
	shown   sync.WaitGroup // of viewers
	viewers atomic.Int64

	fingerprint string // of the host key

	mu     sync.Mutex // guards the rest
	closed bool
	joined int // ever
}

// Start listens. The caller closes the server.
func Start(cfg Config) (*Server, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.ViewersMax <= 0 {
		cfg.ViewersMax = 100
	}
	if cfg.IdleTimeout <= 0 {
		cfg.IdleTimeout = 2 * time.Hour
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if err := durable.MkdirAll(filepath.Dir(cfg.KeyFile)); err != nil {
		return nil, fmt.Errorf("make room for the host key: %w", err)
	}
	_, keyErr := os.Stat(cfg.KeyFile)
	s := &Server{cfg: cfg}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	options := []ssh.Option{
		wish.WithHostKeyPath(cfg.KeyFile), wish.WithIdleTimeout(cfg.IdleTimeout),
		wish.WithMiddleware(func(ssh.Handler) ssh.Handler { return s.show }),
	}
	if cfg.AuthorizedKeys != "" {
		options = append(options, wish.WithAuthorizedKeys(cfg.AuthorizedKeys))
	}
	var err error
	if s.ssh, err = wish.NewServer(options...); err != nil {
		return nil, fmt.Errorf("start SSH server: %w", err)
	}
	if err := checkKey(cfg.KeyFile); err != nil {
		return nil, err
	}
	if errors.Is(keyErr, os.ErrNotExist) { // NewServer has generated the key
		if err := durable.Sync(cfg.KeyFile); err != nil {
			return nil, fmt.Errorf("sync host key: %w", err)
		}
	}
	if s.fingerprint, err = fingerprintOf(cfg.KeyFile); err != nil {
		return nil, err
	}
	if s.ln, err = net.Listen("tcp", cfg.Listen); err != nil {
		return nil, fmt.Errorf("start SSH server: %w", err)
	}
	s.wg.Go(s.runServe)
	return s, nil
}

// checkKey refuses a host key that others can read: it is no secret then.
func checkKey(path string) error {
	st, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("read host key: %w", err)
	}
	if st.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%w: host key %s can be read by others (mode %#o): run chmod 600 %s", ErrConfig, path, st.Mode().Perm(), path)
	}
	return nil
}

// Addr is where the server listens.
func (s *Server) Addr() string { return s.ln.Addr().String() }

// Viewers is how many look now.
func (s *Server) Viewers() int { return int(s.viewers.Load()) }

// goodbye is how long viewers may take to get their terminals back as they were.
const goodbye = 3 * time.Second

// Close ends all viewers and waits for them: their connections stay until their
// terminals were told to leave the screen that is drawn here, but not for ever.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	err := s.ln.Close() // the server may not have it yet
	left := make(chan struct{})
	go func() { s.shown.Wait(); close(left) }()
	select {
	case <-left:
	case <-time.After(goodbye):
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
		s.cfg.Logger.Error("ssh server ended", "error", err)
	}
}

// enter counts a viewer in, unless the server is being closed.
func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.shown.Add(1)
	}
	return !s.closed
}

// show is one viewer, from the beginning to the end of its session.
func (s *Server) show(sess ssh.Session) {
	if !s.enter() {
		return
	}
	defer s.shown.Done()
	defer func() { _ = sess.Exit(0) }() // said before the connection is closed; a second one is ignored
	if n := s.viewers.Add(1); int(n) > s.cfg.ViewersMax {
		s.viewers.Add(-1)
		wish.Fatalln(sess, "too many are looking already")
		return
	}
	defer s.viewers.Add(-1)
	pty, windows, ok := sess.Pty()
	if !ok || len(sess.Command()) > 0 {
		wish.Fatalln(sess, "this is a screen to look at: connect with a terminal and without a command")
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	stop := context.AfterFunc(sess.Context(), cancel)
	defer stop()
	cfg, leave, err := s.console(ctx, sess)
	if err != nil {
		wish.Fatalln(sess, err.Error())
		return
	}
	defer leave()
	cfg.Theme = theme(sess.Environ(), pty.Term)
	if err := tui.RunRemote(ctx, cfg, endingReader{sess, cancel}, sess, sizes(ctx, pty.Window, windows)); err != nil {
		s.cfg.Logger.Warn("viewer ended", "remote", sess.RemoteAddr().String(), "error", err)
	}
	if s.ctx.Err() != nil {
		wish.Println(sess, "The console that you looked at was closed.")
	}
}

// console is what a login sees: a view of the hub, or a console of its own.
func (s *Server) console(ctx context.Context, sess ssh.Session) (tui.Config, func(), error) {
	if s.cfg.Own != nil {
		return s.cfg.Own(ctx, LoginName(sess.User()))
	}
	cfg, viewer := s.cfg.Console, s.cfg.Hub.Viewer()
	cfg.Source, cfg.ReadOnly, cfg.Launched, cfg.ExportDir = viewer, true, false, ""
	cfg.Lesson, cfg.Player, cfg.Queues = nil, nil, nil
	if s.cfg.Course != nil {
		voter := s.voter(sess)
		cfg.Lesson, viewer.FilterLesson = voter, voter.FilterView
	}
	cfg.ReadOnlyReason = "this screen is for looking only"
	return cfg, func() {}, nil
}

// voter is the viewer as one of the audience of a lesson, by the name of the login
// and, as many use the same, a number.
func (s *Server) voter(sess ssh.Session) *runner.Voter {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.joined++
	return s.cfg.Course.Voter(strconv.Itoa(s.joined), fmt.Sprintf("%s#%d", LoginName(sess.User()), s.joined))
}

// LoginName is the name of a login as it can be shown.
func LoginName(user string) string {
	name := []rune(component.Clean(user))
	return string(name[:min(len(name), nameMax)])
}

// nameMax bounds the name of a login, in characters.
const nameMax = 16

// Served says how others join.
func (s *Server) Served() *data.Served {
	host, port, _ := net.SplitHostPort(s.Addr())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = outward()
	}
	return &data.Served{Command: "ssh -p " + port + " " + host, Fingerprint: s.fingerprint, Viewers: s.Viewers()}
}

// outward is an address by which other machines may reach this one, else its name.
func outward() string {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() && n.IP.To4() != nil {
			return n.IP.String()
		}
	}
	name, _ := os.Hostname()
	return name
}

// fingerprintOf is what a client shows of a host key when it asks whether to trust it.
func fingerprintOf(file string) (string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("read host key: %w", err)
	}
	key, err := gossh.ParsePrivateKey(b)
	if err != nil {
		return "", fmt.Errorf("read host key %s: %w", file, err)
	}
	return gossh.FingerprintSHA256(key.PublicKey()), nil
}

// endingReader ends the viewer when nothing more can come from it: a line that
// dropped, or a client that closed its session but not its connection.
type endingReader struct {
	io.Reader
	end func()
}

// Read implements io.Reader.
func (r endingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if err != nil {
		r.end()
	}
	return n, err
}

// sizes are the size of a terminal and every change of it, until ctx ends.
func sizes(ctx context.Context, size ssh.Window, more <-chan ssh.Window) iter.Seq2[int, int] {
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

// theme is chosen from what the viewer's side says of itself.
func theme(env []string, term string) style.Theme {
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
	if err != nil { // no option was given that could be wrong
		return style.New(style.Mono, false, true)
	}
	return t
}
