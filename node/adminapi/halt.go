package adminapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"baton/node/broker/destination"
)

// Halt describes a committed batch that a node cannot apply. The node stops applying at that batch.
// It still replicates and votes, but serves no clients.
type Halt struct {
	Position uint64       `json:"position"` // log position of the batch
	Epoch    uint64       `json:"epoch"`
	Checksum uint32       `json:"checksum"`
	Bytes    int          `json:"bytes"`
	Records  int          `json:"records"`
	At       time.Time    `json:"at,omitzero"`        // when the leader wrote the batch
	Newer    bool         `json:"newer,omitempty"`    // the batch requires a newer version of Baton
	Error    string       `json:"error"`              // why the batch cannot be applied
	Contents []HaltRecord `json:"contents,omitempty"` // first records of the batch
	Command  string       `json:"command"`            // command line that inspects and skips the batch
}

// HaltRecord describes one record of a batch that cannot be applied. Fields that cannot be decoded
// are empty.
type HaltRecord struct {
	Type    string `json:"type"`
	Queue   string `json:"queue,omitempty"`
	ID      string `json:"id,omitempty"` // message ID
	Size    int    `json:"size"`         // record size in bytes
	Details string `json:"details,omitempty"`
	Error   string `json:"error,omitempty"`
}

func (r HaltRecord) String() string {
	out := r.Type
	if r.ID != "" {
		out += " of message " + r.ID
	}
	if r.Queue != "" {
		out += " in queue " + destination.QuoteQueue(r.Queue)
	}
	return out
}

// String describes the halt for operators. The caller prefixes the node ID.
func (h *Halt) String() string {
	contents := fmt.Sprintf("records: %d", h.Records)
	for _, r := range h.Contents {
		causedHalt := r.Error != "" || h.Records == 1
		if causedHalt {
			contents += ", including the " + r.String()
			break
		}
	}
	if h.Newer {
		return fmt.Sprintf(
			"must be upgraded: a newer version wrote the batch at position %d of epoch %d (%s); "+
				"the node still replicates, but cannot serve clients; do not skip the batch, because it may hold confirmed messages",
			h.Position, h.Epoch, contents)
	}
	return fmt.Sprintf(
		"cannot apply the batch at position %d of epoch %d (%s): %s; "+
			"the node cannot serve clients until the batch is skipped; inspect and skip it with: %s",
		h.Position, h.Epoch, contents, h.Error, h.Command)
}

// Skip returns the request that skips this batch.
func (h *Halt) Skip() Skip { return Skip{h.Position, h.Epoch, h.Checksum} }

// Skip identifies a batch that all nodes are to ignore.
type Skip struct {
	Position uint64 `json:"position"`
	Epoch    uint64 `json:"epoch"`
	Checksum uint32 `json:"checksum"`
}

// Skip asks the leader to make all nodes ignore a batch. It returns after the leader has skipped
// the batch. The leader then serves clients, unless it cannot apply a later batch.
func (c *Client) Skip(ctx context.Context, s Skip) error {
	resp, err := c.sendJSON(ctx, http.MethodPost, "/v1/skip", nil, s)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
