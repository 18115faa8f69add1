package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
	"baton/zkclient"
)

// Write implements [election.ZooKeeper]. The write runs in the background, and the callback runs in
// the role loop.
func (r *role) Write(step election.Step, done func(error)) {
	n := r.n
	ctx := r.ctx
	view := r.View
	leads := r.Self.Leading != 0
	switch {
	case step.Kind == election.PromoteLearner:
		ctx = r.leadership.ctx // the end of the leadership cancels the write
	case step.Kind == election.Elect && !leads:
		text := fmt.Sprintf("a quorum has sealed epoch %d", step.Cluster.Epoch)
		n.events.Add(adminapi.KindQuorumSealed, uint64(step.Cluster.Epoch), text).Info("epoch sealed by a quorum")
	}

	n.wg.Go(func() {
		err := n.writeStep(ctx, step, view)
		n.mail.post(func(r *role) { r.finishWrite(ctx, step, err, done) })
	})
}

// finishWrite passes the result of a ZooKeeper write to done, and reports a success or an unexpected
// failure. ctx is the context of the write.
func (r *role) finishWrite(ctx context.Context, step election.Step, err error, done func(error)) {
	switch {
	case err == nil:
		done(nil)
		r.reportWrite(step)
	case errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists):
		done(election.ErrVersionConflict)
	default:
		if ctx.Err() == nil {
			r.n.cfg.Logger.Warn("ZooKeeper write failed", "step", step.Kind.String(), "error", err)
		}
		done(err)
	}
}

// writeStep stores the cluster state of step in ZooKeeper, within one session timeout. An update succeeds
// only if the znode still has the version in view.
func (n *Node) writeStep(ctx context.Context, step election.Step, view election.View) error {
	ctx, cancel := context.WithTimeout(ctx, n.cfg.SessionTimeout)
	defer cancel()
	data := znode.ClusterData(step.Cluster)
	switch {
	case step.Kind == election.CreateCluster:
		return n.group.CreateCluster(ctx, data)
	case step.Kind.AtMostOnce():
		return n.group.WriteClusterOnce(ctx, data, view.Version, view.Reads)
	default:
		return n.group.WriteCluster(ctx, data, view.Version)
	}
}

// reportWrite emits the event for a step that was written to ZooKeeper. After an election, it also
// updates r.electedEid.
func (r *role) reportWrite(step election.Step) {
	epoch := uint64(step.Cluster.Epoch)
	events := r.n.events
	switch step.Kind {
	case election.CreateCluster:
		log := events.Add(adminapi.KindFormed, epoch, step.Reason, "cluster_id", step.Cluster.ID)
		log.Info("cluster state created in ZooKeeper", "reason", step.Reason)
	case election.Register:
		log := events.Add(adminapi.KindRegistered, epoch, step.Reason, "member", r.Self.Node, "incarnation", r.Self.Incarnation)
		log.Info("member registered")
	case election.PromoteLearner:
		incarnation := step.Cluster.Members[step.Member]
		log := events.Add(adminapi.KindRegistered, epoch, step.Reason, "member", step.Member, "incarnation", incarnation)
		log.Info("learner promoted to voter")
	case election.ChangeMembership:
		log := events.Add(adminapi.KindRegistered, epoch, step.Reason)
		logMembership(log, step.Cluster)
	case election.StartElection:
		text := fmt.Sprintf("started the election for epoch %d: %s", epoch, step.Reason)
		events.Add(adminapi.KindSealing, epoch, text).Info("election started", "reason", step.Reason)
	case election.Elect:
		leader := step.Cluster.Leader
		r.electedEid = cmp.Or(r.newestZnodeOf(leader).Eid, r.electedEid)
		text := fmt.Sprintf("%s elected leader for epoch %d: %s", leader, epoch, step.Rule.Explain())
		events.Add(adminapi.KindElected, epoch, text, "leader", leader, "rule", string(step.Rule))
		r.n.cfg.Logger.Info("leader elected", "epoch", epoch, "leader", leader, "reason", string(step.Rule))
	}
}

// logMembership logs the current stage of a membership change.
func logMembership(log *slog.Logger, c election.Cluster) {
	ids := func(members map[string]string) string { return strings.Join(slices.Sorted(maps.Keys(members)), ",") }
	switch {
	case len(c.Outgoing.Members) > 0:
		log.Info("joint consensus started", "old", ids(c.Outgoing.Members), "new", ids(c.Members))
	case len(c.Target) > 0:
		log.Info("membership change started", "old", ids(c.Members), "new", strings.Join(c.Target, ","))
	default:
		log.Info("membership changed", "members", ids(c.Members))
	}
}
