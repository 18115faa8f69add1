package adminapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"baton/zkclient/group"
)

// ElectionState is one node's copy of the cluster's znodes. Every node serves it, also without a leader.
// It contains no credentials.
type ElectionState struct {
	Node string `json:"node"` // ID of the responding node
	// Connected is true if the copy is complete and kept up to date. Otherwise the other fields hold
	// the last known state.
	Connected bool               `json:"connected"`
	ZooKeeper ZooKeeper          `json:"zookeeper"`
	Cluster   *group.ClusterData `json:"cluster"` // nil if the cluster znode does not exist
	Version   int32              `json:"version"` // version of the cluster znode; -1 if it does not exist
	Members   []group.Member     `json:"members"` // member znodes in join order
	// Incompatible counts the member znodes that have another format version.
	Incompatible int `json:"incompatible,omitempty"`
}

// Snapshot returns the state in the form that a ZooKeeper observer provides.
func (e ElectionState) Snapshot() group.Snapshot {
	return group.Snapshot{
		Connected:      e.Connected,
		Cluster:        e.Cluster,
		ClusterVersion: e.Version,
		Members:        e.Members,
		Incompatible:   e.Incompatible,
	}
}

// Election returns the node's copy of the election state.
func (c *Client) Election(ctx context.Context) (e ElectionState, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/election", nil, &e)
	return e, err
}

// OtherZnodes returns the cluster's znodes that are not in the election state. The node reads them from ZooKeeper.
func (c *Client) OtherZnodes(ctx context.Context) (list []group.Znode, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/election/other-znodes", nil, &list)
	return list, err
}

// RecoveryRequest is the input of a forced recovery. The caller collects the statuses, because nodes
// do not always have credentials for each other's admin API.
type RecoveryRequest struct {
	// Nodes holds the status of every node that is registered in ZooKeeper.
	Nodes []RecoveryNode `json:"nodes"`
	// Lost lists the IDs of the members that are permanently lost. The recovery removes them, and then needs
	// no quorum of running members.
	Lost []string `json:"lost,omitempty"`
	// Source and Version repeat the values of the confirmed preview. A preview ignores them.
	Source  string `json:"source"`
	Version int32  `json:"version"`
}

// RecoveryNode is the part of a [Status] that a forced recovery uses. It has the same JSON keys.
type RecoveryNode struct {
	Node        string   `json:"node"`
	ClusterID   string   `json:"cluster_id"`
	Incarnation string   `json:"incarnation"`
	Version     string   `json:"version"`
	Role        string   `json:"role"`
	Epoch       uint64   `json:"epoch"`
	Storage     *Storage `json:"storage"`
	// AbsentPeers can add to the addresses at which the recovered cluster checks for the lost nodes.
	AbsentPeers []Peer `json:"absent_peers,omitempty"`
}

// Recovery describes a forced recovery and its data loss.
type Recovery struct {
	Logs    []RecoveryLog `json:"logs"`
	Source  string        `json:"source"` // ID of the node whose log the cluster recovers from
	End     LogEnd        `json:"end"`    // end of the source node's log
	Loss    string        `json:"loss"`
	Version int32         `json:"version"`          // version of the cluster znode that the recovery replaces
	Leader  string        `json:"leader,omitempty"` // leader after the recovery; set only by the command
	Epoch   uint64        `json:"epoch,omitempty"`  // epoch after the recovery; 0 in a preview
	// LossSince is as in [ForcedRecovery]. For a current log, only the source node knows it.
	LossSince time.Time `json:"loss_since,omitzero"`
	// Lost and Members are the sorted IDs of the removed and the remaining members. They are set only if the
	// request names lost nodes.
	Lost    []string `json:"lost,omitempty"`
	Members []string `json:"members,omitempty"`
}

// RecoveryLog describes one log of a member. The fields are text for an operator.
type RecoveryLog struct {
	Node         string `json:"node"`
	Log          string `json:"log"`
	State        string `json:"state"`
	IntactUpTo   string `json:"intact_up_to"`
	LastKnownEnd string `json:"last_known_end"`
}

// PreviewRecovery describes a forced recovery without changing the cluster.
func (c *Client) PreviewRecovery(ctx context.Context, r RecoveryRequest) (Recovery, error) {
	return c.postRecovery(ctx, "/v1/recovery/preview", r)
}

// Recover starts a forced recovery. It returns before a leader is elected.
func (c *Client) Recover(ctx context.Context, r RecoveryRequest) (Recovery, error) {
	return c.postRecovery(ctx, "/v1/recovery", r)
}

// postRecovery posts a recovery request to the path, and decodes the response.
func (c *Client) postRecovery(ctx context.Context, path string, r RecoveryRequest) (result Recovery, err error) {
	body, err := json.Marshal(r)
	if err != nil {
		return result, err
	}
	resp, err := c.doRequest(ctx, http.MethodPost, path, nil, bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize)).Decode(&result); err != nil {
		return result, fmt.Errorf("invalid response from node at %s: %w", c.Address, err)
	}
	return result, nil
}
