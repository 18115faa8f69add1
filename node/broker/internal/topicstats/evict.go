package topicstats

import (
	"cmp"
	"slices"
)

// crowded is the number of entries from which topics without subscriptions give up their counters.
const crowded = (UnsubscribedMax + SubscribedMax) / 2

// MakeRoom keeps room for the topics that have subscriptions. If the table is crowded, it removes the least used topics
// without subscriptions, until it has UnsubscribedMax entries. It calls isSubscribed without holding a lock.
func (s *Table) MakeRoom(isSubscribed func(topic string) bool) {
	var list []Totals
	s.mu.RLock()
	if len(s.byName) >= crowded {
		for name, c := range s.byName {
			list = append(list, Totals{Name: name, Published: c.published.Load()})
		}
	}
	s.mu.RUnlock()

	excess := max(len(list)-UnsubscribedMax, 0)
	list = slices.DeleteFunc(list, func(t Totals) bool { return isSubscribed(t.Name) })
	slices.SortFunc(list, func(x, y Totals) int { return cmp.Compare(x.Published, y.Published) })
	for _, t := range list[:min(excess, len(list))] {
		s.Remove(t.Name)
	}
}
