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
