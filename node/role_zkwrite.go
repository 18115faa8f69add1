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
		text := fmt.Sprintf("a quorum has sealed epoch %d", s.Cluster.Epoch)
		n.events.Add(adminapi.KindQuorumSealed, uint64(s.Cluster.Epoch), text).Info("epoch sealed by a quorum")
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

// reportWrite emits the event for a step that was written to ZooKeeper.
func (r *role) reportWrite(s election.Step) {
	epoch := uint64(s.Cluster.Epoch)
	events := r.n.events
	switch s.Kind {
	case election.CreateCluster:
		log := events.Add(adminapi.KindFormed, epoch, s.Reason, "cluster", s.Cluster.ID)
		log.Info("cluster state created in ZooKeeper", "reason", s.Reason)
	case election.Register:
		log := events.Add(adminapi.KindRegistered, epoch, s.Reason, "member", r.Self.Node, "incarnation", r.Self.Incarnation)
		log.Info("member registered")
	case election.PromoteLearner:
		log := events.Add(adminapi.KindRegistered, epoch, s.Reason, "member", s.Member, "incarnation", s.Cluster.Members[s.Member])
		log.Info("learner promoted to voter")
	case election.ChangeMembership:
		log := events.Add(adminapi.KindRegistered, epoch, s.Reason)
		logMembership(log, s.Cluster)
	case election.StartElection:
		text := fmt.Sprintf("started the election for epoch %d: %s", epoch, s.Reason)
		events.Add(adminapi.KindSealing, epoch, text).Info("election started", "reason", s.Reason)
	case election.Elect:
		leader := s.Cluster.Leader
		r.electedEid = cmp.Or(r.newestZnodeOf(leader).Eid, r.electedEid)
		text := fmt.Sprintf("%s elected leader for epoch %d: %s", leader, epoch, s.Rule.Explain())
		events.Add(adminapi.KindElected, epoch, text, "leader", leader, "rule", string(s.Rule))
		r.n.cfg.Logger.Info("leader elected", "epoch", epoch, "leader", leader, "reason", string(s.Rule))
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
