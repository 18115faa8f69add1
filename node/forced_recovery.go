package node

import (
	"baton/node/internal/recoverylog"
	"baton/node/internal/secondcluster"
)

// recoveryComponents keep a forced recovery and its consequences visible.
type recoveryComponents struct {
	log           *recoverylog.Log
	secondCluster *secondcluster.Monitor
}

// newRecoveryComponents needs the store, the election group and the revocations.
func (n *Node) newRecoveryComponents() recoveryComponents {
	log := recoverylog.Open(recoverylog.Config{
		Node:      n.cfg.ID,
		FS:        n.disk,
		Dir:       n.cfg.DataDir,
		Group:     n.group,
		Timeout:   n.cfg.SessionTimeout,
		ClusterID: n.clusterID,
		Logger:    n.cfg.Logger,
	})
	monitor := secondcluster.New(secondcluster.Config{
		Node:             n.cfg.ID,
		ClusterID:        n.clusterID,
		Snapshot:         n.group.Snapshot,
		Leads:            n.state.Leads,
		Addresses:        log,
		HTTP:             n.certs.AnonymousPeerHTTP(),
		CheckCertificate: n.revocations.CheckPeer,
		Logger:           n.cfg.Logger,
	})
	return recoveryComponents{log: log, secondCluster: monitor}
}

// commitsNeedQuorum reports whether a leader stops committing before its successor starts. In a weak sync mode, an
// isolated leader continues.
func (n *Node) commitsNeedQuorum() bool { return n.policy.RequiresQuorum() || n.clusterSize() == 1 }
