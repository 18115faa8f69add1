// Package admin is the HTTP face of a node: status, queues, the event stream,
// metrics, health and the control verbs. Paths and types stand in package
// adminapi. Each route names the role that it needs. Where there are no users, what
// needs no more than view is open to whoever can reach the listener, which is the
// loopback interface unless configured otherwise, and the rest needs the
// bearer token if the node has one. Control verbs are never accepted from a web page of
// another origin.
package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/admin/audit"
	"baton/node/admin/events"
	"baton/node/auth"
	"baton/node/internal/panics"
	"baton/repl/election"
)

// Node is what the server shows and controls.
type Node interface {
	// Status and Queues are snapshots; they must not block on other nodes.
	Status() adminapi.Status
	Queues() []adminapi.Queue
	Passage(position uint64) adminapi.Passage
	// Transfer hands leadership to a follower, "" = any. It blocks until it
	// is done or failed.
	Transfer(ctx context.Context, to string) error
	// ChangeMembers asks for nodes to join and for members to leave, and returns who the members are to be.
	ChangeMembers(ctx context.Context, join, leave []string) ([]string, error)
	// Shutdown begins to stop the node and returns at once.
	Shutdown()
}

// Config of a Server.
type Config struct {
	Listener net.Listener // closed by Close
	Node     Node
	Operator Operator
	Events   *events.Ring
	Log      *events.Lines // of GET /v1/log
	Audit    *audit.Log    // what was changed, and by whom; may be nil
	Metrics  http.Handler  // of GET /metrics
	Token    string        // bearer token, which is as good as the role admin; "" = there is none
	Users    *auth.Gate    // nil: without the token everybody may do what needs the role view, and all if there is no token
	Process  string        // random id of this process
	// Claimed hears that a process at another admin address would join with this
	// node's id. It must not block; may be nil.
	Claimed func(by string)
	Logger  *slog.Logger
}

// Server serves until Close.
type Server struct {
	cfg    Config
	http   *http.Server
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// Refusals are noted within two quotas, so that strangers cannot hide those of users.
	refused struct{ known, strangers auth.Quota }
}

// Start begins to serve.
func Start(cfg Config) *Server {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{cfg: cfg, cancel: cancel}
	mux := http.NewServeMux()
	for _, rt := range s.routes() {
		mux.HandleFunc(rt.pattern, s.guard(rt))
	}
	s.http = &http.Server{
		Handler:           exitOnPanic(mux),
		ConnContext:       withConn,
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	s.wg.Go(s.runServe)
	return s
}

// exitOnPanic ends the process if a handler panics, instead of letting net/http recover. A handler
// may still abort its response with [http.ErrAbortHandler].
func exitOnPanic(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p == http.ErrAbortHandler {
				panic(p)
			} else if p != nil {
				panics.Exit(r.Method+" "+r.URL.Path, p)
			}
		}()
		next.ServeHTTP(w, r)
	})
}

func (s *Server) runServe() {
	if err := s.http.Serve(s.cfg.Listener); !errors.Is(err, http.ErrServerClosed) {
		s.cfg.Logger.Error("admin listener ended", "err", err)
	}
}

// Close ends event streams and waits shortly for answers under way.
func (s *Server) Close() error {
	s.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if err != nil {
		err = s.http.Close()
	}
	s.wg.Wait()
	return err
}

func (s *Server) status(w http.ResponseWriter, _ *http.Request) { answer(w, s.cfg.Node.Status()) }

func (s *Server) passage(w http.ResponseWriter, r *http.Request) {
	p, err := strconv.ParseUint(r.URL.Query().Get("position"), 10, 64)
	if err != nil {
		fail(w, http.StatusBadRequest, "bad_request", "position is not a number")
		return
	}
	answer(w, s.cfg.Node.Passage(p))
}

// identity answers a process that has the same id as this node.
func (s *Server) identity(w http.ResponseWriter, r *http.Request) {
	by := r.URL.Query().Get("claimed-by")
	if _, _, err := net.SplitHostPort(by); err == nil && len(by) <= addressMax && s.cfg.Claimed != nil {
		s.cfg.Claimed(by)
	}
	st := s.cfg.Node.Status()
	answer(w, adminapi.Identity{Node: st.Node, Incarnation: st.Incarnation, PID: st.PID, Process: s.cfg.Process})
}

// addressMax bounds a host:port in bytes.
const addressMax = 300

func (s *Server) queues(w http.ResponseWriter, _ *http.Request) {
	q := s.cfg.Node.Queues()
	if q == nil {
		q = []adminapi.Queue{}
	}
	answer(w, q)
}

// serves says whether clients can rely on this node.
func serves(st adminapi.Status) bool {
	return st.Halt == nil && st.Role == adminapi.RoleLeader && st.State == adminapi.StateServing
}

// leads answers 200 on the one node that serves clients, for what sends them there.
func (s *Server) leads(w http.ResponseWriter, _ *http.Request) {
	st := s.cfg.Node.Status()
	health(w, st, serves(st))
}

// ready answers 200 while clients or followers can rely on this node.
func (s *Server) ready(w http.ResponseWriter, _ *http.Request) {
	st := s.cfg.Node.Status()
	health(w, st, serves(st) || st.Halt == nil && st.Role == adminapi.RoleFollower && st.Link != nil && st.Link.Connected)
}

func health(w http.ResponseWriter, st adminapi.Status, ok bool) {
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintf(w, "%s, %s %s\n", st.Role, st.State, st.Reason)
}

// events streams server-sent events. A comment every few seconds lets both
// sides notice a dead connection.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil && r.URL.Query().Has("after") {
		fail(w, http.StatusBadRequest, "bad_request", "after is not a number: use the seq of the last event seen")
		return
	}
	rc := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	for {
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		list, err := s.cfg.Events.After(ctx, after)
		cancel()
		if u := callerOf(r).user; r.Context().Err() != nil || u != nil && s.cfg.Users.Renew(u) == nil {
			return
		}
		_ = rc.SetWriteDeadline(time.Now().Add(10 * time.Second)) // a reader that hangs is cut
		if err != nil {
			fmt.Fprintf(w, ": %v\n\n", err)
		}
		for _, e := range list {
			b, err := json.Marshal(e)
			if err != nil {
				return
			}
			fmt.Fprintf(w, "id: %d\ndata: %s\n\n", e.Seq, b)
			after = e.Seq
		}
		if rc.Flush() != nil {
			return
		}
	}
}

func (s *Server) log(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		badRequest(w, "after is not a number: use the seq of the last line seen, or 0")
		return
	}
	answer(w, s.cfg.Log.After(after))
}

func (s *Server) changes(w http.ResponseWriter, _ *http.Request) { answer(w, s.cfg.Audit.List()) }

func (s *Server) transfer(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.Node.Transfer(r.Context(), r.URL.Query().Get("to")); err != nil {
		fail(w, http.StatusConflict, "transfer_failed", err.Error())
		return
	}
	answer(w, struct{}{})
}

func (s *Server) changeMembers(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	switch wanted, err := s.cfg.Node.ChangeMembers(r.Context(), q["join"], q["leave"]); {
	case errors.Is(err, election.ErrNotNow):
		fail(w, http.StatusServiceUnavailable, adminapi.CodeNotNow, err.Error())
	case err != nil:
		fail(w, http.StatusConflict, "change_refused", err.Error())
	default:
		answer(w, wanted)
	}
}

func (s *Server) shutdown(w http.ResponseWriter, _ *http.Request) {
	answer(w, struct{}{})
	s.cfg.Node.Shutdown()
}

func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // the client went away: nothing to tell it
}

func fail(w http.ResponseWriter, status int, code, text string) {
	failed(w, text)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(adminapi.Error{Code: code, Message: text})
}
