package durable

import (
	"errors"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/record"
)

// groupRecord returns the record that subscribes a consumer group, or false if the queue name does
// not name a group.
//
// The record only states that the group exists. Each leader derives the group's topics from the
// queue name and its own routes, so a changed route needs no migration.
func (ds *Table) groupRecord(queue string) (record.Subscribe, bool) {
	groups := ds.cfg.Routes.Groups(queue)
	if len(groups) == 0 {
		return record.Subscribe{}, false
	}
	s := record.Subscribe{Name: queue, Destination: groups[0].Topic}
	for _, g := range groups {
		if g.SelectorAware() {
			s.SelectorAware = true
		}
	}
	return s, true
}

// warnUnroutedGroups logs the stored consumer groups that no route serves any longer.
func (ds *Table) warnUnroutedGroups() {
	count := 0
	example := ""
	for _, sub := range ds.byID {
		if sub.isGroup() && len(sub.groups) == 0 {
			count++
			example = sub.Name
		}
	}
	if count > 0 {
		ds.term.Logger().Warn("consumer groups match no route; their queues are kept but get no new messages",
			"count", count,
			"example", example)
	}
}

// GroupQueues returns the queues of the consumer groups of a route target that receive a message from
// a topic. It reuses buffer. view may be nil.
func (ds *Table) GroupQueues(
	view *View, buffer []route.GroupQueue, target *route.Target, topic string, selection *topicindex.Selection,
) []route.GroupQueue {
	queues := buffer[:0]
	ds.mu.RLock()
	for g := range ds.groups[target].PatternsMatching(topic) {
		if view.useGroupLocked(g) {
			queues = append(queues, route.GroupQueue{Name: g.Queue})
		}
	}
	ds.mu.RUnlock()
	if !target.SelectorAware() {
		return queues
	}
	view.holdSelectors()
	selection.SetSource(destination.TopicNamed(topic))
	ds.selectors.byQueue.Prepare(selection)
	selected := queues[:0]
	for _, q := range queues {
		maySelect, undecided := ds.selectors.selects(q.Name, selection)
		if maySelect {
			selected = append(selected, route.GroupQueue{Name: q.Name, Undecided: undecided})
		}
	}
	return selected
}

// A Member is the membership of one consumer in consumer groups. The zero value has no groups.
type Member struct {
	groups    []string
	selectors []*consumerSelector
}

// AddMember prevents the removal of a consumer group until RemoveMember is called. It must precede
// [Client.JoinGroup].
func (ds *Table) AddMember(m *Member, group string) {
	m.groups = append(m.groups, group)
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.members[group]++
}

// RemoveMember reverses all calls of AddMember, and restarts the idle timer of each group. It is idempotent.
func (ds *Table) RemoveMember(m *Member) {
	for _, name := range m.groups {
		ds.mu.Lock()
		ds.members[name]--
		if ds.members[name] == 0 {
			delete(ds.members, name)
		}
		if group := ds.byID[key{name: name}]; group != nil {
			group.idleTimer.Restart()
		}
		ds.mu.Unlock()
	}
	m.groups = nil
}

// RegisterSelectors adds the selectors that routes need from a new consumer, and waits until they are
// committed. After a success, the caller must call ReleaseSelectors. Errors: ErrFull, ErrClosed and errors
// from the Proposer.
func (c *Client) RegisterSelectors(m *Member, from []destination.Destination, s *selector.Selector) error {
	for _, d := range from {
		if !c.table.cfg.Routes.UsesSelectorOf(d) {
			continue
		}
		if err := c.registerSelector(m, d, s); err != nil {
			c.table.selectors.release(m.selectors)
			m.selectors = nil
			return err
		}
	}
	return nil
}

// registerSelector adds the consumer's selector for one queue to m.selectors, and waits until it is committed.
func (c *Client) registerSelector(m *Member, d destination.Destination, s *selector.Selector) error {
	selectors := c.table.selectors
	added, written, err := selectors.add(d, s)
	if err != nil {
		return err
	}
	m.selectors = append(m.selectors, added)
	if written == nil { // the consumer has taken over a selector that is already stored
		return nil
	}
	selectors.writes.Add(added)
	// Accept the consumer even if the disk is full, because only consumers can free space.
	// runWrites retries the write.
	err = selectors.term.Await(c.ctx, written).Err()
	if err != nil && !errors.Is(err, brokererr.ErrDiskFull) {
		return err
	}
	return nil
}

// KeepSelectors makes the selectors of the connection's consumers outlive it. Call it before the
// consumers are closed if the leadership is ending, because they will reconnect to the next leader.
func (c *Client) KeepSelectors() { c.keepSelectors = true }

// ReleaseSelectors removes the selectors of closed consumers. It waits for the first attempt, so that
// the removal normally applies to all messages that are sent afterwards.
func (c *Client) ReleaseSelectors(members ...*Member) {
	var list []*consumerSelector
	for _, m := range members {
		list = append(list, m.selectors...)
		m.selectors = nil
	}
	if len(list) == 0 || c.keepSelectors {
		return
	}
	firstAttempts := c.table.selectors.release(list)
	for _, written := range firstAttempts {
		c.table.term.Await(c.ctx, written)
	}
}
