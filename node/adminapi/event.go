package adminapi

import (
	"strings"
	"time"

	"baton/repl/election"
)

// Event is a notable occurrence on a node.
type Event struct {
	Seq    uint64            `json:"seq"` // sequence number; starts at 1 in each process and has no gaps
	At     time.Time         `json:"at"`
	Node   string            `json:"node"`
	Kind   string            `json:"kind"`
	Epoch  uint64            `json:"epoch,omitempty"`
	Text   string            `json:"text"` // human-readable description
	Fields map[string]string `json:"fields,omitempty"`
}

// Event kinds. The phases of a failover are KindSuspected, KindQuorumSealed, KindElected,
// KindServing and KindFirstReceipt.
const (
	KindStarted      = "node.started"
	KindRecovered    = "store.recovered"   // the store was opened; field: append
	KindStopping     = "node.stopping"     // the node ends on request; field: reason, which is CauseStop, CauseRestart or CauseKill
	KindFailed       = "node.failed"       // a fatal error stops the node
	KindRefused      = "node.refused"      // the node may not join the cluster
	KindPeerRefused  = "repl.refused"      // an authenticated peer was rejected; fields: peer, code
	KindCertificates = "node.certificates" // certificates were reloaded, are invalid or expire soon
	KindZKConnected  = "zk.connected"
	KindZKLost       = "zk.disconnected"
	KindZKExpired    = "zk.expired"
	KindZKPassword   = "zk.password"   // the password file was reloaded, the ACLs changed, or either step failed
	KindJoined       = "zk.joined"     // the member znode was created; field: eid
	KindFormed       = "zk.formed"     // the cluster znode was created
	KindRegistered   = "zk.registered" // the membership changed; fields: member, incarnation
	KindLinkUp       = "repl.link_up"  // this follower connected to its leader
	KindLinkLost     = "repl.link_lost"
	KindAttached     = "repl.follower_attached" // a follower connected to this leader; field: follower
	KindDetached     = "repl.follower_lost"
	KindCatchUp      = "repl.catch_up" // a follower started to catch up; fields: from, to
	KindInSync       = "repl.in_sync"
	KindTruncated    = "repl.truncated" // a divergent log tail was truncated; fields: from, to
	// The leader and the follower both emit the snapshot events. Their fields are start, end, and
	// either follower or leader.
	KindSnapshotStarted  = "repl.snapshot_started"
	KindSnapshotFinished = "repl.snapshot_finished"
	KindCorruption       = "store.damaged" // log corruption was detected
	KindHalted           = "store.halted"  // a committed batch cannot be applied; field: position
	KindHaltCleared      = "store.went_on" // the node resumed applying its log; field: position

	KindSuspected    = "election.suspected"
	KindSealing      = "election.sealing"       // a new epoch was written to ZooKeeper
	KindSealed       = "election.sealed"        // this node sealed the epoch; fields: position, last_epoch
	KindQuorumSealed = "election.quorum_sealed" // a quorum has sealed the epoch
	KindElected      = "election.elected"       // a leader was elected; fields: leader, rule (an election.Rule)
	KindServing      = "election.serving"       // the leader accepts clients; field: leader
	KindFirstReceipt = "election.first_receipt"
	KindFollowing    = "election.following" // this node started to follow; field: leader
	KindFenced       = "election.fenced"    // a peer reported a higher epoch
	KindSteppedDown  = "election.stepped_down"
	KindResigned     = "election.resigned"
	KindTransfer     = "election.transfer"
	KindNoQuorum     = "quorum.lost"
	KindQuorumBack   = "quorum.back"
	KindUsers        = "node.users" // the users file was reloaded or is invalid; field: digest

	KindConfig        = "node.config"         // the configuration file was reloaded; field: store_limit, needs_restart or overridden
	KindConfigInvalid = "node.config_invalid" // the configuration file cannot be reloaded

	// KindSendsDiscarded reports the sends that waited for space when the leader stopped serving clients.
	// Its fields are discarded_sends and at_least; see StopResult.
	KindSendsDiscarded = "sends.discarded"

	// KindSubscriptionExpired reports a durable subscription that its offline timeout removed. Its
	// fields are client, subscription, topic and messages.
	KindSubscriptionExpired = "subscription.expired"
)

// CorrectText replaces the reason in the text of an election with the one that its rule has in this build. Earlier
// builds claim after a tie that all logs are equal, although a candidate outside the tie can be behind.
func (e *Event) CorrectText() {
	result, _, isTie := strings.Cut(e.Text, ": the logs are equal")
	if e.Kind == KindElected && isTie {
		e.Text = result + ": " + election.Rule(e.Fields["rule"]).Explain()
	}
}

// LogLine is one line of the log output of a process. A node sends only Seq and Text.
type LogLine struct {
	Seq    uint64    `json:"seq"`              // line number, starting at 1
	At     time.Time `json:"at,omitzero"`      // time at which the line was written or read
	Source string    `json:"source,omitempty"` // node ID or name of the ZooKeeper process
	Level  string    `json:"level,omitempty"`  // log level; empty if the line has none
	Text   string    `json:"text"`
}
