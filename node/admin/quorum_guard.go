package admin

import (
	"net/http"

	"baton/node/adminapi"
)

// QuorumGuard refuses operations after which the cluster would stop serving clients. Its errors are
// of the type adminapi.QuorumRiskError. Only the leader has enough information to refuse.
type QuorumGuard interface {
	// ReserveStop checks that a node may stop, and then counts it as unavailable. An empty ID means
	// this node. With `force`, it skips the check.
	ReserveStop(node string, force bool) error
	CheckChange(join, leave []string) error
	CheckTransfer() error
}

func isForced(r *http.Request) bool { return r.URL.Query().Get("force") == "true" }

// refusedByGuard runs a check of the guard, if there is a guard. If the check fails, it writes the
// error response and returns true.
func (s *Server) refusedByGuard(w http.ResponseWriter, check func(QuorumGuard) error) bool {
	if s.cfg.Guard == nil {
		return false
	}
	err := check(s.cfg.Guard)
	if err != nil {
		writeError(w, http.StatusConflict, adminapi.CodeQuorumRisk, err.Error())
	}
	return err != nil
}

// refusedStop is like refusedByGuard for a request that takes this node out of service.
func (s *Server) refusedStop(w http.ResponseWriter, r *http.Request) bool {
	const thisNode = ""
	return s.refusedByGuard(w, func(g QuorumGuard) error { return g.ReserveStop(thisNode, isForced(r)) })
}

func (s *Server) handleReserveStop(w http.ResponseWriter, r *http.Request) {
	node := r.URL.Query().Get("node")
	if node == "" {
		badRequest(w, "the parameter node is required")
		return
	}
	refused := s.refusedByGuard(w, func(g QuorumGuard) error { return g.ReserveStop(node, isForced(r)) })
	if !refused {
		writeJSON(w, struct{}{})
	}
}
