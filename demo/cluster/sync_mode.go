package cluster

import (
	"context"

	"baton/demo/fault"
	"baton/demo/supervisor"
)

// RestartWithSync kills all nodes, starts them with another sync mode, and replaces the load with one whose
// counters start at zero. It first wipes each node that has stopped itself, as a node does if a weak sync mode
// has lost records that the node has committed. It does not wait for the next leader.
func (c *Cluster) RestartWithSync(ctx context.Context, mode string) error {
	generator := c.Load()
	if generator == nil {
		return ErrNoLoad
	}
	for _, p := range c.Nodes() {
		if p.State != supervisor.StateExited || p.ExpectedDown() {
			continue
		}
		if err := c.Do(ctx, "wipe", p.Name); err != nil {
			return err
		}
	}
	if err := c.WaitHealthy(ctx); err != nil {
		return err
	}

	kill, _ := fault.FindVerb("kill-all")
	leader, _ := c.tracker.Leader()
	c.recordFault(kill, faultDetails{text: "restart all with " + mode, mayLoseLead: leader})
	err := c.forEachMember(func(m *member) error {
		m.proc.AppendArgs("--sync", mode) // the last value of a flag counts
		return m.proc.Kill()
	})
	if err != nil {
		return err
	}
	if err := c.RestartLoad(generator.Config()); err != nil { // no node runs, so the old mode confirms none of its sends
		return err
	}
	return c.forEachMember(func(m *member) error { return m.proc.Start() })
}
