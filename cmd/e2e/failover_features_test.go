package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// failOver kills the leader, waits for a new leader, and restarts the killed node.
func failOver(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	require.NoError(t, c.WaitHealthy(within(t))) // both followers are needed for the next quorum
	old := leaderOf(t, c)
	require.NoError(t, c.Do(t.Context(), "kill", old))
	await(t, "a new leader is ready", func() bool {
		next, err := c.Leader(context.Background())
		return err == nil && next != old
	})
	require.NoError(t, c.Start(old))
}

// connect connects to the leader. headers are added to the CONNECT frame.
func connect(t *testing.T, c *cluster.Cluster, headers ...string) *stomptest.Conn {
	t.Helper()
	var conn *stomptest.Conn
	await(t, "a leader is ready", func() (ok bool) {
		var err error
		conn, err = stomptest.Dial(c.StompAddresses(), headers...)
		return err == nil
	})
	t.Cleanup(conn.Close)
	return conn
}

func nextMessage(t *testing.T, conn *stomptest.Conn) *stomp.Frame {
	t.Helper()
	f, err := conn.Next()
	require.NoError(t, err)
	require.Equal(t, "MESSAGE", f.Command, f.Get("message"))
	return f
}

func ackOf(t *testing.T, conn *stomptest.Conn, f *stomp.Frame) {
	t.Helper()
	require.NoError(t, conn.Request("ACK", "", "id:"+f.Get("ack")))
}

// consume subscribes with individual acknowledgement.
func consume(t *testing.T, conn *stomptest.Conn, destination string, headers ...string) {
	t.Helper()
	require.NoError(t, conn.Request("SUBSCRIBE", "", append([]string{
		"id:" + destination,
		"destination:" + destination,
		"ack:client-individual",
	}, headers...)...))
}

// An offline durable subscriber receives each published message once and in order, despite leader
// kills.
func TestDurableSubscriptionSurvivesFailovers(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	c := launch(t, nil)
	const messages, kills = 600, 2
	durable := []string{"activemq.subscriptionName:news", "selector:n >= 0"}
	me := connect(t, c, "client-id:me")
	consume(t, me, "/topic/news.>", durable...)
	me.Close()

	p, err := client.New(client.Config{Addresses: c.StompAddresses(), Resend: true})
	require.NoError(t, err)
	defer p.Close()
	sent := make(chan int, messages)
	failed := make(chan error, 1)
	go func() {
		defer close(sent)
		for i := range messages {
			for n, body := range map[string]string{"-1": "unwanted", "1": fmt.Sprint(i)} {
				if _, err := p.Send(context.Background(), "/topic/news.today", "", []byte(body), map[string]string{"n": n}); err != nil {
					failed <- err
					return
				}
			}
			sent <- i
		}
	}()
	for i := range sent {
		if i%(messages/(kills+1)) == messages/(2*kills+2) && i > 0 {
			failOver(t, c)
		}
	}
	require.Empty(t, failed)
	failOver(t, c) // all messages are published, and the subscriber is offline

	me = connect(t, c, "client-id:me")
	consume(t, me, "/topic/news.>", durable...)
	for i := range messages {
		f := nextMessage(t, me)
		require.Equal(t, []string{fmt.Sprint(i), "/topic/news.today"}, []string{string(f.Body), f.Get("destination")})
		ackOf(t, me, f)
	}
	require.NoError(t, me.Request("SEND", "last", "destination:/topic/news.today", "n:0"))
	require.Equal(t, "last", string(nextMessage(t, me).Body), "each message was delivered once")
	chainsEqual(t, c)
}

// The redelivery count survives repeated failovers and reaches its limit. The dead letter records
// the original queue and the cause.
func TestRedeliveryCountSurvivesFailovers(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	require.NoError(t, os.WriteFile(file, []byte("destinations:\n- match: /queue/work\n  redelivery: {max: 3, delay: 10ms}\n"), 0o600))
	c := launch(t, func(cfg *cluster.Config) { cfg.NodeArgs = []string{"--config", file} })
	conn := connect(t, c)
	require.NoError(t, conn.Request("SEND", "poison", "destination:/queue/work", "kind:bad"))
	redeliveries := func() (n uint32) {
		api := adminapi.Client{Address: c.AdminAddresses()[leaderOf(t, c)]}
		page, err := api.Browse(within(t), "work", adminapi.Browse{})
		if err == nil && len(page.Messages) == 1 {
			n = page.Messages[0].Redeliveries
		}
		return n
	}
	for came := uint32(1); came <= 4; came++ { // the first delivery and three redeliveries
		consume(t, conn, "/queue/work")
		f := nextMessage(t, conn)
		want := []string{"poison", "", ""}
		if came > 1 {
			want = []string{"poison", "true", fmt.Sprint(came)}
		}
		require.Equal(t, want, []string{string(f.Body), f.Get("redelivered"), f.Get("JMSXDeliveryCount")})
		require.NoError(t, conn.Write("NACK", "", "id:"+f.Get("ack")))
		require.NoError(t, conn.Request("UNSUBSCRIBE", "", "id:/queue/work"))
		if came < 4 {
			await(t, "the count is in the log", func() bool { return redeliveries() == came })
			failOver(t, c)
			require.Equal(t, came, redeliveries(), "the next leader knows it")
			conn = connect(t, c)
		}
	}
	await(t, "it is dead", func() bool { return depthNow(c, "DLQ") == 1 && depthNow(c, "work") == 0 })
	failOver(t, c)
	conn = connect(t, c)
	consume(t, conn, "/queue/DLQ")
	f := nextMessage(t, conn)
	require.Equal(t, []string{"poison", "bad", "/queue/work", "4"},
		[]string{string(f.Body), f.Get("kind"), f.Get("original-destination"), f.Get("dead-letter-redeliveries")})
	require.NotEmpty(t, f.Get("dlqDeliveryFailureCause"))
	t.Logf("cause: %s", f.Get("dlqDeliveryFailureCause"))
	ackOf(t, conn, f)
	await(t, "nothing else is there", func() bool { return depthNow(c, "work") == 0 })
	chainsEqual(t, c)
}

func TestRedeliveredFlagIsSetAfterFailover(t *testing.T) {
	batontest.Long(t, "kills a leader")
	t.Parallel()
	c := launch(t, nil)
	sendAndSee := func(body string, want ...string) {
		conn := connect(t, c)
		require.NoError(t, conn.Request("SEND", body, "destination:/queue/work"))
		consume(t, conn, "/queue/work")
		for _, w := range want {
			f := nextMessage(t, conn)
			require.Equal(t, w, string(f.Body)+" redelivered:"+f.Get("redelivered"))
		}
	}
	sendAndSee("old", "old redelivered:")
	failOver(t, c)
	sendAndSee("new", "old redelivered:true", "new redelivered:")
}

// groupDelivery records a delivery to a consumer, and whether its acknowledgement was confirmed.
type groupDelivery struct {
	consumer    int
	group, body string
	confirmed   bool
}

// consumeGroups receives and acknowledges up to most messages, one at a time on each connection. It
// returns when enough reports true and every delivery is recorded. enough receives the number of
// confirmed acknowledgements.
func consumeGroups(t *testing.T, conns []*stomptest.Conn, most int, enough func(confirmed int) bool) []groupDelivery {
	t.Helper()
	var mu sync.Mutex
	var all []groupDelivery
	confirmed, busy := 0, 0
	begin := func() bool {
		mu.Lock()
		defer mu.Unlock()
		busy++
		return confirmed+busy <= most
	}
	end := func(d groupDelivery) {
		mu.Lock()
		defer mu.Unlock()
		all, busy = append(all, d), busy-1
		if d.confirmed {
			confirmed++
		}
	}
	for i, conn := range conns {
		consume(t, conn, "/queue/groups", "activemq.prefetchSize:1")
		go func() { // exits when the connection closes
			for {
				f, err := conn.Next()
				if err != nil || f.Command != "MESSAGE" || !begin() {
					return
				}
				err = conn.Request("ACK", "", "id:"+f.Get("ack"))
				end(groupDelivery{i, f.Get("JMSXGroupID"), string(f.Body), err == nil})
				if err != nil {
					return
				}
			}
		}()
	}
	await(t, "messages are acknowledged", func() bool {
		mu.Lock()
		n := confirmed
		mu.Unlock()
		if !enough(n) {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		return busy == 0 || confirmed >= most
	})
	mu.Lock()
	defer mu.Unlock()
	return append([]groupDelivery(nil), all...)
}

// checkGroupOwners checks that one consumer received each group in order, starting at from. It returns
// the confirmed progress of each group.
func checkGroupOwners(t *testing.T, all []groupDelivery, from map[string]int) map[string]int {
	t.Helper()
	owner := map[string]int{}
	next := map[string]int{}
	sure := map[string]int{}
	for _, d := range all {
		if _, ok := owner[d.group]; !ok {
			owner[d.group], next[d.group] = d.consumer, from[d.group]
		}
		require.Equal(t, owner[d.group], d.consumer, "group %s", d.group)
		require.Equal(t, fmt.Sprint(next[d.group]), d.body, "group %s", d.group)
		next[d.group]++
		if d.confirmed {
			sure[d.group] = next[d.group]
		}
	}
	return sure
}

// A new leader reassigns message groups and exclusive consumers. Each group continues in order on
// one consumer, and one exclusive consumer receives all messages.
func TestMessageGroupsAndExclusiveConsumersAfterFailover(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	c := launch(t, nil)
	p := connect(t, c)
	const groups, messages = 4, 50
	require.NoError(t, p.Write("BEGIN", "", "transaction:t"))
	for i := range messages {
		for g := range groups {
			require.NoError(t, p.Write("SEND", fmt.Sprint(i), "destination:/queue/groups", "transaction:t", fmt.Sprint("JMSXGroupID:", g)))
		}
	}
	for i := range 3 {
		require.NoError(t, p.Write("SEND", fmt.Sprint(i), "destination:/queue/alone", "transaction:t"))
	}
	require.NoError(t, p.Request("COMMIT", "", "transaction:t"))
	first := connect(t, c)
	second := connect(t, c)
	consume(t, first, "/queue/alone", "activemq.exclusive:true")
	consume(t, second, "/queue/alone", "activemq.exclusive:true")
	ackOf(t, first, nextMessage(t, first)) // messages 1 and 2 are unacknowledged when the leader dies

	conns := []*stomptest.Conn{connect(t, c), connect(t, c)}
	const half = groups * messages / 2 // later messages are unacknowledged when the leader dies
	before := consumeGroups(t, conns, half, func(n int) bool { return n >= half })
	failOver(t, c)
	reached := checkGroupOwners(t, before, map[string]int{})

	after := []*stomptest.Conn{connect(t, c), connect(t, c), connect(t, c)}
	t.Run("message groups", func(t *testing.T) {
		all := consumeGroups(t, after, groups*messages, func(int) bool { return depthNow(c, "groups") == 0 })
		from := map[string]int{}
		for _, d := range all {
			if _, ok := from[d.group]; !ok {
				n, err := strconv.Atoi(d.body)
				require.NoError(t, err)
				from[d.group] = n
				require.Equal(t, reached[d.group], n, "what was acknowledged is gone, and no more, of group %s", d.group)
			}
		}
		for g, n := range checkGroupOwners(t, all, from) {
			require.Equal(t, messages, n, "group %s", g)
		}
	})
	t.Run("exclusive consumer", func(t *testing.T) {
		third := connect(t, c)
		fourth := connect(t, c)
		consume(t, third, "/queue/alone", "activemq.exclusive:true")
		consume(t, fourth, "/queue/alone", "activemq.exclusive:true")
		for _, want := range []string{"1", "2"} {
			f := nextMessage(t, third)
			require.Equal(t, want, string(f.Body))
			ackOf(t, third, f)
		}
		third.Close()
		require.NoError(t, connect(t, c).Request("SEND", "next", "destination:/queue/alone"))
		require.Equal(t, "next", string(nextMessage(t, fourth).Body), "it had nothing before")
	})
	chainsEqual(t, c)
}

// A producer resends unconfirmed messages to the new leader with the same deduplication ID. Each
// message is stored once.
func TestResendAfterFailoverIsDeduplicated(t *testing.T) {
	batontest.Long(t, "kills leaders")
	t.Parallel()
	c := launch(t, nil)
	const rounds, ahead = 3, 200
	for round := range rounds {
		conn := connect(t, c)
		require.NoError(t, c.WaitHealthy(within(t)))
		leader := leaderOf(t, c)
		name := func(i int) string { return fmt.Sprintf("%d-%d", round, i) }
		for i := range ahead { // these sends are unconfirmed, so only some are stored when the leader dies
			if i == ahead/2 {
				_, err := conn.Await("RECEIPT")
				require.NoError(t, err)
				require.NoError(t, c.Do(t.Context(), "kill", leader))
			}
			if err := conn.Write("SEND", name(i), "destination:/queue/once", "baton-dedup-id:"+name(i), "receipt:"+name(i)); err != nil {
				break
			}
		}
		confirmed := map[string]bool{}
		for {
			f, err := conn.Await("RECEIPT")
			if err != nil {
				break
			}
			confirmed[f.Get("receipt-id")] = true
		}
		conn = connect(t, c)
		for i := range ahead {
			if i%2 == 0 || !confirmed[name(i)] { // the other messages were confirmed and must already be stored
				require.NoError(t, conn.Request("SEND", name(i), "destination:/queue/once", "baton-dedup-id:"+name(i)))
			}
		}
		t.Logf("round %d: %d of %d had their receipt when the leader died", round, len(confirmed)+1, ahead)
		require.NoError(t, c.Start(leader))
	}
	require.NoError(t, c.WaitHealthy(within(t)))
	received := drain(t, c, "once")
	require.Len(t, received, rounds*ahead)
	for body, n := range received {
		require.Equal(t, 1, n, body)
	}
	chainsEqual(t, c)
}

// A failover deletes a temporary queue with its connection. The request survives, the reply is
// confirmed and dropped, and the requester repeats the request.
func TestReplyToTemporaryQueueIsDroppedAfterFailover(t *testing.T) {
	batontest.Long(t, "kills a leader")
	t.Parallel()
	c := launch(t, nil)
	asks := connect(t, c)
	consume(t, asks, "/temp-queue/mine")
	require.NoError(t, asks.Request("SEND", "question", "destination:/queue/questions", "reply-to:/temp-queue/mine", "baton-dedup-id:q1"))
	failOver(t, c)
	_, err := asks.Next()
	require.Error(t, err, "the connection is lost")

	answers := connect(t, c)
	consume(t, answers, "/queue/questions")
	f := nextMessage(t, answers)
	require.Equal(t, "question", string(f.Body))
	require.NoError(t, answers.Request("SEND", "dropped answer", "destination:"+f.Get("reply-to")))
	for _, rest := range []string{"", ",/queue/audit", " --header AMQ_SCHEDULED_DELAY=1"} {
		o := baton(t, "answer", strings.Fields("send "+f.Get("reply-to")+rest+" "+c.CLIFlags())...)
		require.Contains(t, o.stderr, "the temporary destination does not exist", "an operator learns that nobody receives the message")
	}
	ackOf(t, answers, f)

	asks = connect(t, c)
	consume(t, asks, "/temp-queue/mine")
	require.NoError(t, asks.Request("SEND", "question again", "destination:/queue/questions", "reply-to:/temp-queue/mine",
		"baton-dedup-id:q2"))
	again := nextMessage(t, answers)
	require.NotEqual(t, f.Get("reply-to"), again.Get("reply-to"))
	require.Contains(t, baton(t, "answer", strings.Fields("send "+again.Get("reply-to")+" "+c.CLIFlags())...).stderr, "1 sent")
	require.Equal(t, "answer", string(nextMessage(t, asks).Body))
}
