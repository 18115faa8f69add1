package openwireserver

import (
	"math"
	"sync"
	"time"

	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/windowprobe"
)

// recoveryBytes is the memory of a windowRecovery, with its timer and its table entry.
const recoveryBytes = 512

// A windowRecovery runs the probes of one restored Java producer.
type windowRecovery struct {
	mu    sync.Mutex
	state windowprobe.State
	timer *time.Timer
}

// recoverWindow frees the window of a producer that a reconnected client has announced, unless that has begun.
func (c *conn) recoverWindow(info *openwire.ProducerInfo) {
	id := info.ProducerID
	window := int64(info.WindowSize)
	lostMax := min(window+messageOverhead+c.Config().BodyMax+c.Config().MaxPropertiesSize, math.MaxInt32)
	if !c.format.Java {
		c.writeCommand(&openwire.ProducerAck{ProducerID: id, Size: int32(lostMax)})
		return
	}
	if _, hasBegun := c.recoveries.Load(id); hasBegun || c.restoration == nil {
		return
	}
	r := &windowRecovery{state: windowprobe.New(window, lostMax)}
	r.mu.Lock()
	defer r.mu.Unlock()
	c.Session.Memory.Add(recoveryBytes)
	c.recoveries.Store(id, r)
	c.hasRecoveries.Store(true)
	r.timer = time.AfterFunc(windowprobe.FirstDelay, func() { c.stepRecovery(id, (*windowprobe.State).Tick) })
}

// endRecovery stops the probes of a producer, if it has any.
func (c *conn) endRecovery(id openwire.ProducerID) {
	if r, found := c.recoveries.LoadAndDelete(id); found {
		c.Session.Memory.Add(-recoveryBytes)
		r.(*windowRecovery).timer.Stop()
	}
}

// stepRecovery passes an event to the recovery of a producer, if it has one. Any goroutine may call it.
func (c *conn) stepRecovery(id openwire.ProducerID, event func(*windowprobe.State, time.Time) windowprobe.Step) {
	value, found := c.recoveries.Load(id)
	if !found {
		return
	}
	r := value.(*windowRecovery)
	r.mu.Lock()
	defer r.mu.Unlock()
	step := event(&r.state, time.Now())
	if step.Free != 0 {
		c.writeCommand(&openwire.ProducerAck{ProducerID: id, Size: int32(step.Free)})
	}
	if step.Delay > 0 {
		r.timer.Reset(step.Delay)
	}
}

// trackSend reports a send to the recovery of its producer. size is the bytes that it takes of the window.
func (c *conn) trackSend(id openwire.ProducerID, stage windowprobe.Stage, size int) {
	if c.hasRecoveries.Load() {
		c.stepRecovery(id, func(s *windowprobe.State, now time.Time) windowprobe.Step { return s.Send(stage, int64(size), now) })
	}
}

// trackAnswer reports a written receipt to the recovery of its producer, if it is a ProducerAck. Any goroutine may call it.
func (c *conn) trackAnswer(receipt string) {
	if !c.hasRecoveries.Load() || !isProducerAck(receipt) {
		return
	}
	if ack, err := openwire.Decode([]byte(receipt[typeAt:])); err == nil {
		id := ack.(*openwire.ProducerAck).ProducerID
		c.stepRecovery(id, func(s *windowprobe.State, _ time.Time) windowprobe.Step { return s.Answer() })
	}
}
