// Package broker implements queues, topics and transactions on the leader. It routes and delivers
// messages, and proposes the resulting changes to the replicated log. Each leadership term creates
// a new broker. Recovery does not depend on any broker state.
//
// # Invariant
//
// A message becomes deliverable only when the applier calls [Broker.Enqueued]. It is removed only
// when the applier calls [Broker.Acked]. The applier makes both calls in log order, after the
// commit and after it has updated the index. An uncommitted message is therefore never delivered.
//
// # Components
//
//	Session        one client connection (session.go, send.go, transaction.go)
//	Admin          operator requests (admin*.go)
//	queueTable     the dispatchers of all persistent queues (queue_table.go)
//	durables       durable subscriptions and consumer groups (durable.go, routes.go)
//	selectorTable  selectors of selector-aware consumer groups (consumer_selectors.go)
//	directory      the names of all destinations, and their advisories (directory.go)
//	scheduler      scheduled delivery and expiry (scheduler*.go)
//	xaTable        XA transactions and their recovery (xa*.go)
//	idleTimer      removal of inactive queues and offline subscriptions (idle_*.go)
//	maintenance    automatic acks, redelivery counts and dead letters (maintenance.go)
//
// # Proposals
//
// Every change to the log is a proposal: a batch of records and the resources acquired for it.
// Resources include queue capacity, memory, and messages withheld from delivery. Each resource is
// attached to the proposal when it is acquired. A proposal ends exactly once, with an [Outcome],
// and then releases or consumes all of its resources. Error paths end the proposal instead of
// releasing single resources.
//
// record.Batch validates each record as it is added. An invalid message rolls the batch back to a
// savepoint and does not affect the other messages.
//
// # Queues
//
// Package queue assigns messages to consumers and decides on redelivery and dead-lettering. It has
// no locks, clock or I/O. A dispatcher drives one queue. It owns the lock and the goroutine, reads
// the index and the log, and passes messages to clients. Changes go through dispatcher.Update,
// which starts any resulting work.
//
// Each priority of a queue is stored as a separate queue in the log, called a level. The default
// priority uses the plain queue name.
//
// A new broker only takes a copy-on-write snapshot of the stored queues. It creates a queue's
// dispatcher on first use, or for the first [Admin.Snapshot].
//
// # Destinations
//
// The router routes a message once, when it is sent. Each persistent queue gets its own copy, and
// all copies are in one batch. The copies are references to one shared body (shared_body.go),
// and are deduplicated together. In-memory queues get the message when that batch commits, in session
// order.
//
//	/queue/a       the persistent queue a
//	/topic/t       the persistent queue of each durable subscription, and the
//	               in-memory queue of each other subscriber
//	/temp-queue/x  an in-memory queue
//	/temp-topic/x  the in-memory queue of each subscriber
//
// The router first applies the routes of package route, which add destinations or replace the one
// that the producer named. A virtual topic is a route to the queues of consumer groups. Routes do
// not apply to dead letters, or to messages that an operator moves.
//
// An in-memory queue supports all consumer features, but its acknowledgements are not logged. A
// full temporary queue rejects new messages.
//
// A durable subscription is a log record. Its queue name includes the position of that record, so a
// recreated subscription starts empty. The old queue is purged in the background.
//
// A subscription has one queueConsumer per queue. A composite combines several of them under one
// prefetch limit and one delivery order. A wildcard subscription adds consumers as queues are
// created. Only a queue preserves the order of publication. All regular topics of a subscription
// therefore share one queue, and so do the topics of a virtual topic's wildcard consumer
// (wildcard_queue.go).
//
// # Advisories
//
// The directory reports each creation and removal of a destination to its watchers. A new watcher
// first gets the existing destinations under the same lock, so it sees no gap and no duplicate. A
// subscription to advisory topics is a watcher with an in-memory queue; see advisoryFeed.
// Advisories are never written to the log.
//
// # Scheduled delivery and expiry
//
// The index orders the messages of all queues by deadline. Two independent scans follow that order;
// see deadlineScan. One removes expired messages. The other sends scheduled messages to their
// destinations. The send and the removal share one batch, so each happens once, even across a
// failover.
//
// A destination may change after a message was scheduled, and then reject it. The message goes to
// the dead-letter queue with the cause, and its schedule continues. A bad message never ends the
// leadership, because the next leader would meet the same message.
//
// # Flow control
//
// The broker applies backpressure and drops nothing. A producer waits when too many of its
// proposals are uncommitted, when a bounded queue is full, or when the store is full. Queue limits
// are exact. A message counts from its reservation until the index includes it or its proposal
// fails.
//
// A copy costs little in the log, but as much as a whole message in the index. Batches and transactions
// are therefore limited by their number of copies too (batchWork, CopyBytes, CopiesMax). The Proposer
// delays a batch while too many records await the applier.
//
// The acknowledgements that would free space may follow a blocked send on the same connection. The
// session therefore buffers blocked sends and the connection keeps reading. A blocked send fails
// after a timeout. Sends to other destinations overtake it, so a receipt does not confirm earlier
// frames. When the buffer is full, a connection with consumers gets errors for further sends, and
// any other connection is no longer read. Blocked sends are still completed after their client
// disconnects.
//
// A stalled consumer receives at most its prefetch and its output buffer. It does not affect other
// consumers.
//
// # Slow subscribers
//
// The backlog of a non-durable topic subscriber is its in-memory queue. The policy of the topic
// that a message was sent to decides what happens when the backlog is full, also for a wildcard
// subscriber. The actions drop-oldest and disconnect apply when the message is added. With block, a
// send or a commit first reserves space in the backlog of every matching subscriber, or in none.
// Without space it is blocked like a send to a full queue. Blocked senders proceed in arrival
// order. A scheduled message stays in the schedule until there is space.
//
// # Transactions
//
// An open transaction is a proposal that has not been submitted. Its messages are encoded into the
// batch as they arrive. The messages that it acknowledges are withheld from delivery. A commit
// proposes the single batch, which the log stores atomically. An open transaction has nothing in
// the log, so it disappears with its connection. If one operation fails, the whole transaction is
// rolled back.
//
// A prepared XA transaction is stored as one message in an internal queue. The messages that it
// acknowledges stay withheld until the coordinator decides. See xaTable.
//
// # Goroutines
//
//	maintenance.runAutoAcks      proposes acks in Auto mode, one batch at a time
//	maintenance.runQueueUpkeep   proposes redelivery counts and dead letters
//	scheduler.runExpiries        removes expired messages
//	scheduler.runDeliveries      sends scheduled messages
//	Broker.runIdleRemovals       removes inactive queues and offline subscriptions
//	durables.runPurges           deletes the queues of removed subscriptions
//	selectorTable.runWrites      stores and removes the selectors of consumer groups
//	dispatcher.runDispatch       one per queue that has messages to deliver
//	browser.runBrowse            one per browser
//	blockedSends.runRetries      one per session that has blocked sends
//	Session.reportOutcomes         short-lived; publishes many in-memory copies
//	composite.runWake            short-lived; resumes a composite subscription
//
// Only the connection's reader calls the methods of a [Session], except Abort, Consumers and
// RefreshWatchers.
// Goroutines of the broker and the proposer call the methods of a [Client], which must not block.
//
// # Lock order
//
// Proposer.Propose, Index.Scan and Messages.Enqueued run without these locks:
//
//	queueTable -> topics -> temporary.mu -> dispatcher.mu -> composite.mu -> Client
//	queueTable -> durables.mu -> selectorTable.mu
//	dispatcher.mu, topics, durables.mu, topicStats.mu -> directory.mu -> an advisoryFeed's dispatcher.mu
//	Session.open, composite.acking -> dispatcher.mu
//	dispatcher.flow -> dispatcher.mu, Session.blocked
//	Session.mu -> topics, Client
//
// No lock is taken under a worklist, xaTable.mu, claimTable.mu, deadlineScan.mu,
// scheduler.overdue, idleTimer.mu or Broker.life.
// scheduler.token and claimTable.writing are taken before all locks and are held during Propose.
//
// # Reference model
//
// TestRandomOperationsMatchModel compares the broker and a real store with the model in
// model_test.go. It checks what is stored, the order of deliveries, and that an idle broker has
// delivered everything that it can. Update the model when routing, deduplication or dispatch changes.
package broker
