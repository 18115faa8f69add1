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
func (r *role) Write(s election.Step, then func(error)) {
	n := r.n
	ctx := r.ctx
	version := r.View.Version
	reads := r.View.Reads
	switch {
	case s.Kind == election.PromoteLearner:
		ctx = r.leadership.ctx
	case s.Kind == election.Elect && r.Self.Leading == 0:
		n.events.Add(adminapi.KindQuorumSealed, uint64(s.Cluster.Epoch), fmt.Sprintf("a quorum has sealed epoch %d", s.Cluster.Epoch)).
			Info("epoch sealed by a quorum")
	}
	n.wg.Go(func() {
		timed, cancel := context.WithTimeout(ctx, n.cfg.SessionTimeout)
		defer cancel()
		var err error
		switch {
		case s.Kind == election.CreateCluster:
			err = n.group.CreateCluster(timed, znode.ClusterData(s.Cluster))
		case s.Kind.AtMostOnce():
			err = n.group.WriteClusterNow(timed, znode.ClusterData(s.Cluster), version, reads)
		default:
			err = n.group.WriteCluster(timed, znode.ClusterData(s.Cluster), version)
		}
		n.mail.post(func(r *role) {
			switch {
			case errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists):
				err = election.ErrVersionConflict
			case err != nil && ctx.Err() == nil:
				n.cfg.Logger.Warn("ZooKeeper write failed", "step", s.Kind.String(), "error", err)
			}
			then(err)
			if err == nil {
				r.reportWrite(s)
			}
		})
	})
}

func (r *role) reportWrite(s election.Step) {
	epoch := uint64(s.Cluster.Epoch)
	add := r.n.events.Add
	switch s.Kind {
	case election.CreateCluster:
		add(adminapi.KindFormed, epoch, s.Reason, "cluster", s.Cluster.ID).Info("cluster state created in ZooKeeper", "reason", s.Reason)
	case election.Register:
		add(adminapi.KindRegistered, epoch, s.Reason, "member", r.Self.Node, "incarnation", r.Self.Incarnation).Info("member registered")
	case election.PromoteLearner:
		add(adminapi.KindRegistered, epoch, s.Reason, "member", s.Member, "incarnation", s.Cluster.Members[s.Member]).Info("learner promoted to voter")
	case election.ChangeMembership:
		logMembership(add(adminapi.KindRegistered, epoch, s.Reason), s.Cluster)
	case election.StartElection:
		add(adminapi.KindSealing, epoch, fmt.Sprintf("started the election for epoch %d: %s", epoch, s.Reason)).Info("election started", "reason", s.Reason)
	case election.Elect:
		r.electedEid = cmp.Or(r.newestZnodeOf(s.Cluster.Leader).Eid, r.electedEid)
		add(adminapi.KindElected, epoch, fmt.Sprintf("%s elected leader for epoch %d: %s",
			s.Cluster.Leader, epoch, s.Rule.Explain()), "leader", s.Cluster.Leader, "rule", string(s.Rule))
		r.n.cfg.Logger.Info("leader elected", "epoch", epoch, "leader", s.Cluster.Leader, "reason", string(s.Rule))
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
