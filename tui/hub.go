package tui

import (
	"context"
	"errors"
	"sync"

	"baton/tui/data"
)

// Hub distributes the snapshots of one [Source] to many consoles. It is itself a Source, and
// viewers receive snapshots only while its Run method runs.
type Hub struct {
	Source
	// SSHInfo, if not nil, returns the SSH connection details to show on the presenter's console. It
	// must be set before Run.
	SSHInfo func() *data.SSHInfo
	mu      struct {
		sync.Mutex
		last    *data.Snapshot
		replay  *data.Snapshot // frame of the presenter's replay; nil if there is none
		viewers map[*Viewer]struct{}
	}
}

// NewHub returns a hub that wraps a source. Call Run on the hub, not on the source.
func NewHub(src Source) *Hub {
	h := &Hub{Source: src}
	h.mu.viewers = map[*Viewer]struct{}{}
	return h
}

// Run implements [Source].
func (h *Hub) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	return h.Source.Run(ctx, func(s *data.Snapshot) {
		h.mu.Lock()
		h.mu.last = s
		for v := range h.mu.viewers {
			v.box.put(s)
		}
		h.mu.Unlock()
		if h.SSHInfo != nil {
			withSSH := *s // the viewers share s and must not see the connection details
			withSSH.SSH = h.SSHInfo()
			s = &withSSH
		}
		publish(s)
	})
}

// Last returns the newest snapshot, or nil if there is none yet.
func (h *Hub) Last() *data.Snapshot {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.last
}

// presenter is a source whose viewers follow the replays of its console.
type presenter interface {
	// presentReplay shows a frame of a replay to the viewers. A nil frame ends the replay.
	presentReplay(frame *data.Snapshot)
}

func (h *Hub) presentReplay(frame *data.Snapshot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if frame == h.mu.replay {
		return
	}
	h.mu.replay = frame
	for v := range h.mu.viewers {
		v.replay.put(frame)
	}
}

// Console returns a source that receives the hub's snapshots and may perform actions.
func (h *Hub) Console() Source { return writableViewer{h.Source, h.Viewer()} }

// writableViewer receives snapshots from the hub and passes actions to the hub's source.
type writableViewer struct {
	Source
	viewer *Viewer
}

// Run implements [Source].
func (c writableViewer) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	defer c.presentReplay(nil)
	return c.viewer.Run(ctx, publish)
}

func (c writableViewer) presentReplay(frame *data.Snapshot) { c.viewer.hub.presentReplay(frame) }

// Viewer is a read-only [Source] that receives the snapshots of a [Hub].
type Viewer struct {
	// FilterLesson, if not nil, returns the part of a lesson that this viewer may see. It must be
	// set before Run.
	FilterLesson func(*data.Lesson) *data.Lesson
	hub          *Hub
	box          mailbox[*data.Snapshot]
	replay       mailbox[*data.Snapshot]
	onReplay     func(frame *data.Snapshot) // receives the frames of the presenter's replay; may be nil
}

// Viewer returns a new viewer. The viewer is subscribed only while its Run method runs.
func (h *Hub) Viewer() *Viewer {
	return &Viewer{hub: h, box: newMailbox[*data.Snapshot](), replay: newMailbox[*data.Snapshot]()}
}

// Run implements [Source].
func (v *Viewer) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	v.hub.addViewer(v)
	defer v.hub.removeViewer(v)
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case s := <-v.box:
			publish(v.filter(s))
		case frame := <-v.replay:
			if v.onReplay != nil {
				v.onReplay(v.filter(frame))
			}
		}
	}
}

// addViewer subscribes v to the hub, and gives it the latest snapshot and replay frame.
func (h *Hub) addViewer(v *Viewer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.viewers[v] = struct{}{}
	if h.mu.last != nil {
		v.box.put(h.mu.last)
		v.replay.put(h.mu.replay)
	}
}

// removeViewer ends the subscription of v.
func (h *Hub) removeViewer(v *Viewer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.mu.viewers, v)
}

// filter returns the part of a snapshot that the viewer may see. s may be nil.
func (v *Viewer) filter(s *data.Snapshot) *data.Snapshot {
	if s == nil || v.FilterLesson == nil {
		return s
	}
	filtered := *s
	filtered.Lesson = v.FilterLesson(s.Lesson)
	return &filtered
}

// ErrViewer is returned for every action of a [Viewer].
var ErrViewer = errors.New("this console is read-only")

// Can implements [Source]. It always reports false.
func (v *Viewer) Can(string) (bool, string) { return false, ErrViewer.Error() }

// Do implements [Source]. It always returns [ErrViewer].
func (v *Viewer) Do(context.Context, string, string) error { return ErrViewer }
