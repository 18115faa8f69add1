package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/node/broker/deliverytime"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
	"baton/store"
	"baton/tui/recording"
	"baton/zkclient"
	"baton/zkclient/group"
)

// frozenSets holds the SHA-256 checksum of each archive in testdata/frozen, by the commit that wrote it.
// Users have such files, so never change or remove an entry. TestFreeze adds a set.
var frozenSets = map[string]string{
	"92494bcd8": "697ea3ac8c581c8e9604464abfb325876f63b293821dc32b5b1e609530fc374f",
	"56345a70b": "b6116d783c9774064101c1ee1d736b2581970c330ba1b7a24a9ae1d3dd6a7930",
}

// The current build must find the same contents in a frozen set as the build that wrote it.
func TestFrozenSets(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob(frozenArchive("[^.]*"))
	require.NoError(t, err)
	require.Len(t, archives, len(frozenSets), "each archive needs an entry in frozenSets")
	for commit, checksum := range frozenSets {
		t.Run(commit, func(t *testing.T) {
			set := openFrozenSet(t, frozenArchive(commit), checksum)
			set.checkAll(t)
		})
	}
}

// checkAll reads every file of the set, and modifies the data directories.
func (s *frozenSet) checkAll(t *testing.T) {
	t.Run("operator files", s.checkOperatorFiles)
	t.Run("recording", s.checkRecording)
	t.Run("stored JSON", s.checkStoredJSON)
	t.Run("znodes", s.checkZnodes)
	if s.hasNotes() {
		t.Run("stored notes", s.checkStoredNotes)
	}

	s.replaceCertificates(t)
	t.Run("cluster", func(t *testing.T) {
		c := s.startCluster(t, batontest.ReserveAddress(t), "data", frozenNodes...)
		c.await(t, "/v1/revocations")
		for i, id := range frozenNodes { // without ZooKeeper, a node has only its own copy
			c.check(t, "revocations of "+id, permanentRevocations(c.get(t, i, "/v1/revocations")))
		}
		s.startZooKeeper(t, c.zk)
		c.await(t, "/readyz")
		t.Run("history", c.checkHistory)
		c.checkBroker(t, false)
		t.Run("export", c.checkExport)
	})

	backups := cli.MatchFiles(s.path("backups"), "*")
	require.NotEmpty(t, backups)
	for _, backup := range backups {
		t.Run(filepath.Base(backup), func(t *testing.T) {
			dir := "restored-" + filepath.Base(backup)
			s.run(t, "", "backup", "verify", backup)
			s.run(t, "", "backup", "restore", backup, "--id", "n1", "--data-dir", s.path(dir, "n1"))
			c := s.startCluster(t, zooKeeper(t), dir, "n1")
			c.await(t, "/readyz")
			c.checkBroker(t, true)
		})
	}
}

// checkOperatorFiles checks the directory of "baton cluster init" and the home directory, without a connection.
func (s *frozenSet) checkOperatorFiles(t *testing.T) {
	s.check(t, "users", s.query(t, "user", "list", "--users", s.path("frozen/users.yaml")))
	s.check(t, "contexts", s.query(t, "context", "list"))
	s.check(t, "lessons", selectJSON(s.query(t, "lesson", "list"), "passed", true), "title", "summary")

	books := cli.MatchFiles(s.path("home/.local/state/baton/clusters"), "*.json")
	books = append(books, s.path("frozen/n1", cli.AddressBookName), s.path(frozenContext, cli.AddressBookName))
	var addresses []cli.AddressBook
	for _, file := range books {
		var book cli.AddressBook
		require.NoError(t, json.Unmarshal(readFrozen(t, file), &book))
		addresses = append(addresses, book)
	}
	s.check(t, "address books", addresses)

	for _, dir := range []string{"frozen/n1", "frozen/leaver", frozenContext} {
		chain, err := certs.ReadCertificates(s.path(dir, "tls.crt"))
		require.NoError(t, err)
		holder := certs.Describe(chain[0])
		s.check(t, "certificate in "+dir, []any{holder.Kind, holder.Name, holder.Serial, holder.Issued.UTC(), certs.HostsOf(chain[0])})
	}
}

func (s *frozenSet) checkRecording(t *testing.T) {
	file := s.path("lesson.recording")
	s.run(t, "", "recording", "report", file)

	r, err := recording.Read(file)
	require.NoError(t, err)
	last, err := r.Last()
	require.NoError(t, err)
	s.check(t, "recording header", r.Header)
	s.check(t, "recorded counts", []any{r.Len(), r.Time(r.Len() - 1), r.Truncated, last.Seq, last.EventsTotal, last.LogsTotal,
		last.QueuesFrom, last.QueuesAt, last.QueuesInterval, last.Launched, last.WritesEnd, last.LeaderCommit})
	storedEvents, _ := s.contents["recorded events"].([]any) // nil while the set is frozen
	for _, stored := range storedEvents {
		event := stored.(map[string]any) // the reader corrects the reason for a tie
		event["text"] = strings.Replace(event["text"].(string),
			"the logs are equal and it joined first", "it joined first of the nodes with the newest log", 1)
	}
	s.check(t, "recorded events", r.Events())
	for i := range last.Queues {
		last.Queues[i].Trend = nil // derived, and can hold NaN
	}
	parts := map[string]any{
		"tree":      last.Tree,
		"queues":    last.Queues,
		"ledger":    last.Ledger,
		"processes": last.Processes,
		"failovers": last.Failovers,
		"outages":   last.Outages,
		"servers":   last.Servers,
		"links":     last.Links,
		"faults":    last.Faults,
		"writes":    last.Writes,
		"lesson":    last.Lesson,
		"chains":    last.Chains,
		"logs":      last.Logs,
		"samples":   last.History,
	}
	for _, n := range last.Nodes {
		n.LagBytes, n.LagSeconds = 0, 0 // JSON has no NaN
		parts[n.ID] = selectKeys(plainJSON(t, n), "ID", "Admin", "Fresh", "SeenAt", "Latency", "Status", "CPU", "InRate", "OutRate",
			"ByteRate", "LastCommit", "Acknowledged", "Producers") // the other fields are derived or empty
	}
	for name, part := range parts {
		s.check(t, "recorded "+name, part)
	}
}

// storedPlan matches the JSON form of a schedule in the log.
var storedPlan = regexp.MustCompile(`\{"to":"[^}]*\}`)

// checkStoredJSON decodes the JSON in the data directories that a node could ignore without a visible effect.
func (s *frozenSet) checkStoredJSON(t *testing.T) {
	for _, id := range frozenNodes {
		meta, err := store.ParseMeta(readFrozen(t, s.path("data", id, "META")))
		require.NoError(t, err)
		s.check(t, "META of "+id, meta)
	}

	var plans []deliverytime.Plan
	for _, text := range storedPlan.FindAll(readFrozen(t, s.path(frozenBackup)), -1) {
		plan, err := deliverytime.Decode(string(text))
		require.NoError(t, err)
		plans = append(plans, plan)
	}
	s.check(t, "plans of the schedules", plans)
}

// checkZnodes runs before the nodes, which would write some of the znodes again.
func (s *frozenSet) checkZnodes(t *testing.T) {
	address := batontest.ReserveAddress(t)
	s.startZooKeeper(t, address)
	password := strings.TrimSpace(string(readFrozen(t, s.path("frozen/n1/zk.secret"))))
	zk, err := zkclient.Connect(zkclient.Config{Servers: []string{address}, Password: password})
	require.NoError(t, err)
	defer zk.Close()
	g := group.New(group.Config{Client: zk, Path: "/baton", GroupID: "baton"})
	defer g.Close()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		snapshot := g.Snapshot()
		require.True(t, snapshot.Connected, "%v", snapshot.Err)
	}, patience, frozenPoll)

	s.check(t, "cluster znode", g.Snapshot().Cluster)
	progress, _, err := g.ReadProgress(within(t))
	require.NoError(t, err)
	s.check(t, "progress znode", progress)
	data, _, err := g.ReadRevocations(within(t))
	require.NoError(t, err)
	revoked, err := revocation.Decode(data)
	require.NoError(t, err)
	s.check(t, "revocations znode", revoked)
}

// permanentRevocations omits the entries that a node deletes after their certificate has expired.
func permanentRevocations(list any) any { return selectJSON(list, "expires", nil) }

// checkHistory checks the state that a backup does not hold.
func (c *frozenCluster) checkHistory(t *testing.T) {
	c.check(t, "audit log", c.ask(t, "audit", "list"))
	c.check(t, "revocations", permanentRevocations(c.ask(t, "cert", "revocations")))
	for i, id := range frozenNodes {
		c.check(t, "configuration of "+id, c.query(t, "config", "check", c.path("frozen", id, "baton.yaml")), "limits", "warnings")
		c.check(t, "identity of "+id, selectKeys(c.get(t, i, "/v1/status"), "node", "cluster_id", "incarnation"))
		periods := c.get(t, i, "/v1/service-periods")
		for epoch := 1.0; epoch <= frozenEpochs; epoch++ {
			c.check(t, fmt.Sprintf("service of %s in epoch %v", id, epoch), selectJSON(periods, "epoch", epoch))
		}
	}
}

// checkBroker checks the replicated state. It then uses that state, as clients and operators would after an upgrade.
func (c *frozenCluster) checkBroker(t *testing.T, restored bool) {
	if c.hasNotes() {
		c.checkNotes(t, restored)
	}
	t.Run("queues", c.checkQueues)
	t.Run("schedules", c.checkSchedules)
	t.Run("JMS", c.checkJMS)
	t.Run("deduplication", func(t *testing.T) {
		for _, id := range []string{"queued", "consumed", "new"} {
			c.send(t, "dedup", "second "+id, "baton-dedup-id:"+id)
		}
		var bodies []any
		for _, m := range c.consume(t, "/queue/dedup") {
			bodies = append(bodies, m["body"])
		}
		require.Equal(t, []any{`"first queued"`, `"second new"`}, bodies)
	})
	t.Run("transaction", c.checkTransaction)
	t.Run("dead letters", func(t *testing.T) {
		c.check(t, "causes of dead letters", c.ask(t, "queue", "dead-letters", "DLQ"), "id", "reason")
		c.ask(t, "queue", "retry", "DLQ", "--yes")
		c.check(t, "retried dead letters", c.consume(t, "/queue/rejected"))
	})
	t.Run("subscriptions", c.checkSubscriptions)
}

// checkTransaction commits the prepared transaction. checkSubscriptions finds its message for the durable subscriptions.
func (c *frozenCluster) checkTransaction(t *testing.T) {
	subscriber := c.connect(t)
	require.NoError(t, subscriber.Request(stomp.CmdSubscribe, "", "id:1", "destination:/topic/xa.events"))
	c.check(t, "prepared transactions", c.ask(t, "transaction", "list"))
	c.ask(t, "transaction", "commit", frozenXID, "--yes")
	c.check(t, "input after the commit", c.consume(t, "/queue/xa.in"))
	c.check(t, "output after the commit", c.consume(t, "/queue/xa.out"))
	if c.hasNotes() {
		c.send(t, "/topic/xa.events", frozenEnd, "priority:0")
		events := readUntilEnd(t, subscriber)
		require.Len(t, events, 1, "the commit reaches a non-durable subscriber")
		c.check(t, "events after the commit", events)
	}
}

// checkQueues ignores the position and the size of each record, because compaction changes them.
func (c *frozenCluster) checkQueues(t *testing.T) {
	queues := c.ask(t, "queue", "list")
	for _, name := range []string{"orders", "jms", "copy.a", "copy.b", "paused", "dedup", "xa.in", "retried", "DLQ"} {
		c.check(t, "queue "+name, selectKeys(selectJSON(queues, "name", name), "name", "depth", "enqueued", "acked", "paused"))
		c.check(t, "messages of "+name, c.ask(t, "queue", "browse", name), "position", "size")
	}
	selected := c.ask(t, "queue", "browse", "orders", "--selector", "JMSXGroupID = 'b' AND JMSPriority > 1")
	c.check(t, "selected orders", selected, "position", "size")
	c.check(t, "delivered orders", c.consume(t, "/queue/orders"))
	c.ask(t, "queue", "resume", "paused")
	c.check(t, "messages after the pause", c.consume(t, "/queue/paused"))
}

func (c *frozenCluster) checkSchedules(t *testing.T) {
	schedules := c.ask(t, "schedule", "list")
	for _, to := range []string{"/queue/delayed", "/queue/periodic", "/queue/cron"} {
		c.check(t, "schedule for "+to, selectJSON(schedules, "destination", to))
	}
	running := selectJSON(schedules, "destination", "/topic/ticks") // it is due, unless the clock precedes the set
	c.check(t, "running schedule", selectKeys(running, "id", "cron", "time_zone", "body_size"))
	c.check(t, "delayed message", c.get(t, c.findLeader(t), "/v1/schedules?queue=delayed&body=100"))
}

// checkJMS checks the messages of the queue "jms" in the form that a JMS client receives.
func (c *frozenCluster) checkJMS(t *testing.T) {
	delivered := make(chan json.RawMessage, 100)
	client, err := openwireclient.DialAny(within(t), c.addresses(frozenOpenWirePort), openwireclient.Config{
		Login:    "ann",
		Passcode: frozenPasscode,
		Deliver: func(d *openwire.MessageDispatch) {
			text, _ := json.Marshal(d.Message) // the end of the queue yields null
			delivered <- text
		},
	})
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.Request(within(t), &openwire.ConsumerInfo{
		ConsumerID:   client.ConsumerID(1),
		Destination:  openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: "jms"},
		Browser:      true,
		PrefetchSize: int32(cap(delivered)),
	}))

	var messages []json.RawMessage
	for {
		select {
		case m := <-delivered:
			if string(m) == "null" {
				c.check(t, "JMS messages", messages, "BrokerSequenceID", "BrokerInTime", "BrokerOutTime")
				return
			}
			messages = append(messages, m)
		case <-within(t).Done():
			t.Fatal("the browser did not reach the end of the queue")
		}
	}
}

// checkSubscriptions publishes to the stored selectors before their subscribers return.
func (c *frozenCluster) checkSubscriptions(t *testing.T) {
	subscriptions := c.ask(t, "subscription", "list")
	c.check(t, "subscriptions", subscriptions, "offline_ms", "offline_at_least", "oldest_ms")
	c.send(t, "/topic/news", "new, in eu", "region:eu")
	c.send(t, "/topic/news", "new, in us", "region:us")
	c.send(t, "/topic/news", "new, with equal properties", "region:x", "eu:x")
	c.send(t, "/topic/news", frozenEnd, "region:eu", "eu:eu")
	for name := range frozenSelectors {
		selector := selectJSON(subscriptions, "name", name).([]any)[0].(map[string]any)["selector"].(string)
		conn := c.connect(t, "client-id:reader")
		messages := receiveUntilEnd(t, conn, "/topic/news", "activemq.subscriptionName:"+name, "selector:"+selector)
		c.check(t, "messages of the subscription "+name, messages, frozenNewMessage...)
		require.NoError(t, conn.Request(stomp.CmdDisconnect, ""))
	}
}

func (c *frozenCluster) checkExport(t *testing.T) {
	c.ask(t, "send", "loaded", "--load", c.path("export.jsonl"))
	count := strings.Count(string(readFrozen(t, c.path("export.jsonl"))), "\n")
	text := c.command(t, "receive", "loaded", "--count", fmt.Sprint(count), "-o", "json")
	var messages []json.RawMessage
	for line := range strings.Lines(text) {
		messages = append(messages, json.RawMessage(line))
	}
	c.check(t, "loaded export", messages, "id", "message-id", "subscription", "ack", "baton-sent-dedup-id")
}
