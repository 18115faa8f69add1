package openwireserver_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/pkg/sleep"
	"baton/node/protocol/openwire"
)

const (
	testWindow = 100_000
	smallSend  = 10_000 // bytes that a small message occupies in the window
)

// A windowedProducer counts its unanswered bytes like the Java client.
type windowedProducer struct {
	s        *jobServer
	c        *client
	latency  time.Duration // between the check of the window and the arrival of the send
	tick     time.Duration // if set, the client reads only at multiples of this time
	wakeTime time.Duration // from a ProducerAck until a blocked thread checks its window again

	mu    sync.Mutex
	used  int
	acks  int
	freed chan struct{}
}

func newWindowedProducer(t *testing.T, lost int) *windowedProducer {
	return &windowedProducer{s: serveJobs(t, func(*broker.Config) {}), used: lost, freed: make(chan struct{}, 1)}
}

// reconnect replaces the connection. It restores the producer, or creates it after the restoration.
func (p *windowedProducer) reconnect(restores bool) {
	if p.c != nil {
		p.c.nc.Close()
	}
	c := dial(p.s.t, p.s.address, func(info *openwire.ConnectionInfo) { info.FailoverReconnect = true })
	p.c = c
	id := c.message(queue("q"), "").ProducerID
	c.mustRequest(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: id.ConnectionID, Value: id.SessionID}})
	if !restores {
		c.send(queue("other"), "ends the restoration")
	}
	c.write(&openwire.ProducerInfo{ProducerID: id, WindowSize: testWindow})
	go p.readAcks(c)
}

func (p *windowedProducer) readAcks(c *client) {
	for {
		c.nc.SetReadDeadline(time.Time{})
		cmd, err := c.dec.Next()
		if err != nil {
			return
		}
		if p.tick > 0 {
			pause(time.Until(time.Now().Add(p.tick - 1).Truncate(p.tick)))
		}
		if ack, isAck := cmd.(*openwire.ProducerAck); isAck {
			p.add(-int(ack.Size), 1)
			select {
			case p.freed <- struct{}{}:
			default:
			}
		}
	}
}

// pause delays one goroutine of the client in virtual time.
func pause(d time.Duration) { sleep.For(context.Background(), d) }

// add changes the counters, and returns the used bytes.
func (p *windowedProducer) add(used, acks int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used += used
	p.acks += acks
	return p.used
}

// send sends a message that occupies size bytes. It returns false if the window stays full for 30 s.
func (p *windowedProducer) send(size int) bool {
	timeout := time.After(30 * time.Second)
	for p.add(0, 0) >= testWindow {
		select {
		case <-p.freed:
			pause(p.wakeTime)
		case <-timeout:
			p.idle(0)
			return false
		}
	}
	p.add(size, 0)
	synctest.Sleep(p.latency)
	p.c.write(p.c.message(queue("q"), strings.Repeat("x", size-1024-4)))
	return true
}

// idle sends only keep-alives for a time.
func (p *windowedProducer) idle(d time.Duration) {
	for ; d >= 0; d -= 10 * time.Second {
		p.c.write(&openwire.KeepAliveInfo{})
		synctest.Sleep(min(d, 10*time.Second))
	}
}

// mustSend sends n messages, and waits for the answer to each.
func (p *windowedProducer) mustSend(n, size int) {
	for i := range n {
		require.True(p.s.t, p.send(size), "send %d hangs", i)
		synctest.Sleep(time.Millisecond)
	}
}

// measureWindow returns how many messages the producer sends while the broker answers none.
func (p *windowedProducer) measureWindow(size int) (n int) {
	p.s.log.Hold()
	defer p.s.log.Release()
	for n < 100 && p.send(size) {
		n++
	}
	return n
}

// The client keeps counting the sends of its earlier connection, for which no ProducerAck will arrive.
func TestReconnectKeepsTheProducerWindow(t *testing.T) {
	for name, test := range map[string]struct {
		lost          int
		idle, latency time.Duration
	}{
		"busy":                       {lost: testWindow},
		"idle":                       {idle: 10 * time.Minute},
		"large last message":         {lost: 30 * testWindow},
		"large last message, idle":   {lost: 30 * testWindow, idle: 10 * time.Minute},
		"large last message, remote": {lost: 3 * testWindow, latency: 300 * time.Millisecond},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			p := newWindowedProducer(t, test.lost)
			p.latency = test.latency
			p.reconnect(true)
			p.idle(test.idle)
			p.mustSend(1000, smallSend)
			synctest.Sleep(10 * time.Millisecond)
			require.Less(t, p.add(0, 0), testWindow, "the producer still depends on probes")
			n := p.measureWindow(smallSend)
			require.Positive(t, n)
			require.LessOrEqual(t, n, testWindow/smallSend)
		})
	}
}

// The producer stays silent while its answers are withheld, and gets no grant for that.
func TestReconnectKeepsTheWindowAtAFullStore(t *testing.T) {
	for name, test := range map[string]struct{ size, most int }{
		"small messages":            {smallSend, 10},
		"messages above the window": {5 * testWindow, 2},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			p := newWindowedProducer(t, max(test.size, testWindow))
			for range 10 {
				p.reconnect(true)
				n := p.measureWindow(test.size)
				require.Positive(t, n)
				require.LessOrEqual(t, n, test.most)
				p.c.nc.Close()
				synctest.Wait()
				p.add(max(test.size, testWindow)-p.add(0, 0), 0) // the answers are lost
			}
		})
	}
}

// A busy client or a link passes a short probe and its revocation together.
func TestProducerThatReadsInBurstsContinuesSoon(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newWindowedProducer(t, testWindow)
		p.tick = 100 * time.Millisecond
		p.wakeTime = time.Millisecond
		p.reconnect(true)
		began := time.Now()
		p.mustSend(30, smallSend)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestProducerOfLargeMessagesContinuesSoon(t *testing.T) {
	for name, test := range map[string]struct{ latency time.Duration }{
		"prompt client":     {},
		"serializes slowly": {latency: time.Second},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			const size = 15 * testWindow
			p := newWindowedProducer(t, size)
			p.latency = test.latency
			p.wakeTime = time.Millisecond
			p.reconnect(true)
			for i := range 3 {
				p.idle(time.Duration(i) * 2 * time.Second)
				began := time.Now()
				p.mustSend(1, size)
				require.Less(t, time.Since(began), 2*time.Second+test.latency)
			}
			synctest.Sleep(200 * time.Millisecond) // the last answer arrives, and no probe follows yet
			require.Equal(t, 1, p.measureWindow(size))
		})
	}
}

func TestReconnectsDoNotEnlargeTheWindowOfALightProducer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newWindowedProducer(t, 0)
		for range 10 {
			p.reconnect(true)
			p.mustSend(1, smallSend)
			p.idle(200 * time.Millisecond)
		}
		require.Equal(t, testWindow/smallSend, p.measureWindow(smallSend))
	})
}

// The producer starts each send at a random point among the probes, so it answers some that are larger than it needs.
func TestRareSendsDoNotEnlargeTheWindow(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newWindowedProducer(t, testWindow)
		p.reconnect(true)
		for range 3 {
			p.idle(4 * time.Second)
			p.mustSend(1, smallSend)
		}
		require.LessOrEqual(t, p.measureWindow(smallSend), 5*testWindow/smallSend)
	})
}

func TestLostOversizedMessageDoesNotBlockTheProducer(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newWindowedProducer(t, 1<<30)
		p.reconnect(true)
		p.mustSend(3, smallSend)
	})
}

func TestProducerCreatedAfterAReconnectGetsNoGrant(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newWindowedProducer(t, 0)
		p.reconnect(false)
		p.idle(time.Minute)
		p.mu.Lock()
		defer p.mu.Unlock()
		require.Zero(t, p.acks)
	})
}

// The .NET and C++ clients never count fewer than 0 bytes, and a negative size would block them.
func TestReconnectResetsTheWindowOfOtherClients(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const lastMessage = 1 << 20
		c := dialRaw(t, serveJobs(t, func(*broker.Config) {}).address)
		c.write(&openwire.WireFormatInfo{Version: openwire.VersionMin})
		c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id, FailoverReconnect: true})
		c.early = nil
		c.write(&openwire.ProducerInfo{ProducerID: c.message(queue("q"), "").ProducerID, WindowSize: testWindow})
		require.GreaterOrEqual(t, c.next().(*openwire.ProducerAck).Size, int32(testWindow+lastMessage))
		synctest.Sleep(5 * time.Second)
		c.wantNoFrames()
	})
}
