package repl_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/store/record"
)

// TestNothingCommittedIsLost randomly elects, crashes, partitions and restarts leaders under load.
// Every confirmed proposal must be in the log of every later leader, in the order of confirmation.
// BATON_SEED repeats a run as far as goroutine scheduling allows.
func TestNothingCommittedIsLost(t *testing.T) {
	batontest.Long(t, "checks the whole log after each of many elections")
	memnet.Test(t, func(t *testing.T) {
		h := newHistory(t)
		duration := 750 * time.Millisecond
		if batontest.ExhaustiveEnabled() {
			duration = 3 * time.Second
		}
		until := time.Now().Add(duration)
		for epoch := record.Epoch(1); time.Now().Before(until) || h.reports() == 0; epoch++ {
			h.elect(epoch)
			h.work()
		}
		h.heal()
		t.Logf("%d epochs, %d proposed, %d committed, %d zombies woken", h.epoch, h.proposed, len(h.committed), h.zombies)
		require.NotEmpty(t, h.committed)
	})
}

type history struct {
	t     *testing.T
	r     *rand.Rand
	nodes []*node
	epoch record.Epoch
	now   *node // the leader of the newest epoch

	zombies   int
	proposed  int
	mu        sync.Mutex
	committed []report
}

// report is a proposal that a leader confirmed.
type report struct {
	id     string
	leader record.Epoch
}

func newHistory(t *testing.T) *history {
	seed := batontest.Seed(t)
	h := &history{t: t, r: rand.New(rand.NewPCG(seed, 1))}
	for i := range 3 {
		h.nodes = append(h.nodes, newNode(t, fmt.Sprintf("n%d", i+1)))
	}
	return h
}

// elect makes a quorum seal the epoch in the production order: seal, stop the role, publish the
// flushed end. The remaining node keeps its role, even if it is a stale leader.
func (h *history) elect(epoch record.Epoch) {
	h.epoch = epoch
	order := h.r.Perm(3)
	quorum := order[:2+h.r.IntN(2)]
	best := -1
	var bestEpoch record.Epoch
	var bestEnd record.Position
	for _, i := range quorum {
		n := h.nodes[i]
		require.NoError(h.t, n.Seal(epoch))
		h.demote(n)
		if h.r.IntN(3) == 0 {
			n.log.Crash()
		}
		n.log.HoldWrites(false)
		n.log.HoldFlush(false)
		p := n.log.Positions()
		require.Equal(h.t, p.Append, p.Flush)
		if best < 0 || p.Epoch > bestEpoch || p.Epoch == bestEpoch && p.Flush > bestEnd {
			best = i
			bestEpoch = p.Epoch
			bestEnd = p.Flush
		}
	}
	h.now = h.nodes[best]
	h.inLog(h.now)
	h.now.lead(epoch, h.nodes, func(c *repl.LeaderConfig) { c.QuorumTimeout = 50 * time.Millisecond })
	for _, i := range order {
		if n := h.nodes[i]; i != best && n.leader == nil && h.r.IntN(5) > 0 {
			n.follow(h.now, epoch)
		}
	}
	for _, n := range h.nodes {
		if n != h.now && n.leader != nil {
			h.zombies++
		}
	}
}

func (h *history) demote(n *node) {
	n.server.SetLeader(nil)
	if n.leader != nil {
		n.leader.Stop(nil)
		n.leader = nil
	}
	if n.follower != nil {
		n.follower.Stop()
		n.follower = nil
	}
}

// work proposes to every leader while disks hang and links break.
func (h *history) work() {
	for range 5 + h.r.IntN(20) {
		n := h.nodes[h.r.IntN(3)]
		switch h.r.IntN(12) {
		case 0:
			n.log.HoldFlush(true)
		case 1:
			n.log.HoldWrites(true)
		case 2, 3:
			n.log.HoldWrites(false)
			n.log.HoldFlush(false)
		case 4:
			if n != h.now && n.leader == nil {
				n.follow(h.now, h.epoch)
			}
		case 5:
			if n.follower != nil {
				n.follower.Stop()
				n.follower = nil
			}
		}
		for _, l := range h.nodes {
			if l.leader != nil {
				h.propose(l)
			}
		}
		if h.r.IntN(3) == 0 {
			time.Sleep(time.Duration(h.r.IntN(2000)) * time.Microsecond) // real time: varies the interleaving
		}
	}
}

func (h *history) propose(l *node) {
	h.proposed++
	id := fmt.Sprintf("%s/%d/%d", l.id.Node, h.epoch, h.proposed)
	epoch := l.leader.Status().Epoch
	b := record.NewBatch(100)
	b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{ID: id}}.AppendTo)
	l.leader.Propose(b, func(err error) {
		if err == nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.committed = append(h.committed, report{id, epoch})
		}
	})
}

// reports returns the number of confirmed proposals.
func (h *history) reports() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.committed)
}

// inLog checks that everything committed so far is in the log of n.
func (h *history) inLog(n *node) {
	h.mu.Lock()
	want := append([]report(nil), h.committed...)
	h.mu.Unlock()
	at := map[string]int{}
	raw := n.log.Bytes()
	for len(raw) > 0 {
		hd, err := record.Verify(raw)
		require.NoError(h.t, err)
		for rec := range record.Records(raw) {
			if rec.Type == record.TypeEnqueue {
				e, err := record.ParseEnqueue(rec.Body)
				require.NoError(h.t, err)
				at[e.Message.ID] = len(at) + 1
			}
		}
		raw = raw[hd.Length:]
	}
	last := map[record.Epoch]int{}
	for _, w := range want {
		if at[w.id] == 0 {
			h.t.Fatalf("%s was committed in epoch %d and is not in the log of %s, elected for epoch %d", w.id, w.leader, n.id.Node, h.epoch)
		}
		if at[w.id] <= last[w.leader] {
			h.t.Fatalf("%s was reported out of order by the leader of epoch %d", w.id, w.leader)
		}
		last[w.leader] = at[w.id]
	}
}

// heal ends all faults, holds one more election and compares the logs.
func (h *history) heal() {
	for _, n := range h.nodes {
		n.log.HoldWrites(false)
		n.log.HoldFlush(false)
	}
	h.epoch++
	var best *node
	for _, n := range h.nodes {
		require.NoError(h.t, n.Seal(h.epoch))
		h.demote(n)
		p := n.log.Positions()
		if best == nil || p.Epoch > best.log.Positions().Epoch ||
			p.Epoch == best.log.Positions().Epoch && p.Flush > best.log.Positions().Flush {
			best = n
		}
	}
	h.inLog(best)
	best.lead(h.epoch, h.nodes)
	for _, n := range h.nodes {
		if n != best {
			n.follow(best, h.epoch)
		}
	}
	best.mustCommit("the end")
	sameLogs(h.t, best, h.nodes[0], h.nodes[1], h.nodes[2])
}
