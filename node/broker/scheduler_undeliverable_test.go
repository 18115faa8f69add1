package broker_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// failOnFailure makes the test fail if the broker calls Config.OnFailure.
func failOnFailure(t *testing.T) func(*broker.Config) {
	return func(c *broker.Config) { c.OnFailure = func(err error) { t.Errorf("the leadership ended: %v", err) } }
}

// Java's maximum expiry does not overflow when the delivery time is added.
func TestScheduledMessageThatNeverExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, failOnFailure(t))
		c := attach(t, b)
		c.subscribe(t, "q", broker.Auto, 100)
		for _, deadline := range []int64{math.MaxInt64, math.MaxInt64 - 1} {
			for _, timestamp := range []int64{0, time.Now().UnixMilli()} {
				for _, p := range []deliverytime.Plan{{Delay: 2000}, {Period: 1000, Repeat: 1}, {Cron: "* * * * *"}} {
					m := record.Message{Deadline: deadline, Timestamp: timestamp, Priority: 4}
					require.NoError(t, c.sess.Schedules.Send(queueNamed("q"), m, p, "", ""))
				}
			}
		}
		require.NoError(t, c.sess.Flush())
		synctest.Sleep(time.Minute + time.Second)
		for _, d := range c.next(t, 2*2*4) {
			require.EqualValues(t, math.MaxInt64, d.Message.Deadline)
		}
		b.Close()
	})
}

// appendRecord writes a record directly to the log, as another leader or version would.
func appendRecord(t *testing.T, log *brokertest.Log, typ record.Type, encode func([]byte) []byte) {
	b := record.NewBatch(1024)
	b.Add(typ, encode)
	log.Propose(b, func(o broker.Outcome) { require.NoError(t, o.Err()) })
}

// An undeliverable scheduled message is dead-lettered with its cause. Other messages and the
// leadership are not affected.
func TestUndeliverableScheduledMessageIsDeadLettered(t *testing.T) {
	plan := func(p deliverytime.Plan) []record.HeaderField {
		return []record.HeaderField{{Name: "\x03plan", Value: p.Encode()}, {Name: "mine", Value: "yes"}}
	}
	for name, x := range map[string]struct {
		to     string
		body   []byte
		before func(t *testing.T, log *brokertest.Log) // the message is due
		cause  string
		dead   int
		stays  int // in the schedule
	}{
		"message size limit was lowered": {
			to:    "/queue/small,/queue/q",
			body:  make([]byte, 2000),
			cause: "the limit for /queue/small is 1000",
			dead:  3,
			stays: 1,
		},
		"missing schedule header": {
			cause: "no schedule",
			dead:  1,
			before: func(t *testing.T, log *brokertest.Log) {
				appendRecord(t, log, record.TypeEnqueue, record.Enqueue{
					Queue:   destination.Schedule,
					Message: record.Message{ID: "x", Deadline: 1, Priority: 4},
				}.AppendTo)
			},
		},
		"malformed schedule header": {
			cause: "cannot decode the schedule",
			dead:  1,
			before: func(t *testing.T, log *brokertest.Log) {
				m := record.Message{
					ID:       "x",
					Deadline: 1,
					Priority: 4,
					Headers:  []record.HeaderField{{Name: "\x03plan", Value: "{"}},
				}
				appendRecord(t, log, record.TypeEnqueue, record.Enqueue{Queue: destination.Schedule, Message: m}.AppendTo)
			},
		},
		"malformed destination": {
			cause: "invalid destination",
			dead:  1,
			before: func(t *testing.T, log *brokertest.Log) {
				m := record.Message{ID: "x", Deadline: 1, Priority: 4, Headers: plan(deliverytime.Plan{To: "/nowhere"})}
				appendRecord(t, log, record.TypeEnqueue, record.Enqueue{Queue: destination.Schedule, Message: m}.AppendTo)
			},
		},
		"delivery and next occurrence exceed the batch size": {
			cause: "too large",
			dead:  1,
			before: func(t *testing.T, log *brokertest.Log) {
				m := record.Message{
					ID:       "x",
					Deadline: 1,
					Priority: 4,
					Headers:  plan(deliverytime.Plan{To: "/queue/q", Period: 1000, Repeat: 3}),
					Body:     make([]byte, 70<<20),
				}
				appendRecord(t, log, record.TypeEnqueue, record.Enqueue{Queue: destination.Schedule, Message: m}.AppendTo)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			if x.cause == "too large" {
				batontest.Long(t, "stores a message of 70 MiB")
			}
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t)
				c := attach(t, b)
				if x.to != "" {
					to, err := destination.Append(nil, x.to)
					require.NoError(t, err)
					m := record.Message{Priority: 4, Body: x.body}
					require.NoError(t, c.sess.Schedules.Send(to, m, deliverytime.Plan{Period: 5000, Repeat: deliverytime.Forever}, "", ""))
				}
				c.scheduleMessage(t, "other", "good", deliverytime.Plan{Delay: 5000})
				b.Close()
				if x.before != nil {
					x.before(t, log)
				}
				b = log.Broker(t, failOnFailure(t), func(c *broker.Config) {
					p := policy.Default()
					p.Limits.MessageSize = 1000
					c.Policies = policy.Table{{
						Match:  destination.Destination{Kind: destination.Queue, Name: "small"},
						Policy: p,
					}}
				})
				synctest.Sleep(15*time.Second + time.Millisecond)
				require.Equal(t, 1, log.Depth("other"))
				require.Equal(t, x.dead, log.Depth("DLQ"))
				require.Equal(t, x.stays, log.Depth(destination.Schedule))
				require.Zero(t, log.Depth("q"), "to all of its destinations or to none")
				d := attach(t, b)
				d.subscribe(t, "DLQ", broker.Individual, 1)
				m := d.next(t, 1)[0].Message
				require.Contains(t, header(m, broker.HeaderDeadLetterCause), x.cause)
				if x.to != "" {
					require.Equal(t, x.to, header(m, broker.HeaderOriginalDestination))
				}
				require.Empty(t, header(m, "\x03plan"))
				b.Close()
			})
		})
	}
}

// A scheduled message that could not be delivered now is rejected when it is sent.
func TestScheduleRejectsUndeliverableMessage(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, with(func(p *policy.Policy) { p.Limits.MessageSize = 60 << 20 }))
	c := attach(t, b)
	later := func(to string, size int, p deliverytime.Plan) error {
		list, err := destination.Append(nil, to)
		require.NoError(t, err)
		return c.sess.Schedules.Send(list, record.Message{Body: make([]byte, size)}, p, "", "")
	}
	once := deliverytime.Plan{Delay: 1e6}
	often := deliverytime.Plan{Period: 1e6, Repeat: 1}
	require.ErrorIs(t, later("/queue/a", 61<<20, once), broker.ErrMessageSize)
	require.NoError(t, later("/queue/a,/queue/b,/queue/c", 40<<20, once))
	require.ErrorIs(t, later("/queue/a", 55<<20, often), broker.ErrMessageSize)
	require.ErrorIs(t, later("/topic/a", 55<<20, deliverytime.Plan{Cron: "* * * * *"}), broker.ErrMessageSize)
	require.NoError(t, later("/queue/a", 55<<20, once))
	require.NoError(t, later("/queue/a", 45<<20, often))
}

// A transaction is charged its encoded size, and is rejected as soon as that exceeds the limit.
func TestTransactionOfSmallMessagesIsBounded(t *testing.T) {
	const transactionMax = 1 << 20
	for name, m := range map[string]record.Message{
		"empty messages":                  {},
		"messages with deduplication IDs": {DedupID: strings.Repeat("d", 256)},
		"messages with headers":           {Headers: []record.HeaderField{{Name: "a"}, {Name: "b"}, {Name: "c"}}},
	} {
		t.Run(name, func(t *testing.T) {
			log := brokertest.NewLog()
			b := log.Broker(t, func(c *broker.Config) { c.TransactionBytes = transactionMax })
			c := attach(t, b)
			to := queueNamed(strings.Repeat("q", destination.NameMax))
			n := 0
			c.publishAs(t, to[0].Name, m.Priority, "a new queue would need a reservation for each message")
			log.Hold()
			require.NoError(t, c.sess.Begin("t", ""))
			var err error
			for ; err == nil; n++ {
				err = c.sess.Send(to, m, "t", "")
			}
			require.ErrorIs(t, err, broker.ErrTransaction)
			require.False(t, broker.AlreadyReported(err))
			require.True(t, broker.AlreadyReported(c.sess.Send(to, m, "t", "")))
			require.Error(t, c.sess.Commit("t", ""))
			require.NoError(t, c.sess.Begin("t", ""))
			for range n - 4 { // generated message IDs become longer
				require.NoError(t, c.sess.Send(to, m, "t", ""))
			}
			require.NoError(t, c.sess.Commit("t", ""))
			require.Equal(t, 1, log.Waiting())
			size := log.WaitingBytes()
			require.LessOrEqual(t, size, transactionMax+record.HeaderSize)
			require.Greater(t, size, transactionMax-8000, "it is the size of the batch that counts")
			log.Release()
		})
	}
}

// The largest accepted message leaves room for the headers that the broker adds later.
func TestLargestMessageFitsAllDestinations(t *testing.T) {
	batontest.Long(t, "moves a message of the largest size")
	log := brokertest.NewLog()
	b := log.Broker(t, failOnFailure(t))
	c := attach(t, b)
	m := record.Message{
		ID:       "x",
		Priority: 4,
		Deadline: 1,
		DedupID:  strings.Repeat("d", 256),
		Body:     make([]byte, broker.BodyMax),
	}
	for i := range broker.HeadersMax {
		m.Headers = append(m.Headers, record.HeaderField{Name: fmt.Sprint(i), Value: strings.Repeat("v", 1000)})
	}
	name := strings.Repeat("q", destination.NameMax)
	require.NoError(t, c.sess.Send(queueNamed(name), m, "", ""))
	require.NoError(t, c.sess.Flush())
	eventually(t, "it expires", func() bool { return log.Depth("DLQ") == 1 })
	log.Move("DLQ", 1, true) // as compaction does
	p, err := b.Admin().Move(t.Context(), "DLQ", "", nil, nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, p.Done)
	require.Equal(t, 1, log.Depth(name))
	require.Empty(t, log.Refused())
}
