package failover

import (
	"baton/node/adminapi"
)

// IsRelevant reports whether [FromEvents] uses events of this kind.
func IsRelevant(e adminapi.Event) bool {
	switch e.Kind {
	case adminapi.KindSuspected, adminapi.KindStopping, adminapi.KindTransfer, adminapi.KindFollowing,
		adminapi.KindSealed, adminapi.KindQuorumSealed, adminapi.KindElected, adminapi.KindServing,
		adminapi.KindFirstReceipt, adminapi.KindInSync,
		adminapi.KindRecovered, adminapi.KindZKLost, adminapi.KindZKConnected:
		return true
	}
	return false
}

// FromEvents reconstructs failovers from the nodes' events, which must be sorted by time.
//
// A leader loses its events when it restarts. FromEvents then assumes that it served clients from
// the moment a follower was in sync. Otherwise its whole epoch would count as a failover.
func FromEvents(events []adminapi.Event) []Run {
	type leadership struct {
		node  string
		epoch uint64
	}
	observed := map[leadership]bool{}
	for _, e := range events {
		if e.Kind == adminapi.KindSealed || e.Kind == adminapi.KindServing {
			observed[leadership{node: e.Node, epoch: e.Epoch}] = true
		}
	}

	var t Tracker
	for _, e := range events {
		l := leadership{node: e.Fields["leader"], epoch: e.Epoch}
		leaderEventsLost := l.node != "" && !observed[l]
		if e.Kind == adminapi.KindInSync && leaderEventsLost { // convert it to the leader's missing event
			observed[l] = true
			e.Kind = adminapi.KindServing
			e.Node = l.node
		}
		t.Observe(e)
	}
	return t.Runs()
}
