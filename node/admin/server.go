// Package admin implements a node's admin HTTP server: status, queues, events, metrics, health
// checks and operator actions. Package adminapi documents the paths and types.
//
// Each route requires a role; see routes.go. On a plaintext port without a users file, anonymous
// clients have the view role. Routes that need a higher role then require the bearer token, if the
// node has one. Routes above the view role always reject cross-origin requests from browsers.
// A node without a token and without users checks the Host header of every plaintext request.
//
// connections.go limits the connections and their waits. memory.go limits the memory of requests.
//
// A full port evicts a connection instead of refusing the new one, so strangers cannot lock out operators.
package admin

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/audit"
	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/auth"
	brokerroute "baton/node/broker/route"
	"baton/node/internal/panics"
	"baton/node/listener"
	"baton/node/pkg/textfmt"
	"baton/repl/connlimit"
	"baton/repl/election"
)

// Reporter describes the node.
type Reporter interface {
	// Status, Queues and Topics return snapshots. They must not wait for other nodes.
	Status() adminapi.Status
	Queues() []adminapi.Queue
	Topics() ([]adminapi.Topic, error) // fails unless the node is the leader
	RecordTimes(position uint64) adminapi.RecordTimes
}

// Controller changes the role and the membership of the node.
type Controller interface {
	// Transfer transfers leadership to the named follower, or to any follower if the name is empty.
	// It blocks until the transfer ends.
	Transfer(ctx context.Context, to string) error
	// ChangeMembers starts a membership change and returns the target members.
	ChangeMembers(ctx context.Context, join, leave []string) ([]string, error)
	// Shutdown asks the node to stop. It does not wait.
	Shutdown()
}

// Config configures a [Server].
type Config struct {
	Listener net.Listener // Server.Close closes the listener
	// Advertised is the address of the port that the node publishes, as host:port.
	Advertised string
	// MaxConnections is the number of connections at which a new one evicts another. Zero and larger
	// values mean ConnectionsMax.
	MaxConnections int
	// Startup is set only for a node that is opening its store. The server then needs no Reporter and no other component
	// that uses the store, and refuses the requests for them. [Server.Replace] ends that state.
	Startup func() adminapi.Startup

	Reporter   Reporter
	Controller Controller
	Operator   Operator
	Elections  Elections
	// ServicePeriods returns the periods in which the cluster could serve clients, oldest first.
	ServicePeriods func() []adminapi.ServicePeriod
	History        func() history.Record // serves GET /v1/history
	// ForgetFaults removes the node's crashes and link breaks up to a time from its history.
	ForgetFaults func(until time.Time)
	Guard        QuorumGuard // nil disables the protection of the quorum
	Revoker      Revoker
	Restarter    Restarter
	Events       *events.Ring
	Log          *events.Lines       // source of GET /v1/log
	Audit        *audit.Log          // nil disables the audit log
	Metrics      http.Handler        // serves GET /metrics
	Token        string              // bearer token that grants the admin role; empty disables it
	Users        *auth.Authenticator // nil if there is no users file
	Process      string              // random ID of this process
	// Settings returns the response of GET /v1/config.
	Settings func() adminapi.Config
	// Routes holds the routes that a move would bypass. It is required if Users is set.
	Routes *brokerroute.Table
	// Claimed, if not nil, is called with the admin address of a process that tries to join with
	// this node's ID. It must not block.
	Claimed func(by string)
	Logger  *slog.Logger
}

// Server is a running admin HTTP server.
type Server struct {
	*port
	cfg     Config
	running sync.Map // set of the *certs.Conn that have a running request
	streams sync.Map // set of *atomic.Uint64, each with the last sequence number that an event stream has sent

	// Denied requests are logged under two separate rate limits, so that anonymous requests cannot
	// crowd out those of known users.
	denials struct{ known, anonymous auth.LogLimiter }
}

// port is the part of a [Server] that outlasts [Server.Replace].
type port struct {
	http    *http.Server
	handler atomic.Pointer[http.HandlerFunc]
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

func (p *port) serveHTTP(w http.ResponseWriter, r *http.Request) { p.handler.Load().ServeHTTP(w, r) }

// newServer returns a server that handles all further requests to p.
func newServer(cfg Config, p *port) *Server {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Server{port: p, cfg: cfg}
	mux := http.NewServeMux()
	for _, rt := range s.routes() {
		if cfg.Startup != nil {
			rt.handler = s.startingHandler(rt)
		}
		rt.handler = requireValidParameters(rt)
		mux.HandleFunc(rt.pattern, s.handlePanics(rt, s.requireRole(rt)))
	}
	p.handler.Store(new(trackConn(s.refuseRebinding(mux))))
	return s
}

// Start serves on cfg.Listener in the background until [Server.Close] is called.
func Start(cfg Config) *Server {
	ctx, cancel := context.WithCancel(context.Background())
	s := newServer(cfg, &port{cancel: cancel})
	s.http = &http.Server{
		Handler:           http.HandlerFunc(s.serveHTTP),
		ConnContext:       withConn,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       requestTimeout, // ends with the body, so it does not limit the handler
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    16 << 10,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
	}
	table := connlimit.New(connlimit.Config{
		Conns:    min(cmp.Or(cfg.MaxConnections, ConnectionsMax), ConnectionsMax),
		Turnover: turnover,
		Bytes:    BufferMemory,
	})
	s.wg.Go(func() { s.runServe(limitedListener{cfg.Listener, ctx, table}) })
	return s
}

// handlePanics wraps a route's handler to handle panics. A panic in a request that changes state
// ends the process, because the change may be half done. A panic in a read-only request is logged
// and aborts only that response.
func (s *Server) handlePanics(rt route, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			switch {
			case p == http.ErrAbortHandler: // the handler aborted its response on purpose
			case rt.changesState():
				panics.Exit(r.Method+" "+r.URL.Path, p)
			default:
				s.cfg.Logger.Error("admin request panicked",
					"method", r.Method,
					"path", r.URL.Path,
					"panic", p,
					"stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler) // package http aborts the response and logs nothing
		}()
		next(w, r)
	}
}

func (s *Server) runServe(ln net.Listener) {
	err := s.http.Serve(ln)
	if !errors.Is(err, http.ErrServerClosed) {
		s.cfg.Logger.Error("admin listener failed", "error", err)
	}
}

// Close ends the event streams and waits up to one second for running requests.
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

func (s *Server) handleStatus(w http.ResponseWriter, r *http.Request) {
	st := s.cfg.Reporter.Status()
	st.CallerRole = callerOf(r).role.String()
	writeJSON(w, st)
}

func (s *Server) handleRecordTimes(w http.ResponseWriter, r *http.Request) {
	p, err := strconv.ParseUint(r.URL.Query().Get("position"), 10, 64)
	if err != nil {
		badRequest(w, "the parameter position must be a number")
		return
	}
	writeJSON(w, s.cfg.Reporter.RecordTimes(p))
}

// handleIdentity returns the IDs of this node and process. Other processes use it to detect a
// duplicate node ID.
func (s *Server) handleIdentity(w http.ResponseWriter, _ *http.Request) {
	st := s.cfg.Reporter.Status()
	writeJSON(w, adminapi.Identity{
		Node:        st.Node,
		Incarnation: st.Incarnation,
		PID:         st.PID,
		Process:     s.cfg.Process,
		ClusterID:   st.ClusterID,
		ZKPath:      st.ZooKeeper.Path,
		Stomp:       st.Addresses[listener.STOMP],
		Peers:       st.Peers,
	})
}

// handleClaim reports that another process has tried to join with this node's ID.
func (s *Server) handleClaim(w http.ResponseWriter, r *http.Request) {
	by := r.URL.Query().Get("by")
	_, _, err := net.SplitHostPort(by)
	if err != nil || len(by) > maxAddressLen {
		badRequest(w, "the parameter by must be an admin address as host:port")
		return
	}
	if s.cfg.Claimed != nil {
		s.cfg.Claimed(by)
	}
	writeJSON(w, struct{}{})
}

// maxAddressLen is the maximum length of a host:port pair, in bytes.
const maxAddressLen = 300

// handleQueues waits for the index only on request, so that monitoring also works while the leader's disk is stalled.
func (s *Server) handleQueues(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("current") == "true" {
		if err := s.cfg.Operator.AwaitIndex(); err != nil {
			writeStatusError(w, err)
			return
		}
	}
	writeList(w, r, s.cfg.Reporter.Queues(), nil)
}

func (s *Server) handleTopics(w http.ResponseWriter, r *http.Request) {
	list, err := s.cfg.Reporter.Topics()
	writeList(w, r, list, err)
}

func isServing(st adminapi.Status) bool {
	return st.Halt == nil && st.Role == adminapi.RoleLeader && st.State == adminapi.StateServing
}

// handleLeaderCheck responds with 200 only on the node that serves clients. Load balancers use it.
func (s *Server) handleLeaderCheck(w http.ResponseWriter, _ *http.Request) {
	st := s.cfg.Reporter.Status()
	writeHealth(w, st, isServing(st))
}

// handleReadyCheck responds with 200 if the node is ready. Package readiness holds the rules.
func (s *Server) handleReadyCheck(w http.ResponseWriter, _ *http.Request) {
	st := s.cfg.Reporter.Status()
	if !st.Ready {
		st.Reason = "(not ready: " + st.NotReadyReason + ")"
	}
	writeHealth(w, st, st.Ready)
}

// writeHealth writes the role, state and reason of the node as text. The HTTP status is 503 unless ok is
// true.
func writeHealth(w http.ResponseWriter, st adminapi.Status, ok bool) {
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintf(w, "%s, %s %s\n", st.Role, st.State, st.Reason)
}

// handleEvents streams server-sent events. It writes a comment line after five idle seconds, so
// that both sides can detect a dead connection. The stream ends when the user's credentials become invalid.
func (s *Server) handleEvents(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil && r.URL.Query().Has("after") {
		badRequest(w, "the parameter after must be a number: the sequence number of the last event received")
		return
	}

	rc := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")

	// Publish the last sequence number that this stream has sent, so that flushEvents can wait for it.
	sent := new(atomic.Uint64)
	s.streams.Store(sent, nil)
	defer s.streams.Delete(sent)

	for {
		sent.Store(after)
		ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
		list, err := s.cfg.Events.After(ctx, after)
		cancel()
		if r.Context().Err() != nil {
			return
		}
		user := callerOf(r).user
		lostAccess := user != nil && s.cfg.Users.Revalidate(user) == nil
		if lostAccess {
			return
		}

		if err != nil { // the idle timeout or events.ErrMissed
			fmt.Fprintf(w, ": %v\n\n", err)
		}
		for _, e := range list {
			if writeEvent(w, e) != nil {
				return
			}
			after = e.Seq
		}
		if rc.Flush() != nil {
			return
		}
	}
}

// writeEvent writes e as a server-sent event. It fails only if e cannot be encoded.
func writeEvent(w io.Writer, e adminapi.Event) error {
	data, err := json.Marshal(e)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "id: %d\ndata: %s\n\n", e.Seq, data)
	return nil
}

func (s *Server) handleLog(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		badRequest(w, "the parameter after must be a number: the sequence number of the last line received, or 0")
		return
	}
	writeJSON(w, s.cfg.Log.After(after))
}

func (s *Server) handleAudit(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, s.cfg.Audit.List())
}

// handleTransfer transfers leadership. A transfer to the leader itself succeeds without any effect.
func (s *Server) handleTransfer(w http.ResponseWriter, r *http.Request) {
	to := r.URL.Query().Get("to")
	status := s.cfg.Reporter.Status()
	if status.Role == adminapi.RoleLeader && status.Node == to {
		writeJSON(w, adminapi.StopResult{})
		return
	}
	if !isForced(r) && !s.checkGuard(w, QuorumGuard.CheckTransfer) {
		return
	}
	result := s.stopResult()
	err := s.cfg.Controller.Transfer(r.Context(), to)
	switch {
	case errors.Is(err, ErrNotLeader):
		writeStatusError(w, err)
	case err != nil:
		writeError(w, http.StatusConflict, adminapi.CodeRefused, textfmt.PlainError(err).Error())
	default:
		writeJSON(w, result)
	}
}

// handleChangeMembers starts a membership change, and responds with the new members. A forced request
// skips the quorum check.
func (s *Server) handleChangeMembers(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	checkChange := func(g QuorumGuard) error { return g.CheckChange(q["join"], q["leave"]) }
	if !isForced(r) && !s.checkGuard(w, checkChange) {
		return
	}
	wanted, err := s.cfg.Controller.ChangeMembers(r.Context(), q["join"], q["leave"])
	switch {
	case errors.Is(err, election.ErrChangeUnavailable):
		writeError(w, http.StatusServiceUnavailable, adminapi.CodeRetryLater, err.Error())
	case errors.Is(err, election.ErrNotMember):
		writeError(w, http.StatusNotFound, adminapi.CodeNoNode, err.Error())
	case err != nil:
		writeError(w, http.StatusConflict, adminapi.CodeRefused, err.Error())
	default:
		writeJSON(w, wanted)
	}
}

func (s *Server) handleShutdown(w http.ResponseWriter, r *http.Request) {
	if !s.reserveOwnStop(w, r) {
		return
	}
	writeJSON(w, s.stopResult())
	s.cfg.Controller.Shutdown()
}

// writeList is like writeResult, for a list that consoles poll. It compresses a long list if the client
// accepts gzip, so that the list does not delay status requests on a slow link.
func writeList[T any](w http.ResponseWriter, r *http.Request, list []T, err error) {
	const minCompressedRows = 100
	if err != nil {
		writeStatusError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if len(list) < minCompressedRows || !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		encodeList(w, list)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	defer compressed.Close()
	encodeList(compressed, list)
}

// encodeList writes a JSON array. It encodes one element at a time, so that it needs no buffer for the
// whole array. It stops at the first error, which means that the response cannot be completed.
func encodeList[T any](w io.Writer, list []T) {
	var buf bytes.Buffer
	encoder := json.NewEncoder(&buf)
	buf.WriteByte('[')
	for i := range list {
		if i > 0 {
			buf.WriteByte(',')
		}
		if encoder.Encode(&list[i]) != nil {
			return
		}
		buf.Truncate(buf.Len() - len("\n")) // Encode appends a newline
		_, err := buf.WriteTo(w)
		if err != nil {
			return
		}
	}
	buf.WriteString("]\n")
	_, _ = buf.WriteTo(w)
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

// writeError writes an error response, and records its text for the request's audit entry.
func writeError(w http.ResponseWriter, status int, code, text string) {
	auditFailure(w, text)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(adminapi.Error{Code: code, Message: text})
}
