package admin

import (
	"bufio"
	"encoding/json"
	"net/http"

	"baton/node/adminapi"
)

// handleExport streams the messages that the request body selects as JSON lines. The last line has the result, and any
// error that follows the first message.
func (s *Server) handleExport(w http.ResponseWriter, r *http.Request, queue string) {
	selection, ok := decodeSelection(w, r)
	if !ok {
		return
	}
	c := connOf(r)
	c.isDownload.Store(true)
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := bufio.NewWriterSize(w, writeChunk)
	started := false
	p, err := s.cfg.Operator.Export(r.Context(), queue, selection, func(entry adminapi.ExportEntry) error {
		// The line of a large message can exceed BufferMemory, but must still be exported.
		defer c.releaseMemory()
		if err := c.reserve(min(len(entry.Message), BufferMemory/2)); err != nil {
			return &StatusError{http.StatusServiceUnavailable, adminapi.CodeBusy, err}
		}
		started = true
		return writeExportEntry(out, entry)
	})
	if err != nil && !started {
		writeStatusError(w, err)
		return
	}
	auditCount(w, p.Done)
	if err != nil {
		auditFailure(w, err.Error())
		p.Error = toAPIError(err)
	}
	auditFinish(w)
	// These writes fail only if the client has disconnected.
	_ = writeExportEntry(out, adminapi.ExportEntry{Result: &p})
	_ = out.Flush()
}

// writeExportEntry writes an entry as one line. Unlike package json, it does not copy a message.
func writeExportEntry(out *bufio.Writer, entry adminapi.ExportEntry) error {
	if entry.Message == nil {
		return json.NewEncoder(out).Encode(entry)
	}
	out.WriteString(`{"message":`)
	out.Write(entry.Message)
	_, err := out.WriteString("}\n") // the writer keeps an earlier error
	return err
}
