package admin

import (
	"net/http"
	"strings"

	"baton/node/admin/adminapi"
)

// challenge answers a client that wants to know whether this node has the token, and
// then proves that it has it, too.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request) {
	if s.verifier == nil {
		fail(w, http.StatusNotFound, "no_token", "this node has no token")
		return
	}
	c, err := s.verifier.Challenge(r.URL.Query().Get("nonce"))
	if err != nil {
		badRequest(w, "%v", err)
		return
	}
	answer(w, c)
}

// proves says whether a request comes with a proof in place of the token. Error: what is
// wrong with it.
func (s *Server) proves(r *http.Request) (bool, error) {
	if s.verifier == nil || !strings.HasPrefix(r.Header.Get("Authorization"), adminapi.ProofScheme+" ") {
		return false, nil
	}
	return true, s.verifier.Check(r)
}
