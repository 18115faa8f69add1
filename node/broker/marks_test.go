package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/selector"
	"baton/store/record"
	"baton/store/space"
)

// markSettleTime is the time after the last delivery at which a mark has fallen back to it.
const markSettleTime = 2 * time.Second

// A markedCluster runs one leader after another on the same log. It needs a synctest bubble.
type markedCluster struct {
	t        *testing.T
	log      *brokertest.Log
	broker   *broker.Broker
	diskFull atomic.Bool
}

const markedSegmentSize = 64 << 10

func runMarked(t *testing.T, test func(t *testing.T, m *markedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		m := &markedCluster{t: t, log: brokertest.NewLog()}
		m.failOver()
		test(t, m)
	})
}

// failOver replaces the leader with one that keeps marks, unless a callback changes that.
func (m *markedCluster) failOver(change ...func(*broker.Config)) {
	if m.broker != nil {
		m.broker.Close()
	}
	withDisk := func(c *broker.Config) {
		c.Space = func() space.State {
			return space.State{Segment: markedSegmentSize, Free: 1 << 30, Exhausted: m.diskFull.Load()}
		}
	}
	m.broker = m.log.Broker(m.t, slices.Concat([]func(*broker.Config){m.log.KeepMarks, withDisk}, change)...)
	synctest.Wait()
}

// earlierBuild makes a leader keep the notes without updating them.
func earlierBuild(c *broker.Config) { c.Epoch = 0 }

func (m *markedCluster) fill(queue string, n int) { attach(m.t, m.broker).publish(m.t, queue, 1, n) }

// receive delivers n messages to a new consumer, which does not acknowledge them.
func (m *markedCluster) receive(queue string, n int) []broker.Delivery {
	c := attach(m.t, m.broker)
	c.subscribe(m.t, queue, broker.Individual, n)
	return c.next(m.t, n)
}

// drain receives and acknowledges n messages.
func (m *markedCluster) drain(queue string, n int) {
	c := attach(m.t, m.broker)
	sub := c.subscribe(m.t, queue, broker.Cumulative, n)
	last := c.next(m.t, n)[n-1]
	require.NoError(m.t, c.sess.Ack(sub, broker.Ref{Tag: last.Tag}, "", ""))
	require.NoError(m.t, c.sess.Close(false))
}

// markNotes returns the values of the notes by name. The epoch note has the empty name.
func (m *markedCluster) markNotes() map[string]string {
	synctest.Wait()
	values := map[string]string{}
	for _, n := range m.log.Notes() {
		if name, ok := strings.CutPrefix(n.Key, "\x00!marks\x00"); ok {
			values[name] = n.Value
		}
	}
	return values
}

// countMarked returns the number of marked deliveries, which must precede all others.
func countMarked(t *testing.T, list []broker.Delivery) int {
	t.Helper()
	n := 0
	for i, d := range list {
		require.True(t, d.Inherited, "STOMP flags every inherited message")
		require.Zero(t, d.Redeliveries, "a mark is no failed delivery")
		if d.Marked {
			require.Equal(t, i, n, "an earlier message is not marked")
			n++
		}
	}
	return n
}

func TestFailoverMarksDeliveredMessages(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("q", 100)
		m.fill("unread", 100)
		m.receive("q", 5)
		m.failOver()
		marked := countMarked(t, m.receive("q", 100))
		require.GreaterOrEqual(t, marked, 5)
		require.LessOrEqual(t, marked, 5+16)
		require.Zero(t, countMarked(t, m.receive("unread", 100)))
	})
}

func TestIdleMarkIsExactAcrossLeaders(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("q", 100)
		m.receive("q", 5)
		synctest.Sleep(markSettleTime)
		require.Equal(t, map[string]string{"": "1", "q": "5"}, m.markNotes())
		m.failOver()
		m.receive("q", 2)
		synctest.Sleep(time.Minute)
		m.failOver()
		m.failOver()
		require.Equal(t, 5, countMarked(t, m.receive("q", 100)))
	})
}

// A message that waits for its mark belongs to no consumer, so a later message of a higher priority precedes it.
func TestDeliveryWaitsForItsMark(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("q", 1)
		m.log.Hold()
		p := attach(t, m.broker)
		require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 9, Body: []byte("urgent")}, "", ""))
		require.NoError(t, p.sess.Flush())
		lost, c := attach(t, m.broker), attach(t, m.broker)
		lost.subscribe(t, "q", broker.Individual, 1)
		synctest.Wait()
		require.NoError(t, lost.sess.Close(true))
		c.subscribe(t, "q", broker.Individual, 2)

		require.True(t, m.log.Commit(1), "the send")
		require.True(t, m.log.Fail(1, broker.ErrNoQuorum), "the mark")
		synctest.Sleep(time.Second)
		require.True(t, m.log.Fail(1, broker.ErrBusy), "the mark again")
		synctest.Sleep(time.Second)
		require.Zero(t, lost.count()+c.count())

		m.log.Release()
		got := c.next(t, 2)
		require.Equal(t, "urgent", string(got[0].Message.Body))
		require.False(t, got[1].Redelivered)
		require.Zero(t, got[1].Redeliveries)
	})
}

// The next leader may have a lower mark as soon as it is proposed.
func TestLowerMarkBindsBeforeItsCommit(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("q", 10)
		m.receive("q", 1)
		m.log.Hold()
		synctest.Sleep(markSettleTime)
		require.Equal(t, 1, m.log.Waiting())
		c := attach(t, m.broker)
		c.subscribe(t, "q", broker.Individual, 1)
		synctest.Wait()
		require.Zero(t, c.count())
		m.log.Release()
		c.next(t, 1)
	})
}

func TestMarksOfAnInterruptedSeriesAreIgnored(t *testing.T) {
	for name, interrupt := range map[string]func(m *markedCluster){
		"an earlier build": func(m *markedCluster) {
			m.failOver(earlierBuild)
			m.failOver()
		},
		"lost records": func(m *markedCluster) {
			m.failOver(func(c *broker.Config) { c.PreviousEpoch = 0 })
		},
		"a leader that stored no note": func(m *markedCluster) {
			m.log.FailProposals(broker.ErrDiskFull)
			m.failOver()
			m.receive("q", 50)
			m.broker.Close() // a pending attempt must not store the note
			m.log.FailProposals(nil)
			m.failOver()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runMarked(t, func(t *testing.T, m *markedCluster) {
				m.fill("q", 100)
				m.fill("unread", 100)
				m.receive("q", 5)
				interrupt(m)
				require.Equal(t, 10, countMarked(t, m.receive("unread", 10)))

				// Later leaders trust the marks again, and still mark those messages.
				m.fill("q", 100)
				m.failOver()
				require.Equal(t, 100, countMarked(t, m.receive("q", 200)))
				require.Equal(t, 100, countMarked(t, m.receive("unread", 100)))
			})
		})
	}
}

func TestSecondBrokerOfAnEpochKeepsTheMarks(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("q", 100)
		m.receive("q", 5)
		synctest.Sleep(markSettleTime)
		m.log.Hold()
		m.failOver(func(c *broker.Config) { c.Epoch, c.PreviousEpoch = 1, 0 })
		c := attach(t, m.broker)
		c.subscribe(t, "q", broker.Individual, 100)
		synctest.Wait()
		require.Equal(t, 5, c.count())
		m.log.Release()
		require.Equal(t, 5, countMarked(t, c.next(t, 100)))
	})
}

func TestMarksFollowSelectorsAndPriorities(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		c := attach(t, m.broker)
		for i := 1; i <= 200; i++ {
			headers := []record.HeaderField{{Name: "n", Value: fmt.Sprint("n", i)}}
			require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: uint8(i % 2), Headers: headers}, "", ""))
		}
		require.NoError(t, c.sess.Flush())
		only, err := selector.Parse("n = 'n120'")
		require.NoError(t, err)
		sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: queueNamed("q"), Mode: broker.Individual, Prefetch: 1, Selector: only})
		require.NoError(t, err)
		c.sess.Start(sub)
		sub.Resume()
		c.next(t, 1)
		synctest.Sleep(markSettleTime)

		m.failOver()
		got := m.receive("q", 200)
		require.Zero(t, countMarked(t, got[:100]), "priority 1")
		require.Equal(t, 60, countMarked(t, got[100:]), "priority 0")
	})
}

func TestBlockedGroupAndBrowserRaiseNoMark(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		p := attach(t, m.broker)
		for range 100 {
			headers := []record.HeaderField{{Name: "JMSXGroupID", Value: "g"}}
			require.NoError(t, p.sess.Send(queueNamed("q"), record.Message{Priority: 4, Headers: headers}, "", ""))
		}
		require.NoError(t, p.sess.Flush())
		m.receive("q", 1)
		attach(t, m.broker).subscribe(t, "q", broker.Individual, 100)
		sub, err := p.sess.Subscribe(broker.SubscribeOptions{From: queueNamed("q"), Browse: true})
		require.NoError(t, err)
		p.sess.Start(sub)
		sub.Resume()
		p.next(t, 100)
		synctest.Sleep(markSettleTime)
		m.failOver()
		require.Equal(t, 1, countMarked(t, m.receive("q", 100)))
	})
}

func TestMovedMessagesKeepTheirMarks(t *testing.T) {
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.fill("a", 50)
		m.receive("a", 5)
		synctest.Sleep(markSettleTime)
		m.failOver()
		_, err := m.broker.Admin().Move(t.Context(), "a", "b", nil, nil)
		require.NoError(t, err)
		m.failOver()
		_, err = m.broker.Admin().Move(t.Context(), "b", "c", nil, nil)
		require.NoError(t, err)
		require.Equal(t, 5, countMarked(t, m.receive("c", 50)))
	})
}

func TestRecreatedQueueHasItsOwnMark(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second, time.Minute} {
		runMarked(t, func(t *testing.T, m *markedCluster) {
			m.fill("q", 50)
			m.drain("q", 50)
			require.NoError(t, m.broker.Admin().DeleteQueue(t.Context(), "q"))
			synctest.Sleep(pause)
			m.fill("q", 50)
			m.receive("q", 3)
			synctest.Sleep(markSettleTime)
			m.failOver()
			require.Equal(t, 3, countMarked(t, m.receive("q", 50)), "after %v", pause)
		})
	}
}

// The queues share their batches, also when a leader marks all of them. An empty queue loses its note.
func TestMarksOfManyQueues(t *testing.T) {
	const queues = 2500
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.failOver(earlierBuild)
		p := attach(t, m.broker)
		for i := range queues {
			p.publish(t, fmt.Sprint("q.", i), 1, 1)
		}
		before := m.log.Proposed()
		m.failOver()
		require.Len(t, m.markNotes(), 1+queues)
		require.Equal(t, 3, m.log.Proposed()-before)

		m.failOver()
		for i := range queues {
			m.drain(fmt.Sprint("q.", i), 1)
		}
		synctest.Sleep(time.Minute)
		require.Equal(t, map[string]string{"": "4"}, m.markNotes())
	})
}

// The epoch note must not precede any mark of a leader that distrusts its predecessor.
func TestLeaderFailsWhileItRaisesAllMarks(t *testing.T) {
	const queues = 1100
	runMarked(t, func(t *testing.T, m *markedCluster) {
		m.failOver(earlierBuild)
		p := attach(t, m.broker)
		for i := range queues {
			p.publish(t, fmt.Sprint("q.", i), 1, 1)
		}
		m.log.Hold()
		m.failOver()
		require.True(t, m.log.Commit(1))
		synctest.Wait()
		m.broker.Close()
		require.True(t, m.log.Fail(1, broker.ErrClosed))
		m.log.Release()
		m.failOver()
		require.Len(t, m.markNotes(), 1+queues)
	})
}

func TestFullDiskStopsNoDelivery(t *testing.T) {
	const queues = 300
	runMarked(t, func(t *testing.T, m *markedCluster) {
		for i := range queues {
			m.fill(fmt.Sprint("q.", i), 2)
		}
		m.fill("unread", 2)
		m.diskFull.Store(true)
		before := len(m.log.Raw())
		m.receive("q.0", 1)
		require.Len(t, m.markNotes(), 2, "the first marks use the reserve")

		for i := 1; i < queues; i++ {
			m.receive(fmt.Sprint("q.", i), 1)
		}
		synctest.Sleep(time.Minute)
		require.NotContains(t, m.markNotes(), "", "the next leader must mark every message")
		batches := m.log.Raw()[before:]
		const reserve = markedSegmentSize / 4
		require.Less(t, len(slices.Concat(batches...)), reserve/4+100)
		for _, b := range batches {
			for r := range record.Records(b) {
				require.True(t, r.Urgent())
			}
		}

		m.diskFull.Store(false)
		synctest.Sleep(markSettleTime)
		m.failOver()
		require.Zero(t, countMarked(t, m.receive("unread", 2)))
		for i := range queues {
			require.Equal(t, 1, countMarked(t, m.receive(fmt.Sprint("q.", i), 2)))
		}
	})
}
