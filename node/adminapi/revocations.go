package adminapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"baton/node/auth/revocation"
)

// Revoke is the body of POST /v1/revocations. It needs a name, a serial number or both.
type Revoke struct {
	// Entry selects the certificates. If Kind is empty, the node derives it from Name. The node
	// replaces RevokedAt with its own time, if that is later.
	revocation.Entry
	Cluster string `json:"cluster,omitempty"` // if set, the node rejects the request unless it belongs to this cluster
	DryRun  bool   `json:"dry_run,omitempty"` // validate and complete the entry, but revoke nothing
}

// Revoked is the result of a revocation. The lists contain sorted node IDs.
type Revoked struct {
	revocation.Entry
	Enforced    []string `json:"enforced"`    // nodes that reject the certificates
	Unconfirmed []string `json:"unconfirmed"` // nodes that may be running and have not confirmed the revocation
	Offline     []string `json:"offline"`     // members without a ZooKeeper session; they apply the revocation when they connect
	InUse       []string `json:"in_use"`      // running nodes whose own certificate is revoked
}

// Revoke revokes certificates in the whole cluster. Any node accepts the request. The node waits a
// few seconds for the other nodes, so the caller must check [Revoked.Unconfirmed].
func (c *Client) Revoke(ctx context.Context, r Revoke) (result Revoked, err error) {
	resp, err := c.sendJSON(ctx, http.MethodPost, "/v1/revocations", c.withForce(url.Values{}), r)
	if err != nil {
		return result, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize)).Decode(&result); err != nil {
		return result, fmt.Errorf("invalid response from node at %s: %w", c.Address, err)
	}
	return result, nil
}

// Revocations returns the node's revocation list.
func (c *Client) Revocations(ctx context.Context) (list []revocation.Entry, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/revocations", nil, &list)
	return list, err
}
