package broker_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// The sizes of the model test are small, so that a short run exceeds each of them. The sizes that
// are not configurable, such as index blocks and scan steps, are exceeded by bursts of sends.
const (
	modelDedupCount  = 8
	modelGroupLimit  = 4
	modelSegmentSize = 16 << 10
	modelBurst       = 300
)

// shrinkSizes sets the broker's sizes. It keeps Config.InFlight, because the test relies on a
// session to report each outcome as soon as the proposal ends.
func shrinkSizes(c *broker.Config) {
	c.Window = 8
	c.AckWindow = 4
	c.IdleGroups = modelGroupLimit
	c.CacheBytes, c.CacheQueue = 4000, 1500
	c.BatchBytes, c.BatchRecords = 8000, 20
	c.TransactionBytes = 20 * broker.CopyBytes
}

// Outcomes of the proposals of a deposed leader. Clients cannot distinguish them, but the model can.
var (
	errDeposedStored = errors.New("the leader was deposed; the next leader has the batch")
	errDeposedLost   = errors.New("the leader was deposed; the batch is lost")
)

// A modelLeader runs a broker on a real store in memory. The test decides when each proposal ends
// and when the log is applied.
type modelLeader struct {
	t      *testing.T
	config store.Config
	store  *store.Store
	broker *broker.Broker
	epoch  record.Epoch
	end    record.Position
	read   map[record.Position]storedCopy // cache for readQueues

	mu      sync.Mutex
	pending []modelProposal // oldest first
}

type modelProposal struct {
	batch *record.Batch
	done  func(broker.Outcome)
}

func newModelLeader(t *testing.T) *modelLeader {
	l := &modelLeader{t: t, config: store.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: modelSegmentSize}}
	l.openStore()
	l.startBroker(true)
	return l
}

func (l *modelLeader) openStore() {
	var err error
	l.store, err = store.Open(l.config)
	require.NoError(l.t, err)
	require.NoError(l.t, l.store.Apply(l.end, nil))
	l.read = map[record.Position]storedCopy{}
}

// reopenStore writes the index to its database and drops all caches. If rebuild is true, it deletes
// the index, so that the store rebuilds it from the log.
func (l *modelLeader) reopenStore(rebuild bool) {
	require.NoError(l.t, l.store.Close())
	if rebuild {
		require.NoError(l.t, index.Wipe(l.config.FS, "/data/index"))
	}
	l.openStore()
}

// startBroker begins an epoch. A broker that keeps no marks leaves the notes unchanged, as an earlier build does.
func (l *modelLeader) startBroker(keepsMarks bool) {
	l.epoch++
	c := broker.Config{
		Proposer: l,
		Index:    func() broker.Index { return l.store.Index() },
		Messages: l.store,
		SpoolFS:  l.config.FS,
		IDPrefix: fmt.Sprintf("%d-", l.epoch),
		Policies: brokertest.Policies(func(p *policy.Policy) {
			p.Redelivery.Max, p.Redelivery.Delay = modelRedeliveries, 0
		}),
		OnFailure: func(err error) { l.t.Errorf("the broker cannot read the store: %v", err) },
	}
	if keepsMarks {
		c.Epoch, c.PreviousEpoch = l.epoch, l.epoch-1
	}
	var routes []string
	for _, from := range slices.Sorted(maps.Keys(modelRoutes)) {
		var to []string
		for _, target := range modelRoutes[from].to {
			if target.selector == "" {
				to = append(to, target.destination)
			} else {
				to = append(to, fmt.Sprintf("{destination: %s, selector: %q}", target.destination, target.selector))
			}
		}
		routes = append(routes,
			fmt.Sprintf("from: %s, to: [%s], forward-only: %t", from, strings.Join(to, ", "), modelRoutes[from].forwardOnly))
	}
	withRoutes(l.t, routes...)(&c)
	shrinkSizes(&c)
	var err error
	l.broker, err = broker.New(c)
	require.NoError(l.t, err)
}

func (l *modelLeader) close() {
	l.broker.Close()
	l.store.Close()
	synctest.Sleep(2 * time.Second) // goroutines of the index run for a second after Close
}

// Propose implements broker.Proposer.
func (l *modelLeader) Propose(b *record.Batch, done func(broker.Outcome)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, modelProposal{b, done})
}

func (l *modelLeader) countPending() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending)
}

// endProposal ends the oldest proposal with an error, or commits it if the error is nil. It does not
// apply the batch.
func (l *modelLeader) endProposal(err error) {
	l.mu.Lock()
	p := l.pending[0]
	l.pending = l.pending[1:]
	l.mu.Unlock()
	o := brokertest.OutcomeOf(err)
	if isInLog(o) {
		l.appendBatch(p.batch)
	}
	p.done(o)
}

func isInLog(o broker.Outcome) bool { return o.Stored() || errors.Is(o.Why, errDeposedStored) }

func (l *modelLeader) appendBatch(b *record.Batch) {
	var err error
	l.end, err = l.store.Log().Append(l.epoch, l.end, b)
	require.NoError(l.t, err)
	require.NoError(l.t, l.store.Log().WaitFlushed(l.t.Context(), l.end))
}

func (l *modelLeader) isApplied() bool {
	applied, _ := l.store.Applied()
	return applied == l.end
}

// expireIDs appends the record that reduces the deduplication IDs to modelDedupCount.
func (l *modelLeader) expireIDs() {
	step, err := l.store.Index().NextDedupStep(index.DedupWindow{
		Count: modelDedupCount,
		Bytes: math.MaxInt64,
	}, math.MaxInt)
	require.NoError(l.t, err)
	if step.Below > 0 {
		b := record.NewBatch(16)
		b.Add(record.TypeForget, record.Forget{Below: step.Below}.AppendTo)
		l.appendBatch(b)
	}
}

// compact deletes the obsolete segments, and proposes to move the messages of the oldest remaining one.
func (l *modelLeader) compact() {
	_, err := l.store.Trim(l.t.Context(), l.end)
	require.NoError(l.t, err)
	segment, _, err := l.store.OldestLiveSegment()
	require.NoError(l.t, err)
	if segment.To > 0 {
		require.NoError(l.t, l.store.BuildMoves(segment, func(b *record.Batch) error {
			l.Propose(b, func(broker.Outcome) {})
			return nil
		}))
	}
}

// subscriptionQueue returns the name of a durable subscription's queue, or "" if it does not exist.
func (l *modelLeader) subscriptionQueue(client, name string) string {
	for _, s := range l.store.Index().UnsortedSubscriptions() {
		if s.ClientID == client && s.Name == name {
			return destination.Durable(client, name, uint64(s.Position))
		}
	}
	return ""
}

// readQueues returns the messages of all queues, ordered by priority and then by sequence number.
func (l *modelLeader) readQueues() map[string][]storedCopy {
	queues := map[string][]storedCopy{}
	for _, level := range l.store.Index().UnsortedQueues() {
		if level.Depth == 0 {
			continue
		}
		entries, err := l.store.Index().Scan(level.Name, level.Head, int(level.Depth)+1)
		require.NoError(l.t, err)
		name, _ := destination.SplitLevel(level.Name)
		for _, entry := range entries {
			s, ok := l.read[entry.Position]
			if !ok {
				e, err := l.store.Enqueued(entry.Position)
				require.NoError(l.t, err)
				s = describeCopy(&e.Message)
				l.read[entry.Position] = s
			}
			s.failures = int(entry.Redeliveries)
			queues[name] = append(queues[name], s)
		}
	}
	for _, list := range queues {
		slices.SortStableFunc(list, func(x, y storedCopy) int { return int(y.priority) - int(x.priority) })
	}
	return queues
}

func describeCopy(m *record.Message) storedCopy {
	number, _ := strconv.Atoi(strings.TrimSpace(string(m.Body))) // 0 is not the number of any send
	s := storedCopy{number: number, priority: m.Priority}
	for _, h := range m.Headers {
		if h.Name == "destination" {
			s.topic = h.Value
		}
	}
	return s
}
