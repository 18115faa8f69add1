package adminapi

// Chains is what comparing the running hashes of the replicas gave.
type Chains struct {
	Replicas int    // that have the hash of Position; below 2 nothing could be compared
	Position uint64 // the newest of those that most replicas have, or where they differ
	Differ   bool   // two of them have different hashes there
}

// CompareChains compares the hashes of nodes at the positions that they have in
// common.
func CompareChains(chains []Chain) Chains {
	type point struct {
		hash  string
		nodes int
	}
	points := map[uint64]point{}
	differ, at := false, uint64(0)
	for _, ch := range chains {
		own := map[uint64]string{ch.Position: ch.Hash}
		for _, c := range ch.Recent {
			own[c.Position] = c.Hash
		}
		for position, hash := range own {
			p, known := points[position]
			if known && p.hash != hash {
				differ, at = true, max(at, position)
			}
			points[position] = point{hash, p.nodes + 1}
		}
	}
	if differ {
		return Chains{Replicas: points[at].nodes, Position: at, Differ: true}
	}
	var out Chains
	for position, p := range points {
		if p.nodes > out.Replicas || p.nodes == out.Replicas && position > out.Position {
			out = Chains{Replicas: p.nodes, Position: position}
		}
	}
	return out
}
