package zkclient

import (
	"encoding/binary"
	"sync"
)

// watches mirrors go-zookeeper's watch table for one connection, so that all watches can be fired
// when the connection breaks. The callers then read their znodes again.
//
// Without this, the library would restore the watches on the next connection. That code has a data
// race that can lose a change, and it leaks one channel per repeated read.
type watches struct {
	mu        sync.Mutex      // guards the maps against go-zookeeper's reader and writer goroutines
	requested map[int32]watch // unanswered watch requests, by xid
	granted   map[watch]struct{}
}

// watch identifies a watch by path and kind. Existence watches count as data watches.
type watch struct {
	path     string
	children bool
}

const (
	opExists       = 3
	opGetData      = 4
	opGetChildren2 = 12

	xidEvent   = -1
	codeOK     = 0
	codeNoNode = -101

	eventCreated         = 1
	eventDeleted         = 2
	eventDataChanged     = 3
	eventChildrenChanged = 4
)

// observeRequest records the watch, if any, that an outgoing frame requests.
func (w *watches) observeRequest(frame []byte) {
	if len(frame) < requestBodyAt+lengthSize {
		return
	}
	xid := int32(binary.BigEndian.Uint32(frame[xidAt:]))
	op := binary.BigEndian.Uint32(frame[opAt:])
	if op != opExists && op != opGetData && op != opGetChildren2 {
		return
	}
	path, rest, ok := cutString(frame[requestBodyAt:])
	setsWatch := ok && len(rest) == 1 && rest[0] != 0 // a one-byte watch flag follows the path
	if !setsWatch {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.requested == nil {
		w.requested = make(map[int32]watch)
	}
	w.requested[xid] = watch{path: path, children: op == opGetChildren2}
}

// observeReply updates the watch table from an incoming frame. Frames must be passed in order.
func (w *watches) observeReply(xid, code int32, body []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if xid == xidEvent {
		w.removeFiredLocked(body)
		return
	}
	requested, ok := w.requested[xid]
	if !ok {
		return
	}
	delete(w.requested, xid)
	// An Exists request sets its watch even if the znode is missing. For other requests, the extra
	// entry causes only a spurious event, which is harmless.
	if code == codeOK || code == codeNoNode {
		if w.granted == nil {
			w.granted = make(map[watch]struct{})
		}
		w.granted[requested] = struct{}{}
	}
}

// removeFiredLocked removes the watches that an event has fired. The caller must hold w.mu.
func (w *watches) removeFiredLocked(body []byte) {
	const pathAt = 8 // the event type and the state precede the path
	if len(body) < pathAt {
		return
	}
	path, _, ok := cutString(body[pathAt:])
	if !ok {
		return
	}
	switch binary.BigEndian.Uint32(body) {
	case eventCreated, eventDataChanged:
		delete(w.granted, watch{path: path, children: false})
	case eventChildrenChanged:
		delete(w.granted, watch{path: path, children: true})
	case eventDeleted:
		delete(w.granted, watch{path: path, children: false})
		delete(w.granted, watch{path: path, children: true})
	}
}

// fireAll clears the watch table and returns one event frame for each watch.
func (w *watches) fireAll() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	var frames []byte
	for granted := range w.granted {
		event := uint32(eventDataChanged)
		if granted.children {
			event = eventChildrenChanged
		}
		frames = appendEvent(frames, event, granted.path)
	}
	w.granted = nil
	return frames
}

// appendEvent appends a watch event frame. The frame holds xid, zxid, error code, event type, state
// (0 for disconnected) and path.
func appendEvent(b []byte, event uint32, path string) []byte {
	const fixedBodySize = 3 * 4 // event type, state and path length
	b = binary.BigEndian.AppendUint32(b, uint32(replyLenMin+fixedBodySize+len(path)))
	xid := int32(xidEvent)
	b = binary.BigEndian.AppendUint32(b, uint32(xid))
	b = binary.BigEndian.AppendUint64(b, 0) // zxid
	b = binary.BigEndian.AppendUint32(b, 0) // error code
	b = binary.BigEndian.AppendUint32(b, event)
	b = binary.BigEndian.AppendUint32(b, 0) // state
	b = binary.BigEndian.AppendUint32(b, uint32(len(path)))
	return append(b, path...)
}

// cutString decodes a length-prefixed string from the start of b.
func cutString(b []byte) (s string, rest []byte, ok bool) {
	if len(b) < lengthSize {
		return "", nil, false
	}
	n := int64(int32(binary.BigEndian.Uint32(b)))
	if n < 0 || n > int64(len(b)-lengthSize) {
		return "", nil, false
	}
	return string(b[lengthSize : lengthSize+n]), b[lengthSize+n:], true
}
