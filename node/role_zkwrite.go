package node

import (
	"context"
	"errors"
	"fmt"

	"baton/node/admin/adminapi"
	"baton/repl/election"
	"baton/zkclient"
)

// Write implements [election.ZooKeeper]. It writes in the background and calls then from the role
// loop.
func (r *role) Write(s election.Step, then func(error)) {
	n, ctx, version, reads := r.n, r.ctx, r.View.Version, r.View.Reads
	switch {
	case s.Kind == election.PromoteLearner:
		ctx = r.leadership.ctx
	case s.Kind == election.Elect && r.Self.Leading == 0:
		n.events.Add(adminapi.KindQuorumSealed, uint64(s.Cluster.Epoch), fmt.Sprintf("a quorum has sealed epoch %d", s.Cluster.Epoch))
	}
	n.wg.Go(func() {
		timed, cancel := context.WithTimeout(ctx, n.cfg.SessionTimeout)
		defer cancel()
		var err error
		switch {
		case s.Kind == election.CreateCluster:
			err = n.group.CreateCluster(timed, ClusterData(s.Cluster))
		case s.Kind.AtMostOnce():
			err = n.group.WriteClusterNow(timed, ClusterData(s.Cluster), version, reads)
		default:
			err = n.group.WriteCluster(timed, ClusterData(s.Cluster), version)
		}
		n.mail.post(func(r *role) {
			switch {
			case errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists):
				err = election.ErrVersionConflict
			case err != nil && ctx.Err() == nil:
				n.cfg.Logger.Warn("write to ZooKeeper failed", "step", s.Kind.String(), "err", err)
			}
			then(err)
			if err == nil {
				r.reportWrite(s)
			}
		})
	})
}

func (r *role) reportWrite(s election.Step) {
	epoch, add := uint64(s.Cluster.Epoch), r.n.events.Add
	switch s.Kind {
	case election.CreateCluster:
		add(adminapi.KindFormed, epoch, s.Reason, "cluster", s.Cluster.ID)
	case election.Register:
		add(adminapi.KindRegistered, epoch, s.Reason, "member", r.Self.Node, "incarnation", r.Self.Incarnation)
	case election.PromoteLearner:
		add(adminapi.KindRegistered, epoch, s.Reason, "member", s.Member, "incarnation", s.Cluster.Members[s.Member])
	case election.ChangeMembership:
		add(adminapi.KindRegistered, epoch, s.Reason)
	case election.StartElection:
		add(adminapi.KindSealing, epoch, fmt.Sprintf("began the election of epoch %d: %s", epoch, s.Reason))
	case election.Elect:
		if m, ok := r.eidOf(s.Cluster.Leader); ok {
			r.electedEid = m
		}
		add(adminapi.KindElected, epoch, s.Reason, "leader", s.Cluster.Leader, "rule", s.Reason)
	}
}

func (r *role) eidOf(node string) (string, bool) {
	eid := ""
	for _, m := range r.snap.Members {
		if m.Data.Node == node {
			eid = m.Eid // the newest znode is last
		}
	}
	return eid, eid != ""
}
