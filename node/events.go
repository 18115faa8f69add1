package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/repl"
)

// reportRefusedPeer logs a failed replication handshake. It also emits an event if the peer is
// authenticated. The replication server calls it.
func (n *Node) reportRefusedPeer(p repl.Refusal) {
	filter := &n.repeats
	if !p.Authenticated {
		filter = &n.unauthenticatedRepeats
	}
	if !filter.Allow(p.Node + " " + p.Text) {
		return
	}
	n.cfg.Logger.Warn("replication handshake failed", "peer", p.Node, "remote", p.Remote, "reason", p.Text)
	if !p.Authenticated {
		return
	}
	peer := cmp.Or(p.Node, "an unidentified peer")
	text := fmt.Sprintf("rejected a replication connection from %s at %s: %s", peer, p.Remote, p.Text)
	if p.ByPeer {
		text = fmt.Sprintf("%s at %s rejected this node: %s", peer, p.Remote, p.Text)
	}
	n.events.Add(adminapi.KindPeerRefused, uint64(n.sealedEpoch()), text, "peer", p.Node, "code", p.Code.String())
}

// reportRecovery emits the events for the recovery of the store. It does not log problems, because
// the store logs them.
func (n *Node) reportRecovery() {
	rec := n.store.Recovered()
	p := n.store.Log().Positions()
	size := p.Append - p.Start
	took := rec.Took.Round(time.Millisecond)
	text := fmt.Sprintf("recovered a log of %d bytes in %s", size, took)
	if rec.Log.TornBytes > 0 {
		text += fmt.Sprintf("; truncated an incomplete write of %d bytes", rec.Log.TornBytes)
	}
	if rec.Log.TornCopy != "" {
		text += " (saved in " + rec.Log.TornCopy + ")"
	}
	if rec.MetaLost != "" {
		problem := "the META file is unusable; the node keeps its log and rejoins as a learner: " + rec.MetaLost
		n.events.Add(adminapi.KindCorruption, 0, problem)
	}
	if rec.Quarantined != "" {
		problem := "quarantined the corrupt log; waiting for a copy from the leader: " + rec.Quarantined
		n.events.Add(adminapi.KindCorruption, 0, problem)
	}
	if rec.LogLost {
		text += "; the log was missing, so the node rejoins as a learner"
	}
	if rec.IndexRebuilt != "" {
		text += "; the index was rebuilt: " + rec.IndexRebuilt
	}
	log := n.events.Add(adminapi.KindRecovered, uint64(p.Epoch), text, "append", fmt.Sprint(p.Append))
	log.Info("store opened", "bytes", size, "duration", took)
}

// logQuorumLost logs "quorum lost" once per outage. Both the leader and the election loop call it.
func (n *Node) logQuorumLost(log *slog.Logger) {
	if !n.quorumLost.Swap(true) {
		log.Error("quorum lost")
	}
}

// logQuorumRestored logs "quorum restored" if a quorum loss was logged before.
func (n *Node) logQuorumRestored(epoch uint64) {
	if n.quorumLost.Swap(false) {
		n.cfg.Logger.Info("quorum restored", "epoch", epoch)
	}
}

// reportIDClaim emits an event when another process tries to join with this node's ID. The argument
// is the admin address of that process.
func (n *Node) reportIDClaim(by string) {
	if !n.repeats.Allow("claim " + by) {
		return
	}
	text := fmt.Sprintf(
		"rejected another process (admin address %s) that tried to join as %s; give it a unique --id and --data-dir",
		by, n.cfg.ID)
	log := n.events.Add(adminapi.KindPeerRefused, uint64(n.sealedEpoch()), text, "peer", n.cfg.ID)
	log.Warn("another process tried to join with this node's ID; give it a unique --id and --data-dir", "remote", by)
}

// reportStart emits the event for the node's start, and one for each protocol that stays disabled
// for lack of encryption.
func (n *Node) reportStart() {
	cfg := &n.cfg
	log := n.events.Add(adminapi.KindStarted, 0, "node started", "version", cfg.Version).With("data_dir", cfg.DataDir)
	for _, id := range listener.All() {
		address := n.bound[id]
		if id.Spec().Client {
			address, _ = cfg.listenAddress(id)
		}
		log = log.With("listen_"+id.String(), cmp.Or(address, listener.None))
	}
	log.Info("node started", "zk", strings.Join(cfg.ZK, ","), "zk_path", cfg.ZKPath)
	for _, id := range listener.All() {
		if cfg.withholds(id) {
			advice := fmt.Sprintf("use --tls, add %s to --plain, or set --%s none", id, id.ListenKey())
			title := id.Spec().Title
			log := n.events.Add(adminapi.KindCertificates, 0, title+" is disabled because it would be unencrypted; "+advice)
			log.Warn("protocol disabled because it would be unencrypted", "protocol", title, "advice", advice)
		}
	}
}
