package readiness

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
)

// Probes holds the results of the probes between this node and one other node.
type Probes struct {
	Address string    // replication address of the other node
	Reached time.Time // end of this node's last successful probe; zero if there was none
	Error   string    // why this node's last probe failed; empty if it succeeded
	Heard   time.Time // arrival of the other node's last probe; zero if there was none
}

// PathTracker decides whether the nodes could connect to each other after a leader change. It
// considers only the leader and the followers that are connected to it, so a node that is down
// affects no other node. A PathTracker is not safe for concurrent use.
//
// A follower that has connected to the leader becomes ready when the paths to and from all of these
// nodes work. It then stays ready until one of them has not reached it for Limit. A restarted node
// therefore waits for its peers, and the peers stay ready.
type PathTracker struct {
	// Limit is the time for which a successful probe is valid. It must exceed the probe interval plus
	// the time in which the leader detects a failed follower.
	Limit time.Duration

	connected time.Time            // Link.Since of the follower's newest connection
	verified  bool                 // the paths have allowed the follower to become ready during that connection
	since     map[string]time.Time // time from which each peer has been considered
}

// Observe returns the broken paths of a node, and the reason why they make it not ready, or "".
// `probes` has an entry for each other node that ZooKeeper lists. A node without an entry is ignored,
// because it cannot vote and its address is unknown.
func (t *PathTracker) Observe(s *adminapi.Status, probes map[string]Probes) (broken []adminapi.BrokenPath, reason string) {
	reconnected := s.Link != nil && s.Link.Since.After(t.connected)
	if reconnected {
		t.connected = s.Link.Since
		t.verified = false
	}
	// The peers stop probing a node that ZooKeeper does not list, so missing probes then prove nothing.
	listed := s.ZooKeeper.Connected && s.ZooKeeper.Eid != ""
	if !listed && t.verified {
		t.since = nil
		return nil, ""
	}
	broken = t.findBroken(s, probes)
	reason = t.notReadyReason(s, broken)
	t.verified = reason == ""
	if !listed {
		return nil, reason
	}
	return broken, reason
}

// notReadyReason returns why the broken paths make the node not ready, or "". A follower needs all paths
// to become ready, but only its inbound paths to stay ready.
func (t *PathTracker) notReadyReason(s *adminapi.Status, broken []adminapi.BrokenPath) string {
	isFollower := s.Link != nil
	if !isFollower {
		return "" // no member has to reach a leader after it has stopped
	}
	if len(s.Link.Followers) == 0 {
		return "the follower is waiting for a heartbeat from the leader"
	}
	inbound := slices.IndexFunc(broken, func(p adminapi.BrokenPath) bool { return p.To == s.Node })
	if inbound >= 0 {
		return broken[inbound].String()
	}
	if !t.verified && len(broken) > 0 {
		return broken[0].String()
	}
	return ""
}

// findBroken returns the paths without a valid probe, and updates t.since.
func (t *PathTracker) findBroken(s *adminapi.Status, probes map[string]Probes) (broken []adminapi.BrokenPath) {
	isFollower := s.Link != nil
	previous := t.since
	t.since = map[string]time.Time{}
	for _, id := range connectedNodes(s) {
		p, listed := probes[id]
		if !listed {
			continue
		}
		t.since[id] = cmp.Or(previous[id], s.Now)
		recent := s.Now.Sub(t.since[id]) <= t.Limit
		if recent && (t.verified || !isFollower) {
			continue // the peer has just connected, and verifies these paths before it becomes ready
		}
		if s.Now.Sub(p.Heard) > t.Limit {
			broken = append(broken, adminapi.BrokenPath{
				From:    id,
				To:      s.Node,
				Address: s.Addresses[listener.Repl],
				Recent:  recent,
			})
		}
		if s.Now.Sub(p.Reached) > t.Limit {
			broken = append(broken, adminapi.BrokenPath{
				From:    s.Node,
				To:      id,
				Address: p.Address,
				Error:   p.Error,
				Recent:  recent,
			})
		}
	}
	return broken
}

// connectedNodes returns the IDs of the leader and its connected followers, as far as the node knows
// them. The result can include the node itself.
func connectedNodes(s *adminapi.Status) (ids []string) {
	if s.Link != nil && s.Link.Connected {
		return append([]string{s.Link.Leader}, s.Link.Followers...)
	}
	for _, f := range s.Followers {
		if f.Connected {
			ids = append(ids, f.Node)
		}
	}
	return ids
}
