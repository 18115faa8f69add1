package failover

import (
	"slices"

	"baton/node/admin/adminapi"
)

// Concerns says whether Of has any use for an event.
func Concerns(e adminapi.Event) bool {
	return slices.Contains([]string{
		adminapi.KindSuspected, adminapi.KindStopping, adminapi.KindTransfer, adminapi.KindFollowing, adminapi.KindSealed,
		adminapi.KindQuorumSealed, adminapi.KindElected, adminapi.KindServing, adminapi.KindFirstReceipt, adminapi.KindInSync,
	}, e.Kind)
}

// Of returns the runs in what nodes remember, which is in the order of its time. A node
// that was started again has forgotten that it led: it is taken to have served from when
// a follower was in sync with it, or else its whole time would count as an outage.
func Of(events []adminapi.Event) []Run {
	type leadership struct {
		node  string
		epoch uint64
	}
	told := map[leadership]bool{}
	for _, e := range events {
		if e.Kind == adminapi.KindSealed || e.Kind == adminapi.KindServing {
			told[leadership{e.Node, e.Epoch}] = true
		}
	}
	var t Tracker
	for _, e := range events {
		if l := (leadership{e.Fields["leader"], e.Epoch}); e.Kind == adminapi.KindInSync && l.node != "" && !told[l] {
			told[l] = true
			e.Kind, e.Node = adminapi.KindServing, l.node
		}
		t.Observe(e)
	}
	return t.Runs()
}
