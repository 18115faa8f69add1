package index

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"baton/store/record"
)

// Subscription is a durable subscription. Position is the log position of its latest Subscribe
// record.
type Subscription struct {
	record.Subscribe
	Position record.Position
}

// subscriptionID identifies a durable subscription by client ID and name.
type subscriptionID struct{ clientID, name string }

func (s subscriptionID) key() []byte {
	b := binary.AppendUvarint([]byte{prefixSubscription}, uint64(len(s.clientID)))
	return append(append(b, s.clientID...), s.name...)
}

func (s Subscription) subscriptionID() subscriptionID { return subscriptionID{s.ClientID, s.Name} }

func (s Subscription) encode() []byte {
	return s.AppendTo(binary.AppendUvarint(nil, uint64(s.Position)))
}

func decodeSubscription(value []byte) (Subscription, error) {
	d := fieldReader{b: value}
	s := Subscription{Position: record.Position(d.nextUvarint())}
	if d.err != nil {
		return s, fmt.Errorf("%w: subscription: %w", ErrCorrupt, d.err)
	}
	var err error
	s.Subscribe, err = record.ParseSubscribe(d.b)
	if err != nil {
		return s, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return s, nil
}

func (c *changeSet) applySubscribe(r record.Record) error {
	s, err := record.ParseSubscribe(r.Body)
	if err != nil {
		return err
	}
	sub := Subscription{s, r.Position}
	c.kv.Put(sub.subscriptionID().key(), sub.encode())
	c.setSubscription(sub.subscriptionID(), &sub)
	if c.sink != nil {
		c.events = append(c.events, func(sink Sink) { sink.Subscribed(r.Position, &s) })
	}
	return nil
}

// hasSubscription reports whether a durable subscription exists after the changes made so far.
func (c *changeSet) hasSubscription(id subscriptionID) bool {
	if sub, changed := c.subs[id]; changed {
		return sub != nil // nil marks a deletion
	}
	c.ix.mu.RLock()
	defer c.ix.mu.RUnlock()
	_, exists := c.ix.mu.subs[id]
	return exists
}

// applyUnsubscribe deletes a durable subscription. It does nothing if the subscription does not exist.
func (c *changeSet) applyUnsubscribe(r record.Record) error {
	u, err := record.ParseUnsubscribe(r.Body)
	if err != nil {
		return err
	}
	id := subscriptionID{u.ClientID, u.Name}
	if !c.hasSubscription(id) {
		return nil
	}
	c.kv.Delete(id.key())
	c.setSubscription(id, nil)
	if c.sink != nil {
		c.events = append(c.events, func(sink Sink) { sink.Unsubscribed(u.ClientID, u.Name) })
	}
	return nil
}

// setSubscription records a changed subscription. A nil s marks a deletion.
func (c *changeSet) setSubscription(id subscriptionID, s *Subscription) {
	if c.subs == nil {
		c.subs = map[subscriptionID]*Subscription{}
	}
	c.subs[id] = s
}

// publishSubscriptions publishes the changed subscriptions. The caller holds Index.mu.
func (c *changeSet) publishSubscriptions() {
	for id, s := range c.subs {
		if s == nil {
			delete(c.ix.mu.subs, id)
		} else {
			c.ix.mu.subs[id] = *s
		}
	}
}

// Subscriptions returns the durable subscriptions, sorted by client ID and name.
func (ix *Index) Subscriptions() []Subscription {
	out := ix.UnsortedSubscriptions()
	slices.SortFunc(out, func(a, b Subscription) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// UnsortedSubscriptions returns the durable subscriptions in any order.
func (ix *Index) UnsortedSubscriptions() []Subscription {
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	return slices.AppendSeq(make([]Subscription, 0, len(ix.mu.subs)), maps.Values(ix.mu.subs))
}

func (ix *Index) loadSubscriptions() error {
	return ix.loadEach(prefixSubscription, func(_, value []byte) error {
		s, err := decodeSubscription(value)
		if err == nil {
			ix.mu.subs[s.subscriptionID()] = s
		}
		return err
	})
}
