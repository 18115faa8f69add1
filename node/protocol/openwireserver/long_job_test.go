package openwireserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/openwire"
)

// A javaWorker is a Java connection with a failover: URI. It keeps its IDs across sockets.
type javaWorker struct {
	*client
	log     *brokertest.Log
	address string
}

// startJavaWorker starts a server, stores the jobs in the queue "q", and connects a worker.
func startJavaWorker(t *testing.T, jobs ...string) *javaWorker {
	w := &javaWorker{log: brokertest.NewLog()}
	_, w.address = serve(t, w.log)
	dial(t, w.address, nil).send(queue("q"), jobs...)
	w.restart(t)
	return w
}

// restart connects like a new process.
func (w *javaWorker) restart(t testing.TB) {
	w.client = dial(t, w.address, func(x *openwire.ConnectionInfo) { x.FaultTolerant = true })
}

func (w *javaWorker) breakSocket() {
	w.nc.Close()
	synctest.Wait()
}

// reconnect breaks the socket, logs in on a new one, and restores the session.
func (w *javaWorker) reconnect() {
	w.breakSocket()
	id := w.id
	w.client = dial(w.t, w.address, func(x *openwire.ConnectionInfo) {
		x.ConnectionID = id
		x.FaultTolerant = true
		x.FailoverReconnect = true
	})
	w.write(&openwire.SessionInfo{SessionID: openwire.SessionID{ConnectionID: id.Value, Value: 1}})
}

// open creates or restores the consumer with this number.
func (w *javaWorker) open(number int64, from string, prefetch int32) *consumer {
	return w.consume(queue(from), func(x *openwire.ConsumerInfo) {
		x.ConsumerID.Value = number
		x.PrefetchSize = prefetch
	})
}

// idleFor reads frames for a time, and sends keep-alives like the Java client. It keeps the other frames for next.
func (c *client) idleFor(d time.Duration) {
	c.t.Helper()
	const interval = 10 * time.Second
	end := time.Now().Add(d)
	c.nc.SetDeadline(end.Add(patience))
	for at := interval; at < d; at += interval {
		time.AfterFunc(at, func() { c.nc.Write(openwire.Append(nil, &openwire.KeepAliveInfo{})) })
	}
	marker := &openwire.SessionInfo{BaseCommand: openwire.BaseCommand{CommandID: 1 << 30, ResponseRequired: true}}
	time.AfterFunc(d, func() { c.nc.Write(openwire.Append(nil, marker)) })
	for {
		cmd, err := c.dec.Next()
		require.NoError(c.t, err)
		if x, is := cmd.(*openwire.Response); is && x.CorrelationID == marker.CommandID {
			return
		}
		x, is := cmd.(*openwire.KeepAliveInfo)
		if !is {
			c.early = append(c.early, detach(cmd))
		} else if x.ResponseRequired {
			_, err = c.nc.Write(openwire.Append(nil, &openwire.KeepAliveInfo{}))
			require.NoError(c.t, err)
		}
	}
}

// hold waits for a delivery, and stays connected for three seconds.
func (co *consumer) hold(text string) *openwire.MessageDispatch {
	co.c.t.Helper()
	co.c.idleFor(3 * time.Second)
	return co.want(text)[0]
}

// countBreaks calls attempt until a message is dead-lettered, and returns the number of calls. Each call must break one socket.
func (w *javaWorker) countBreaks(attempt func()) (n int) {
	for w.log.Depth("DLQ") == 0 && n < 200 {
		attempt()
		n++
	}
	return n
}

func TestBreaksDuringOneJob(t *testing.T) {
	for name, job := range map[string]string{"small": "job", "detached body": strings.Repeat("j", 65000)} {
		memnet.Run(t, name, func(t *testing.T) {
			w := startJavaWorker(t, job)
			breaks := w.countBreaks(func() {
				w.open(1, "q", 1000).hold(job)
				w.reconnect()
			})
			require.Equal(t, 107, breaks, "100 breaks are excused")
		})
	}
}

func TestBreaksDuringOneJobOnSharedConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := startJavaWorker(t, "job")
		producer := dial(t, w.address, nil)
		for i := range int64(20) {
			producer.send(queue("short"), "short job")
			finish(w.client, begin(w.client, 1), rollback)
			short := w.open(100, "short", 1000)
			short.ack(standard, nil, short.hold("short job"), nil)
			d := w.open(i, "q", 1000).hold("job") // each copy goes to another consumer
			require.EqualValues(t, min(i, 1), d.RedeliveryCounter)
			w.reconnect()
		}
	})
}

// The sockets of several workers break together, so a copy goes to a socket that is about to end.
func TestBreaksOfSeveralWorkers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		busy := startJavaWorker(t, "job")
		busy.open(1, "q", 1000).hold("job")
		busy.reconnect()
		other := &javaWorker{log: busy.log, address: busy.address}
		receiveAndBreak := func(co *consumer) {
			co.want("job")
			other.breakSocket()
		}
		for range 20 {
			require.EqualValues(t, 1, busy.open(1, "q", 1000).hold("job").RedeliveryCounter)
			other.restart(t)
			other.reconnect()
			co := other.open(1, "q", 1000)
			busy.reconnect()
			receiveAndBreak(co)
		}

		breaks := other.countBreaks(func() {
			other.reconnect()
			receiveAndBreak(other.open(1, "q", 1000))
		})
		require.Equal(t, 105, breaks, "a client that cannot read the message uses up the excuses")
	})
}

func TestBreaksThatCount(t *testing.T) {
	var previous *openwire.MessageDispatch
	reportPrevious := func(co *consumer) {
		if previous != nil {
			co.ack(standard, nil, previous, nil)
		}
	}
	for name, attempt := range map[string]func(*javaWorker){
		"the client cannot read the message": func(w *javaWorker) {
			w.open(1, "q", 1000).want("job")
			synctest.Sleep(100 * time.Millisecond)
			w.reconnect()
		},
		"each attempt ends after a break": func(w *javaWorker) {
			co := w.open(1, "q", 1000)
			reportPrevious(co)
			previous = co.hold("job")
			w.reconnect()
		},
		"another consumer has made the attempt": func(w *javaWorker) {
			d := w.open(1, "q", 1000).hold("job")
			reportPrevious(w.open(2, "q", 1000))
			previous = d
			w.reconnect()
		},
		"each attempt ends with a rollback": func(w *javaWorker) {
			w.open(1, "q", 1000).hold("job")
			finish(w.client, begin(w.client, 1), rollback)
			w.reconnect()
		},
		"the process crashes": func(w *javaWorker) {
			w.open(1, "q", 1000).hold("job")
			w.breakSocket()
			w.restart(w.t)
		},
		"the process crashes after a reconnect": func(w *javaWorker) {
			w.reconnect()
			w.open(1, "q", 1000).hold("job")
			w.breakSocket()
			w.restart(w.t)
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			previous = nil
			w := startJavaWorker(t, "job")
			require.Equal(t, 7, w.countBreaks(func() { attempt(w) }))
		})
	}
}

func TestFirstBreakOfEachJobCounts(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		w := startJavaWorker(t, "first")
		w.open(1, "q", 1000).hold("first")
		w.reconnect()
		co := w.open(1, "q", 1000)
		co.ack(standard, nil, co.hold("first"), nil)
		w.reconnect()

		dial(t, w.address, nil).send(queue("q"), "second")
		for range 3 {
			w.open(1, "q", 1000).hold("second")
			w.reconnect()
		}
		w.breakSocket()
		w.restart(t)
		require.EqualValues(t, 1, w.open(1, "q", 1000).hold("second").RedeliveryCounter)
	})
}
