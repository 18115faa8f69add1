package dispatch

import (
	"baton/node/broker/internal/marks"
	"baton/node/broker/internal/queue"
	"baton/store/record"
)

// loadMarks creates h.marks, unless the broker keeps no marks.
func (h *Hub) loadMarks() {
	if h.Config.Epoch != 0 {
		h.marks = marks.Load(h.Term, marks.Config{Epoch: h.Config.Epoch, Previous: h.Config.PreviousEpoch, Space: h.Config.Space})
	}
}

// marksOf returns the marks of a persistent queue, or nil if the broker keeps no marks.
func (h *Hub) marksOf(name string) queue.Marks {
	if h.marks == nil {
		return nil
	}
	return &queueMarks{h.marks, name}
}

// queueMarks implements queue.Marks.
type queueMarks struct {
	keeper *marks.Keeper
	name   string
}

func (m *queueMarks) Inherited(priority uint8) record.Sequence {
	return m.keeper.Inherited(marks.Level{Queue: m.name, Priority: priority})
}

func (m *queueMarks) Claim(priority uint8, seq record.Sequence, now int64) bool {
	return m.keeper.Claim(marks.Level{Queue: m.name, Priority: priority}, seq, now)
}

// awaitMark is awaitLevel for runDispatch. It publishes the wait in d.awaitedMark.
func (d *dispatcher) awaitMark(priority uint8) {
	d.awaitedMark.Store(&priority)
	defer d.awaitedMark.Store(nil)
	d.awaitLevel(priority)
}

// awaitLevel blocks while a delivery of the given priority waits for the commit of its mark.
func (d *dispatcher) awaitLevel(priority uint8) {
	d.hub.marks.Await(marks.Level{Queue: d.name, Priority: priority})
}
