package e2e

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/protocol/stomp"
)

var freezeCommit = flag.String("freeze", "", "let TestFreeze write a new frozen set with the name of this commit")

// frozenSettings is the operator's part of each configuration file. The small sizes make the nodes compact and trim
// their logs.
const frozenSettings = `plain: stomp,openwire,admin
segment-size: 64KiB
compact-bytes: 256KiB
dedup-window: 876000h
cron-time-zone: Europe/Berlin
destinations:
  - match: /queue/rejected
    redelivery: {nack: dead-letter}
  - match: /queue/failing
    redelivery: {max: 1, delay: 0s}
  - match: /topic/news
    redelivery: {nack: dead-letter}
  - match: /queue/full
    limits: {messages: 1, wait: 1h}
  - match: /queue/refusing
    limits: {messages: 1, wait: 1ms}
routes:
  - from: /queue/copy
    to: [/queue/copy.a, /queue/copy.b]
    forward-only: true
`

// distantMillis is a delay of 99 years. The maximum is 100 years.
const distantMillis = "3124137600000"

// TestFreeze writes a new frozen set with the current build. It needs Java, and never replaces a set.
func TestFreeze(t *testing.T) {
	if *freezeCommit == "" {
		t.Skip("needs -freeze")
	}
	archive := frozenArchive(*freezeCommit)
	require.NoFileExists(t, archive, "a frozen set never changes")

	s := &frozenSet{dir: memoryDir(t)}
	s.takeLesson(t)
	s.writeOperatorFiles(t)
	require.True(t, t.Run("write", func(t *testing.T) {
		zk := batontest.ReserveAddress(t)
		s.startZooKeeper(t, zk)
		c := s.startCluster(t, zk, "data", frozenNodes...)
		c.await(t, "/readyz")
		c.writeDeadLetters(t) // the prepared transaction needs the durable subscriptions
		c.writeMessages(t)
		c.trimLogs(t)
		c.writeNewestState(t)
		c.writeNotes(t)
		require.NoError(t, os.Mkdir(c.path("backups"), 0o700))
		c.ask(t, "backup", "create", c.path(frozenBackup))
		c.stopLeaderLast(t)
	}))

	reader := copyFrozenSet(t, os.DirFS(s.dir))
	reader.freezing = true
	require.True(t, t.Run("read", reader.checkAll))
	contents, err := json.MarshalIndent(reader.contents, "", "  ")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(s.path(frozenContents), contents, 0o600))

	var data bytes.Buffer
	files := zip.NewWriter(&data)
	require.NoError(t, files.AddFS(os.DirFS(s.dir)))
	require.NoError(t, files.Close())
	require.Less(t, data.Len(), 1<<20)
	require.NoError(t, os.WriteFile(archive, data.Bytes(), 0o644))
	t.Logf("add this entry to frozenSets: %q: \"%x\"", *freezeCommit, sha256.Sum256(data.Bytes()))
}

// takeLesson writes the lesson progress and a recording with a failover.
func (s *frozenSet) takeLesson(t *testing.T) {
	c := openConsoleIn(t, s.path("home/.local/state"), append(startLessonArgs(t, "transfer"), "--record", s.path("lesson.recording"))...)
	c.enter("continue")
	c.answer("b")
	c.enter("transfer", "continue")
	c.until("Lesson complete")
	c.typed("qy")
	require.Zero(t, c.waitExit(), c.screen())
}

func (s *frozenSet) writeOperatorFiles(t *testing.T) {
	const notice = "The keys and passwords in this archive are public, and only for tests.\n"
	require.NoError(t, os.WriteFile(s.path("README"), []byte(notice), 0o600))
	s.initCluster(t)
	s.run(t, "", "context", "use", "frozen")
	users := s.path("frozen/users.yaml")
	const all = "/queue/>,/topic/>"
	s.run(t, frozenPasscode, "user", "add", "ann", "--users", users, "--own-passcode", "--role", "admin", "--send", all, "--receive", all)
	s.run(t, "", "user", "add", "billing", "--users", users, "--send", "invoices.>", "--receive", "orders", "--delete", "old.*")
	s.run(t, "", "user", "add", "guest", "--users", users, "--anonymous", "--accept-any-login", "--addresses", "192.0.2.0/24")
	s.run(t, "", "user", "add", "leaver", "--users", users, "--role", "view")
	s.run(t, "", "cert", "issue", s.path("frozen"), "leaver")
	s.run(t, "", "user", "remove", "leaver", "--users", users, "--yes")
	for _, id := range frozenNodes {
		require.NoError(t, os.WriteFile(s.path("frozen", id, "users.yaml"), readFrozen(t, users), 0o600))
		config := s.path("frozen", id, "baton.yaml")
		require.NoError(t, os.WriteFile(config, append(readFrozen(t, config), frozenSettings...), 0o600))
	}
}

func (c *frozenCluster) writeMessages(t *testing.T) {
	for i, priority := range []int{4, 9, 1, 4, 9, 4} {
		c.send(t, "/queue/orders", fmt.Sprint("order ", i), fmt.Sprint("priority:", priority),
			"JMSXGroupID:"+"ab"[i%2:][:1], fmt.Sprint("JMSXGroupSeq:", i/2+1))
	}
	c.send(t, "/queue/orders", "grüße 🙂", "correlation-id:c-1", "reply-to:/queue/replies", "type:order", "content-type:text/plain",
		`note:ä\cb`, "expires:32503680000000", "persistent:false")
	c.send(t, "/queue/orders", "\x00\xff\x01", "content-length:3")
	c.send(t, "/queue/copy", strings.Repeat("shared body ", 50), "color:red")
	c.send(t, "/queue/paused", "held back")
	c.ask(t, "queue", "pause", "paused")

	c.send(t, "/queue/delayed", "delayed", "AMQ_SCHEDULED_DELAY:"+distantMillis, "expires:32503680000000")
	c.send(t, "/queue/periodic", "periodic", "AMQ_SCHEDULED_DELAY:1", "AMQ_SCHEDULED_PERIOD:"+distantMillis, "AMQ_SCHEDULED_REPEAT:3")
	c.command(t, "receive", "periodic", "--count", "1")
	c.send(t, "/queue/cron", "distant cron", "AMQ_SCHEDULED_CRON:30 2 1 * 1", "AMQ_SCHEDULED_DELAY:"+distantMillis)
	c.send(t, "/topic/ticks", "tick", "AMQ_SCHEDULED_CRON:0/5 * * * *")

	uri := "failover:(tcp://" + strings.Join(c.addresses(frozenOpenWirePort), ",tcp://") + ")"
	out, err := javac(t, filepath.Join("testdata", "frozen"), "javax")("Freeze", uri, frozenPasscode).CombinedOutput()
	require.NoError(t, err, "%s", out)
	c.send(t, "/queue/exported", "\x00\xff", "content-length:2", "priority:2", "color:blue")
	export := c.command(t, "receive", "exported", "--count", "5", "-o", "json")
	require.NoError(t, os.WriteFile(c.path("export.jsonl"), []byte(export), 0o600))
}

// writeDeadLetters also creates the durable subscriptions. All but the first one reject a message.
func (c *frozenCluster) writeDeadLetters(t *testing.T) {
	reject := func(times int, destination, body string, headers ...string) {
		conn := c.connect(t, "client-id:reader")
		require.NoError(t, conn.Request(stomp.CmdSubscribe, "", append(headers, "id:1", "ack:client", "destination:"+destination)...))
		c.send(t, destination, body, "region:eu", "eu:eu", "priority:7")
		for range times {
			frame, err := conn.Next()
			require.NoError(t, err)
			require.NoError(t, conn.Request(stomp.CmdNack, "", "id:"+frame.Get("ack")))
		}
		if len(headers) > 0 {
			require.NoError(t, conn.Request(stomp.CmdUnsubscribe, "", "id:1"))
		}
		require.NoError(t, conn.Request(stomp.CmdDisconnect, ""))
	}
	reject(1, "/queue/rejected", "rejected once")
	reject(2, "/queue/failing", "rejected twice")
	reject(1, "/queue/retried", "awaits its redelivery")
	c.send(t, "/queue/expiring", "expired", "expires:1000")
	for i, name := range slices.Sorted(maps.Keys(frozenSelectors)) {
		reject(min(i, 1), "/topic/news", "first for "+name, "activemq.subscriptionName:"+name, "selector:"+frozenSelectors[name])
	}
}

// trimLogs passes messages through a queue until every node has deleted the segments with the original records.
func (c *frozenCluster) trimLogs(t *testing.T) {
	position := func(node int, key string) float64 {
		return c.get(t, node, "/v1/status").(map[string]any)["positions"].(map[string]any)[key].(float64)
	}
	written := position(0, "append")
	for i := range c.nodes {
		for ctx := within(t); position(i, "start") <= written; {
			require.NoError(t, ctx.Err(), "%s does not trim its log", c.nodes[i])
			c.command(t, "send", "filler", "--body", strings.Repeat("x", 16<<10), "--count", "4")
			c.command(t, "receive", "filler", "--count", "4")
		}
	}
}

// writeNewestState adds records that compaction has not copied, an outage, revocations and audit entries.
// It adds the deduplication IDs too, because they expire with the trimmed log.
func (c *frozenCluster) writeNewestState(t *testing.T) {
	c.ask(t, "cluster", "transfer-leader", "--yes")
	c.send(t, "/queue/orders", "newest order", "JMSXGroupID:b")
	c.send(t, "/topic/news", "stored, in eu", "region:eu")
	c.send(t, "/topic/news", "stored, in us", "region:us")
	c.send(t, "/topic/news", "stored, with equal properties", "region:x", "eu:x")
	c.send(t, "/topic/news", "stored unfiltered", "region:us", "note:"+strings.Repeat("a", 9000))
	c.send(t, "/queue/dedup", "first consumed", "baton-dedup-id:consumed")
	c.command(t, "receive", "dedup", "--count", "1")
	c.send(t, "/queue/dedup", "first queued", "baton-dedup-id:queued")
	c.send(t, "/queue/filler", "purged")
	c.ask(t, "queue", "purge", "filler", "--yes")
	c.ask(t, "cert", "revoke", "user/leaver", "--yes")
	c.ask(t, "cert", "revoke", "--serial", "5F3A9C01", "--yes")
	c.ask(t, "cert", "revoke", "--file", c.path("frozen/leaver/tls.crt"), "--yes")
	c.run(t, "", "queue", "list", "--cluster", "none", "--zk", c.zk, "--zk-password-file", "frozen/n1/zk.secret", // caches the addresses
		"--ca", "frozen/ca.crt", "--cert", "frozen/operator/tls.crt")
}

// stopLeaderLast stops the nodes while their clients are connected, and without another election.
func (c *frozenCluster) stopLeaderLast(t *testing.T) {
	leader := c.findLeader(t)
	for i := range c.nodes {
		c.stops[(leader+1+i)%len(c.nodes)]()
	}
}
