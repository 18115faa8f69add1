package group

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	memberBytesMax  = 64 << 10 // maximum size of one member's JSON
	clusterBytesMax = 256 << 10
	eidDigits       = 10
	eidDigitsMax    = 19 // the most digits that fit in a uint64
	memberPrefix    = "0"
	clusterName     = "cluster"
)

// MemberData is the state that a member publishes in its znode. The first six fields have the same
// order and meaning as in ActiveMQ. The other fields are specific to Baton.
type MemberData struct {
	ID        string // cluster name, the same on all members
	Container string // ActiveMQ container name; encoded as null if empty
	Address   string // replication URL of an active leader; encoded as null if empty
	Position  int64  // end of the durable log in bytes; ActiveMQ uses -1 for unknown
	Weight    int    // tie-breaker in elections
	Elected   string // election ID of the member that this member elected; encoded as null if empty

	Node        string // node ID, such as "n1"; empty for ActiveMQ members
	Incarnation string // random ID of the data directory
	Epoch       uint64 // epoch of the last durable record
	Sealed      uint64 // sealed epoch; the member rejects frames from earlier epochs
	Ballot      string // election that Position was published for; empty if none
	Suspect     uint64 // epoch whose leader is suspected to have failed; 0 if none
	State       string // human-readable state of the node
	Clients     string // client address as host:port
	Admin       string // admin API address as host:port
	Process     string // random ID of the process that owns this znode
	Trouble     string // human-readable reason why the node should not lead; empty if healthy
	Replicas    int    // configured number of replicas; 0 if unknown
	Machine     string // ID of the host on which the member's loopback addresses are valid; empty if unknown
	Format      int    // newest record format that the node can read; 0 if unknown
	Loss        Loss   // set while the node's log may lack data that the node acknowledged
	Restored    LogEnd // end of the node's log, while the node waits to join with a restored backup
}

// Loss holds bounds for where a member's log ended before a storage fault.
type Loss struct {
	Known    LogEnd `json:"known"`    // lower bound of the previous log end
	Possible LogEnd `json:"possible"` // upper bound of the previous log end
}

// memberJSON is the JSON form of MemberData. Unset ActiveMQ strings are null, as ActiveMQ writes
// them.
type memberJSON struct {
	ID          string  `json:"id"`
	Container   *string `json:"container"`
	Address     *string `json:"address"`
	Position    int64   `json:"position"`
	Weight      int     `json:"weight"`
	Elected     *string `json:"elected"`
	Node        string  `json:"node"`
	Incarnation string  `json:"incarnation"`
	Epoch       uint64  `json:"epoch"`
	Sealed      uint64  `json:"sealed"`
	Ballot      string  `json:"ballot,omitempty"`
	Suspect     uint64  `json:"suspect"`
	State       string  `json:"state"`
	Clients     string  `json:"clients"`
	Admin       string  `json:"admin"`
	Process     string  `json:"process,omitempty"`
	Trouble     string  `json:"trouble,omitempty"`
	Replicas    int     `json:"replicas,omitempty"`
	Machine     string  `json:"machine,omitempty"`
	Format      int     `json:"format,omitempty"`
	Loss        Loss    `json:"loss,omitzero"`
	Restored    LogEnd  `json:"restored,omitzero"`
}

// MarshalJSON encodes ActiveMQ's fields in ActiveMQ's order, followed by Baton's fields.
func (d MemberData) MarshalJSON() ([]byte, error) {
	return json.Marshal(memberJSON{
		ID: d.ID, Container: orNull(d.Container), Address: orNull(d.Address), Position: d.Position,
		Weight: d.Weight, Elected: orNull(d.Elected), Node: d.Node, Incarnation: d.Incarnation,
		Epoch: d.Epoch, Sealed: d.Sealed, Ballot: d.Ballot, Suspect: d.Suspect, State: d.State, Clients: d.Clients, Admin: d.Admin,
		Process: d.Process, Trouble: d.Trouble, Replicas: d.Replicas, Machine: d.Machine, Format: d.Format, Loss: d.Loss, Restored: d.Restored,
	})
}

// UnmarshalJSON decodes the data of a Baton or ActiveMQ member. It ignores unknown fields.
func (d *MemberData) UnmarshalJSON(b []byte) error {
	var j memberJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*d = MemberData{
		ID: j.ID, Container: orEmpty(j.Container), Address: orEmpty(j.Address), Position: j.Position,
		Weight: j.Weight, Elected: orEmpty(j.Elected), Node: j.Node, Incarnation: j.Incarnation,
		Epoch: j.Epoch, Sealed: j.Sealed, Ballot: j.Ballot, Suspect: j.Suspect, State: j.State, Clients: j.Clients, Admin: j.Admin,
		Process: j.Process, Trouble: j.Trouble, Replicas: j.Replicas, Machine: j.Machine, Format: j.Format, Loss: j.Loss, Restored: j.Restored,
	}
	return nil
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// Election phases, stored in [ClusterData].Phase.
const (
	PhaseSealing = "sealing" // members seal the epoch and publish their log ends
	PhaseElected = "elected" // the epoch has a leader
)

// Registration identifies the data directory with which a member is registered.
type Registration struct {
	Incarnation string `json:"incarnation"`
}

// ClusterData is the persistent state of a cluster: its membership, its epoch and its leader.
type ClusterData struct {
	ClusterID string                  `json:"clusterId"`
	Replicas  int                     `json:"replicas"`
	Members   map[string]Registration `json:"members"` // keyed by node ID
	Epoch     uint64                  `json:"epoch"`
	Phase     string                  `json:"phase"`            // PhaseSealing, PhaseElected, or "" before the first election
	Leader    string                  `json:"leader"`           // node ID of the leader; empty while sealing
	Prefer    string                  `json:"prefer,omitempty"` // node ID that wins a tie during a leadership transfer
	Ballot    string                  `json:"ballot,omitempty"` // random ID chosen by the member that started Epoch
	// Outgoing is the previous membership during joint consensus, and nil otherwise. While it is
	// set, an election needs a quorum of both memberships.
	Outgoing *Configuration `json:"old,omitempty"`
	// MembershipVersion increases with each membership change that an operator requests.
	MembershipVersion uint64 `json:"changed,omitempty"`
	// Target lists the requested members. The change starts when the new members have caught up.
	Target []string `json:"wanted,omitempty"`
	// Restored is true if a member recreated this znode after ZooKeeper lost it.
	Restored bool `json:"restored,omitempty"`
	// Forced is the most recent forced recovery.
	Forced Forced `json:"forced,omitzero"`
}

// Forced is an operator's decision to continue from one member's log.
type Forced struct {
	Epoch       uint64 `json:"epoch"`             // first epoch after the forced recovery
	Incarnation string `json:"incarnation"`       // incarnation of the chosen data directory
	End         LogEnd `json:"end"`               // end of the chosen log
	Salvage     bool   `json:"salvage,omitempty"` // the chosen log is corrupt or quarantined
}

// Configuration is a set of voters and the configured number of replicas.
type Configuration struct {
	Replicas int                     `json:"replicas"`
	Members  map[string]Registration `json:"members"`
}

// Clone returns a deep copy of c.
func (c ClusterData) Clone() ClusterData {
	c.Members, c.Target = maps.Clone(c.Members), slices.Clone(c.Target)
	if c.Outgoing != nil {
		c.Outgoing = &Configuration{Replicas: c.Outgoing.Replicas, Members: maps.Clone(c.Outgoing.Members)}
	}
	return c
}

// Equal reports whether c and o have the same content.
func (c ClusterData) Equal(o ClusterData) bool {
	return c.ClusterID == o.ClusterID && c.Replicas == o.Replicas && c.Epoch == o.Epoch &&
		c.Phase == o.Phase && c.Leader == o.Leader && c.Prefer == o.Prefer && c.Ballot == o.Ballot && c.Restored == o.Restored &&
		c.Forced == o.Forced && c.MembershipVersion == o.MembershipVersion && slices.Equal(c.Target, o.Target) && maps.Equal(c.Members, o.Members) && c.Outgoing.equal(o.Outgoing)
}

func (c *Configuration) equal(o *Configuration) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.Replicas == o.Replicas && maps.Equal(c.Members, o.Members)
}

// DecodeMember decodes the data of a member znode. Invalid data yields [ErrMalformed].
func DecodeMember(b []byte) (MemberData, error) {
	var d MemberData
	return d, decodeObject(b, memberBytesMax, &d)
}

// DecodeCluster decodes the data of the cluster znode. Invalid data yields [ErrMalformed].
func DecodeCluster(b []byte) (ClusterData, error) {
	var d ClusterData
	return d, decodeObject(b, clusterBytesMax, &d)
}

func decodeObject(b []byte, limit int, into any) error {
	if len(b) > limit {
		return fmt.Errorf("%w: size of %d bytes exceeds the limit of %d", ErrMalformed, len(b), limit)
	}
	// Reject JSON null, which Unmarshal would accept without setting any field.
	if !bytes.HasPrefix(bytes.TrimSpace(b), []byte("{")) {
		return fmt.Errorf("%w: not a JSON object", ErrMalformed)
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil
}

// ParseName returns the election ID (eid) and the sequence number in the name of a member znode. ok
// is false for any other name.
func ParseName(name string) (eid string, sequence uint64, ok bool) {
	eid, ok = strings.CutPrefix(name, memberPrefix)
	if !ok || len(eid) < eidDigits || len(eid) > eidDigitsMax {
		return "", 0, false
	}
	for _, r := range eid {
		if r < '0' || r > '9' {
			return "", 0, false
		}
	}
	sequence, err := strconv.ParseUint(eid, 10, 64)
	return eid, sequence, err == nil
}
