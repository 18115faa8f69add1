package adminapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"baton/node/listener"
	"baton/node/pkg/escape"
)

// Values of Status.Role.
const (
	RoleStarting = "starting" // the node has opened its store and is joining the election group; see also Startup
	RoleElecting = "electing" // the node has no leader to follow
	RoleFollower = "follower"
	RoleLearner  = "learner" // the node replicates, but does not count toward a quorum
	RoleLeader   = "leader"
	RoleRefused  = "refused" // the node may not join the cluster; see Status.Reason
	RoleFailed   = "failed"  // the node's store has failed; see Status.Reason
	RoleStopping = "stopping"
)

// Values of Status.State and Follower.State.
const (
	StateServing    = "serving"     // the leader accepts clients
	StatePromoting  = "promoting"   // the leader's first record is not committed and applied yet
	StateHalted     = "halted"      // the leader cannot apply its log; see Status.Halt
	StateNoQuorum   = "no quorum"   // the leader has too few followers
	StateStalled    = "stalled"     // the leader confirms no send, or has resigned for that reason and is still stuck
	StateProbing    = "probing"     // the follower is finding the end of the common log prefix
	StateCatchingUp = "catching up" // the follower is receiving older records
	StateInSync     = "in sync"     // the follower is within the lag limit
	StateLagging    = "lagging"     // the follower was in sync, but now exceeds the lag limit
	StateDataLost   = "data lost"   // the follower has the fault DiskDataLost
	StateUnwritable = "unwritable"  // the follower has the fault DiskUnwritable
	StateSealed     = "sealed"      // the node has sealed a new epoch and waits for the election result
	StateWaiting    = "waiting"     // the node waits for ZooKeeper, members or the leader's address
)

// Status is one node's view of itself and of the cluster. A value that the node may not know is tagged
// omitempty or omitzero, and its readers must handle its absence. All other fields are required; see [ParseStatus].
type Status struct {
	APIVersion currentVersion `json:"api_version"`

	Node        string    `json:"node"`
	ClusterID   string    `json:"cluster_id"`
	Incarnation string    `json:"incarnation"`
	Version     string    `json:"version"`
	PID         int       `json:"pid"`
	StartedAt   time.Time `json:"started_at"`
	Now         time.Time `json:"now"` // the node's clock at the time of the response
	// CallerRole is the role of the client that has requested this status: view, operate or admin.
	CallerRole string `json:"caller_role,omitempty"`

	Role   string `json:"role"`
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"` // description of the node's problem; empty if the node is healthy
	Leader string `json:"leader,omitempty"` // leader's node ID; empty if unknown
	Epoch  uint64 `json:"epoch"`            // epoch that the node leads or follows
	Sealed uint64 `json:"sealed"`           // highest epoch sealed on disk
	// DiskFault is set while the node's disk has a fault.
	DiskFault DiskFault `json:"disk_fault,omitempty"`
	// DiskShortage is set while the node's disk has no space for producers.
	DiskShortage DiskShortage `json:"disk_shortage,omitzero"`
	// Epochs lists the newest [EpochsMax] epochs of the node's log, oldest first.
	Epochs []EpochStart `json:"epochs,omitempty"`
	// Stopping is true during a graceful shutdown.
	Stopping bool `json:"stopping,omitempty"`
	// Ready is the result of GET /readyz, and NotReadyReason explains a false value.
	Ready          bool   `json:"ready"`
	NotReadyReason string `json:"not_ready_reason,omitempty"`

	Addresses Addresses  `json:"addresses"`
	Positions Positions  `json:"positions"`
	Chain     Chain      `json:"chain"`
	Sync      string     `json:"sync"`
	Settings  string     `json:"settings"` // settings that should match on all nodes; see DiffSettings
	Quorum    Quorum     `json:"quorum"`
	Followers []Follower `json:"followers,omitempty"` // only the leader reports followers
	Link      *Link      `json:"link,omitempty"`      // replication link; nil unless the node is a follower
	Peers     []Peer     `json:"peers,omitempty"`     // other nodes that this node last saw in ZooKeeper
	Halt      *Halt      `json:"halt,omitempty"`      // nil unless the node cannot apply its log
	Storage   Storage    `json:"storage"`             // the logs in the data directory
	Users     *Users     `json:"users,omitempty"`     // nil if authentication is disabled
	ZooKeeper ZooKeeper  `json:"zookeeper"`
	Clients   Clients    `json:"clients"`
	Sends     Sends      `json:"sends"`
	Counters  Counters   `json:"counters"`
	Process   Process    `json:"process"`
	Usage     Usage      `json:"usage"`
	Security  Security   `json:"security"`
	// AbsentPeers lists the members without a ZooKeeper session, with the address at which this node last saw them.
	AbsentPeers []Peer `json:"absent_peers,omitempty"`
	// SecondCluster is nil unless nodes that a forced recovery has removed serve clients.
	SecondCluster *SecondCluster `json:"second_cluster,omitempty"`
	// ClosedPort explains why the leader does not serve a protocol at its default port, which it keeps retrying.
	// On any other node, it describes the client ports that another process uses. It is normally empty.
	ClosedPort string `json:"closed_port,omitempty"`
	// ConfigFile is nil if the node has no configuration file that it can reload.
	ConfigFile *ConfigFile `json:"config_file,omitempty"`
	// UnhealthyReason is the reason why the node should not lead, as published in ZooKeeper. It is normally empty.
	UnhealthyReason string `json:"unhealthy_reason,omitempty"`
	// BrokenPaths lists the paths from and to this node that a leader change could need, but that do not work.
	BrokenPaths []BrokenPath `json:"broken_paths,omitempty"`
	// SizeMismatch is nil unless the node is a member whose --replicas exceeds the cluster size.
	SizeMismatch *SizeMismatch `json:"size_mismatch,omitempty"`
	// HeartbeatMS is the configured time between two heartbeats on a replication link.
	HeartbeatMS int64 `json:"heartbeat_ms"`
	// ApplyLagMS is how long the node has been applying its current committed records; 0 if it is idle.
	ApplyLagMS int64 `json:"apply_lag_ms"`
	// ShortDedupWindow is nil unless the node leads and has recently expired deduplication IDs too soon.
	ShortDedupWindow *ShortDedupWindow `json:"short_dedup_window,omitempty"`
	// History holds the symptoms and elections that the node has observed over time.
	History History `json:"history"`
}

// BrokenPath reports that one running node cannot connect to the replication address of another. It
// could therefore not follow that node.
type BrokenPath struct {
	From    string `json:"from"` // ID of the node that connects
	To      string `json:"to"`
	Address string `json:"address"`         // replication address of To
	Error   string `json:"error,omitempty"` // why the last attempt failed; only the node From knows it
	// Recent is true in the first seconds after one of the nodes has connected to the leader. The path
	// has not worked yet, but it may only be untested.
	Recent bool `json:"recent,omitempty"`
}

// String describes the path without the error, as in "n2 cannot reach n3 at mq3:61619".
func (p BrokenPath) String() string { return p.From + " cannot reach " + p.To + " at " + p.Address }

// SizeMismatch reports that a member was started with a higher --replicas than the cluster has.
// The flag does not add members.
type SizeMismatch struct {
	// Advice states the mismatch and names the command that adds members.
	Advice string `json:"advice"`
	// Degraded is true if the mismatch degrades the cluster's health. It is false after a
	// membership change, because --replicas may then be outdated.
	Degraded bool `json:"degraded"`
}

// ShortDedupWindow reports that traffic has made the deduplication window too short for a failover.
type ShortDedupWindow struct {
	KeptMS     int64  `json:"kept_ms"`     // time for which the most recently expired ID was kept
	RequiredMS int64  `json:"required_ms"` // time that a failover and the resend can take
	Limit      string `json:"limit"`       // setting that expired the ID: dedup-count or dedup-bytes
}

// Security describes a node's TLS configuration.
type Security struct {
	TLS bool `json:"tls"`
	// Plain lists the ports that are configured to accept plaintext: stomp, openwire, repl or
	// admin.
	Plain []string `json:"plain,omitempty"`
	// File, Subject and Position identify the certificate that expires first in the chain that the
	// node uses. Position is leaf, intermediate or root.
	File     string    `json:"file,omitempty"`
	Subject  string    `json:"subject,omitempty"`
	Position string    `json:"position,omitempty"`
	Expires  time.Time `json:"expires,omitzero"`
	Problem  string    `json:"problem,omitempty"` // why the certificates must be replaced; empty if they are valid
	Revoked  bool      `json:"revoked,omitempty"` // the node's own certificate is revoked
	Cluster  string    `json:"cluster,omitempty"` // name of the cluster in the node's certificate
	// Issuer is the CA that has signed the node's certificate, and Trusted lists the CAs in its ca.crt.
	// Each is the hexadecimal SHA-256 hash of a public key.
	Issuer  string   `json:"issuer,omitempty"`
	Trusted []string `json:"trusted,omitempty"`
	// TrustReduced is true if a CA has been removed since the node started. Connections that were
	// authenticated with that CA may still be open.
	TrustReduced bool `json:"trust_reduced,omitempty"`
}

// ExpiredCertificateOf returns the certificate in a node's chain whose expiry has caused the error of a
// request. The result has no File. It is nil if the error has another cause.
func ExpiredCertificateOf(err error) *Security {
	var expired interface {
		ExpiredCertificate() (position, subject string, at time.Time)
	}
	if !errors.As(err, &expired) {
		return nil
	}
	position, subject, at := expired.ExpiredCertificate()
	return &Security{TLS: true, Subject: subject, Position: position, Expires: at}
}

// ExpiringCA describes the certificate that expires first if it belongs to a CA, as in
// `intermediate CA certificate "CN=Example"`. It returns "" for the node's own certificate.
func (s Security) ExpiringCA() string {
	if s.Position == "" || s.Position == "leaf" {
		return ""
	}
	return s.Position + " CA certificate " + strconv.Quote(s.Subject)
}

// ExpiryWarning is the remaining validity at which a certificate causes warnings.
const ExpiryWarning = 30 * 24 * time.Hour

// Users describes the users file that a node has loaded. It should be equal on all nodes.
type Users struct {
	Digest  string `json:"digest"` // hash of the file
	Count   int    `json:"count"`
	Refused uint64 `json:"refused"`           // failed logins since the process started
	Problem string `json:"problem,omitempty"` // error from the last reload of the file; empty on success
	// Anonymous is nil if the file has no anonymous user.
	Anonymous *AnonymousAccess `json:"anonymous,omitempty"`
}

// Identity identifies a node process.
type Identity struct {
	Node        string `json:"node"`
	Incarnation string `json:"incarnation"`
	PID         int    `json:"pid"`
	Process     string `json:"process"` // random ID of the process
	// The remaining fields let a client without a role find the cluster without ZooKeeper.
	ClusterID string `json:"cluster_id,omitempty"`
	ZKPath    string `json:"zk_path,omitempty"`
	Stomp     string `json:"stomp,omitempty"` // published STOMP address
	Peers     []Peer `json:"peers,omitempty"` // other nodes that this node last saw in ZooKeeper
}

// Peer is another node and its published admin address.
type Peer struct {
	Node  string `json:"node"`
	Admin string `json:"admin"`
}

// Addresses lists a node's published addresses by [listener.ID]. Only the leader listens on the
// client addresses. The JSON form is an object with the names of the advertised listeners as keys.
type Addresses listener.Addresses

// MarshalJSON encodes the addresses in the order of the listener table.
func (a Addresses) MarshalJSON() ([]byte, error) {
	var fields [][]byte
	for _, id := range listener.All() {
		if id.Spec().Advertised {
			value, _ := json.Marshal(a[id]) // a string is always encodable
			fields = append(fields, fmt.Appendf(nil, "%q:%s", id, value))
		}
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(fields, []byte(","))), nil
}

// UnmarshalJSON ignores the names of unknown listeners.
func (a *Addresses) UnmarshalJSON(data []byte) error {
	var byName map[string]string
	err := json.Unmarshal(data, &byName)
	for _, id := range listener.All() {
		a[id] = byName[id.String()]
	}
	return err
}

// Positions holds byte offsets in the node's log. They satisfy Start <= Checkpoint <= Applied <=
// Commit <= Append, and Flush <= Append.
type Positions struct {
	Start        uint64 `json:"start"`
	Checkpoint   uint64 `json:"checkpoint"`
	Applied      uint64 `json:"applied"`
	Commit       uint64 `json:"commit"`
	Flush        uint64 `json:"flush"`
	Append       uint64 `json:"append"`
	LeaderCommit uint64 `json:"leader_commit,omitzero"` // the leader's commit position; may exceed Append on a follower
}

// EpochStart is the position of the first record of an epoch. The epoch ends where the next one
// starts, or at the end of the log.
type EpochStart struct {
	Epoch uint64 `json:"epoch"`
	Start uint64 `json:"start"`
}

// EpochsMax is the maximum length of Status.Epochs.
const EpochsMax = 16

// RecordTimes holds the times at which a node processed a record, by that node's clock. A time is zero
// if the step has not happened yet. It is also zero for old records, because a node remembers only
// the last few thousand positions.
type RecordTimes struct {
	Now       time.Time `json:"now"` // time of the response
	Leads     bool      `json:"leads"`
	Written   time.Time `json:"written,omitzero"`
	Flushed   time.Time `json:"flushed,omitzero"`
	Committed time.Time `json:"committed,omitzero"` // when this node learned of the commit
	Applied   time.Time `json:"applied,omitzero"`
}

// Chain is the running hash of all applied records. It must be equal on all nodes at the same
// position. Recent holds earlier values, oldest first.
type Chain struct {
	Position uint64       `json:"position"`
	Hash     string       `json:"hash"` // hash as 16 hexadecimal digits
	Recent   []ChainPoint `json:"recent,omitempty"`
}

// ChainPoint is the running hash at one batch boundary.
type ChainPoint struct {
	Position uint64 `json:"position"`
	Hash     string `json:"hash"`
}

// Quorum describes how many replicas are in sync with the leader. Only the leader knows InSync, OK and Missing.
type Quorum struct {
	Replicas int      `json:"replicas"`          // number of members
	Size     int      `json:"size"`              // majority of Replicas
	InSync   int      `json:"in_sync,omitzero"`  // in-sync voters, including the leader
	OK       bool     `json:"ok,omitzero"`       // enough followers are in sync, or lag but still advance the commit position
	Missing  []string `json:"missing,omitempty"` // members that are not in sync
}

// MarshalJSON encodes "in_sync" and "ok" together, or omits both.
func (q Quorum) MarshalJSON() ([]byte, error) {
	type fields Quorum // has no MarshalJSON method
	if q.InSync == 0 && !q.OK {
		return json.Marshal(fields(q))
	}
	return json.Marshal(struct {
		fields
		InSync int  `json:"in_sync"`
		OK     bool `json:"ok"`
	}{fields(q), q.InSync, q.OK})
}

// Follower is the leader's view of one follower. A position is omitted until the follower has reported it.
type Follower struct {
	Node      string `json:"node"`
	State     string `json:"state"`
	Voter     bool   `json:"voter"` // false for a learner
	Connected bool   `json:"connected"`
	Remote    string `json:"remote,omitempty"`
	Received  uint64 `json:"received,omitzero"` // position acknowledged as written
	Flushed   uint64 `json:"flushed,omitzero"`  // position acknowledged as synced to disk
	Next      uint64 `json:"next,omitzero"`     // next position to send
	// LagBytes is the distance from the follower's last known position to the end of the leader's log.
	// LagSeconds is the time since the follower last had the whole log, at most the age of the leadership.
	// Both are nil until the follower has connected to this leader.
	LagBytes   *uint64  `json:"lag_bytes,omitempty"`
	LagSeconds *float64 `json:"lag_seconds,omitempty"`
	RTTMillis  float64  `json:"rtt_ms,omitzero"`    // time from the last append to its flush acknowledgement
	CatchUp    *CatchUp `json:"catch_up,omitempty"` // nil unless the follower is catching up or lagging
}

// DisplayState returns f.State, but [StateLagging] instead of [StateCatchingUp] while the follower falls further
// behind or has stalled.
func (f *Follower) DisplayState() string {
	c := f.CatchUp
	fallsBehind := c != nil && c.ETASecs == 0 && (c.Stalled || c.Growth > c.Rate)
	if f.State == StateCatchingUp && fallsBehind {
		return StateLagging
	}
	return f.State
}

// FollowerByID returns the leader's view of a follower, or nil if the status does not list it.
func (s *Status) FollowerByID(id string) *Follower {
	for i := range s.Followers {
		if s.Followers[i].Node == id {
			return &s.Followers[i]
		}
	}
	return nil
}

// CatchUp is the progress of a follower that is catching up.
type CatchUp struct {
	From       uint64  `json:"from"`
	To         uint64  `json:"to"`
	Done       uint64  `json:"done"`
	Rate       float64 `json:"rate"`            // catch-up rate in bytes per second
	ETASecs    float64 `json:"eta_seconds"`     // estimated time until the lag is zero; 0 if the lag is not shrinking
	Growth     float64 `json:"log_growth_rate"` // growth of the leader's log in bytes per second
	Stalled    bool    `json:"stalled"`         // the follower cannot catch up at the current load
	Throttling bool    `json:"throttling"`      // the leader limits producers that would outrun this follower
}

// Link describes a follower's replication link. It has no lag, because the follower does not know how
// much data is still on its way; see [Follower].
type Link struct {
	Leader      string    `json:"leader"`
	Address     string    `json:"address"`
	Stomp       string    `json:"stomp,omitempty"` // leader's published STOMP address
	Admin       string    `json:"admin,omitempty"` // leader's published admin address; kept after its ZooKeeper session expires
	Connected   bool      `json:"connected"`
	Since       time.Time `json:"since,omitzero"`
	LastHeardMS int64     `json:"last_heard_ms"`   // milliseconds since the last message from the leader
	Error       string    `json:"error,omitempty"` // why the last connection attempt failed
	// WrongToken is true if that attempt failed because the nodes have different replication tokens.
	WrongToken bool `json:"wrong_token,omitempty"`
	// WrongVersion is true if it failed because they have different versions of the replication protocol.
	WrongVersion bool `json:"wrong_version,omitempty"`
	// CannotServe says why the leader cannot serve, according to its last heartbeat. It is normally empty.
	CannotServe string `json:"cannot_serve,omitempty"`
	// Followers lists the followers that are connected to the leader, including this node. It is empty
	// until the leader's first heartbeat arrives.
	Followers []string `json:"followers,omitempty"`
}

// ZooKeeper describes the node's ZooKeeper session.
type ZooKeeper struct {
	Servers   []string `json:"servers"`
	Path      string   `json:"path"`
	Connected bool     `json:"connected"`
	Server    string   `json:"server,omitempty"`
	SessionID string   `json:"session_id,omitempty"` // session ID in hexadecimal
	TimeoutMS int      `json:"timeout_ms,omitzero"`  // negotiated session timeout
	Eid       string   `json:"eid,omitempty"`        // ten-digit election ID; the member znode is Path + "/0" + Eid
	Expiries  int      `json:"expiries"`
	// Error holds the latest error of each server while the node is disconnected. TLSFailed is true
	// if one of them is a failed TLS handshake.
	Error     string `json:"error,omitempty"`
	TLSFailed bool   `json:"tls_failed,omitempty"`
	// AuthRequired is true if a server in Error requires another form of authentication, such as SASL.
	AuthRequired bool `json:"auth_required,omitempty"`
	// JoinError says why the node cannot join the election group although ZooKeeper responds, such as an ACL.
	JoinError string `json:"join_error,omitempty"`
	// Ensemble has one entry for each server. A host name in Servers can stand for several.
	Ensemble []ZooKeeperServer `json:"ensemble,omitempty"`
	// Auth is nil if the node has no ZooKeeper password.
	Auth *ZooKeeperAuth `json:"auth,omitempty"`
}

// ZooKeeperServer is a node's view of one ZooKeeper server.
type ZooKeeperServer struct {
	// Address is the entry of --zk, or the IP address and port if that entry has several servers.
	Address string    `json:"address"`
	Serving bool      `json:"serving"`        // the server holds a session of this node
	Since   time.Time `json:"since,omitzero"` // last change of Serving
	Error   string    `json:"error,omitempty"`
	// Missing is true if the server has not served for 15 s, although another server has.
	Missing bool `json:"missing,omitempty"`
}

// ZooKeeperAuth describes a node's ZooKeeper passwords. It identifies each password by its user name.
type ZooKeeperAuth struct {
	Users []string `json:"users"` // loaded passwords, the current one first; two during a rotation
	// ACL lists the only passwords that have access to the cluster's znodes. The leader sets it after
	// it has checked every znode.
	ACL     []string `json:"acl,omitempty"`
	Denied  bool     `json:"denied,omitempty"`  // ZooKeeper accepts none of the node's passwords
	Problem string   `json:"problem,omitempty"` // text to print after the node's name; empty if there is no problem
}

// Clients holds the statistics of client connections. They are all zero on a follower.
type Clients struct {
	Connections   int    `json:"connections"`
	Subscriptions int    `json:"subscriptions"`
	Refused       uint64 `json:"refused"` // connections rejected since this node became leader
	// Revision increases when a connection changes; see [ConnectionChanges]. It is 0 if the node does
	// not serve clients.
	Revision uint64 `json:"revision,omitempty"`
	// Dropped counts the messages dropped from topics and temporary destinations since this node
	// became leader.
	Dropped uint64 `json:"dropped"`
	// Unrouted counts the messages that matched no target of a forward-only route since this node
	// became leader. These messages were dropped.
	Unrouted uint64 `json:"unrouted,omitempty"`
	// TopicBlockedProducers is the number of senders that wait for a slow topic subscriber.
	TopicBlockedProducers int `json:"topic_blocked_producers,omitempty"`
	// DisconnectedSubscribers is the number of slow topic subscribers that were disconnected since this
	// node became leader.
	DisconnectedSubscribers uint64 `json:"disconnected_subscribers,omitempty"`
	// SelectorEvaluations counts the evaluations of a selector on a message since this node became
	// leader. It excludes browsers.
	SelectorEvaluations uint64 `json:"selector_evaluations,omitempty"`

	Memory ClientMemory `json:"memory"`
	// SpoolBytes is the size of the messages of transactions that are on the disk, because memory is short.
	SpoolBytes int64 `json:"spool_bytes,omitempty"`
}

// DiskShortage describes a disk whose free space is below the headroom for acknowledgements and compaction. A leader
// counts only the space that a quorum has.
type DiskShortage struct {
	// Nodes lists the voters that lack space. Only a leader sets it.
	Nodes         []string `json:"nodes,omitempty"`
	HeadroomBytes int64    `json:"headroom_bytes"`
	// CompactionBytes is the space that an operator must free before the node can compact its log, or 0.
	CompactionBytes int64 `json:"compaction_bytes,omitempty"`
}

// Sends shows how long accepted sends wait for their receipts. Acknowledgements count as sends. A send
// that flow control blocks is not accepted yet, and counts only in Waiting. All fields are zero unless the
// node serves clients.
type Sends struct {
	ConfirmMS     float64 `json:"confirm_ms,omitzero"` // median time of the confirmations in the last second that had any; else 0
	LongestWaitMS int64   `json:"longest_wait_ms"`     // age of the oldest send without a receipt; 0 if there is none
	StalledMS     int64   `json:"stalled_ms"`          // time without progress; excludes the time that a large write needs

	// Waiting is the number of messages that wait for space in a queue, a subscriber's backlog or the store. It
	// includes those of waiting commits and of closed connections. They exist only in the leader's memory.
	Waiting int `json:"waiting"`
	// StoreFull is true if the store limit makes some of those messages wait.
	StoreFull bool `json:"store_full,omitempty"`
	// Unread is true if flow control has stopped reading a connection, which can hold further sends.
	Unread bool `json:"unread,omitempty"`
	// Discarded is omitted if no send was discarded within the last hour.
	Discarded Discarded `json:"discarded,omitzero"`
}

// Discarded counts the sends without a confirmation that flow control or a leader change has discarded. The count
// includes those of earlier leaders, and starts again after an hour without any.
type Discarded struct {
	Sends   int       `json:"sends"`
	AtLeast bool      `json:"at_least"` // the real number can be higher
	Last    time.Time `json:"last"`
}

// ClientMemory is the memory currently used for clients, in bytes. Each field is a share of --memory.
type ClientMemory struct {
	// Connections covers consumers, producers, temporary destinations, unacknowledged deliveries and buffers.
	Connections int64 `json:"connections"`

	Batches      int64 `json:"batches"` // deliveries that complete a batch while Connections is short
	Replies      int64 `json:"replies"` // replies that are kept for missing temporary queues
	Bodies       int64 `json:"bodies"`  // large message bodies being received
	Transactions int64 `json:"transactions"`
	Outputs      int64 `json:"outputs"` // buffered output in excess of 16 KiB per client
	Topics       int64 `json:"topics"`
	Proposals    int64 `json:"proposals"`
	Waiting      int64 `json:"waiting"`   // sends blocked by flow control
	Selectors    int64 `json:"selectors"` // compiled selectors and selector indexes
}

// Counters holds a node's totals. Enqueued and Acked come from the index and survive restarts. The
// other totals start at zero in each process.
type Counters struct {
	Enqueued    uint64  `json:"enqueued"` // messages committed to queues
	Acked       uint64  `json:"acked"`    // messages removed by consumers
	Delivered   uint64  `json:"delivered"`
	Consumed    uint64  `json:"consumed"` // messages that the consumers of queues have acknowledged to this node
	Receipts    uint64  `json:"receipts"`
	Batches     uint64  `json:"batches"`
	Flushes     uint64  `json:"flushes"`
	Commits     uint64  `json:"commits"`
	CommitP50   float64 `json:"commit_p50_ms,omitzero"` // recent median time from proposal to commit
	CommitP99   float64 `json:"commit_p99_ms,omitzero"`
	CommitCount uint64  `json:"commit_count,omitzero"`  // number of commit latencies in this leadership
	CommitSumMS float64 `json:"commit_sum_ms,omitzero"` // sum of those latencies
	NoQuorumMS  int64   `json:"no_quorum_ms"`           // duration of the current quorum loss; 0 if there is a quorum
}

// Usage shows how close a node is to its store limit. Producers are blocked when the limit is reached.
type Usage struct {
	Store Utilization `json:"store"` // queued messages relative to the store limit; only a leader includes the limit of the disks
	// ConfiguredStoreLimit is the value of --store-limit in bytes, or 0.
	ConfiguredStoreLimit int64 `json:"configured_store_limit,omitzero"`
	// LimitingNodes lists the voters whose volumes must grow to raise the store limit. It is empty unless the disks set the limit.
	LimitingNodes []string `json:"limiting_nodes,omitempty"`
}

// StoreLimitSource names what sets the store limit, such as "--store-limit" or "the volumes of n1 and n2".
func (u Usage) StoreLimitSource() string {
	if len(u.LimitingNodes) == 0 {
		return "--store-limit"
	}
	return Volumes(u.LimitingNodes)
}

// StoreUse describes the use of a leader's store, with the effective limit and its source. It returns "" if the limit
// is unknown. The node IDs in the text are not escaped.
func (s *Status) StoreUse() string {
	u := s.Usage
	if u.Store.Limit == 0 {
		return ""
	}
	used := humanize.IBytes(uint64(u.Store.Used))
	if s.DiskShortage.HeadroomBytes > 0 { // the limit has no effect, and can be as low as one byte
		return used + ", with no space for more on " + Volumes(s.DiskShortage.Nodes)
	}
	text := used + " of " + humanize.IBytes(uint64(u.Store.Limit)) + ", limited by " + u.StoreLimitSource()
	if u.Store.Limit < u.ConfiguredStoreLimit {
		text += ", although store-limit is " + humanize.IBytes(uint64(u.ConfiguredStoreLimit))
	}
	return text
}

// Volumes names the data volumes of nodes, such as "the volumes of n1 and n2". Without nodes, it names the leader's.
func Volumes(nodes []string) string {
	if len(nodes) == 0 {
		return "the volume of the leader"
	}
	return "the " + english.PluralWord(len(nodes), "volume", "") + " of " + english.WordSeries(nodes, "and")
}

// Utilization is a number of used bytes and their limit.
type Utilization struct {
	Used  int64 `json:"used"`
	Limit int64 `json:"limit,omitzero"` // limit in bytes; 0 if unknown
}

// Percent returns Used as a percentage of Limit, or 0 if the limit is unknown.
func (s Utilization) Percent() int {
	if s.Limit <= 0 {
		return 0
	}
	return int(float64(s.Used) / float64(s.Limit) * 100)
}

// Process holds the resource usage of the node's process. It omits the values that the node has not measured.
type Process struct {
	CPUSeconds      float64 `json:"cpu_seconds,omitzero"`
	RSSBytes        uint64  `json:"rss_bytes,omitzero"`
	Goroutines      int     `json:"goroutines,omitzero"`
	StoreBytes      uint64  `json:"store_bytes,omitzero"`
	DiskFree        *uint64 `json:"disk_free_bytes,omitempty"`
	DiskSize        uint64  `json:"disk_size_bytes,omitzero"`
	LogLinesDropped uint64  `json:"log_lines_dropped"` // log lines dropped because the output was too slow
}

// Queue holds the statistics of one queue. Only the leader reports Consumers, Unacked and the
// delivery statistics.
type Queue struct {
	Name      string `json:"name"`  // "durable:CLIENT:NAME" for the queue of a durable subscription
	Depth     uint64 `json:"depth"` // stored messages, including unacknowledged deliveries
	Bytes     uint64 `json:"bytes"`
	Unacked   int    `json:"unacknowledged"` // delivered but unacknowledged messages
	Consumers int    `json:"consumers"`
	Enqueued  uint64 `json:"enqueued"`  // messages enqueued since the queue was created
	Acked     uint64 `json:"acked"`     // messages acknowledged or otherwise removed since then
	OldestMS  int64  `json:"oldest_ms"` // time since the oldest message was stored in this queue; 0 if it is empty

	// ClientID and Subscription are set only for the queue of a durable subscription.
	ClientID     string `json:"client_id,omitempty"`
	Subscription string `json:"subscription,omitempty"`

	DeadLetterQueue bool `json:"dead_letter_queue,omitempty"` // the policies send dead letters to the queue
	Declared        bool `json:"declared,omitempty"`          // the configuration declares the queue, so it cannot be deleted

	InRate     float64 `json:"in_rate"`    // enqueued messages per second, over the last 5 seconds
	OutRate    float64 `json:"out_rate"`   // consumed messages per second, over the last 5 seconds
	Duplicates uint64  `json:"duplicates"` // total of messages suppressed by deduplication

	// The next five counters start at zero when a node becomes leader.
	Consumed     uint64 `json:"consumed"`      // messages that consumers have acknowledged
	Redelivered  uint64 `json:"redelivered"`   // redeliveries that count toward the redelivery limit
	Expired      uint64 `json:"expired"`       // number of messages
	DeadLettered uint64 `json:"dead_lettered"` // messages that were rejected or exceeded the redelivery limit
	Discarded    uint64 `json:"discarded"`     // expired or rejected messages that were deleted instead of dead-lettered

	Delayed int  `json:"delayed,omitempty"` // messages waiting for their redelivery delay
	Paused  bool `json:"paused,omitempty"`  // delivery is paused
	// WaitingDeadLetters is the number of messages in Depth whose dead letters wait for space in the store.
	WaitingDeadLetters int `json:"waiting_dead_letters,omitempty"`
	// Waiting explains why stored messages are not being delivered. Blocked explains why producers
	// are blocked. Both are normally empty.
	Waiting          string `json:"waiting,omitempty"`
	Blocked          string `json:"blocked,omitempty"`
	BlockedProducers int    `json:"blocked_producers,omitempty"` // number of blocked connections
	// Full names the limit that the queue has reached, such as "100 messages (limit 100)". It is
	// set even if no producer is waiting.
	Full string `json:"full,omitempty"`

	Alarms []Alarm `json:"alarms,omitempty"` // exceeded thresholds of the queue's policy
	// Symptom is the kind of the queue's most important symptom, if it has one. See
	// health.QueueStatus.
	Symptom string `json:"symptom,omitempty"`

	Selectors *QueueSelectors `json:"selectors,omitempty"` // nil without selector consumers and indexes
}

// QueueSelectors describes the selector indexes of a queue and the consumers that have selectors.
type QueueSelectors struct {
	Bytes      int64      `json:"index_bytes"`
	Properties [][]string `json:"indexes,omitempty"` // the properties of each index
	Indexed    int        `json:"indexed_consumers"`
	Scanning   int        `json:"scanning_consumers"` // consumers whose selectors cannot be indexed
	Limited    int        `json:"limited_consumers"`  // consumers that scan because an index limit was reached
}

// Alarm is an exceeded threshold of a queue's policy.
type Alarm struct {
	Kind string `json:"kind"` // type of threshold: "messages", "oldest" or "no-consumer"
	Text string `json:"text"` // description, to be printed after the queue name
}

// AlarmText returns the texts of all alarms on one line, or "" if there are none.
func (q Queue) AlarmText() string {
	var texts []string
	for _, a := range q.Alarms {
		texts = append(texts, a.Text)
	}
	return strings.Join(texts, ", ")
}

// WaitsForSelector reports whether a selector may be the reason why messages are not delivered.
func (q Queue) WaitsForSelector() bool { return q.Waiting != "" && q.Selectors != nil }

// Label returns the queue's name for metrics. It is escaped with [escape.Name]. Commands can read it as another
// queue, so use destination.DisplayQueue for display.
func (q Queue) Label() string { return escape.Name(q.Name) }
