package broker_test

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A scriptedRouter records the sends and the dead letters of a scheduler, or refuses them.
type scriptedRouter struct {
	stubCore
	sendErr, storeErr error
	missing, discard  bool // the destination is a missing temporary queue; its policy discards dead letters

	mu            sync.Mutex
	sent, letters []record.Message
}

func (r *scriptedRouter) IsMissingTemporary(destination.Destination) bool { return r.missing }
func (r *scriptedRouter) MarkIfRouted(*record.Message)                    {}
func (r *scriptedRouter) NewWaiter(chan struct{}) scheduler.Waiter        { return r }
func (r *scriptedRouter) ShouldRetry() bool                               { return false }
func (r *scriptedRouter) StopWaiting()                                    {}

func (r *scriptedRouter) Policy(destination.Destination) *policy.Policy {
	return &policy.Policy{DeadLetter: policy.DeadLetter{Queue: "DLQ", Discard: r.discard}}
}

func (r *scriptedRouter) NewBatch() scheduler.Batch {
	return scriptedBatch{stubBatch{p: &proposal.Proposal{}}, r}
}

func (r *scriptedRouter) add(list *[]record.Message, m *record.Message, err error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		*list = append(*list, *m)
	}
	return err
}

type scriptedBatch struct {
	stubBatch
	router *scriptedRouter
}

func (b scriptedBatch) Send(_ []destination.Destination, m *record.Message, _ bool, _ scheduler.Waiter) error {
	return b.router.add(&b.router.sent, m, b.router.sendErr)
}

func (b scriptedBatch) Store(_ string, m *record.Message, _ bool, _ scheduler.Waiter) error {
	return b.router.add(&b.router.letters, m, b.router.storeErr)
}

func TestWhenADueMessageLeavesTheSchedule(t *testing.T) {
	invalid := errors.New("invalid")
	once, series := deliverytime.Plan{Delay: 1000}, deliverytime.Plan{Delay: 4000, Period: 4000, Repeat: 4}
	for name, test := range map[string]struct {
		router                   *scriptedRouter
		plan                     deliverytime.Plan
		sent, letters, scheduled int
	}{
		"sent":                         {&scriptedRouter{}, once, 1, 0, 0},
		"series":                       {&scriptedRouter{}, series, 5, 0, 0},
		"temporary queue stays absent": {&scriptedRouter{missing: true}, series, 3, 0, 0}, // two are due while its owner may return
		"full destination":             {&scriptedRouter{sendErr: brokererr.ErrFull}, once, 0, 0, 1},
		"undeliverable":                {&scriptedRouter{sendErr: invalid}, once, 0, 1, 0},
		"undeliverable series":         {&scriptedRouter{sendErr: invalid}, series, 0, 5, 0},
		"discarded by policy":          {&scriptedRouter{sendErr: invalid, discard: true}, once, 0, 0, 0},
		"no space for the letter":      {&scriptedRouter{sendErr: invalid, storeErr: brokererr.ErrFull}, series, 0, 0, 1},
		"invalid letter":               {&scriptedRouter{sendErr: invalid, storeErr: invalid}, series, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log, r := brokertest.NewLog(), test.router
				sc := scheduler.New(log.Term(t), r, r, r, scheduler.Config{})
				m := record.Message{ID: "job", DedupID: "dedup"}
				require.NoError(t, sc.Prepare([]destination.Destination{destination.QueueNamed("q")}, &m, test.plan))
				log.Enqueue(destination.Schedule, m)
				sc.Start()
				for range 30 {
					synctest.Sleep(time.Second)
					sc.NoteScheduled(time.Now().UnixMilli()) // the applier would report each next occurrence
				}
				r.mu.Lock()
				defer r.mu.Unlock()
				require.Len(t, r.sent, test.sent)
				require.Len(t, r.letters, test.letters)
				require.Equal(t, test.scheduled, log.Depth(destination.Schedule))
				for _, m := range r.sent { // a consumer would drop the occurrences with one ID as duplicates
					require.Equal(t, test.plan == once, m.ID == "job")
					require.Equal(t, test.plan == once, m.DedupID != "")
				}
			})
		})
	}
}
