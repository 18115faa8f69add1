// Package elections serves a node's view of the election, and plans and starts a forced recovery.
//
// The caller of a recovery supplies the status of each running node, because nodes do not always have
// credentials for each other's admin API. A plan requires a status for every member znode. The cluster
// znode is written only if its version and the chosen log equal those of the confirmed preview.
//
// The package has no state and no lock. All methods are safe for concurrent use.
package elections

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
	"baton/store"
	"baton/store/record"
	"baton/zkclient/group"
)

// Elections implements admin.Elections.
type Elections struct {
	Node      string
	Group     Group
	Timeout   time.Duration                       // time limit of a request that needs ZooKeeper
	ZooKeeper func(eid string) adminapi.ZooKeeper // describes the node's session
	Sealed    func() record.Epoch                 // returns the node's newest epoch
	// Announce tells all nodes that an operator ends the leadership of an epoch.
	Announce func(epoch uint64)
	// Logged returns the membership in the node's log, or the zero value if the log has none.
	Logged func(ctx context.Context) (election.Membership, error)
	// Record adds a started recovery to the cluster's history. peers can include addresses of the lost nodes.
	Record func(r adminapi.ForcedRecovery, peers []adminapi.Peer)
	// CommitTime returns the time of the last committed batch in the node's log, as [store.Store.CommitTime] does.
	CommitTime func(ctx context.Context) (time.Time, error)
	// CommitsNeedQuorum reports whether the sync mode keeps an isolated leader from committing.
	CommitsNeedQuorum func() bool
}

// Group is the part of [group.Group] that [Elections] uses.
type Group interface {
	Snapshot() group.Snapshot
	ReadProgress(ctx context.Context) (p group.ProgressData, version group.ZnodeVersion, err error)
	ReadOtherZnodes(ctx context.Context) ([]group.Znode, error)
	CreateCluster(ctx context.Context, c group.ClusterData) error
	WriteCluster(ctx context.Context, c group.ClusterData, version int32) error
}

// MarkRequested records that an operator has requested the election after an epoch.
func (e Elections) MarkRequested(epoch uint64) error {
	if sealed := uint64(e.Sealed()); epoch > sealed {
		return fmt.Errorf("epoch %d has not begun; the newest epoch of this node is %d", epoch, sealed)
	}
	e.Announce(epoch)
	return nil
}

// State returns the node's copy of the znodes.
func (e Elections) State() adminapi.ElectionState {
	snap := e.Group.Snapshot()
	return adminapi.ElectionState{
		Node:         e.Node,
		Connected:    znode.ViewOf(snap).Connected,
		ZooKeeper:    e.ZooKeeper(snap.Self),
		Cluster:      snap.Cluster,
		Version:      snap.ClusterVersion,
		Members:      append([]group.Member{}, snap.Members...),
		Incompatible: snap.Incompatible,
	}
}

// OtherZnodes reads the znodes that are not in the result of State.
func (e Elections) OtherZnodes(ctx context.Context) ([]group.Znode, error) {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	return e.Group.ReadOtherZnodes(ctx)
}

// Recover plans a forced recovery. If `apply` is true and the plan matches the confirmed preview, it
// replaces the cluster znode with a conditional write.
func (e Elections) Recover(ctx context.Context, request adminapi.RecoveryRequest, apply bool) (adminapi.Recovery, error) {
	g := e.Group
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	progress, _, err := g.ReadProgress(ctx)
	snap := g.Snapshot()
	if err != nil || !znode.ViewOf(snap).Connected {
		return adminapi.Recovery{}, adminapi.ErrRetryLater
	}
	var logged election.Membership
	if snap.Cluster == nil && len(request.Lost) > 0 {
		if logged, err = e.Logged(ctx); err != nil {
			return adminapi.Recovery{}, fmt.Errorf("cannot read the membership in the log of %s: %w; nothing was changed", e.Node, err)
		}
	}
	plan, err := planRecovery(snap, progress, request, logged)
	if err != nil {
		return adminapi.Recovery{}, fmt.Errorf("%w; nothing was changed", err)
	}
	plan.at = time.Now()
	plan.lossSince = e.findLossStart(ctx, plan)
	report, summary := plan.report()
	if !apply {
		return report, nil
	}
	if err := plan.checkPreview(request); err != nil {
		return report, err
	}
	if plan.view.Exists {
		err = g.WriteCluster(ctx, znode.ClusterData(plan.next), plan.view.Version)
	} else {
		err = g.CreateCluster(ctx, znode.ClusterData(plan.next))
	}
	if err == nil {
		e.Record(summary, lostAddresses(request))
	}
	report.Epoch = uint64(plan.next.Epoch)
	return report, err
}

type recovery struct {
	view     election.View
	running  map[string]adminapi.RecoveryNode // status by node ID
	progress election.Progress
	next     election.Cluster // cluster record to write to ZooKeeper
	chosen   string           // ID of the node whose log the cluster recovers from
	offers   map[string]election.Offer

	at        time.Time // time of the plan
	lossSince time.Time // see [adminapi.ForcedRecovery]
}

// planRecovery chooses the log to recover from. It needs the status of every node in the snapshot.
// See [election.ForceWithout] for logged.
func planRecovery(
	snap group.Snapshot, progress group.ProgressData, request adminapi.RecoveryRequest, logged election.Membership,
) (r *recovery, err error) {
	nodes := request.Nodes
	lost := slices.Compact(slices.Sorted(slices.Values(request.Lost)))
	if err := checkLost(lost, snap.Members, nodes); err != nil {
		return nil, err
	}
	snap.Members, err = runningMembers(snap.Members, nodes)
	if err != nil {
		return nil, err
	}
	r = &recovery{
		view:    znode.ViewOf(snap),
		running: map[string]adminapi.RecoveryNode{},
		offers:  map[string]election.Offer{},
	}
	if len(lost) > 0 {
		err = checkRemovalNeeded(lost, r.view)
	} else {
		err = checkRecoveryNeeded(nodes, r.view)
	}
	if err != nil {
		return nil, err
	}

	clusterID := ""
	for _, node := range nodes {
		if node.Role == adminapi.RoleRefused {
			continue
		}
		if err := checkRecoveryNode(node, clusterID); err != nil {
			return nil, err
		}
		r.running[node.Node] = node
		r.offers[node.Node] = newestUsableLog(node.Storage)
		clusterID = cmp.Or(clusterID, node.ClusterID)
	}

	// The cluster gets a random ID if no node knows the old one.
	nextID := cmp.Or(clusterID, rand.Text())
	if len(lost) > 0 {
		r.next, r.chosen, err = election.ForceWithout(r.view, lost, logged, r.offers, nextID, rand.Text())
	} else {
		r.next, r.chosen, err = election.Force(r.view, r.offers, nextID, rand.Text())
	}
	if err != nil {
		return nil, err
	}
	progressMayApply := progress.ClusterID == r.next.ID || clusterID == ""
	if progressMayApply {
		r.progress = znode.ProgressOf(progress)
	}
	return r, nil
}

// runningMembers returns the members whose process has reported its status. The znode of a killed
// process remains until its session expires. It is an error if a member's node has no status at all.
func runningMembers(members []group.Member, nodes []adminapi.RecoveryNode) (running []group.Member, err error) {
	for _, m := range members {
		sameNode := func(s adminapi.RecoveryNode) bool { return s.Node == m.Data.Node }
		sameIncarnation := func(s adminapi.RecoveryNode) bool { return sameNode(s) && s.Incarnation == m.Data.Incarnation }
		if m.Data.Node != "" && !slices.ContainsFunc(nodes, sameNode) {
			return nil, fmt.Errorf("%s is running, but the request lacks its status: check that its admin API is reachable", m.Data.Node)
		}
		if slices.ContainsFunc(nodes, sameIncarnation) {
			running = append(running, m)
		}
	}
	return running, nil
}

// checkRecoveryNode returns an error if a recovery cannot use a node's status. clusterID is the cluster
// of the nodes that were checked before, or "" if it is unknown.
func checkRecoveryNode(s adminapi.RecoveryNode, clusterID string) error {
	if s.Storage == nil {
		return fmt.Errorf("the status of %s does not describe its logs: send the complete status of each node", s.Node)
	}
	if !s.Storage.Surveyed {
		return fmt.Errorf("%s is still reading its logs: try again later", s.Node)
	}
	bothKnown := s.ClusterID != "" && clusterID != ""
	if bothKnown && s.ClusterID != clusterID {
		return fmt.Errorf("the running nodes belong to different clusters (%s, %s): stop the nodes of the wrong cluster",
			clusterID, s.ClusterID)
	}
	return nil
}

// checkPreview returns an error unless the plan matches the preview that the operator confirmed.
func (r *recovery) checkPreview(confirmed adminapi.RecoveryRequest) error {
	if confirmed.Source != r.chosen || confirmed.Version != r.view.Version {
		return errors.New("the cluster changed after the preview: run the command again; nothing was changed")
	}
	return nil
}

// checkRecoveryNeeded refuses a forced recovery of a cluster that does not need one.
func checkRecoveryNeeded(nodes []adminapi.RecoveryNode, v election.View) error {
	outage := election.Diagnose(v)
	var leader adminapi.RecoveryNode // the leader with the highest epoch
	for _, s := range nodes {
		if s.Role == adminapi.RoleLeader && s.Epoch >= leader.Epoch {
			leader = s
		}
	}
	leaderHasZnode := slices.ContainsFunc(v.Members, func(m election.Member) bool { return m.Node == leader.Node })
	hasLeader := leader.Node != ""
	// The outage is diagnosed from the znodes, so it does not account for a leader that has none.
	needsRecoveryDespiteLeader := outage.Forcible && leaderHasZnode
	switch {
	case outage.TooFewNodes && (!hasLeader || leaderHasZnode):
		return fmt.Errorf("%s; %s", outage, election.LostNodesAdvice)
	case hasLeader && !needsRecoveryDespiteLeader:
		return fmt.Errorf("recovery is not needed: %s is the leader in epoch %d and no data is lost", leader.Node, leader.Epoch)
	case outage.Forcible || !v.Exists:
		return nil
	case outage.Cause != "":
		return errors.New(outage.String())
	}
	return errors.New("recovery is not needed: the running nodes can elect a leader without losing data")
}

// newestUsableLog returns the end of the most recent usable log of a node. Salvage is set in the result if
// that log is corrupt or quarantined.
func newestUsableLog(s *adminapi.Storage) election.Offer {
	var newest election.Offer
	if s.Corruption == "" {
		newest.End = parseLogEnd(s.End)
	}
	for _, log := range s.Logs {
		intactEnd := parseLogEnd(log.IntactUpTo)
		if newest.End.Before(intactEnd) {
			newest = election.Offer{End: intactEnd, Salvage: true}
		}
	}
	return newest
}

func parseLogEnd(e adminapi.LogEnd) record.LogEnd {
	return record.LogEnd{Epoch: record.Epoch(e.Epoch), Position: record.Position(e.Position)}
}

// report lists the logs of all members and describes the data loss. It also returns the record for the cluster's history.
func (r *recovery) report() (adminapi.Recovery, adminapi.ForcedRecovery) {
	var logs []adminapi.RecoveryLog
	var newest record.LogEnd // highest known end of any log
	var down []string
	for _, id := range r.memberIDs() {
		if _, isRunning := r.running[id]; isRunning {
			memberLogs, reached := r.describeRunningMember(id)
			logs = append(logs, memberLogs...)
			newest = newest.Max(reached)
		} else {
			logs = append(logs, r.describeDownMember(id))
			newest = newest.Max(r.progress[id].End)
			down = append(down, id)
		}
	}
	end := r.offers[r.chosen].End
	summary := r.summarize(newest)
	report := adminapi.Recovery{
		Logs:      logs,
		Source:    r.chosen,
		Version:   r.view.Version,
		End:       recoveryLogEnd(end),
		Loss:      describeLoss(summary, newest, down),
		LossSince: summary.LossSince,
		Lost:      r.next.Forced.Lost,
	}
	if len(report.Lost) > 0 {
		report.Members = slices.Sorted(maps.Keys(r.next.Members))
	}
	return report, summary
}

// describeDownMember describes the log of a member that is not running. Only its entry in the progress
// record is known.
func (r *recovery) describeDownMember(id string) adminapi.RecoveryLog {
	state := "down"
	if slices.Contains(r.next.Forced.Lost, id) {
		state = "lost"
	}
	return adminapi.RecoveryLog{
		Node:         id,
		Log:          "?",
		State:        state,
		IntactUpTo:   "?",
		LastKnownEnd: describeRecorded(r.progress[id].End),
	}
}

// describeRunningMember describes the intact, corrupt and quarantined logs of a running member. newest
// is the highest end that any of them had reached.
func (r *recovery) describeRunningMember(id string) (logs []adminapi.RecoveryLog, newest record.LogEnd) {
	status := r.running[id]
	storage := status.Storage
	if storage.Corruption == "" {
		end := parseLogEnd(storage.End)
		newest = end.Max(parseLogEnd(storage.LostEnd)).Max(r.progress[id].End)
		logs = append(logs, adminapi.RecoveryLog{
			Node:         id,
			Log:          store.CurrentLog,
			State:        r.diskState(status),
			IntactUpTo:   describeRecoveryEnd(end),
			LastKnownEnd: describeRecoveryEnd(newest),
		})
	}
	for _, stored := range storage.Logs {
		state := "quarantined"
		if stored.Name == store.CurrentLog {
			state = "corrupt"
		}
		reached := parseLogEnd(stored.LastKnownEnd)
		logs = append(logs, adminapi.RecoveryLog{
			Node:         id,
			Log:          stored.Name,
			State:        state,
			IntactUpTo:   cmp.Or(stored.Error, describeRecoveryEnd(parseLogEnd(stored.IntactUpTo))),
			LastKnownEnd: describeRecoveryEnd(reached),
		})
		newest = newest.Max(reached)
	}
	return logs, newest
}

func recoveryLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}

// memberIDs returns the sorted IDs of the members and the lost nodes. If ZooKeeper has lost the cluster record,
// it includes the members named in the progress record.
func (r *recovery) memberIDs() []string {
	ids := slices.AppendSeq(slices.Clone(r.next.Forced.Lost), maps.Keys(r.next.Members))
	if !r.view.Exists {
		ids = slices.AppendSeq(ids, maps.Keys(r.progress))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// diskState describes the current log of a running node: "incomplete", "new disk" or "intact". A disk
// is new if its incarnation differs from the one in the cluster record or, without that, in the progress record.
func (r *recovery) diskState(s adminapi.RecoveryNode) string {
	var diskReplaced bool
	if r.view.Exists {
		diskReplaced = r.view.Cluster.Membership().AllNodes()[s.Node] != s.Incarnation
	} else {
		recorded := r.progress[s.Node].Incarnation
		diskReplaced = recorded != "" && recorded != s.Incarnation
	}
	switch {
	case parseLogEnd(s.Storage.End).Before(parseLogEnd(s.Storage.LostEnd)):
		return "incomplete"
	case diskReplaced:
		return "new disk"
	}
	return "intact"
}

func describeRecoveryEnd(e record.LogEnd) string {
	if e == (record.LogEnd{}) {
		return "nothing"
	}
	return e.String()
}

// describeRecorded formats the log end that the progress record holds for a node that is down.
func describeRecorded(e record.LogEnd) string {
	if e == (record.LogEnd{}) {
		return "?"
	}
	return "at least " + e.String()
}
