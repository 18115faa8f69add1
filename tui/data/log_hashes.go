package data

import (
	"baton/node/admin/adminapi"
)

// Chains is the result of comparing the running log hashes of the replicas.
type Chains = adminapi.Chains

// CompareChains compares the running log hashes of the replicas and sets s.Chains. It then discards
// each node's recent hashes to save memory, because the console keeps hundreds of snapshots.
func (s *Snapshot) CompareChains() {
	var chains []adminapi.Chain
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.Fresh == Fresh && n.Status.Chain.Hash != "" {
			chains = append(chains, n.Status.Chain)
		}
		s.Nodes[i].Status.Chain.Recent = nil
	}
	s.Chains = adminapi.CompareChains(chains)
}
