package cluster

import (
	"context"

	"baton/demo/fault"
)

// Leader polls the nodes and returns the serving leader of the highest epoch, or
// [fault.ErrNoLeader].
func (c *Cluster) Leader(ctx context.Context) (string, error) {
	h := c.Health(ctx)
	if h.Leader == "" {
		return "", fault.ErrNoLeader
	}
	return h.Leader, nil
}

// transferLeadership asks the leader to transfer leadership to the given node. If that is empty or
// the leader itself, the leader chooses.
func transferLeadership(ctx context.Context, c *Cluster, v fault.Verb, to string) error {
	leader, err := c.waitLeader(ctx)
	if err != nil {
		return err
	}
	m, err := c.findMember(leader)
	if err != nil {
		return err
	}
	cause := "transfer from " + leader
	switch to {
	case leader:
		to = ""
	case "":
	default:
		if _, err := c.findMember(to); err != nil {
			return err
		}
		cause += " to " + to
	}
	c.recordFault(v, to, cause, leader)
	return m.api.Transfer(ctx, to)
}
