package stompserver_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
)

func TestExpiryHeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) { c.Broker = log.Broker(t) })
		c := dialRaw(t, address)
		c.connect("1.2")
		expires := fmt.Sprint(time.Now().Add(time.Minute).UnixMilli())
		for _, persistent := range []string{"true", "false"} {
			c.send("q", persistent, "expires:"+expires, "persistent:"+persistent, "receipt:r")
			c.wantReceipt("r")
		}
		c.send("q", "for ever", "expires:0", "receipt:r")
		c.wantReceipt("r")
		c.subscribe("q", "client-individual", "activemq.prefetchSize:1")
		f := c.wantBodies("true")[0]
		require.Equal(t, expires, f.Get("expires"))
		synctest.Sleep(time.Minute + time.Second)
		c.ack(f)
		f = c.wantBodies("for ever")[0]
		require.Equal(t, "0", f.Get("expires"))
		require.Zero(t, log.Depth("DLQ"), "the expired one was not persistent")
		c.send("q2", "x", "expires:1", "receipt:r")
		c.wantReceipt("r")
		c.subscribe("DLQ", "auto")
		f = c.wantBodies("x")[0]
		require.Equal(t, "/queue/q2", f.Get("original-destination"))
		require.Equal(t, "1", f.Get("originalExpiration"))
		require.Equal(t, "0", f.Get("expires"))
	})
}

func TestScheduledHeaders(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) { c.Broker = log.Broker(t) })
		c := dialRaw(t, address)
		c.connect("1.2")
		c.subscribe("q", "auto")
		began := time.Now()
		c.send("q", "later", "AMQ_SCHEDULED_DELAY:3000", "AMQ_SCHEDULED_PERIOD:1000", "AMQ_SCHEDULED_REPEAT:2", "mine:yes",
			"scheduledJobId:forged", "receipt:r")
		c.wantReceipt("r")
		c.send("q", "now", "AMQ_SCHEDULED_DELAY:0")
		c.wantBodies("now")
		require.Zero(t, time.Since(began))
		ids := map[string]bool{}
		var job string
		for i := range 3 {
			f := c.wantBodies("later")[0]
			require.Equal(t, time.Duration(3+i)*time.Second, time.Since(began))
			require.Equal(t, "yes", f.Get("mine"))
			require.Empty(t, f.Get("AMQ_SCHEDULED_DELAY"), "it would be scheduled again wherever it is forwarded to")
			require.Empty(t, f.Get("\x03plan"))
			require.NotEqual(t, "forged", f.Get("scheduledJobId"))
			require.True(t, job == "" || job == f.Get("scheduledJobId"))
			job = f.Get("scheduledJobId")
			ids[f.Get("message-id")] = true
		}
		require.Len(t, ids, 3)
		require.NotEmpty(t, job)
	})
}

// A client browses and deletes scheduled messages with ActiveMQ's management topic.
func TestSchedulerManagement(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startUnbuffered(t, func(c *config) { c.Broker = log.Broker(t) })
		c := dialRaw(t, address)
		c.connect("1.2")
		now := time.Now().UnixMilli()
		c.frame("SUBSCRIBE", "id:r", "destination:/temp-queue/r")
		manage := func(action string, headers ...string) {
			c.frame("SEND",
				append(headers, "destination:/topic/ActiveMQ.Scheduler.Management", "AMQ_SCHEDULER_ACTION:"+action, "receipt:"+action)...)
		}
		// browse expects a receipt and these messages, ordered by due time.
		browse := func(bodies []string, headers ...string) (found []*stomp.Frame) {
			manage("BROWSE", append(headers, "reply-to:/temp-queue/r")...)
			for range len(bodies) + 1 {
				if f, err := c.Next(); f.Command == "MESSAGE" {
					require.Equal(t, bodies[len(found)], string(f.Body))
					found = append(found, f)
				} else {
					require.NoError(t, err)
					require.Equal(t, "BROWSE", f.Get("receipt-id"))
				}
			}
			return found
		}
		c.send("q", "third", "AMQ_SCHEDULED_CRON:0 3 * * *")
		c.send("q", "second", "AMQ_SCHEDULED_DELAY:60000", "AMQ_SCHEDULED_PERIOD:2000", "AMQ_SCHEDULED_REPEAT:3",
			"mine:yes", "type:t", "expires:"+fmt.Sprint(now+1000))
		c.send("q", "first", "AMQ_SCHEDULED_DELAY:5000", "persistent:true")
		frames := browse([]string{"first", "second", "third"})
		require.NotContains(t, frames[0].Headers, stomp.Header{Name: "persistent", Value: "true"})
		for name, want := range map[string]string{
			"destination":          "/temp-queue/r",
			"original-destination": "/queue/q",
			"type":                 "Advisory",
			"mine":                 "yes",
			"AMQ_SCHEDULED_DELAY":  "60000",
			"AMQ_SCHEDULED_PERIOD": "2000",
			"AMQ_SCHEDULED_REPEAT": "3",
			"expires":              "0",
			"persistent":           "false",
		} {
			require.Equal(t, want, frames[1].Get(name), name)
		}
		require.Equal(t, "0 3 * * *", frames[2].Get("AMQ_SCHEDULED_CRON"))
		browse([]string{"second"}, fmt.Sprint("ACTION_START_TIME:", now+10_000), fmt.Sprint("ACTION_END_TIME:", now+70_000))

		for _, id := range []string{frames[1].Get("scheduledJobId"), "unknown"} {
			manage("REMOVE", "scheduledJobId:"+id)
			c.wantReceipt("REMOVE")
		}
		manage("REMOVEALL", fmt.Sprint("AMQ_SCHEDULER_ACTION_START_TIME:", now), fmt.Sprint("AMQ_SCHEDULER_ACTION_END_TIME:", now+70_000))
		c.wantReceipt("REMOVEALL")
		browse([]string{"third"})

		// As in ActiveMQ, a request does not wait for its transaction.
		c.frame("BEGIN", "transaction:t")
		manage("REMOVEALL", "transaction:t")
		c.wantReceipt("REMOVEALL")
		browse(nil)
		c.frame("COMMIT", "transaction:t", "receipt:commit")
		c.wantReceipt("commit")

		for _, x := range [][]string{
			{"BROWSE", "reply-to"},
			{"REMOVE", "scheduledJobId"},
			{"browse", "must be BROWSE"},
			{"REMOVEALL", "must be set together", "ACTION_START_TIME:1"},
			{"REMOVEALL", "must be a positive number", "ACTION_START_TIME:x", "ACTION_END_TIME:2"},
		} {
			manage(x[0], x[2:]...)
			c.wantError(x[1])
		}
		synctest.Sleep(3*time.Hour + time.Minute) // the clock starts at midnight, so all removed messages would be due
		require.Zero(t, log.Depth("q"))
	})
}

func TestDuplicatesAreSuppressed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		for range 3 {
			for _, id := range []string{"a", "b"} {
				c.send("q", id, "baton-dedup-id:"+id, "receipt:"+id)
				c.wantReceipt(id)
			}
			c.send("other", "a", "baton-dedup-id:a")
			c.send("q", "none")
		}
		c.subscribe("q", "auto")
		f := c.wantBodies("a", "b", "none", "none", "none")[0]
		require.Equal(t, "a", f.Get("baton-sent-dedup-id"))
		require.Equal(t, 1, log.Depth("other"))
	})
}

func TestScheduledDeduplicationIsPerDestination(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		c := dial(t, address, "1.2")
		for _, to := range []string{"a", "b", "a"} {
			c.post("/queue/"+to, "late", "baton-dedup-id:late", "AMQ_SCHEDULED_DELAY:3600000")
		}
		require.Equal(t, 2, log.Depth("\x03schedule"))
		id := strings.Repeat("x", 256)
		for _, to := range []string{"a", "b"} {
			c.post("/queue/"+to, "soon", "baton-dedup-id:"+id, "AMQ_SCHEDULED_DELAY:1")
		}
		c.subscribe("b", "auto")
		require.Equal(t, id, c.wantBodies("soon")[0].Get("baton-sent-dedup-id"))
	})
}

func TestResendReachesOnlyReceiversInMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log)
		addDurable := func(clientID string) {
			c := dial(t, address, "1.2", "client-id:"+clientID)
			c.subscribeDurable("/topic/t")
			c.leave()
		}
		subscriber := dial(t, address, "1.2")
		subscriber.listen("topic", "/topic/t")
		producer := dial(t, address, "1.2")
		producer.listen("temporary", "/temp-queue/r")

		for _, clientID := range []string{"before-the-send", "before-the-resend"} {
			addDurable(clientID)
			producer.post("/topic/t", "news", "baton-dedup-id:1")
			subscriber.wantBodies("news")
			producer.post("/temp-queue/r", "reply", "baton-dedup-id:1")
			producer.wantBodies("reply")

			stored := 0
			for _, q := range log.UnsortedQueues() {
				stored += int(q.Depth)
			}
			require.Equal(t, 1, stored, clientID)
		}
	})
}
