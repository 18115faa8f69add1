package group

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"baton/zkclient"
)

const (
	memberBytesMax  = 64 << 10 // maximum size of one member's JSON
	clusterBytesMax = 256 << 10
	eidDigits       = 10
	eidDigitsMax    = 19 // the most digits that fit in a uint64
	memberPrefix    = "0"
	clusterName     = "cluster"
)

// FormatVersion is the version of the cluster znode and the member znodes. Nodes with different
// versions never take part in the same election.
const FormatVersion = 4

// MemberData is the state that a member publishes in its znode. The first six fields have the same
// order and meaning as in ActiveMQ. The other fields are specific to Baton.
type MemberData struct {
	ID        string `json:"id"`        // cluster name, the same on all members
	Container string `json:"container"` // ActiveMQ container name; encoded as null if empty
	Address   string `json:"address"`   // replication URL of an active leader; encoded as null if empty
	Position  int64  `json:"position"`  // end of the durable log in bytes; ActiveMQ uses -1 for unknown
	Weight    int    `json:"weight"`    // tie-breaker in elections
	Elected   string `json:"elected"`   // election ID of the member that this member elected; encoded as null if empty

	Node            string `json:"node_id"`                    // node ID, such as "n1"; empty for ActiveMQ members
	Incarnation     string `json:"incarnation"`                // random ID of the data directory
	Epoch           uint64 `json:"epoch"`                      // epoch of the last durable record
	Sealed          uint64 `json:"sealed"`                     // sealed epoch; the member rejects frames from earlier epochs
	Ballot          string `json:"ballot,omitempty"`           // ID of the election for which Position is valid; empty if none
	Suspect         uint64 `json:"suspect"`                    // epoch whose leader is suspected to have failed; 0 if none
	State           string `json:"state"`                      // human-readable state of the node
	Clients         string `json:"clients"`                    // STOMP address as host:port
	Admin           string `json:"admin"`                      // admin API address as host:port
	Repl            string `json:"repl,omitempty"`             // replication address as host:port; members resolve it before an election
	Process         string `json:"process,omitempty"`          // random ID of the process that owns this znode
	UnhealthyReason string `json:"unhealthy_reason,omitempty"` // reason why the node should not lead; empty if healthy
	DiskFault       string `json:"disk_fault,omitempty"`       // an adminapi.DiskFault if UnhealthyReason concerns the disk
	DiskNearlyFull  bool   `json:"disk_nearly_full,omitempty"` // the node lacks the space to replace a leader with a full disk
	Replicas        int    `json:"replicas,omitempty"`         // configured number of replicas
	Machine         string `json:"machine,omitempty"`          // ID of the host that runs the member; empty if unknown
	Format          int    `json:"format,omitempty"`           // newest record format that the node can read
	Loss            Loss   `json:"loss,omitzero"`              // set while the node's log may lack data that the node acknowledged
	Restored        LogEnd `json:"restored,omitzero"`          // log end of a restored backup; set while the node waits to join
	Revocations     string `json:"revocations,omitempty"`      // digest of the revocation list that the node enforces
	Requested       uint64 `json:"requested,omitempty"`        // newest epoch that an operator has ended or is ending; 0 if none is known
	Serial          string `json:"serial,omitempty"`           // serial number of the node's certificate
	CannotServe     string `json:"cannot_serve,omitempty"`     // why the node cannot serve as the leader; empty if it can, or does not lead
	Stable          uint64 `json:"stable,omitempty"`           // newest epoch that the node has led without a stall
	Stall           Stall  `json:"stall,omitzero"`             // set while the node sits out elections

	// ClientPorts says whether the node can open its client ports. It is empty if the node has not checked them.
	ClientPorts PortState `json:"client_ports,omitempty"`

	// Unreachable lists the IDs of the members whose replication port the node cannot reach, in sorted order.
	// Copies of a MemberData share the slice, so it must not be modified.
	Unreachable []string `json:"unreachable,omitempty"`

	// Protocols holds the addresses of the client ports other than Clients, by protocol name. Copies
	// of a MemberData share the map, so it must not be modified.
	Protocols map[string]string `json:"protocols,omitempty"`
}

// Equal reports whether all fields of d and other are equal.
func (d MemberData) Equal(other MemberData) bool { return reflect.DeepEqual(d, other) }

// A PortState is the result of a check of a member's client ports.
type PortState string

// The values of MemberData.ClientPorts.
const (
	PortsFree  PortState = "free"   // the member has opened all of them, or could do so as the leader
	PortsInUse PortState = "in-use" // another process uses one of them
)

// Stall records that a member has lost its leadership while it could not serve.
type Stall struct {
	Epoch uint64 `json:"epoch"` // epoch that the member led
	Count int    `json:"count"` // leaders that had stalled since the last stable one, including this one
}

// Loss holds bounds for where a member's log ended before a storage fault.
type Loss struct {
	Known    LogEnd `json:"known"`    // lower bound of the previous log end
	Possible LogEnd `json:"possible"` // upper bound of the previous log end
}

// MarshalJSON encodes ActiveMQ's fields in ActiveMQ's order, followed by the format version and
// Baton's fields. It writes null for an empty Container, Address or Elected, as ActiveMQ does.
func (d MemberData) MarshalJSON() ([]byte, error) {
	type fields MemberData // has no MarshalJSON method
	// The outer fields take precedence over the embedded fields with the same JSON key.
	return json.Marshal(struct {
		ID        string  `json:"id"`
		Container *string `json:"container"`
		Address   *string `json:"address"`
		Position  int64   `json:"position"`
		Weight    int     `json:"weight"`
		Elected   *string `json:"elected"`
		Version   int     `json:"version"`
		fields
	}{
		ID:        d.ID,
		Container: orNull(d.Container),
		Address:   orNull(d.Address),
		Position:  d.Position,
		Weight:    d.Weight,
		Elected:   orNull(d.Elected),
		Version:   FormatVersion,
		fields:    fields(d),
	})
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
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
	ClusterID string                  `json:"cluster_id"`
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
	// Removed lists the nodes that an operator has removed most recently, oldest first.
	Removed []string `json:"removed,omitempty"`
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
	// Lost lists the nodes that the recovery has removed. Elections do not depend on it.
	Lost []string `json:"lost,omitempty"`
}

func (f Forced) equal(o Forced) bool {
	return f.Epoch == o.Epoch && f.Incarnation == o.Incarnation && f.End == o.End && f.Salvage == o.Salvage && slices.Equal(f.Lost, o.Lost)
}

// Configuration is a set of voters and the configured number of replicas.
type Configuration struct {
	Replicas int                     `json:"replicas"`
	Members  map[string]Registration `json:"members"`
}

// HasMember reports whether a node is a current or an outgoing member.
func (c ClusterData) HasMember(node string) bool {
	_, isMember := c.Members[node]
	if !isMember && c.Outgoing != nil {
		_, isMember = c.Outgoing.Members[node]
	}
	return isMember
}

// Clone returns a deep copy of c.
func (c ClusterData) Clone() ClusterData {
	c.Members = maps.Clone(c.Members)
	c.Target = slices.Clone(c.Target)
	c.Removed = slices.Clone(c.Removed)
	c.Forced.Lost = slices.Clone(c.Forced.Lost)
	if c.Outgoing != nil {
		c.Outgoing = &Configuration{Replicas: c.Outgoing.Replicas, Members: maps.Clone(c.Outgoing.Members)}
	}
	return c
}

// Equal reports whether c and o have the same content.
func (c ClusterData) Equal(o ClusterData) bool {
	return c.ClusterID == o.ClusterID &&
		c.Replicas == o.Replicas &&
		c.Epoch == o.Epoch &&
		c.Phase == o.Phase &&
		c.Leader == o.Leader &&
		c.Prefer == o.Prefer &&
		c.Ballot == o.Ballot &&
		c.Restored == o.Restored &&
		c.Forced.equal(o.Forced) &&
		c.MembershipVersion == o.MembershipVersion &&
		slices.Equal(c.Target, o.Target) &&
		slices.Equal(c.Removed, o.Removed) &&
		maps.Equal(c.Members, o.Members) &&
		c.Outgoing.equal(o.Outgoing)
}

func (c *Configuration) equal(o *Configuration) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.Replicas == o.Replicas && maps.Equal(c.Members, o.Members)
}

// DecodeMember decodes the data of a member znode. Invalid data yields [ErrMalformed], and a Baton
// node with another format version yields [ErrVersion].
func DecodeMember(b []byte) (MemberData, error) {
	var head struct {
		Version     int    `json:"version"`
		Incarnation string `json:"incarnation"`
	}
	var member MemberData
	if err := decodeObject(b, memberBytesMax, &head); err != nil {
		return member, err
	}
	isActiveMQ := head.Version == 0 && head.Incarnation == ""
	if !isActiveMQ && head.Version != FormatVersion {
		return member, fmt.Errorf("%w: the member has format version %d, but this version reads only version %d; "+
			"stop that node, or run the same version of Baton on all nodes",
			ErrVersion, head.Version, FormatVersion)
	}
	err := decodeObject(b, memberBytesMax, &member)
	return member, err
}

// clusterEnvelope is the content of the cluster znode. Version and ClusterID have the same keys in
// every format version. The state is nested, so that no other version can read it by accident.
type clusterEnvelope struct {
	Version   int             `json:"version"`
	ClusterID string          `json:"clusterId"`
	State     json.RawMessage `json:"state"` // ClusterData
}

// encodeCluster returns the data of the cluster znode. It returns [zkclient.ErrTooLarge] if the
// data exceeds 256 KiB.
func encodeCluster(c ClusterData) ([]byte, error) {
	state, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode cluster data: %w", err)
	}
	data, err := json.Marshal(clusterEnvelope{Version: FormatVersion, ClusterID: c.ClusterID, State: state})
	if err != nil {
		return nil, fmt.Errorf("encode cluster data: %w", err)
	}
	if len(data) > clusterBytesMax {
		return nil, fmt.Errorf("encode cluster data: %w: %d bytes", zkclient.ErrTooLarge, len(data))
	}
	return data, nil
}

// DecodeCluster decodes the data of the cluster znode. Invalid data yields [ErrMalformed], and
// another format version yields [ErrVersion].
func DecodeCluster(b []byte) (ClusterData, error) {
	var envelope clusterEnvelope
	var cluster ClusterData
	if err := decodeObject(b, clusterBytesMax, &envelope); err != nil {
		return cluster, err
	}
	isBatonCluster := envelope.ClusterID != "" // every format version has this key
	if isBatonCluster && envelope.Version != FormatVersion {
		return cluster, fmt.Errorf("%w: cluster %s has format version %d, but this version reads only version %d; "+
			"use the version of Baton that created the cluster, or create a new cluster with another --zk-path",
			ErrVersion, envelope.ClusterID, envelope.Version, FormatVersion)
	}
	err := decodeObject(envelope.State, clusterBytesMax, &cluster)
	return cluster, err
}

// decodeObject decodes a JSON object of at most limit bytes. Errors wrap [ErrMalformed].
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
	sequence, err := strconv.ParseUint(eid, 10, 64)
	return eid, sequence, err == nil
}
