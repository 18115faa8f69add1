package data

import (
	"baton/node/admin/adminapi"
)

// Chains is what comparing the running hashes of the replicas gave.
type Chains = adminapi.Chains

// CompareChains compares the running hashes of the replicas, and drops the many
// recent points that only that needs: hundreds of snapshots are remembered.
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
