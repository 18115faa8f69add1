package torture

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"baton/demo/cluster"
)

// transientFault pairs a fault with the action that undoes it.
type mishap struct {
	fault, mend string
	on          bool          // the fault targets a random node or the leader
	longest     time.Duration // maximum time until the fault is undone
}

var mishaps = []mishap{
	{fault: "kill-leader", mend: "restart", longest: 4 * time.Second},
	{fault: "kill-follower", mend: "restart", longest: 4 * time.Second},
	{fault: "kill-all", mend: "restart", longest: time.Second},
	{fault: "stop", on: true, mend: "restart", longest: 3 * time.Second},
	{fault: "pause", on: true, mend: "resume", longest: 8 * time.Second},
	{fault: "power-loss", on: true, mend: "restart", longest: 4 * time.Second},
	{fault: "blackout", mend: "restart", longest: time.Second},
	{fault: "wipe", on: true},
	{fault: "cut", on: true, mend: "heal", longest: 6 * time.Second},
	{fault: "cut-in", on: true, mend: "heal", longest: 6 * time.Second},
	{fault: "cut-out", on: true, mend: "heal", longest: 6 * time.Second},
	{fault: "cut-zookeeper", on: true, mend: "heal", longest: 8 * time.Second},
	{fault: "delay", on: true, mend: "heal", longest: 4 * time.Second},
	{fault: "throttle", on: true, mend: "heal", longest: 4 * time.Second},
	{fault: "fill-disk", on: true, mend: "heal", longest: 4 * time.Second},
	{fault: "hang-disk", on: true, mend: "heal", longest: 8 * time.Second},
	{fault: "slow-disk", on: true, mend: "heal", longest: 4 * time.Second},
	{fault: "ignore-log", on: true, mend: "heal", longest: 20 * time.Second},
	{fault: "stop-zookeeper", mend: "start-zookeeper", longest: 8 * time.Second},
	{fault: "pause-zookeeper", mend: "resume-zookeeper", longest: 8 * time.Second},
	{fault: "transfer"},
}

// storagePercent is the percentage of fault sequences in a plan that include a storage fault.
const storagePercent = 40

// Plan returns a random fault plan for one round. Faults may overlap. The plan
// depends only on the arguments. It has storage faults if storage is set and the
// cluster has at least three nodes.
func Plan(rng *rand.Rand, length time.Duration, nodes int, storage bool) []cluster.Fault {
	p := planner{rng: rng, length: length, nodes: nodes}
	for p.wait(time.Second, 3*time.Second); p.at < length; p.wait(200*time.Millisecond, 5200*time.Millisecond) {
		if storage && nodes >= 3 && rng.IntN(100) < storagePercent {
			p.addStorageFault()
		} else {
			p.addMishap()
		}
	}
	slices.SortStableFunc(p.plan, func(a, b cluster.Fault) int { return cmp.Compare(a.At, b.At) })
	return p.plan
}

// planner builds a random fault plan.
type planner struct {
	rng    *rand.Rand
	length time.Duration
	nodes  int
	at     time.Duration // time of the next fault
	plan   []cluster.Fault
}

// add appends a fault at the current time, unless the round is over. Faults with
// the same time are injected in the order of the calls.
func (p *planner) add(name, node string) {
	if p.at < p.length {
		p.plan = append(p.plan, cluster.Fault{Name: name, Node: node, At: p.at})
	}
}

// advance moves the plan time forward by a random number of milliseconds in [from, to).
func (p *planner) wait(from, to time.Duration) {
	p.at += from + time.Duration(p.rng.Int64N(int64((to-from)/time.Millisecond)))*time.Millisecond
}

// addTransientFault adds a random transient fault and its undo action. One in three overlaps with
// the next fault.
func (p *planner) addMishap() {
	m, node := mishaps[p.rng.IntN(len(mishaps))], ""
	if m.on {
		node = cluster.LeaderNode
		if n := p.rng.IntN(2 * p.nodes); n < p.nodes {
			node = nodeName(n)
		}
	}
	p.add(m.fault, node)
	if m.mend == "" {
		return
	}
	began := p.at
	p.wait(50*time.Millisecond, 50*time.Millisecond+m.longest)
	p.add(m.mend, "")
	if p.rng.IntN(3) == 0 {
		p.at = began
	}
}

func nodeName(index int) string { return fmt.Sprintf("n%d", index+1) }
