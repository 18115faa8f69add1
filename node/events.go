package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/repl"
)

// reportRefusedPeer logs a failed replication handshake. It also emits an event if the peer is
// authenticated. It suppresses repetitions of the same refusal. The replication server calls it.
func (n *Node) reportRefusedPeer(refusal repl.Refusal) {
	filter := &n.repeats
	if !refusal.Authenticated {
		filter = &n.unauthenticatedRepeats
	}
	if !filter.Allow(refusal.Node + " " + refusal.Text) {
		return
	}
	n.cfg.Logger.Warn("replication handshake failed", "peer", refusal.Node, "remote", refusal.Remote, "reason", refusal.Text)
	if !refusal.Authenticated {
		return
	}
	peer := cmp.Or(refusal.Node, "an unidentified peer")
	text := fmt.Sprintf("rejected a replication connection from %s at %s: %s", peer, refusal.Remote, refusal.Text)
	if refusal.ByPeer {
		text = fmt.Sprintf("%s at %s rejected this node: %s", peer, refusal.Remote, refusal.Text)
	}
	n.events.Add(adminapi.KindPeerRefused, uint64(n.sealedEpoch()), text, "peer", refusal.Node, "code", refusal.Code.String())
}

// reportRecovery emits the events for the recovery of the store. It does not log problems, because
// the store logs them.
func (n *Node) reportRecovery() {
	n.reportRecoveredCorruption()

	recovered := n.store.Recovered()
	positions := n.store.Log().Positions()
	size := positions.Append - positions.Start
	took := recovered.Took.Round(time.Millisecond)
	text := fmt.Sprintf("recovered a log of %d bytes in %s", size, took)
	if recovered.Log.TornBytes > 0 {
		text += fmt.Sprintf("; truncated an incomplete write of %d bytes", recovered.Log.TornBytes)
	}
	if recovered.Log.TornCopy != "" {
		text += " (saved in " + recovered.Log.TornCopy + ")"
	}
	if recovered.LogLost {
		text += "; the log was missing, so the node rejoins as a learner"
	}
	if recovered.IndexRebuilt != "" {
		text += "; the index was rebuilt: " + recovered.IndexRebuilt
	}
	log := n.events.Add(adminapi.KindRecovered, uint64(positions.Epoch), text, "append", fmt.Sprint(positions.Append))
	log.Info("store opened", "bytes", size, "duration", took)
}

// reportRecoveredCorruption emits an event for an unusable META file and for a quarantined log.
func (n *Node) reportRecoveredCorruption() {
	recovered := n.store.Recovered()
	if recovered.MetaLost != "" {
		problem := "the META file is unusable; the node keeps its log and rejoins as a learner: " + recovered.MetaLost
		n.events.Add(adminapi.KindCorruption, events.NoEpoch, problem)
	}
	if recovered.Quarantined != "" {
		problem := "quarantined the corrupt log; waiting for a copy from the leader: " + recovered.Quarantined
		n.events.Add(adminapi.KindCorruption, events.NoEpoch, problem)
	}
}

// logQuorumLost logs "quorum lost" once per outage. Both the leader and the election loop call it.
func (n *Node) logQuorumLost(log *slog.Logger) {
	wasLost := n.quorumLost.Swap(true)
	if !wasLost {
		log.Error("quorum lost")
	}
}

// logQuorumRestored logs "quorum restored" if a quorum loss was logged before.
func (n *Node) logQuorumRestored(epoch uint64) {
	wasLost := n.quorumLost.Swap(false)
	if wasLost {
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
	log := n.events.Add(adminapi.KindStarted, events.NoEpoch, "node started", "version", cfg.Version).With("data_dir", cfg.DataDir)
	for _, id := range listener.All() {
		address := n.bound[id]
		if id.Spec().Client {
			address, _ = cfg.listenAddress(id)
		}
		log = log.With("listen_"+id.String(), cmp.Or(address, listener.None))
	}
	log.Info("node started", "zk", strings.Join(cfg.ZK, ","), "zk_path", cfg.ZKPath)
	for _, id := range listener.All() {
		if cfg.keepsPortClosed(id) {
			remedy := fmt.Sprintf("use --tls, add %s to --plain, or set --%s none", id, id.ListenKey())
			title := id.Spec().Title
			log := n.events.Add(adminapi.KindCertificates, events.NoEpoch, title+" is disabled because it would be unencrypted; "+remedy)
			log.Warn("protocol disabled because it would be unencrypted", "protocol", title, "remedy", remedy)
		}
	}
}
