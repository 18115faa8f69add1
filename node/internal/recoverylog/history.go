package recoverylog

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/store/record"
)

const (
	// SilenceLimit is how long the address of a removed node is checked after its removal or its last response.
	SilenceLimit = 30 * 24 * time.Hour

	recoveriesMax = 16
	addressesMax  = 32
)

// history is the content of the znode. It only grows, up to its limits, so two copies merge without conflicts.
type history struct {
	ClusterID  string                    `json:"cluster_id"`
	Recoveries []adminapi.ForcedRecovery `json:"recoveries,omitempty"` // oldest first
	Removed    []removedNode             `json:"removed,omitempty"`
}

// removedNode is one address of a node that a forced recovery has removed.
type removedNode struct {
	adminapi.Peer
	Until time.Time `json:"until"` // end of the checks
}

// localCopy is the content of the file.
type localCopy struct {
	history
	Peers []adminapi.Peer `json:"peers,omitempty"` // last addresses of the other members
}

// merge returns the union of two histories, with the cluster ID of h. It modifies neither. A complete record replaces
// a derived one, and an address keeps its latest time. Beyond the limits, the oldest entries are dropped.
func (h history) merge(other history) history {
	recoveries := adminapi.MergeRecoveries(h.Recoveries, other.Recoveries)
	h.Recoveries = recoveries[max(len(recoveries)-recoveriesMax, 0):]

	removed := slices.Concat(h.Removed, other.Removed)
	slices.SortFunc(removed, func(a, b removedNode) int {
		return cmp.Or(b.Until.Compare(a.Until), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Admin, b.Admin))
	})
	h.Removed = nil
	for _, n := range removed {
		isListed := slices.ContainsFunc(h.Removed, func(listed removedNode) bool { return listed.Peer == n.Peer })
		if !isListed && len(h.Removed) < addressesMax {
			h.Removed = append(h.Removed, n)
		}
	}
	return h
}

// historyOf returns the history of one recovery. It takes the addresses of the removed nodes from peers.
func historyOf(r adminapi.ForcedRecovery, peers []adminapi.Peer, now time.Time) history {
	h := history{Recoveries: []adminapi.ForcedRecovery{r}}
	for _, p := range peers {
		if slices.Contains(r.Lost, p.Node) && p.Admin != "" {
			h.Removed = append(h.Removed, removedNode{Peer: p, Until: checkedUntil(now)})
		}
	}
	return h
}

func checkedUntil(now time.Time) time.Time { return now.Add(SilenceLimit).UTC().Truncate(time.Second) }

// encode returns a history or a localCopy as JSON, followed by a checksum.
func encode(content any) ([]byte, error) {
	data, err := json.Marshal(content)
	if err != nil {
		return nil, err
	}
	return record.AppendChecksum(data), nil
}

// decode parses the result of encode. It corrects one flipped bit in data.
func decode(data []byte) (c localCopy, err error) {
	_, intact := record.CorrectChecksummed(data)
	if !intact {
		return c, errors.New("invalid checksum")
	}
	if err := json.Unmarshal(data[:len(data)-record.ChecksumSize], &c); err != nil {
		return localCopy{}, err
	}
	return c, nil
}
