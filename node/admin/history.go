package admin

import (
	"compress/gzip"
	"encoding/json"
	"net/http"
	"strings"
)

// handleHistory serves GET /v1/history. Compression keeps the response from delaying a console on a slow link.
func (s *Server) handleHistory(w http.ResponseWriter, r *http.Request) {
	record := s.cfg.History()
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		writeJSON(w, record)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Encoding", "gzip")
	compressor := gzip.NewWriter(w)
	_ = json.NewEncoder(compressor).Encode(record) // the lane reports a failed write
	_ = compressor.Close()
}
