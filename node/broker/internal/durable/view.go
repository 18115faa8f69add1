package durable

import "baton/node/broker/route"

// A View keeps the subscriptions the same for all messages of a transaction. It does not delay the applier.
//
// A view omits the subscriptions that were created after it. A durable subscription that is removed meanwhile loses
// its queue, so it keeps no part of the transaction. A consumer group keeps its queue; see [View.Restart].
//
// A nil View has the current subscriptions. A View is not safe for concurrent use.
type View struct {
	table          *Table
	newest         uint64            // the highest subscription.number in the view
	groups         map[string]uint64 // subscription.number of each consumer group that the view has returned, by queue
	holdsSelectors bool              // the view has locked selectorTable.changing for reading
}

// NewView returns a view of the current subscriptions. The caller must call Restart when it has routed all messages.
func (ds *Table) NewView() *View { return &View{table: ds, newest: ds.lastNumber.Load()} }

// Restart releases the view's lock, and reports whether a consumer group that it has returned was removed. The caller
// must then route all messages again with the same view. That ends, because a view never gains a group.
func (v *View) Restart() (lostGroup bool) {
	ds := v.table
	if v.holdsSelectors {
		v.holdsSelectors = false
		ds.selectors.changing.RUnlock()
	}
	for queue, number := range v.groups {
		group := ds.findByID(key{name: queue})
		lostGroup = lostGroup || group == nil || group.number != number
	}
	clear(v.groups)
	return lostGroup
}

func (v *View) includes(sub *subscription) bool { return v == nil || sub.number <= v.newest }

// useGroupLocked reports whether the view includes a consumer group, and records the group for Restart. The caller
// holds Table.mu.
func (v *View) useGroupLocked(g route.Group) bool {
	if v == nil {
		return true
	}
	sub := v.table.byID[key{name: g.Queue}]
	if !v.includes(sub) {
		return false
	}
	if v.groups == nil {
		v.groups = map[string]uint64{}
	}
	v.groups[g.Queue] = sub.number
	return true
}

// holdSelectors keeps the selectors of the consumer groups unchanged until Restart.
func (v *View) holdSelectors() {
	if v != nil && !v.holdsSelectors {
		v.holdsSelectors = true
		v.table.selectors.changing.RLock()
	}
}
