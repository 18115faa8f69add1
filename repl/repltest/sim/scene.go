package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"baton/repl/election"
	"baton/store/record"
)

// Scene is a cluster to which happens what a test says, and nothing else. It shows
// its nodes as they are, and is as deterministic as a run.
type Scene struct{ s *Sim }

// Actor is a node of a scene, as its own process and ZooKeeper know it.
type Actor struct {
	ID        string
	Up        bool // a process runs, maybe a paused one
	Paused    bool
	Self      election.Self
	Decision  election.Decision // the last
	Connected bool              // to ZooKeeper
	End       record.Position   // of its log
	InSync    []string          // followers, of a leader
}

// NewScene begins with a whole cluster: cfg.Replicas nodes, by the
// names n1, n2 and so on.
func NewScene(cfg Config) *Scene {
	ms := time.Millisecond
	s := &Sim{cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 1)), byID: map[string]*node{}, counted: map[string]string{},
		swarm: swarm{window: 2000, delay: ms / 10, zkDelay: ms / 2, flush: ms, produce: 20 * ms}, strict: cfg.Policy.Fenced()}
	s.tracef("a scene of %d replicas, %s", cfg.Replicas, cfg.Policy)
	s.zk, s.check = newZooKeeper(s), newChecker(s)
	count := cfg.Replicas + 1
	s.cuts = make([][]time.Duration, count)
	for i := range count {
		s.cuts[i] = make([]time.Duration, count)
		n := &node{s: s, i: i, id: fmt.Sprintf("n%d", i+1), replicas: cfg.Replicas, speed: 1}
		s.nodes, s.byID[n.id] = append(s.nodes, n), n
		n.newDisk()
		if i < n.replicas {
			s.after(time.Duration(i)*10*ms, n.start)
		}
	}
	c := &Scene{s}
	c.Run(5 * time.Second)
	return c
}

// forever is longer than any scene.
const forever = 1000 * time.Hour

// Do has one thing happen, in words: kill, start, pause, continue, wipe, cut (from
// all nodes and ZooKeeper), heal, cut-zookeeper, or heavy N1; cut N1 N2 and deaf N1
// N2 (nothing gets from the second to the first) disturb one link;
// zookeeper-down, zookeeper-up and busy need no
// node.
func (c *Scene) Do(what string) {
	s := c.s
	s.tracef("SCENE %s", what)
	words := append(strings.Fields(what), "", "")
	n, m := s.byID[words[1]], s.byID[words[2]]
	switch words[0] {
	case "kill":
		n.stop(false)
	case "start":
		n.start()
	case "pause":
		n.proc.pause()
		s.zk.lost(n.proc.zk.session)
	case "continue":
		s.resume(n.proc)
	case "wipe":
		n.stop(true)
		n.newDisk()
		n.start()
	case "heavy":
		n.weight = 5
	case "cut-zookeeper":
		n.zkCut = forever
		n.proc.zk.cutOff()
	case "cut":
		c.cut(n, m, forever)
		if m == nil {
			n.zkCut = forever
			n.proc.zk.cutOff()
		}
	case "deaf":
		s.cuts[m.i][n.i] = forever
	case "heal":
		c.cut(n, nil, 0)
		n.zkCut = 0
	case "zookeeper-down":
		s.zk.downUntil = forever
		for _, n := range s.nodes {
			if n.proc != nil {
				n.proc.zk.cutOff()
			}
		}
	case "zookeeper-up":
		s.zk.downUntil = s.now
	case "busy":
		s.after(0, s.produce)
	default:
		panic("sim: a scene knows no " + what)
	}
}

// cut separates a node from another one, or from all.
func (c *Scene) cut(n, m *node, until time.Duration) {
	for _, o := range c.s.nodes {
		if o != n && (m == nil || o == m) {
			c.s.cuts[n.i][o.i], c.s.cuts[o.i][n.i] = until, until
		}
	}
}

// Run lets time pass. It panics if a checker objects.
func (c *Scene) Run(d time.Duration) {
	c.s.run(c.s.now + d)
	if c.s.violation != "" {
		panic("sim: " + c.s.violation)
	}
}

// ZooKeeper is what it holds, and whether it answers.
func (c *Scene) ZooKeeper() election.View {
	t := c.s.zk.tree
	v := election.View{Connected: c.s.now >= c.s.zk.downUntil, Exists: t.exists, Version: t.version, Cluster: t.cluster}
	for _, q := range t.order {
		v.Members = append(v.Members, t.members[q].data)
	}
	return v
}

// Cuts are the ways on which nothing passes, "zookeeper" being one end of some.
func (c *Scene) Cuts() (out [][2]string) {
	s := c.s
	for i, from := range s.nodes {
		for j, to := range s.nodes {
			if s.cuts[i][j] > s.now {
				out = append(out, [2]string{from.id, to.id})
			}
		}
		if from.zkCut > s.now {
			out = append(out, [2]string{from.id, "zookeeper"})
		}
	}
	return out
}

// Actors are the nodes that ever ran, in their order.
func (c *Scene) Actors() (out []Actor) {
	for _, n := range c.s.nodes {
		a := Actor{ID: n.id, End: n.disk.end()}
		if p := n.proc; p != nil {
			a.Up, a.Paused, a.Self, a.Decision, a.Connected = true, p.paused, p.role.Self, p.role.last, p.zk.view.Connected
			if p.role.lead != nil {
				a.InSync = p.role.lead.followers().InSync
			}
		} else if n.disk.sealed == 0 {
			continue
		} else {
			a.Self = election.Self{Node: n.id, Incarnation: n.disk.incarnation, Replicas: n.replicas, LastEpoch: n.disk.epoch(), Sealed: n.disk.sealed}
		}
		out = append(out, a)
	}
	return out
}

// Serves asks all that serve to commit something, and says who could within a
// second, and in which epoch; "" if nobody could.
func (c *Scene) Serves() (leader string, epoch record.Epoch) {
	for _, n := range c.s.nodes {
		p := n.proc
		if p == nil || p.paused || p.role.lead == nil || !p.role.lead.serving {
			continue
		}
		l := p.role.lead
		l.propose(func(ok bool) {
			if ok && l.epoch > epoch {
				leader, epoch = n.id, l.epoch
			}
		})
	}
	c.Run(time.Second)
	return leader, epoch
}
