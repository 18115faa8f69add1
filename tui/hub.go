package tui

import (
	"context"
	"errors"
	"sync"

	"baton/tui/data"
)

// Hub lets many viewers watch one source. It is a source itself: whoever runs
// it feeds all viewers.
type Hub struct {
	Source
	// Served tells how others look on, for whoever runs the hub; may be nil. It is
	// set before Run.
	Served func() *data.Served
	mu     struct {
		sync.Mutex
		last    *data.Snapshot
		viewers map[*Viewer]struct{}
	}
}

// NewHub returns a hub of a source, which is run through the hub from then on.
func NewHub(src Source) *Hub {
	h := &Hub{Source: src}
	h.mu.viewers = map[*Viewer]struct{}{}
	return h
}

// Run implements Source.
func (h *Hub) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	return h.Source.Run(ctx, func(s *data.Snapshot) {
		h.mu.Lock()
		h.mu.last = s
		for v := range h.mu.viewers {
			v.box.put(s)
		}
		h.mu.Unlock()
		if h.Served != nil {
			own := *s
			own.Served, s = h.Served(), &own
		}
		publish(s)
	})
}

// Last is the newest snapshot, nil before the first.
func (h *Hub) Last() *data.Snapshot {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.last
}

// Console returns a source for one of several consoles that may act.
func (h *Hub) Console() Source { return actor{h.Source, h.Viewer()} }

// actor acts as the hub's source does and is fed by the hub.
type actor struct {
	Source
	fed *Viewer
}

// Run implements Source.
func (c actor) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	return c.fed.Run(ctx, publish)
}

// Viewer is a source of somebody who may look and nothing else.
type Viewer struct {
	// Sees, if not nil, says what the viewer may see of a lesson. It is set before Run.
	Sees func(*data.Lesson) *data.Lesson
	hub  *Hub
	box  mailbox[*data.Snapshot]
}

// Viewer returns a new one. It holds nothing until it runs.
func (h *Hub) Viewer() *Viewer { return &Viewer{hub: h, box: newMailbox[*data.Snapshot]()} }

// Run implements Source.
func (v *Viewer) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	h := v.hub
	h.mu.Lock()
	h.mu.viewers[v] = struct{}{}
	if h.mu.last != nil {
		v.box.put(h.mu.last)
	}
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		delete(h.mu.viewers, v)
		h.mu.Unlock()
	}()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case s := <-v.box:
			if v.Sees != nil {
				own := *s
				own.Lesson, s = v.Sees(s.Lesson), &own
			}
			publish(s)
		}
	}
}

// ErrViewer is why a viewer can do nothing.
var ErrViewer = errors.New("tui: this screen is for looking only")

// Can implements Source.
func (v *Viewer) Can(string) (bool, string) { return false, "this screen is for looking only" }

// Do implements Source.
func (v *Viewer) Do(context.Context, string, string) error { return ErrViewer }
