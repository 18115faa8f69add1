package adminapi

// Chains is the result of comparing the running log hashes of several replicas.
type Chains struct {
	Replicas int    // replicas with a hash at Position; fewer than 2 means no comparison
	Position uint64 // log position at which the hashes were compared; the latest mismatch, if any
	Differ   bool   // two replicas have different hashes at Position
}

// CompareChains compares the running log hashes of replicas at the positions that they share.
func CompareChains(chains []Chain) Chains {
	type point struct {
		hash  string
		nodes int
	}

	// Count the replicas that report each position, and look for different hashes.
	points := map[uint64]point{}
	var differ bool
	var differAt uint64 // highest position with different hashes
	for _, ch := range chains {
		own := map[uint64]string{ch.Position: ch.Hash}
		for _, c := range ch.Recent {
			own[c.Position] = c.Hash
		}
		for position, hash := range own {
			p, known := points[position]
			if known && p.hash != hash {
				differ = true
				differAt = max(differAt, position)
			}
			points[position] = point{hash: hash, nodes: p.nodes + 1}
		}
	}
	if differ {
		return Chains{Replicas: points[differAt].nodes, Position: differAt, Differ: true}
	}

	// Return the highest of the positions that the most replicas share.
	var out Chains
	for position, p := range points {
		if p.nodes > out.Replicas || (p.nodes == out.Replicas && position > out.Position) {
			out = Chains{Replicas: p.nodes, Position: position}
		}
	}
	return out
}
