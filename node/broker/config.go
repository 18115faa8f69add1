package broker

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Proposer puts batches into the replicated log.
type Proposer interface {
	// Propose takes over b and calls done exactly once, with what became of it: it
	// may be before Propose returns, and on the leader's goroutine, so done does not
	// block. Propose may block for back-pressure, but must return when the
	// leadership ends.
	Propose(b *record.Batch, done func(Outcome))
}

// QueueInfo is what the index knows about a queue.
type QueueInfo struct {
	Name          string
	Depth         uint64 // stored and not acknowledged
	Bytes         uint64
	Enqueued      uint64 // ever
	Acked         uint64 // ever
	Duplicates    uint64 // ever suppressed
	NextSequence  record.Sequence
	FirstSequence record.Sequence // no live message is before it; 0 if not known
}

// Entry is where the index says that a message is.
type Entry = queue.Entry

// Due is a message with a deadline.
type Due struct {
	Queue   string
	QueueID uint64 // of the index, from 1
	Entry
}

// Durable is a durable subscription. Position is that of the record that made
// it what it is.
type Durable struct {
	record.Subscribe
	Position record.Position
}

// Index is the store's index. It holds everything that Enqueued and Acked were
// called for, and everything from before this leadership.
type Index interface {
	// Queues returns all queues in any order.
	Queues() []QueueInfo
	// Queue returns one queue; false if no message was ever sent to it.
	Queue(name string) (QueueInfo, bool)
	// Scan returns up to limit live messages with sequence >= from in rising
	// order; fewer than limit only if there are no more.
	Scan(queue string, from record.Sequence, limit int) ([]Entry, error)
	// DueBefore returns up to limit messages of all queues with deadlines at or
	// before t, Unix milliseconds, in the order of Deadline, QueueID and
	// Sequence. It begins behind after, which is the last of an earlier call, or
	// the zero Due to begin with the first.
	DueBefore(t int64, after Due, limit int) ([]Due, error)
	// Subscriptions returns the durable subscriptions, by client id and name.
	Subscriptions() []Durable
	// Paused returns the queues from which nothing is delivered, by name. The
	// caller does not change it.
	Paused() []string
}

// Messages reads messages from the log.
type Messages interface {
	// Enqueued reads the enqueue record at a position. The result may alias
	// nothing that changes later.
	Enqueued(at record.Position) (record.Enqueue, error)
	// ReadAhead is Enqueued for the first few positions, as many as cost little more
	// than one. It stops in front of one that cannot be read.
	ReadAhead(at []record.Position) []record.Enqueue
}

// Errors of this package. Test with errors.Is. The text of those that clients
// cause is meant for them.
var (
	// ErrNoQuorum is what a Proposer reports when too few replicas confirmed in
	// time. The outcome is in doubt.
	ErrNoQuorum = errors.New("no quorum: not enough replicas confirmed in time; the outcome is in doubt")
	// ErrDiskFull is what a Proposer reports when the leader's disk takes only
	// acknowledgements. Nothing was stored.
	ErrDiskFull = errors.New("disk full: the message was not stored; consume messages or free space on the leader's disk, then send again")
	// ErrBusy is what a Proposer reports when it took nothing, for too much awaits
	// its commit or the leadership is being handed over.
	ErrBusy = errors.New("the leader is busy: nothing was stored; send again later")
	// ErrFull means that a queue, or the store, holds as much as it may. The text
	// says which and what its limit is. Nothing was stored.
	ErrFull = errors.New("no room, and nothing was consumed in time")
	// ErrClosed means that the session or the broker is closed.
	ErrClosed = errors.New("broker: closed")
	// ErrDestination means that a destination is not there, or cannot be used in
	// this way.
	ErrDestination = errors.New("destination refused")
	// ErrMessageSize means that a message does not fit into the log's format.
	ErrMessageSize = errors.New("message is too large")
	// ErrTransaction means that a transaction is not open, or not as the frame
	// needs it, or that it cannot be committed. The text says why.
	ErrTransaction = errors.New("transaction refused")
	// ErrUnknownMessage means that an ack or nack names no message that the
	// subscription has delivered and not yet settled.
	ErrUnknownMessage = queue.ErrUnknown
)

// BodyMax is the largest body of a message, in bytes. It leaves the log's
// largest batch room for headers and for the frames before it.
const BodyMax = 100 << 20

// HeadersMax is how many headers a message may have. It leaves room for those
// that the broker adds when it puts the message elsewhere.
const HeadersMax = record.MaxHeaders - 16

// TransactionMax is the largest size of a transaction, in bytes: it is one batch
// of the log.
const TransactionMax = record.MaxBatchSize - batchSlack

// batchSlack is what a batch of the log may need beside what was counted.
const batchSlack = 64 << 10

// Limits are what clients may cost a broker, as operators set it. Sizes are in
// bytes.
type Limits struct {
	// What is above a limit of transactions is refused, and the transaction with it.
	Transactions       int           // open at a time in one session; 1000
	TransactionBytes   int64         // of one, at most TransactionMax; 64 MiB
	TransactionMemory  int64         // of all that are open; 256 MiB
	TransactionTimeout time.Duration // from BEGIN on; 10 minutes

	MemoryBytes   int64 // messages that are not in the log: for subscribers of topics, and in temporary queues; 256 MiB
	ProposalBytes int64 // all that awaits its commit; 256 MiB
	WaitingBytes  int64 // all that waits for room in full queues; 256 MiB
}

// Config of a broker. Proposer, Index, Messages and IDPrefix must be set.
type Config struct {
	Proposer Proposer
	Index    Index
	Messages Messages
	// IDPrefix begins every message id given by this broker. It must be unique
	// to this leadership: node id and epoch are in it. It may hold letters, digits
	// and dashes only: some clients escape other signs.
	IDPrefix string
	// ClusterID distinguishes this log from those of other clusters. It is part of [Delivery.CopyID].
	ClusterID string
	// Policies of destinations; nil is the default for all.
	Policies policy.Table
	// CronZone is the time zone that is stored with new cron schedules; see
	// schedule.LoadZone. The default is UTC.
	CronZone string

	Window        int   // entries of a queue in memory; 1024
	CacheBytes    int64 // bodies waiting for delivery, all queues; 16 MiB
	CacheQueue    int64 // the same of one queue; 8 MiB
	PrefetchMax   int   // largest prefetch granted; 32768
	AckWindow     int   // acks of one consumer awaiting commit; 1024
	BatchBytes    int   // a session's batch is proposed at this size; 1 MiB
	BatchRecords  int   // or at this number of frames; 256
	InFlightBytes int   // a session's proposals awaiting commit; 8 MiB
	InFlight      int   // the same in frames; 2048
	StoreBytes    int64 // what all queues hold before producers wait; 0: any
	Limits

	Temporaries int // temporary destinations of one session; 1000

	Durables  int // durable subscriptions, and consumers of virtual topics; 10000
	Consumers int // all of them, one to many queues counted in each; 1000000

	// CatchUp returns when the index holds all that was committed before it was
	// called, or when the leadership ends: a receipt goes out at the commit, and
	// who has it may look for his message. May be nil.
	CatchUp func()
	// OnFailure is called when index or log cannot be read, which is this node's
	// trouble: others have copies. A queue that it happens to is not dispatched any
	// more, for a message is never skipped; everything else goes on. It must not
	// block, and may be nil.
	OnFailure func(error)
	// OnChange hears of changes that clients make beside sending and receiving: durable
	// subscriptions and the schedule. It must not block, and may be nil.
	OnChange func(adminapi.Change)
	Now      func() time.Time // time.Now
	Logger   *slog.Logger     // nil discards
}

// WithDefaults fills in what is not set.
func (c Config) WithDefaults() Config {
	c.Window, c.PrefetchMax, c.AckWindow = cmp.Or(c.Window, 1024), cmp.Or(c.PrefetchMax, 32768), cmp.Or(c.AckWindow, 1024)
	c.CacheBytes, c.CacheQueue = cmp.Or(c.CacheBytes, 16<<20), cmp.Or(c.CacheQueue, 8<<20)
	c.BatchBytes, c.BatchRecords = cmp.Or(c.BatchBytes, 1<<20), cmp.Or(c.BatchRecords, 256)
	c.InFlightBytes, c.InFlight = cmp.Or(c.InFlightBytes, 8<<20), cmp.Or(c.InFlight, 2048)
	c.Temporaries = cmp.Or(c.Temporaries, 1000)
	c.Durables, c.Consumers = cmp.Or(c.Durables, 10000), cmp.Or(c.Consumers, 1_000_000)
	c.Transactions, c.TransactionBytes = cmp.Or(c.Transactions, 1000), cmp.Or(c.TransactionBytes, 64<<20)
	c.TransactionMemory = cmp.Or(c.TransactionMemory, 256<<20)
	c.TransactionTimeout = cmp.Or(c.TransactionTimeout, 10*time.Minute)
	c.MemoryBytes, c.ProposalBytes, c.WaitingBytes = cmp.Or(c.MemoryBytes, 256<<20), cmp.Or(c.ProposalBytes, 256<<20), cmp.Or(c.WaitingBytes, 256<<20)
	c.CronZone = cmp.Or(c.CronZone, "UTC")
	if c.CatchUp == nil {
		c.CatchUp = func() {}
	}
	if c.OnFailure == nil {
		c.OnFailure = func(error) {}
	}
	if c.OnChange == nil {
		c.OnChange = func(adminapi.Change) {}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// Validate reports the first value that cannot work.
func (c Config) Validate() error {
	if c.Proposer == nil || c.Index == nil || c.Messages == nil || c.IDPrefix == "" {
		return errors.New("broker: config lacks Proposer, Index, Messages or IDPrefix")
	}
	if c.BatchBytes > record.MaxBatchSize/8 {
		return fmt.Errorf("broker: config: BatchBytes is %d, at most %d", c.BatchBytes, record.MaxBatchSize/8)
	}
	if c.TransactionBytes > TransactionMax {
		return fmt.Errorf("broker: config: TransactionBytes is %d, at most %d", c.TransactionBytes, TransactionMax)
	}
	for _, r := range c.IDPrefix {
		if r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			return fmt.Errorf("broker: config: IDPrefix %q has %q, only letters, digits and dashes are allowed", c.IDPrefix, r)
		}
	}
	for _, group := range []any{c, c.Limits} {
		for f, v := range reflect.ValueOf(group).Fields() {
			if v.CanInt() && v.Int() < 0 {
				return fmt.Errorf("broker: config: %s is %d, must not be negative", f.Name, v.Int())
			}
		}
	}
	return nil
}
