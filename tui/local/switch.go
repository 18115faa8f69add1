package local

import (
	"context"
	"io"
	"sync"

	"baton/demo/trace"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/client/feed"
	"baton/tui/data"
)

// Switch is the console's source for a demo that runs lessons. It presents the demo, or a lesson's own
// cluster while there is one. Snapshots come from the presented cluster, and all actions go to it. The demo
// is polled all the time, so its history has no gap. A Switch is safe for concurrent use.
type Switch struct {
	demo *data.Source

	mu        sync.Mutex // mu guards the fields below, and is held during each call of publish
	presented *data.Source
	publish   func(*data.Snapshot) // nil unless Run is running
}

// NewSwitch returns a Switch that presents the demo.
func NewSwitch(demo *data.Source) *Switch { return &Switch{demo: demo, presented: demo} }

// Run polls the demo, and publishes the snapshots of the presented cluster until ctx is done. While a lesson
// replaces its own cluster, Run publishes nothing. Calls of publish never overlap.
func (s *Switch) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	s.setPublish(publish)
	defer s.setPublish(nil)
	return s.demo.Run(ctx, func(snap *data.Snapshot) {
		if !snap.OfLessonCluster() {
			s.forward(s.demo, snap)
		}
	})
}

func (s *Switch) setPublish(publish func(*data.Snapshot)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publish = publish
}

// forward publishes a snapshot if its source is the presented one.
func (s *Switch) forward(from *data.Source, snap *data.Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from == s.presented && s.publish != nil {
		s.publish(snap)
	}
}

// Present polls a lesson's own cluster, and presents it until the caller calls stop. The function stop waits
// until the polling has ended. At most one such cluster may be presented at a time.
func (s *Switch) Present(own *data.Source) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	s.setPresented(own)
	var polling sync.WaitGroup
	polling.Go(func() {
		_ = own.Run(ctx, func(snap *data.Snapshot) { s.forward(own, snap) }) // returns when ctx is canceled
	})
	return func() {
		s.setPresented(s.demo)
		cancel()
		polling.Wait()
	}
}

func (s *Switch) setPresented(src *data.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.presented = src
}

func (s *Switch) source() *data.Source {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.presented
}

// Snapshot implements [Source].
func (s *Switch) Snapshot() *data.Snapshot { return s.source().Snapshot() }

// Can implements [Source].
func (s *Switch) Can(action string) (ok bool, why string) { return s.source().Can(action) }

// Do implements [Source].
func (s *Switch) Do(ctx context.Context, action, node string) error {
	return s.source().Do(ctx, action, node)
}

// Leader implements page.Queues.
func (s *Switch) Leader() (*adminapi.Client, error) { return s.source().Leader() }

// RecordAction implements page.Queues.
func (s *Switch) RecordAction(description string, changed bool) {
	s.source().RecordAction(description, changed)
}

// Browse implements page.Queues.
func (s *Switch) Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	return s.source().Browse(ctx, queue, b)
}

// Publish implements page.Queues.
func (s *Switch) Publish(ctx context.Context, queue, text string) (string, error) {
	return s.source().Publish(ctx, queue, text)
}

// Connections implements page.Queues.
func (s *Switch) Connections(ctx context.Context, queue string) ([]adminapi.Connection, error) {
	return s.source().Connections(ctx, queue)
}

// Blocks implements page.Queues.
func (s *Switch) Blocks(ctx context.Context) ([]adminapi.Block, error) { return s.source().Blocks(ctx) }

// Unblock implements page.Queues.
func (s *Switch) Unblock(ctx context.Context, list []adminapi.Block) (string, error) {
	return s.source().Unblock(ctx, list)
}

// Schedules implements page.Queues.
func (s *Switch) Schedules(ctx context.Context, l adminapi.ListSchedules) (adminapi.SchedulePage, error) {
	return s.source().Schedules(ctx, l)
}

// Transactions implements page.Queues.
func (s *Switch) Transactions(ctx context.Context) ([]adminapi.Transaction, error) {
	return s.source().Transactions(ctx)
}

// ResolveTransaction implements page.Queues.
func (s *Switch) ResolveTransaction(ctx context.Context, id string, commit bool) error {
	return s.source().ResolveTransaction(ctx, id, commit)
}

// Topics implements page.Queues.
func (s *Switch) Topics(ctx context.Context) ([]adminapi.Topic, error) {
	return s.source().Topics(ctx)
}

// QueuePolicy implements page.Queues.
func (s *Switch) QueuePolicy(ctx context.Context, queue string) (adminapi.QueuePolicy, error) {
	return s.source().QueuePolicy(ctx, queue)
}

// Audit implements page.Queues.
func (s *Switch) Audit(ctx context.Context) (data.AuditLog, error) { return s.source().Audit(ctx) }

// CheckLoad implements page.Queues.
func (s *Switch) CheckLoad(ctx context.Context, queue string) (client.Peer, error) {
	return s.source().CheckLoad(ctx, queue)
}

// Load implements page.Queues.
func (s *Switch) Load(ctx context.Context, queue string, messages io.Reader, progress func(int)) (feed.Loaded, error) {
	return s.source().Load(ctx, queue, messages, progress)
}

// Trace implements page.Queues.
func (s *Switch) Trace(ctx context.Context) (trace.Trace, error) {
	return s.source().Trace(ctx)
}
