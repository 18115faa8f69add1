package openwireserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/openwire"
)

// restoreTracker restores the tracker of temporary destinations, and then the session of the other consumers.
func (w *javaWorker) restoreTracker(prefetch int32) {
	w.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: w.id.Value, Value: -1}})
	w.consume(topic("ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic"), func(x *openwire.ConsumerInfo) {
		x.ConsumerID.SessionID = -1
		x.PrefetchSize = prefetch
	})
	w.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: w.id.Value, Value: 1}})
}

// wantSilence verifies that the client stays connected, and receives only keep-alives.
func (w *javaWorker) wantSilence() {
	w.t.Helper()
	w.idleFor(50 * time.Second)
	w.wantNoFrames()
}

func TestLostPrefetchIsRemembered(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := startJavaWorker(t)
		w.open(1, "q", 2)
		w.open(2, "pulled", 0)
		var listener *consumer
		for range 3 {
			w.reconnect()
			w.restoreTracker(0)
			listener = w.open(1, "q", 0)
			w.open(2, "pulled", 0)
		}
		producer := dial(t, w.address, nil)
		producer.send(queue("q"), "1", "2", "3")
		producer.send(queue("pulled"), "1")
		w.idleFor(30 * time.Second)
		listener.want("1", "2")
		w.wantSilence()
	})
}

func TestLostPrefetchAtNewLeader(t *testing.T) {
	memnet.Run(t, "with a tracker", func(t *testing.T) {
		w := startJavaWorker(t, "1", "2")
		w.reconnect()
		w.restoreTracker(0)
		listener := w.open(1, "q", 0)
		w.idleFor(30 * time.Second)
		listener.ack(standard, nil, listener.want("1")[0], nil)
		listener.want("2")
		w.wantSilence()
	})
	memnet.Run(t, "without a tracker", func(t *testing.T) {
		w := startJavaWorker(t, "1")
		w.reconnect()
		listener := w.open(1, "q", 0)
		w.wantSilence()
		listener.ack(standard, nil, &openwire.MessageDispatch{Message: w.message(queue("q"), "from the old leader")}, nil)
		w.idleFor(30 * time.Second)
		listener.want("1")
	})
	memnet.Run(t, "a pull ends the guess", func(t *testing.T) {
		w := startJavaWorker(t)
		w.reconnect()
		w.restoreTracker(0)
		co := w.open(1, "q", 0)
		w.idleFor(30 * time.Second)
		w.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID, Timeout: -1})
		require.Nil(t, co.dispatched().Message)
		dial(t, w.address, nil).send(queue("q"), "1")
		w.wantSilence()
	})
}

func TestPullConsumerKeepsItsPrefetch(t *testing.T) {
	lateAck := func(co *consumer) {
		co.ack(standard, nil, &openwire.MessageDispatch{Message: co.c.message(queue("q"), "from the old leader")}, nil)
	}
	for name, restore := range map[string]func(*javaWorker){
		"without a tracker": func(w *javaWorker) { w.open(1, "q", 0) },
		"with a tracker": func(w *javaWorker) {
			w.restoreTracker(1000)
			lateAck(w.open(1, "q", 0))
		},
		"after a pull": func(w *javaWorker) {
			co := w.open(1, "empty", 0)
			w.write(&openwire.MessagePull{ConsumerID: co.info.ConsumerID})
			lateAck(co)
		},
		"the prefetches arrive late": func(w *javaWorker) {
			w.restoreTracker(0)
			w.open(1, "q", 0)
			synctest.Sleep(time.Second)
			w.write(&openwire.KeepAliveInfo{})
			synctest.Sleep(30 * time.Second)
			w.write(&openwire.ConsumerControl{ConsumerID: openwire.ConsumerID{ConnectionID: w.id.Value, SessionID: -1}, Prefetch: 1000})
		},
		"created after the restoration": func(w *javaWorker) {
			w.restoreTracker(0)
			w.send(queue("other"), "1")
			w.open(1, "q", 0)
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			w := startJavaWorker(t, "1")
			w.reconnect()
			restore(w)
			w.wantSilence()
		})
	}
}
