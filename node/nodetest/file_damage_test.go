package nodetest_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/store"
	"baton/store/inspect"
	"baton/store/wal"
)

// outcome is what happens if every node has the same damage. Damage on one of three nodes always
// has the outcome automatic.
type outcome int

const (
	automatic outcome = iota // the nodes serve all messages without an operator
	operator                 // store repair or cluster recover keeps all messages
	prefix                   // the nodes wait for cluster recover, which keeps the log before the damage
)

// The kinds of damage, as indexes of fileKind.outcomes.
const (
	flipped = iota
	truncated
	missing
	stale
)

var damageNames = []string{"flipped", "truncated", "missing", "stale"}

// fileKind is a kind of file in a data directory.
type fileKind struct {
	name, pattern string
	nth           int        // selects one of the sorted matches; a negative value counts from the end
	offset        int        // where the file is flipped or truncated; 0 means the middle
	verified      bool       // store verify reports a flipped bit
	outcomes      [4]outcome // by kind of damage
}

// fileKinds must agree with the table "Damaged files" in the manual.
var fileKinds = []fileKind{
	{name: "META", pattern: "META", verified: true, outcomes: [4]outcome{automatic, operator, operator, operator}},
	{
		name:     "version in META",
		pattern:  "META",
		offset:   len(`{"version":`),
		verified: true,
		outcomes: [4]outcome{automatic, operator, operator, operator},
	},
	{name: "FLUSHED", pattern: "FLUSHED", verified: true},
	{name: "START", pattern: "log/START", verified: true},
	{name: "copy of START", pattern: "log/START.copy", verified: true},
	{name: "first base file", pattern: "log/*.base", verified: true},
	{name: "last base file", pattern: "log/*.base", nth: -1, verified: true},
	{
		name:     "segment header",
		pattern:  "log/*.log",
		nth:      -1,
		offset:   17,
		verified: true,
		outcomes: [4]outcome{automatic, prefix, prefix, prefix},
	},
	{
		name:     "active segment",
		pattern:  "log/*.log",
		nth:      -1,
		offset:   wal.SegmentHeaderSize + 100,
		verified: true,
		outcomes: [4]outcome{operator, prefix, prefix, prefix},
	},
	{
		name:     "sealed segment",
		pattern:  "log/*.log",
		nth:      -2,
		verified: true,
		outcomes: [4]outcome{operator, prefix, prefix, prefix},
	},
	{name: "spare segment", pattern: "log/*.tmp"},
	{name: "index table", pattern: "index/*.ldb", nth: -1, verified: true},
	{name: "index journal", pattern: "index/*.log", verified: true},
	{name: "index manifest", pattern: "index/MANIFEST-*", verified: true},
	{name: "index CURRENT", pattern: "index/CURRENT", verified: true},
	{name: "PROGRESS", pattern: "PROGRESS"},
	{name: "REVOCATIONS", pattern: "REVOCATIONS"},
	{name: "RECOVERIES", pattern: "RECOVERIES"},
	{name: "audit log", pattern: "audit*.jsonl*"},
	{name: "service periods", pattern: "service.json.gz"},
	{name: "history", pattern: "history.json.gz"},
	{name: "lock", pattern: "lock"},
	{name: "reserve", pattern: "reserve-*"},
	{name: "partly received snapshot", pattern: "incoming/*"},
	{name: "diverged batches", pattern: "diverged/*"},
	{name: "quarantined log", pattern: "damaged-*/*"},
}

func TestEveryFileHasAnAnswerToDamage(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprintf("cluster of %d", nodes), func(t *testing.T) {
			if nodes > 1 {
				skipUnlessLong(t)
			}
			dir := t.TempDir()
			var f *damageFixture
			memnet.Test(t, func(t *testing.T) { f = newDamageFixture(t, dir, nodes) })
			for _, victims := range slices.Compact([]int{1, nodes}) {
				for i, kind := range batontest.Sample(fileKinds, 3) {
					for damage, name := range damageNames {
						if damage != flipped && !batontest.LongEnabled() {
							continue
						}
						// Outside the exhaustive run, three nodes get one type of damage for each file and number of victims.
						if nodes > 1 && (i+victims+damage)%batontest.ExhaustiveStride(len(damageNames)) != 0 {
							continue
						}
						t.Run(fmt.Sprintf("%s %s on %d", kind.name, name, victims), func(t *testing.T) {
							t.Parallel()
							memnet.Test(t, func(t *testing.T) { f.checkDamage(t, kind, damage, victims) })
						})
					}
				}
			}
			memnet.Run(t, "copied in two passes without deletion", f.checkLeftovers)
		})
	}
}

// ordersPerRun is the number of messages that each of the fixture's last two runs stores. They fill
// more than three segments.
const ordersPerRun = 20

// damageFixture holds copies of a stopped cluster, with the data of ZooKeeper.
type damageFixture struct {
	nodes  int
	certs  map[string]string
	copies []string // one directory per run, oldest first
}

func (f *damageFixture) edit(cfg *node.Config) {
	scrubQuickly(cfg)
	cfg.TLS, cfg.Plain = f.certs[cfg.ID], listener.Names() // only a node with TLS has a revocation list
	cfg.RetentionInterval = time.Hour
	cfg.ScrubInterval = 50 * time.Millisecond
	cfg.ElectionTimeout = time.Second // an additional election is harmless here
}

// stopConverged stops a converged cluster. It stops the leader last, because an interrupted
// leadership transfer would delay the next election.
func stopConverged(c *nodetest.Cluster) {
	c.Converged()
	leader := c.Leader()
	c.Stop(append(c.Followers(leader), leader)...)
}

func rootOf(c *nodetest.Cluster) string { return filepath.Dir(c.NodeConfig("n1").DataDir) }

// newDamageFixture runs a cluster four times. Two runs trim the log, and two runs store orders.
func newDamageFixture(t *testing.T, fixtureDir string, nodes int) *damageFixture {
	f := &damageFixture{nodes: nodes}
	_, f.certs = issueNodeCertificates(t)
	for id, issued := range f.certs { // the fixture outlives t
		f.certs[id] = filepath.Join(fixtureDir, "tls-"+id)
		require.NoError(t, os.Rename(issued, f.certs[id]))
	}
	trims := func() bool { return len(f.copies) < 2 }
	c := nodetest.New(t, nodetest.Config{
		Nodes: nodes,
		Edit: func(cfg *node.Config) {
			f.edit(cfg)
			if trims() {
				fastRetention(cfg)
			}
		},
	})
	orders := c.Traffic("orders").Padded(3000)
	for run := range 4 {
		c.StartNodes(c.IDs()...)
		c.Healthy()
		if trims() {
			fillAndConsume(t, c, "filler", 12*segment)
			awaitLogBelow(c, 5*segment)
		} else {
			orders.Send(ordersPerRun)
		}
		stopConverged(c)
		c.StopZooKeeper()
		f.copies = append(f.copies, filepath.Join(fixtureDir, fmt.Sprint(run)))
		require.NoError(t, os.CopyFS(f.copies[len(f.copies)-1], os.DirFS(rootOf(c))))
		c.StartZooKeeper()
	}
	// Add the files that only some events leave behind.
	for i, root := range f.copies {
		for _, id := range c.IDs() {
			dir := filepath.Join(root, id)
			requireKnownFiles(t, dir)
			for _, name := range []string{"incoming", "diverged", "damaged-1"} {
				require.NoError(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(f.copies[0], id, "log"))))
			}
			for _, name := range []string{"audit.jsonl", "log/spare-0.tmp"} {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, `{"action":"run %d"}`+"\n", i), 0o600))
			}
		}
	}
	return f
}

// requireKnownFiles fails the test if the directory has a file that fileKinds does not list.
func requireKnownFiles(t *testing.T, dir string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		matches := func(k fileKind) bool {
			ok, _ := filepath.Match(k.pattern, path)
			return ok
		}
		if err == nil && !d.IsDir() && !slices.ContainsFunc(fileKinds, matches) {
			t.Errorf("%s has no answer to damage: add it to fileKinds and to the manual", path)
		}
		return err
	}))
}

// newCluster returns a stopped cluster with the data of the fixture's last run.
func (f *damageFixture) newCluster(t *testing.T) *nodetest.Cluster {
	c := nodetest.New(t, nodetest.Config{Nodes: f.nodes, Edit: f.edit})
	c.StopZooKeeper()
	require.NoError(t, os.RemoveAll(rootOf(c)))
	require.NoError(t, os.CopyFS(rootOf(c), os.DirFS(f.copies[len(f.copies)-1])))
	c.StartZooKeeper()
	return c
}

// read returns the path and the content of the file of this kind, or "" if there is none.
func (k fileKind) read(t *testing.T, dir string) (string, []byte) {
	paths, _ := filepath.Glob(filepath.Join(dir, k.pattern))
	if len(paths) == 0 {
		return "", nil
	}
	path := paths[(k.nth+len(paths))%len(paths)]
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return path, b
}

// damageFile damages a file of a stopped node. A stale file has the content that the file of this
// kind had in the latest run in which it differed.
func (f *damageFixture) damageFile(t *testing.T, dir string, kind fileKind, damage int) {
	path, b := kind.read(t, dir)
	require.NotEmpty(t, path, "the fixture has no such file")
	at := kind.offset
	if at == 0 {
		at = len(b) / 2
	}
	switch damage {
	case flipped:
		if len(b) > 0 { // the lock file may be empty
			b[at] ^= 1
		}
	case truncated:
		b = b[:at]
	case missing:
		require.NoError(t, os.Remove(path))
		return
	case stale:
		for _, root := range slices.Backward(f.copies) {
			if found, old := kind.read(t, filepath.Join(root, filepath.Base(dir))); found != "" && !bytes.Equal(old, b) {
				b = old
				break
			}
		}
	}
	require.NoError(t, os.WriteFile(path, b, 0o600))
}

// verifyDir returns the findings of store verify.
func verifyDir(dir string) (found []string) {
	w := inspect.Walker{Dir: dir, Finding: func(f inspect.Finding) { found = append(found, f.String()) }}
	if err := w.Walk(); err != nil {
		return []string{err.Error()}
	}
	w.CheckRepairable()
	return found
}

func (f *damageFixture) checkDamage(t *testing.T, kind fileKind, damage, victims int) {
	c := f.newCluster(t)
	want := kind.outcomes[damage]
	if victims < f.nodes {
		want = automatic
	}
	for _, id := range c.IDs()[:victims] {
		dir := c.NodeConfig(id).DataDir
		f.damageFile(t, dir, kind, damage)
		if damage == flipped && kind.verified || want == prefix {
			require.NotEmpty(t, verifyDir(dir), "store verify reports the damage")
		}
		if f.nodes == 1 && want != automatic && kind.pattern != "META" {
			_, err := store.Repair(t.Context(), store.Config{Dir: dir, DurableCommits: true, SegmentSize: segment})
			require.NoError(t, err)
		}
	}
	c.StartNodes(c.IDs()...)
	switch want {
	case automatic:
		awaitOrders(t, c, 2*ordersPerRun, func() {})
	case operator:
		awaitOrders(t, c, 2*ordersPerRun, func() { _ = forceRecovery(t, c) }) // refused unless it is needed
	case prefix:
		c.Until("the operator can accept the loss", func() string { return forceRecovery(t, c) })
		awaitOrders(t, c, ordersPerRun, func() {})
	}
	for _, id := range c.IDs() {
		c.Until(id+" has repaired its files", func() string {
			return strings.Join(verifyDir(c.NodeConfig(id).DataDir), "\n")
		})
	}
	stopConverged(c)
	for _, id := range c.IDs() {
		requireKnownFiles(t, c.NodeConfig(id).DataDir)
		if want == automatic && !strings.Contains(kind.name, "segment") {
			require.NoDirExists(t, filepath.Join(c.NodeConfig(id).DataDir, "damaged-2"), "an intact log is not quarantined")
		}
	}
}

// checkLeftovers adds the files that the nodes have deleted since the first run.
func (f *damageFixture) checkLeftovers(t *testing.T) {
	c := f.newCluster(t)
	for _, id := range c.IDs() {
		old := os.DirFS(filepath.Join(f.copies[0], id))
		dir := c.NodeConfig(id).DataDir
		require.NoError(t, fs.WalkDir(old, ".", func(path string, _ fs.DirEntry, err error) error {
			if _, absent := os.Stat(filepath.Join(dir, path)); err != nil || absent == nil {
				return err
			}
			return os.Link(filepath.Join(f.copies[0], id, path), filepath.Join(dir, path))
		}))
		require.Empty(t, verifyDir(dir))
	}
	c.StartNodes(c.IDs()...)
	awaitOrders(t, c, 2*ordersPerRun, func() {})
	for _, id := range c.IDs() {
		require.Empty(t, c.Events(id, adminapi.KindCorruption))
	}
}

// forceRecovery does what cluster recover does. It returns the reason for a refusal, or "".
func forceRecovery(t *testing.T, c *nodetest.Cluster) string {
	api := adminOf(c, "n1")
	r, err := previewRecovery(t, c, api, nil)
	if err == nil {
		_, err = api.Recover(t.Context(), r)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// previewRecovery plans a forced recovery, and returns the request that starts it.
func previewRecovery(t *testing.T, c *nodetest.Cluster, api *adminapi.Client, lost []string) (adminapi.RecoveryRequest, error) {
	r := adminapi.RecoveryRequest{Lost: lost}
	for _, id := range c.Running() {
		s := c.Status(id)
		r.Nodes = append(r.Nodes, adminapi.RecoveryNode{
			Node:        id,
			ClusterID:   s.ClusterID,
			Incarnation: s.Incarnation,
			Role:        s.Role,
			Epoch:       s.Epoch,
			Storage:     &s.Storage,
		})
	}
	preview, err := api.PreviewRecovery(t.Context(), r)
	r.Source, r.Version = preview.Source, preview.Version
	return r, err
}

// awaitOrders waits until a consumer has received the first n orders. It calls poll meanwhile.
func awaitOrders(t *testing.T, c *nodetest.Cluster, n int, poll func()) {
	cl := c.Client(nil)
	var received sync.Map
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cl.Close()
	wg.Go(func() { // Subscribe blocks until a node serves clients
		_, _ = cl.Subscribe(t.Context(), "/queue/orders", client.AckIndividual, 2*ordersPerRun, func(m *client.Message) {
			seq, _ := strconv.Atoi(strings.TrimRight(strings.TrimPrefix(string(m.Body), "orders-"), "."))
			received.Store(seq, true)
		})
	})
	c.Until("the consumer receives the orders", func() string {
		for seq := 1; seq <= n; seq++ {
			if _, ok := received.Load(seq); !ok {
				poll()
				return fmt.Sprintf("order %d is missing", seq)
			}
		}
		return ""
	})
}
