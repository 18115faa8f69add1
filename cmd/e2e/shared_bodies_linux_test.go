package e2e

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/adminapi"
	"baton/node/protocol/stompserver/stomptest"
	"baton/store/inspect"
	"baton/store/record"
)

// compactEarly makes a few MiB of obsolete log start a compaction.
func compactEarly(cfg *cluster.Config) {
	cfg.NodeArgs = []string{"--segment-size", "1MiB", "--compact-bytes", "2MiB"}
}

func logEnd(t *testing.T, c *cluster.Cluster) uint64 {
	s, err := leaderAPI(t, c).Status(t.Context())
	require.NoError(t, err)
	return s.Positions.Append
}

// deleteLogSoFar adds 8 MiB of obsolete log, and waits until every node has deleted all earlier
// segments. Compaction must first move the live messages of those segments.
func deleteLogSoFar(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	end, conn := logEnd(t, c), connect(t, c)
	for range 8 {
		require.NoError(t, conn.Request("SEND", strings.Repeat("x", 1<<20), "destination:/queue/filler"))
	}
	_, err := leaderAPI(t, c).Purge(t.Context(), "filler", func(adminapi.Progress) {})
	require.NoError(t, err)
	await(t, "every node has deleted the old segments", func() bool {
		return !slices.ContainsFunc(c.Poll(t.Context()), func(s cluster.NodeStatus) bool {
			return s.Status.Positions.Start < end
		})
	})
}

// countSharedBodies verifies a data directory and counts its shared bodies.
func countSharedBodies(t *testing.T, dir string) (shared inspect.SharedBodies) {
	w := inspect.Walker{Dir: dir, Finding: func(f inspect.Finding) { t.Error(f) }}
	w.Batch = func(h record.Header, batch []byte) error {
		shared.AddBatch(batch)
		return w.CheckBodies(h, batch)
	}
	require.NoError(t, w.Walk())
	return shared
}

func randomText(size int) string {
	b := make([]byte, size)
	for i := range b {
		b[i] = 'a' + byte(rand.IntN(26))
	}
	return string(b)
}

// receiveLarge receives and acknowledges one message. It does not buffer the body, so that 1,000
// calls can run at the same time.
func receiveLarge(conn *stomptest.Conn, size int64, checksum uint32) error {
	if err := conn.Socket.SetReadDeadline(time.Now().Add(4 * patience)); err != nil {
		return err
	}
	in := bufio.NewReader(conn.Socket)
	ack := ""
	head := ""
	for !strings.HasSuffix(head, "\n\n") {
		line, err := in.ReadString('\n')
		head += line
		if err != nil {
			return fmt.Errorf("after %q: %w", head, err)
		}
		if id, ok := strings.CutPrefix(line, "ack:"); ok {
			ack = strings.TrimSpace(id)
		}
	}
	sum := crc32.NewIEEE()
	if _, err := io.CopyN(sum, in, size); err != nil || sum.Sum32() != checksum {
		return fmt.Errorf("wrong body (error: %v) after %q", err, head)
	}
	if err := conn.WriteRaw("ACK\nid:" + ack + "\nreceipt:r\n\n\x00"); err != nil {
		return err
	}
	if end, err := in.ReadString(0); end != "\x00" {
		return fmt.Errorf("the body continues with %.50q (error: %v)", end, err)
	}
	if reply, err := in.ReadString(0); !strings.HasPrefix(strings.TrimSpace(reply), "RECEIPT") {
		return fmt.Errorf("the reply to the ACK is %.200q (error: %v)", reply, err)
	}
	return nil
}

// A message of 1 MiB to 1,000 durable subscriptions is stored once, also after a compaction. After
// a failover, all subscribers receive it at the same time. Memory stays bounded, and the last
// acknowledgement frees the disk space.
func TestLargeMessageToManySubscriptions(t *testing.T) {
	batontest.Long(t, "delivers 1 GiB")
	const subscriptions, size = 1000, 1 << 20
	c := launch(t, compactEarly)
	checkMemory := func() {
		for _, node := range c.NodeNames() {
			peak := memoryKiB(t, pidOf(t, c, node), "VmHWM")
			t.Logf("peak memory of %s: %d MiB", node, peak>>10)
			require.Less(t, peak, 256<<10, node)
		}
	}
	subscribeAll := func(headers ...string) (conns []*stomptest.Conn) {
		leader := []string{stompOf(t, c, leaderOf(t, c))}
		for i := range subscriptions {
			conn, err := stomptest.Dial(leader, fmt.Sprint("client-id:c", i))
			require.NoError(t, err)
			t.Cleanup(conn.Close)
			conns = append(conns, conn)
		}
		for _, conn := range conns {
			require.NoError(t, conn.Write("SUBSCRIBE", "",
				append(headers, "id:s", "destination:/topic/t", "ack:client-individual", "activemq.subscriptionName:s")...))
		}
		return conns
	}
	for _, conn := range subscribeAll("receipt:r") {
		_, err := conn.Await("RECEIPT")
		require.NoError(t, err)
		require.NoError(t, conn.Request("DISCONNECT", ""))
	}

	body := randomText(size)
	before := logEnd(t, c)
	require.NoError(t, connect(t, c).Request("SEND", body, "destination:/topic/t"))
	written := logEnd(t, c) - before
	t.Logf("the message takes %d bytes of log", written)
	require.Less(t, written, uint64(2<<20))

	deleteLogSoFar(t, c)
	for _, node := range c.NodeNames() {
		require.Equal(t, inspect.SharedBodies{
			Moved:           1,
			MovedReferences: subscriptions,
		}, countSharedBodies(t, c.NodeDir(node)), node)
	}
	checkMemory()
	failOver(t, c)

	results := make(chan error, subscriptions)
	checksum := crc32.ChecksumIEEE([]byte(body))
	for _, conn := range subscribeAll() {
		go func() { results <- receiveLarge(conn, size, checksum) }()
	}
	for range subscriptions {
		require.NoError(t, <-results)
	}
	require.NoError(t, c.WaitHealthy(within(t)))
	deleteLogSoFar(t, c)
	for _, node := range c.NodeNames() {
		require.Zero(t, countSharedBodies(t, c.NodeDir(node)), node)
	}
	checkMemory()
	chainsEqual(t, c)
}

// fanOutTargets is a composite destination that reaches every consumer of subscribeToFanOut.
const fanOutTargets = "/topic/VirtualTopic.t,/queue/q"

// subscribeToFanOut connects a durable subscriber, a virtual topic consumer and a queue consumer.
func subscribeToFanOut(t *testing.T, addresses []string) (conns []*stomptest.Conn) {
	t.Helper()
	for i, from := range [][]string{
		{"/topic/VirtualTopic.t", "activemq.subscriptionName:s"},
		{"/queue/Consumer.g.VirtualTopic.t"},
		{"/queue/q"},
	} {
		var conn *stomptest.Conn
		await(t, "the leader accepts the client", func() bool {
			var err error
			conn, err = stomptest.Dial(addresses, fmt.Sprint("client-id:c", i))
			return err == nil
		})
		t.Cleanup(conn.Close)
		consume(t, conn, from[0], from[1:]...)
		conns = append(conns, conn)
	}
	return conns
}

// expectFanOut checks the bodies that each consumer of subscribeToFanOut receives first. It
// acknowledges no message.
func expectFanOut(t *testing.T, addresses []string, want ...[]string) {
	t.Helper()
	for i, conn := range subscribeToFanOut(t, addresses) {
		for n, body := range want[i] {
			require.True(t, body == string(nextMessage(t, conn).Body), "message %d of consumer %d", n, i)
		}
		require.NoError(t, conn.Request("DISCONNECT", ""))
	}
}

// Moved and new shared bodies survive a snapshot transfer, an index rebuild, and a backup with its
// restore. Acknowledged references do not return.
func TestSharedBodiesSurviveSnapshotRebuildAndRestore(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	t.Parallel()
	c := launch(t, compactEarly)
	conns := subscribeToFanOut(t, c.StompAddresses())
	producer := connect(t, c)
	var bodies []string
	send := func() {
		for range 5 {
			bodies = append(bodies, randomText(10<<10))
			require.NoError(t, producer.Request("SEND", bodies[len(bodies)-1], "destination:"+fanOutTargets))
		}
	}
	send()
	for i, conn := range conns {
		for range i + 1 {
			ackOf(t, conn, nextMessage(t, conn))
		}
		require.NoError(t, conn.Request("DISCONNECT", ""))
	}
	deleteLogSoFar(t, c)
	send()
	check := func(node string) {
		t.Helper()
		require.NoError(t, c.WaitHealthy(within(t)))
		if leaderOf(t, c) != node {
			_, err := leaderAPI(t, c).Transfer(t.Context(), node)
			require.NoError(t, err)
			await(t, node+" is the leader", func() bool { return leaderOf(t, c) == node })
		}
		expectFanOut(t, c.StompAddresses(), bodies[1:], bodies[2:], bodies[3:])
		require.Zero(t, baton(t, "", "store", "verify", c.NodeDir(node)).code)
		stats := decodeJSON[inspect.Stats](t, baton(t, "", "store", "stats", "-o", "json", c.NodeDir(node)))
		// The second message has one reference left, so compaction moves it as a plain record.
		require.Equal(t, inspect.SharedBodies{
			Written:         5,
			References:      15,
			Moved:           3,
			MovedReferences: 8,
		}, stats.SharedBodies)
	}
	leader := leaderOf(t, c)
	followers := slices.DeleteFunc(c.NodeNames(), func(node string) bool { return node == leader })
	for i, lost := range []string{"", "index"} { // the whole directory, and only the index
		require.NoError(t, c.Do(t.Context(), "kill", followers[i]))
		require.NoError(t, os.RemoveAll(filepath.Join(c.NodeDir(followers[i]), lost)))
		require.NoError(t, c.Start(followers[i]))
		check(followers[i])
	}

	file := filepath.Join(t.TempDir(), "shared.backup")
	dir := t.TempDir()
	succeeds(t, "backup", "create", file, "--zk", c.ZooKeeper()[0], "--zk-path", c.ZKPath())
	// A finished snapshot transfer retains no log, on the current leader or on a former one.
	require.NoError(t, c.Do(t.Context(), "wipe", followers[0]))
	require.NoError(t, c.WaitHealthy(within(t)))
	deleteLogSoFar(t, c)
	require.NoError(t, c.Close())
	succeeds(t, "backup", "verify", file)
	succeeds(t, "backup", "restore", file, "--id", "n1", "--data-dir", filepath.Join(dir, "n1"))
	c = launch(t, func(cfg *cluster.Config) { cfg.DataDir = dir })
	check("n2")
}
