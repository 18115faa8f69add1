package torture

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/demo/cluster"
	"baton/demo/corruption"
	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/repl/quorum"
)

const (
	// rollbackDetectionTime is how long a node must replicate after its data directory is copied, so that a
	// rollback to the copy is detectable. In this period, the leader records the node's newer log
	// position in ZooKeeper.
	rollbackDetectionTime = 2 * time.Second
	// statusLag bounds how long the status of a node may lag behind its files.
	statusLag = 250 * time.Millisecond
)

// faultBudget limits storage faults to the combinations that the cluster must tolerate:
//
//   - At most a minority of the nodes has an unrepaired storage fault or a new disk.
//   - The loss of the FLUSHED file cannot be combined with another fault on the same node.
//   - A segment is not truncated after a power loss. FLUSHED then lacks the last 200 ms, and a cut
//     between two batches of that period looks like a torn write.
//   - A data directory is rolled back only if ZooKeeper has recorded a newer log position.
//
// It does no I/O apart from Damage.Present, and is not safe for concurrent use.
type faultBudget struct {
	limit   int // maximum number of damaged nodes
	damaged map[string]*damagedNode
	copies  map[string]*dirCopy
	// powerLost is true from a power loss until the next restart of all stopped nodes.
	powerLost bool
}

type damagedNode struct {
	faults  []string
	damage  []corruption.Damage
	cleanAt time.Time // time at which the files were found intact; zero while they are corrupt
}

// dirCopy tracks whether a node has replicated enough to make a rollback of its data directory
// detectable.
type dirCopy struct {
	since      time.Time // start of the observation period; zero while the node is out of sync
	flushed    uint64    // flushed position at the start of the in-sync period
	advanced   bool      // the flushed position has advanced, which restarts the observation period
	detectable bool
}

// replica is the replication state of a healthy leader or follower.
type replica struct {
	at       time.Time // time of the oldest status report from which this state was derived
	flushed  uint64
	recorded bool // the leader can record the node's flushed position in ZooKeeper
}

// newFaultBudget returns a budget that allows damage on a minority of the nodes.
func newFaultBudget(nodes int) *faultBudget {
	return &faultBudget{
		limit:   nodes - quorum.Size(nodes),
		damaged: map[string]*damagedNode{},
		copies:  map[string]*dirCopy{},
	}
}

// isDamaging reports whether the named fault can destroy data that was synced to disk.
func isDamaging(name string) bool {
	v, _ := fault.FindVerb(name)
	return v.LosesSynced
}

// check returns an error if the cluster is not required to tolerate the fault in its current state.
func (b *faultBudget) check(name, node string) error {
	damage := b.damaged[node]
	if name == "copy-dir" && damage != nil { // a later rollback to this copy would bring back corruption unnoticed
		return errors.New("the node has an unrepaired storage fault")
	}
	if !isDamaging(name) {
		return nil
	}
	damagesAnotherNode := damage == nil
	if damagesAnotherNode && len(b.damaged) >= b.limit {
		return fmt.Errorf("only a minority of the nodes may have storage faults; unrepaired faults: %s", b)
	}
	if damage != nil {
		if name == "lose-flushed" || slices.Contains(damage.faults, "lose-flushed") {
			return errors.New("the loss of the FLUSHED file cannot be combined with another storage fault")
		}
	}
	if name == "truncate-segment" && b.powerLost {
		return errors.New("after a power loss, the truncation could look like a torn write")
	}
	rollbackIsDetectable := b.copies[node] != nil && b.copies[node].detectable
	if name == "roll-back-dir" && !rollbackIsDetectable {
		return fmt.Errorf("the rollback would be undetectable: the node must first replicate for %v after copy-dir", rollbackDetectionTime)
	}
	return nil
}

// record adds an injected fault to the set of unrepaired faults, or starts tracking a copy.
// It also tracks whether a power loss has occurred since the last restart of all nodes.
func (b *faultBudget) record(name, node string, damage []corruption.Damage) {
	switch name {
	case "copy-dir":
		b.copies[node] = &dirCopy{}
	case "roll-back-dir":
		delete(b.copies, node)
	case "power-loss", "blackout":
		b.powerLost = true
	case "restart":
		restartsAllNodes := node == ""
		if restartsAllNodes {
			b.powerLost = false
		}
	}
	if !isDamaging(name) {
		return
	}
	d := b.damaged[node]
	if d == nil {
		d = &damagedNode{}
		b.damaged[node] = d
	}
	d.faults = append(d.faults, name)
	d.damage = append(d.damage, damage...)
	d.cleanAt = time.Time{}
}

// update advances the tracking of copies and damaged nodes, given the current healthy replicas. It removes
// and returns the repaired nodes. A node is repaired when it is a healthy replica after its files were found intact.
func (b *faultBudget) update(now time.Time, replicas map[string]replica) (repaired []string) {
	for node, c := range b.copies {
		c.update(replicas[node])
	}
	for node, d := range b.damaged {
		switch {
		case slices.ContainsFunc(d.damage, corruption.Damage.Present):
			d.cleanAt = time.Time{}
		case d.cleanAt.IsZero(): // the files are intact for the first time
			d.cleanAt = now
		case replicas[node].at.After(d.cleanAt.Add(statusLag)): // the node has been seen healthy since then
			delete(b.damaged, node)
			repaired = append(repaired, node)
		}
	}
	return repaired
}

// update marks a rollback as detectable once the node has flushed new data, and has then stayed in sync for
// rollbackDetectionTime. It starts again whenever the leader cannot record the node's position.
func (c *dirCopy) update(r replica) {
	if c.detectable {
		return
	}
	switch {
	case !r.recorded:
		*c = dirCopy{}
	case c.since.IsZero(): // the observation period starts
		c.since = r.at
		c.flushed = r.flushed
	case !c.advanced && r.flushed > c.flushed: // rollbackDetectionTime counts from the first new data
		c.since = r.at
		c.advanced = true
	case c.advanced:
		c.detectable = r.at.Sub(c.since) >= rollbackDetectionTime
	}
}

// nodesNeedingRestart returns the nodes that must restart to detect their corrupt files.
func (b *faultBudget) nodesNeedingRestart() (nodes []string) {
	needsRestart := func(d corruption.Damage) bool { return d.StartupOnly && d.Present() }
	for node, state := range b.damaged {
		if slices.ContainsFunc(state.damage, needsRestart) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// String lists the unrepaired faults, for example "n2 (flip-log, wipe)".
func (b *faultBudget) String() string {
	var list []string
	for _, node := range slices.Sorted(maps.Keys(b.damaged)) {
		list = append(list, fmt.Sprintf("%s (%s)", node, strings.Join(b.damaged[node].faults, ", ")))
	}
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}

// healthyReplicas returns the serving leader and its in-sync voting followers. A follower counts
// only if the leader also reports it as in sync. Both slices must list the same nodes in the same
// order.
func healthyReplicas(
	procs []cluster.Process, statuses []cluster.NodeStatus, reachesZooKeeper func(node string) bool,
) map[string]replica {
	current := currentStatuses(procs, statuses)
	leader, ok := current[cluster.EvaluateHealth(procs, statuses).Leader]
	if !ok {
		return nil
	}

	recorded := leader.Status.ZooKeeper.Connected && reachesZooKeeper(leader.Node)
	replicas := map[string]replica{}
	replicas[leader.Node] = replica{at: leader.At, flushed: leader.Status.Positions.Flush, recorded: recorded}
	for _, f := range leader.Status.Followers {
		follower := current[f.Node]
		leaderSeesInSync := f.Voter && f.Connected && f.State == adminapi.StateInSync
		followerIsInSync := follower.Status.Role == adminapi.RoleFollower && follower.Status.State == adminapi.StateInSync
		sameEpoch := follower.Status.Epoch == leader.Status.Epoch
		if !leaderSeesInSync || !followerIsInSync || !sameEpoch {
			continue
		}
		oldest := follower.At
		if leader.At.Before(oldest) {
			oldest = leader.At
		}
		replicas[f.Node] = replica{at: oldest, flushed: f.Flushed, recorded: recorded}
	}
	return replicas
}

// currentStatuses returns the statuses that come from the current processes, by node. It omits the nodes
// that are expected to be down.
func currentStatuses(procs []cluster.Process, statuses []cluster.NodeStatus) map[string]cluster.NodeStatus {
	current := map[string]cluster.NodeStatus{}
	for i, p := range procs {
		status := statuses[i]
		isCurrent := status.Err == nil && status.Status.PID == p.PID
		if isCurrent && !p.ExpectedDown() {
			current[p.Name] = status
		}
	}
	return current
}
