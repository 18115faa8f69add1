package adminapi

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"baton/node/pkg/escape"
)

// A BlockScope identifies the clients that one block refuses. Two connections are blocked together if their scopes
// are equal. An empty field matches only a client without that value.
type BlockScope struct {
	ClientID, Login string
	Name, Host      string // empty if ClientID is set; the scope then includes every name and host
}

// NewBlockScope returns the scope of a block on a client. The host is an IP address.
func NewBlockScope(clientID, login, name, host string) BlockScope {
	if clientID != "" {
		return BlockScope{ClientID: clientID, Login: login}
	}
	return BlockScope{Login: login, Name: name, Host: host}
}

// BlockScope returns the scope of a block on the connection's client.
func (c Connection) BlockScope() BlockScope {
	return NewBlockScope(c.ClientID, c.Login, c.Name, c.Host())
}

// String names the clients in a phrase of bounded length, without control characters.
func (s BlockScope) String() string {
	if s.ClientID != "" {
		return describeField("client ID", s.ClientID) + " with " + describeField("login", s.Login) + ", from any host"
	}
	return "all clients from host " + escape.Text(s.Host) + " with " + describeField("login", s.Login) + ", " +
		describeField("name", s.Name) + " and no client ID"
}

// describeField returns a phrase such as `login "app"` or "no login".
func describeField(field, value string) string {
	const maxLength = 64
	if value == "" {
		return "no " + field
	}
	if characters := []rune(value); len(characters) > maxLength {
		value = string(characters[:maxLength]) + "..."
	}
	return field + ` "` + escape.Text(value) + `"`
}

// A Block makes the leader refuse the logins of a [BlockScope]. Only the leader stores it, so a failover ends it.
type Block struct {
	// These fields describe the first connection that was closed with this block.
	ID       uint64 `json:"id"` // also identifies the block
	Remote   string `json:"remote"`
	ClientID string `json:"client_id,omitempty"`
	Login    string `json:"login,omitempty"`
	Name     string `json:"name,omitempty"`

	Since       time.Time `json:"since"`
	RemainingMS int64     `json:"remaining_ms"` // time until the block ends
	Refused     uint64    `json:"refused"`      // number of refused logins
}

// Connection returns the ID, the address and the names of the connection that was closed.
func (b Block) Connection() Connection {
	return Connection{ID: b.ID, Remote: b.Remote, ClientID: b.ClientID, Login: b.Login, Name: b.Name}
}

// Scope returns the clients that the block refuses.
func (b Block) Scope() BlockScope { return b.Connection().BlockScope() }

// Remaining returns the time until the block ends, rounded up to a second.
func (b Block) Remaining() time.Duration {
	return time.Duration((b.RemainingMS+999)/1000) * time.Second
}

// Blocks returns the leader's active blocks, oldest first.
func (c *Client) Blocks(ctx context.Context) (list []Block, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/blocks", nil, &list)
	return list, err
}

// Unblock lifts a block. The error has [CodeNotFound] if the block has ended.
func (c *Client) Unblock(ctx context.Context, id uint64) error {
	return c.callJSON(ctx, http.MethodDelete, "/v1/blocks/"+strconv.FormatUint(id, 10), nil, nil)
}
