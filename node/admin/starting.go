package admin

import (
	"encoding/json"
	"fmt"
	"net/http"

	"baton/node/adminapi"
)

// Replace moves the port of s to a new server with another configuration, and returns that server. The connections stay
// open. It ignores cfg.Listener and cfg.MaxConnections. The caller must close the new server instead of s.
func (s *Server) Replace(cfg Config) *Server { return newServer(cfg, s.port) }

// startingHandler returns the handler that a route has while the node opens its store. The route keeps its role.
func (s *Server) startingHandler(rt route) http.HandlerFunc {
	switch rt.pattern {
	case "GET /healthz", "GET /metrics":
		return rt.handler
	case "GET /readyz", "GET /leaderz":
		return s.failCheckWhileStarting
	}
	return s.refuseWhileStarting
}

func (s *Server) failCheckWhileStarting(w http.ResponseWriter, _ *http.Request) {
	startup := s.cfg.Startup()
	w.WriteHeader(http.StatusServiceUnavailable)
	fmt.Fprintf(w, "%s, %s\n", adminapi.RoleStarting, startup.Activity())
}

func (s *Server) refuseWhileStarting(w http.ResponseWriter, _ *http.Request) {
	startup := s.cfg.Startup()
	refusal := adminapi.Error{Code: adminapi.CodeStarting, Message: startup.String(), Startup: &startup}
	auditFailure(w, refusal.Message)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusServiceUnavailable)
	_ = json.NewEncoder(w).Encode(refusal) // fails only if the client has disconnected
}
