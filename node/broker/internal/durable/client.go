package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/selectormemory"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/store/record"
)

// A Session is the broker's side of one connection.
type Session interface {
	// Flush proposes the session's earlier operations.
	Flush() error
	// Commit takes over the contents of p, proposes them, and waits for the outcomes of all of the
	// session's proposals.
	Commit(p *proposal.Proposal) error
	// Audit records a change in the audit log. messages may be nil.
	Audit(verb, what string, messages *uint64)
}

// A Client changes subscriptions on behalf of one connection. It is not safe for concurrent use.
type Client struct {
	table         *Table
	ctx           context.Context
	user          *access.Identity
	session       Session
	keepSelectors bool
	generated     map[key]bool // the subscriptions of a generated client ID
}

// NewClient returns the client for a connection. Its methods stop waiting when ctx ends. They read
// user, which the connection may change between calls.
func (ds *Table) NewClient(ctx context.Context, user *access.Identity, s Session) *Client {
	return &Client{table: ds, ctx: ctx, user: user, session: s}
}

// Options describes a durable subscription of a client.
type Options struct {
	Name     string
	Topics   []destination.Destination
	Selector *selector.Selector // nil selects all messages
	NoLocal  bool               // excludes the messages of the same client ID
}

// A Hold is a durable subscription that is in use.
type Hold struct {
	Queue    string
	Selector *selector.Selector // nil selects all messages
	Release  func()             // ends the use
	// UncountedBytes is the memory of Selector if it did not fit into the budget at the start of the term, and
	// otherwise 0. The caller must account for it.
	UncountedBytes int
}

// Subscribe creates or resumes a durable subscription and waits for the commit. Errors: ErrDestination,
// ErrFull, ErrClosed, selector.ErrInvalid, and errors from the Proposer.
func (c *Client) Subscribe(o Options) (Hold, error) {
	if err := c.checkDurable(o.Name); err != nil {
		return Hold{}, err
	}
	topics, err := joinTopics(o.Topics)
	if err != nil {
		return Hold{}, err
	}
	id := key{client: c.user.DurableID(), name: o.Name}
	existing, err := c.acquire(id)
	if err != nil {
		return Hold{}, err
	}
	hold, err := c.subscribeAcquired(o, topics, existing)
	if err != nil {
		c.table.release(id)
	}
	return hold, err
}

// subscribeRecord returns the record for a subscription. It keeps the equivalent fields of the existing
// subscription, which may be nil. topics is the result of joinTopics. Error: ErrDestination.
func (c *Client) subscribeRecord(o Options, topics string, existing *subscription) (record.Subscribe, error) {
	want := record.Subscribe{ClientID: c.user.DurableID(), Name: o.Name, Destination: topics, NoLocal: o.NoLocal}
	if o.Selector != nil {
		want.Selector = o.Selector.String()
	}
	if existing == nil {
		if !c.user.Anonymous {
			want.Owner = c.user.Login
		}
		return want, nil
	}

	want.Owner = existing.Owner
	want.Created = existing.Created
	// A changed record replaces the subscription and deletes its messages. Keep the stored selector if only
	// its prefix differs, which depends on the protocol and the configuration.
	if selector.Condition(existing.Selector) == selector.Condition(want.Selector) {
		want.Selector = existing.Selector
	}
	if slices.Equal(topicSet(existing.Destination), topicSet(want.Destination)) {
		want.Destination = existing.Destination // another order of the topics must not delete messages either
	}

	isChanged := want != existing.Subscribe
	takesOver := c.isOwnedByOther(existing)
	switch {
	case takesOver && isChanged:
		return want, takeOverFirstError(existing)
	case takesOver:
		want.Owner = c.user.Login
		want.Created = existing.created
	case isChanged:
		want.Created = 0
	}
	return want, nil
}

// takeOverFirstError refuses to delete the messages of a removed user's subscription for a client that does not
// own it yet.
func takeOverFirstError(sub *subscription) error {
	return fmt.Errorf("%w: the durable subscription %q of client %q belongs to a removed user; "+
		"before you change or delete it, resume it with the same topics, selector and no-local setting",
		brokererr.ErrDestination, sub.Name, sub.ClientID)
}

// subscribeAcquired stores a subscription that the client has acquired, and returns its hold. After an
// error, the caller must release the subscription.
func (c *Client) subscribeAcquired(o Options, topics string, existing *subscription) (Hold, error) {
	want, err := c.subscribeRecord(o, topics, existing)
	if err != nil {
		return Hold{}, err
	}
	id := key{client: want.ClientID, name: want.Name}
	if existing == nil || existing.Selector != want.Selector { // a stored selector stays valid
		if err := o.Selector.CheckQuotes(); err != nil {
			return Hold{}, err
		}
	}

	// Compile the selector again if its stored text differs from the text that the client sent.
	compiled := o.Selector
	if compiled != nil && compiled.String() != want.Selector {
		compiled, err = selector.Parse(want.Selector)
		if err != nil {
			return Hold{}, err
		}
	}

	sub, err := c.ensureSubscription(want, compiled)
	isRefused := errors.Is(err, brokererr.ErrDestination) || errors.Is(err, brokererr.ErrFull)
	// Unless it was refused, the record may commit even after an error. Close must delete the subscription.
	if isGenerated(id.client) && !isRefused {
		c.generated[id] = true
	}
	if err != nil {
		return Hold{}, err
	}
	switch {
	case existing != nil && existing.Owner != want.Owner:
		c.session.Audit("take-over", fmt.Sprintf("%s %s from removed user %s", id.client, id.name, existing.Owner), nil)
	case existing == nil || existing.Subscribe != want:
		c.session.Audit("subscribe", fmt.Sprintf("%s %s to %s", id.client, id.name, destination.Join(o.Topics)), nil)
	}

	return c.table.newHold(id, sub, compiled), nil
}

// newHold returns the hold of an acquired subscription. compiled is the caller's copy of the selector, which
// the hold uses only if the table has none.
func (ds *Table) newHold(id key, sub *subscription, compiled *selector.Selector) Hold {
	hold := Hold{Queue: sub.queue, Selector: sub.compiled.selector, Release: func() { ds.release(id) }}
	if sub.isUncompiled() {
		hold.Selector = compiled
		hold.UncountedBytes = int(compiled.Size())
	}
	return hold
}

// joinTopics returns the stored form of a durable subscription's topics, a comma-separated list of
// names. The list has the length limit of one name, which bounds the memory of a subscription. Error:
// ErrDestination.
func joinTopics(from []destination.Destination) (string, error) {
	var names []string
	for _, d := range from {
		switch {
		case d.Kind != destination.Topic:
			return "", fmt.Errorf("%w: a durable subscription requires topics that are not temporary", brokererr.ErrDestination)
		case advisory.IsTopic(d):
			return "", fmt.Errorf("%w: a subscription to an advisory topic cannot be durable", brokererr.ErrDestination)
		}
		names = append(names, d.Name)
	}
	list := strings.Join(names, ",")
	if len(list) > destination.NameMax {
		return "", limit.Errorf(limit.Fixed,
			"%w: the topic names of a durable subscription total %d bytes, limit %d; use a wildcard or several subscriptions",
			brokererr.ErrDestination, len(list), destination.NameMax)
	}
	return list, nil
}

// topicSet returns the distinct names in a result of joinTopics, in sorted order.
func topicSet(list string) []string {
	return slices.Compact(slices.Sorted(strings.SplitSeq(list, ",")))
}

// checkDurable returns an error unless the client ID and the name are valid for a durable subscription.
func (c *Client) checkDurable(name string) error {
	if c.user.DurableID() == "" {
		return fmt.Errorf("%w: a durable subscription requires a client ID; in STOMP, set the client-id header of CONNECT",
			brokererr.ErrDestination)
	}
	if isGenerated(c.user.ClientID) {
		return fmt.Errorf("%w: client IDs that start with %q are reserved", brokererr.ErrDestination, generatedPrefix)
	}
	if err := destination.CheckIdentity("client ID", c.user.DurableID()); err != nil {
		return err
	}
	return destination.CheckIdentity("subscription name", name)
}

// acquire locks a subscription for a client and returns it, or nil if it does not exist yet. A
// client that may not use the subscription never holds the lock, so it cannot block the owner.
// acquire waits for a change that is in progress. Errors: ErrDestination, ErrClosed, and errors
// from the permissions.
func (c *Client) acquire(id key) (*subscription, error) {
	for {
		sub, changing, err := c.tryAcquire(id)
		if changing == nil {
			return sub, err
		}
		if err := c.awaitChange(changing); err != nil {
			return nil, err
		}
	}
}

// mayUseDurable returns an error unless the client may acquire a durable subscription, which may
// be nil. A subscription that was created anonymously or without authentication has no owner. It
// requires permission to receive from its topics. The subscription of a removed user also requires a login.
func (c *Client) mayUseDurable(sub *subscription) error {
	switch {
	case sub == nil || c.user.Permissions == nil || sub.Owner == c.user.Login:
		return nil
	case sub.Owner == "", c.user.MayTakeOverFrom(sub.Owner):
		return c.user.MayReceive(sub.topics)
	}
	return fmt.Errorf("%w: the durable subscription %q of client %q belongs to another user",
		brokererr.ErrDestination, sub.Name, sub.ClientID)
}

// isOwnedByOther reports whether a subscription belongs to another user. Without authentication, none does.
func (c *Client) isOwnedByOther(sub *subscription) bool {
	return c.user.Permissions != nil && sub.Owner != "" && sub.Owner != c.user.Login
}

// ensureSubscription creates or replaces a subscription unless an identical one exists. It returns
// the subscription after the record is applied. s is the compiled form of want.Selector, or nil.
func (c *Client) ensureSubscription(want record.Subscribe, s *selector.Selector) (*subscription, error) {
	id := key{client: want.ClientID, name: want.Name}
	for {
		c.table.mu.RLock()
		existing := c.table.byID[id]
		change := c.table.changes[id]
		used := c.table.weight
		c.table.mu.RUnlock()
		if existing != nil && change != nil { // the change may remove the subscription
			if err := c.awaitChange(change.done); err != nil {
				return nil, err
			}
			continue
		}
		if existing != nil && existing.Subscribe == want {
			return existing, nil
		}

		if err := c.table.checkRoom(&want, existing, used); err != nil {
			return nil, err
		}
		if err := c.proposeSubscribe(id, &want, s); err != nil {
			return nil, err
		}
		// The next iteration finds the applied subscription.
	}
}

// proposeSubscribe reserves the memory for the compiled selector s, which may be nil, and proposes the record.
func (c *Client) proposeSubscribe(id key, want *record.Subscribe, s *selector.Selector) error {
	topics := strings.Count(want.Destination, ",") + 1
	memory, err := selectormemory.ReserveToStore(c.table.cfg.SelectorMemory, s, topics)
	if err != nil {
		return err
	}
	compiled := compiledSelector{selector: s, memory: memory}
	return c.proposeRecord(id, record.TypeSubscribe, want.AppendTo, compiled)
}

// checkRoom returns an error if a new subscription would exceed the limit on durable subscriptions or on
// queues. replaced may be nil. used is the total weight of the existing subscriptions.
func (ds *Table) checkRoom(want *record.Subscribe, replaced *subscription, used int) error {
	added := weightOf(want.Destination)
	if replaced != nil {
		added -= weightOf(replaced.Destination)
	}
	const remedy = `remove unused subscriptions with "baton subscription delete", ` +
		"and set offline-timeout to delete them and their messages automatically"
	free := ds.cfg.Max - used
	if added > 0 && free <= 0 {
		return limit.WithRemedy("--max-durable-subscriptions", remedy,
			"%w: the cluster already has the maximum of %d durable subscriptions", brokererr.ErrDestination, used)
	}
	if added > 0 && added > free {
		return limit.WithRemedy("--max-durable-subscriptions", "or "+remedy,
			"%w: the cluster has room for %d more durable subscriptions, and the topic names of this one count as %d; "+
				"use fewer topics or levels", brokererr.ErrDestination, free, added)
	}
	if replaced != nil {
		return nil
	}
	return ds.queues.CheckRoom(queueName(want, 0)) // the record has no generation number yet
}

// Delete deletes a durable subscription of this client, with its messages. Its consumer must be closed
// first. Errors: ErrDestination, ErrClosed, and errors from the Proposer.
func (c *Client) Delete(name string) error {
	if err := c.checkDurable(name); err != nil {
		return err
	}
	id := key{c.user.DurableID(), name}
	existing, err := c.acquire(id)
	if err != nil {
		return err
	}
	defer c.table.release(id)
	if existing == nil {
		return fmt.Errorf("%w: client %q has no durable subscription %q", brokererr.ErrDestination, id.client, id.name)
	}
	if c.isOwnedByOther(existing) {
		return takeOverFirstError(existing)
	}
	removal := record.Unsubscribe{ClientID: id.client, Name: id.name}
	err = c.proposeRecord(id, record.TypeUnsubscribe, removal.AppendTo, compiledSelector{})
	if err == nil {
		delete(c.generated, id)
		c.session.Audit("unsubscribe", id.client+" "+id.name, nil)
	}
	return err
}

// JoinGroup subscribes the queue of a consumer group to its topics, and ignores other destinations.
// As in ActiveMQ, the subscription starts when a client first consumes from, browses or sends to the queue.
// Errors: ErrDestination, ErrClosed, and errors from the Proposer.
func (c *Client) JoinGroup(d destination.Destination) error {
	if d.Kind != destination.Queue {
		return nil
	}
	want, isGroup := c.table.groupRecord(d.Name)
	if !isGroup {
		return nil
	}
	_, err := c.ensureSubscription(want, nil)
	return err
}

// tryAcquire is like acquire, but does not wait. During a change, it does not acquire the
// subscription, and returns a channel that is closed when the change ends.
func (c *Client) tryAcquire(id key) (sub *subscription, changing <-chan struct{}, err error) {
	ds := c.table
	sub = ds.findByID(id)
	if err := c.mayUseDurable(sub); err != nil {
		return nil, nil, err
	}
	ds.mu.Lock()
	if ds.byID[id] != sub { // the permission was checked for a replaced subscription
		ds.mu.Unlock()
		return c.tryAcquire(id)
	}
	defer ds.mu.Unlock()
	if change := ds.changes[id]; change != nil {
		return nil, change.done, nil
	}
	if ds.inUse[id] {
		return nil, nil, fmt.Errorf("%w: the durable subscription %q of client %q is in use", brokererr.ErrDestination, id.name, id.client)
	}
	ds.inUse[id] = true
	return sub, nil, nil
}

// proposeRecord proposes a subscribe or unsubscribe record after the session's earlier operations,
// and waits until it is applied. It takes ownership of the selector.
func (c *Client) proposeRecord(id key, typ record.Type, encode func([]byte) []byte, s compiledSelector) error {
	if err := c.session.Flush(); err != nil {
		s.memory.Release()
		return err
	}
	p := &proposal.Proposal{}
	var outcome proposal.Outcome
	const sizeHint = 256
	p.Add(typ, encode, sizeHint)
	applied := c.table.beginChange(p, id, s)
	p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) { outcome = o }))
	if err := c.session.Commit(p); err != nil {
		return err
	}
	if outcome.End != proposal.Committed {
		return outcome.Err()
	}
	return c.awaitChange(applied)
}

// awaitChange waits for the end of a change. It returns ErrClosed if the session ends first.
func (c *Client) awaitChange(done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-c.ctx.Done():
		return brokererr.ErrClosed
	}
}
