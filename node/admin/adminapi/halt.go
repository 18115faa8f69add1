package adminapi

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Halt is a committed batch that a node cannot apply. The node stays in front of
// it, a member like any other, and serves no clients.
type Halt struct {
	Position uint64       `json:"position"` // of the batch in the log
	Epoch    uint64       `json:"epoch"`
	Checksum uint32       `json:"checksum"`
	Bytes    int          `json:"bytes"`
	Records  int          `json:"records"`
	At       time.Time    `json:"at"`                 // when its leader wrote it
	Newer    bool         `json:"newer,omitempty"`    // a newer version wrote it: the node has to be upgraded
	Error    string       `json:"error"`              // why it cannot be applied
	Contents []HaltRecord `json:"contents,omitempty"` // the first of its records
	Command  string       `json:"command"`            // shows the batch, and drops it
}

// HaltRecord is a record of such a batch, as far as it can be read.
type HaltRecord struct {
	Type   string `json:"type"`
	Queue  string `json:"queue,omitempty"`
	ID     string `json:"id,omitempty"` // of the message
	Bytes  int    `json:"bytes"`
	Detail string `json:"detail,omitempty"`
	Error  string `json:"error,omitempty"`
}

func (r HaltRecord) String() string {
	out := r.Type
	if r.ID != "" {
		out += " of message " + r.ID
	}
	if r.Queue != "" {
		out += fmt.Sprintf(" in queue %q", r.Queue)
	}
	return out
}

// String is one sentence for people, which follows the name of the node.
func (h *Halt) String() string {
	what := fmt.Sprintf("%d records", h.Records)
	for _, r := range h.Contents {
		if r.Error != "" || h.Records == 1 {
			what += ", one the " + r.String()
			break
		}
	}
	if h.Newer {
		return fmt.Sprintf("has to be upgraded: it keeps the log and passes it on, and serves nobody, for a newer version wrote the batch at position %d of epoch %d (%s); if there is none any more, see what the batch holds, and drop it, with: %s",
			h.Position, h.Epoch, what, h.Command)
	}
	return fmt.Sprintf("cannot apply the batch at position %d of epoch %d (%s), and serves nobody until it is dropped: %s; see what it holds, and drop it, with: %s",
		h.Position, h.Epoch, what, h.Error, h.Command)
}

// Skip names the batch.
func (h *Halt) Skip() Skip { return Skip{h.Position, h.Epoch, h.Checksum} }

// Skip asks the leader to pass over a batch that it cannot apply.
type Skip struct {
	Position uint64 `json:"position"`
	Epoch    uint64 `json:"epoch"`
	Checksum uint32 `json:"checksum"`
}

// Skip asks the leader to have a quorum decide that a batch does nothing. It
// returns when the leader is past it; then it serves, or stands in front of
// another one.
func (c *Client) Skip(ctx context.Context, s Skip) error {
	resp, err := c.send(ctx, http.MethodPost, "/v1/skip", nil, s)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
