// Package broker is what a leader that serves does with messages: whom they go
// to, and what is proposed to the log on behalf of clients. It is built at each
// promotion and thrown away at demotion; nothing in it outlives the leadership,
// and nothing in it is needed to recover.
//
// # One rule
//
// A message becomes deliverable only when the applier says Enqueued, and is
// gone only when the applier says Acked; both are called in log order, after
// commit and after the index was written. So nothing uncommitted is ever
// delivered.
//
// # Proposals
//
// Whatever changes the log is a proposal: a batch together with all that was
// taken for it, as room in queues, memory, and messages out of delivery. It ends
// exactly once: committed, refused, in doubt, or because the leadership is over.
// What was taken hangs on it as a holding, which is told of the end and gives
// back or uses up what it is. So there is one way to propose, and no place where
// an undo can be forgotten.
//
// # Queues
//
// Which message goes to which consumer, what becomes of one that comes back, and
// when one is dead decides package queue, without locks, clock or log. A
// dispatcher drives one queue: it has the lock and the goroutine, reads index and
// log, and hands messages to clients. Each change of a queue goes through
// dispatcher.change, which sees to what follows from it.
//
// # Destinations
//
// A message is routed once, when it is sent, by router: to queues of the log,
// one copy in each, all in one batch; and to queues in memory, which get it when
// that batch is committed, in the order of the session.
//
//	/queue/a            the queue
//	/topic/t            the queue of each durable subscription, and of each group
//	                    of consumers of a virtual topic; each other subscriber's
//	                    queue in memory
//	/temp-queue/x       a queue in memory
//	/temp-topic/x       each subscriber's queue in memory
//
// A transaction that a coordinator has prepared is one message of a queue of the log
// that nobody consumes. Its body is the batch which the commit will propose; what that
// acknowledges stays in the queues, with nobody, until then. See prepared.
//
// A queue in memory is a queue like any other, so everything that consumers can
// do works on it; but its acks are proposed to nobody, and it is bounded: see
// Slow subscribers. A full temporary queue refuses new messages. A durable subscription is a record of the log. The
// name of its queue has the position of that record, so one that is made anew
// begins empty; what is left of the old one runPurges removes.
//
// The messages of each priority are a queue of their own in the log, a level;
// those of the normal one are in the queue of the plain name.
//
// A subscription has a part for its queue. One to several queues is a composite
// of parts with one prefetch and one order; those for a pattern are added as
// queues appear.
//
// # Deadlines
//
// The index keeps the messages with deadlines of all queues in their order.
// runDue walks along it: what expires leaves its queue, what the schedule holds
// goes to its destination. Both are one batch with the removal, so they happen
// once: a leader that is deposed before the commit has done nothing. The index
// still has a message whose removal is committed and not applied, or in doubt:
// a queue knows it as dead, and nobody looks into the schedule for messages to send
// or to remove, runDue and operators in turn, before the index has it no more.
//
// Between SEND and the time that it names destinations may change: then a message
// that is due may be one that nobody would have accepted. It goes to the
// dead-letter queue with the cause, and its schedule goes on. Nothing that is
// wrong with one message ends a leadership: the next leader would find it too.
//
// # What the log takes
//
// record.Batch checks each record as it is added, so the broker learns of what
// could not be read back where it still knows which message that is: the batch
// goes back to its savepoint, and the others in it are not concerned.
//
// # Flow control
//
// Producers wait, and nothing is dropped: for the commit of what they sent (a
// session's window, and the bytes of all proposals), and for room in queues with
// limits and in the store. The limits of a queue are exact: a message counts from
// when it is admitted, before it is proposed, until the applier has told of it and
// the index counts it, or its proposal has failed. Who waits for room waits for
// consumers, whose acks may be behind it on the same connection; so that is held
// aside, within bounds, while the connection is read on, and refused after a time.
// What the session sends to other places overtakes it, its receipt too: a receipt
// says nothing about the frames before. At the bound a connection that consumes
// is still read, and what it sends is refused; any other is not read. A client
// that is lost leaves what is held aside where it is: it was sent.
// Consumers are independent of each other: one that does not settle, or not
// read, gets no more messages than its prefetch and its output buffer hold.
//
// # Slow subscribers
//
// The backlog of a non-durable topic subscriber is its queue in memory. The policy
// of the topic that a message was sent to decides what happens when the backlog is
// full, also for a wildcard subscriber. The actions drop-oldest and disconnect apply
// when the message is added. With block, a send or a commit first reserves room in
// the backlog of every matching subscriber, or in none. Without room it is held
// aside like a send to a full queue. Blocked senders get room in the order in which
// they were blocked. A scheduled message stays in the schedule until there is room.
//
// # Transactions
//
// A transaction is a proposal that is not made yet: its messages are encoded
// into the batch as they come, and what it settles is held apart from both the
// queue and the consumer's unsettled deliveries. A commit proposes that one batch,
// so the log's promise, a batch is there wholly or not at all, is the
// transaction's, through crashes and changes of leader. Nothing of an open
// transaction is in the log, so a connection that ends leaves nothing behind.
// What is refused in a transaction refuses all of it.
//
// # Goroutines
//
//	runAcks      proposes the acks of deliveries in mode Auto, one batch at a time
//	runChores    proposes what queues have to be written down, and their dead messages
//	runDue       expires messages and sends what is scheduled
//	runPurges    empties and deletes queues of durable subscriptions that are no more
//	runDispatch  one for each queue with something to deliver
//	runBrowse    one for each browser; runBlocked for each session that waits for
//	             room; runWake, for a moment, for a composite with room again
//
// A Session belongs to one connection. Its reader alone calls its methods, but
// for Abort, which anyone may call. A Client belongs to the connection: Reserve,
// Deliver and Answer are called by goroutines of the broker and of the proposer,
// and never block.
//
// # Locks
//
// In this order; Propose, Scan and Enqueued (of Messages) run under none:
//
//	Broker.queues -> Broker.topics -> temporary.mu -> dispatcher.mu -> composite.mu -> locks of Client
//	Session.open -> dispatcher.mu
//	flow of a queue -> dispatcher.mu, Session.blocked
//	Session.mu -> Broker.topics, locks of Client
//	Broker.autos, Broker.chores, Broker.purges, Broker.deadlines, Broker.life: nothing is locked under them
//	the token of Broker.schedule is taken before all of these, and held over proposals
package broker
