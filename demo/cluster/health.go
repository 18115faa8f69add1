package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/demo/supervisor"
	"baton/node/admin/adminapi"
	"baton/node/sleep"
)

// Health is the verdict on a cluster.
type Health struct {
	OK           bool
	Problem      string // one sentence if not OK
	Leader       string // "" if none serves
	Epoch        uint64
	ExpectedDown []string // killed, stopped, paused or cut on purpose; not held against it
}

// Health asks the nodes and judges: one serves with a quorum, and every other
// node that should be there follows it in sync.
func (c *Cluster) Health(ctx context.Context) Health {
	statuses := c.Poll(ctx)
	return Judge(c.Nodes(), statuses)
}

// Judge is Health without asking; procs and statuses are of the same nodes in
// the same order. Whether the nodes reach ZooKeeper is not asked: a run may take it away.
func Judge(procs []Process, statuses []NodeStatus) Health {
	var h Health
	var answers []adminapi.Answer
	for i, p := range procs {
		a := adminapi.Answer{Node: p.Name, Status: &statuses[i].Status, Excused: p.OnPurpose()}
		switch {
		case a.Excused:
			h.ExpectedDown = append(h.ExpectedDown, p.Name)
		case p.State == supervisor.StateExited:
			a.Status, a.Silence = nil, fmt.Sprintf("ended by itself: %v", p.Exit)
		case statuses[i].Err != nil:
			a.Status, a.Silence = nil, fmt.Sprintf("does not answer: %v", statuses[i].Err)
		case p.PID != statuses[i].Status.PID:
			a.Status, a.Silence = nil, "has not answered since it was started"
		}
		answers = append(answers, a)
	}
	v := adminapi.Judge(nil, answers)
	if h.OK = v.Condition == adminapi.Healthy || v.Condition == adminapi.NoSession; !h.OK {
		h.Problem = v.Reason
	}
	if v.Condition.Serves() {
		h.Leader, h.Epoch = v.Leader.Node, v.Leader.Epoch
	}
	return h
}

// WaitEqual waits until the logs of the nodes that should be there can be
// compared, and fails if they differ.
func (c *Cluster) WaitEqual(ctx context.Context) error {
	for {
		var chains []adminapi.Chain
		statuses := c.Poll(ctx)
		for i, p := range c.Nodes() {
			if s := statuses[i]; !p.OnPurpose() && s.Err == nil {
				chains = append(chains, s.Status.Chain)
			}
		}
		switch got := adminapi.CompareChains(chains); {
		case got.Differ:
			return fmt.Errorf("the logs differ at position %d", got.Position)
		case got.Replicas > 0 && got.Replicas == len(chains):
			return nil
		}
		if !sleep.For(ctx, 50*time.Millisecond) {
			return errors.New("the nodes' logs share no position to compare")
		}
	}
}
