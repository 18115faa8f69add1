package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/dustin/go-humanize"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/repl/quorum"
)

const (
	// fillingPercent is the usage at which a disk or the store limit counts as filling.
	fillingPercent = 85
	// A disk that has more free bytes than ampleSpace, and more than the store uses, does not count
	// as filling. Other data often occupies most of a large disk.
	ampleSpace = 5 << 30
	// With a small store limit, ampleLimits times that limit replaces ampleSpace.
	ampleLimits = 25
	// negligibleBytes is the size below which free space and queued messages count as none.
	negligibleBytes = 1 << 20
	// maxApplyLag is the time after which an unapplied committed record degrades the cluster. It exceeds
	// the time that the largest transaction needs.
	maxApplyLag = 5 * time.Second
	// A node whose fsync takes maxInSyncFsync or longer is repeatedly out of sync. A record can wait for two
	// fsync calls, and a follower may lag by 2 s.
	maxInSyncFsync = time.Second
)

func formatBytes(n uint64) string { return humanize.IBytes(n) }

// checkNode applies the rules that concern a single node.
func (f *finder) checkNode(n adminapi.NodeReport) {
	f.checkDisk(n)
	f.checkCertificate(n)
	s := n.Status
	if s == nil {
		return
	}
	if s.Halt != nil {
		f.addHalt(s)
	}
	f.checkApplyLag(s)
	f.checkDedupWindow(s)
	f.checkCorruption(s)
	f.checkZooKeeperPassword(s)
	f.checkJoinError(s)
	f.checkConfiguration(n)
}

// addHalt reports a node that has stopped applying the log. s.Halt must not be nil.
func (f *finder) addHalt(s *adminapi.Status) {
	halt := s.Halt
	p := Problem{
		Kind:     Halted,
		Degrades: true,
		Remedy:   "Check whether a newer version can apply the batch. Otherwise skip it, which loses its messages.",
		Command:  halt.Command,
	}
	p.explains = replicationEffects
	why := halt.Error
	if halt.Newer {
		p.Remedy = "Upgrade " + s.Node + ". Do not skip the batch, because it may hold confirmed messages."
		p.Command = ""
		why = "a newer version wrote it"
	}
	if !f.serves() { // otherwise checkReplicas gives the reason
		p.Severity = Critical
		p.reason = s.Node + " " + halt.String()
	}
	f.addNode(p, s.Node, "halted", fmt.Sprintf(": cannot apply the batch at position %d: %s", halt.Position, why))
}

// checkDisk reports a node whose disk has failed, is slow or is nearly full.
func (f *finder) checkDisk(n adminapi.NodeReport) {
	s := n.Status
	switch diskFaultOf(n) {
	case adminapi.DiskUnwritable:
		f.addUnwritable(n)
		return
	case adminapi.DiskDataLost:
		f.addDataLost(n)
		return
	case adminapi.DiskFull:
		f.addDiskFull(n)
		return
	case adminapi.DiskUnresponsive:
		f.addDiskUnresponsive(n)
		return
	}
	if s == nil {
		return
	}

	f.checkUnableToLead(n)
	f.checkSlowDisk(n)
	blocksProducers := s == f.leader && s.DiskShortage.HeadroomBytes > 0
	if blocksProducers || s.DiskShortage.CompactionBytes > 0 {
		f.addDiskShortage(n)
		return
	}
	f.checkDiskSpace(s)
}

// diskFaultOf returns the disk fault of a node. A node with a stalled disk may report through ZooKeeper only.
func diskFaultOf(n adminapi.NodeReport) adminapi.DiskFault {
	if n.Status == nil {
		return n.DiskFault
	}
	return cmp.Or(n.Status.DiskFault, n.DiskFault)
}

// addUnwritable reports a node that cannot create files. It cannot save a seal, so it cannot vote.
func (f *finder) addUnwritable(n adminapi.NodeReport) {
	p := Problem{
		Kind:     RedundancyLost,
		Degrades: true,
		Remedy: "Check the owner and the mode of the data directory of " + n.Node +
			", and whether its file system is read-only or out of inodes. The node can exit at its next write.",
		reason: cmp.Or(n.UnhealthyReason, n.Node+" cannot create files in its data directory"),
	}
	f.addNode(p, n.Node, "unable to vote", ": "+p.reason+f.describeMargin())
}

// checkUnableToLead reports a node that declares itself unhealthy, unless a halt or a certificate problem
// is reported for it. n.Status must not be nil.
func (f *finder) checkUnableToLead(n adminapi.NodeReport) {
	s := n.Status
	reportedElsewhere := s.Halt != nil || s.Security.Problem != ""
	if n.UnhealthyReason != "" && !reportedElsewhere {
		p := Problem{
			Kind:     Configuration,
			Degrades: true,
			Remedy:   "Find the reason in the logs of " + n.Node + ".",
			reason:   n.Node + ": " + n.UnhealthyReason,
		}
		f.addNode(p, n.Node, "unable to lead", ": "+n.UnhealthyReason)
	}
}

// checkSlowDisk reports the slow syncs that a node has measured. They degrade the cluster if they delay the
// receipts, or if the node cannot stay in sync. n.Status must not be nil.
func (f *finder) checkSlowDisk(n adminapi.NodeReport) {
	fsync := slowFsyncOf(n.Status)
	if fsync == 0 {
		return
	}
	p := slowDiskProblem(n.Node)
	p.explains = []Kind{FollowerLagging}
	p.reason = "the disk of " + n.Node + " is slow"
	detail := fmt.Sprintf(": fsync takes %d ms", fsync.Milliseconds())
	delaysReceipts := f.disksDelayReceipts()
	if delaysReceipts {
		detail += "; receipts are delayed"
	}
	p.Degrades = delaysReceipts || fsync >= maxInSyncFsync
	f.addNode(p, n.Node, "disk slow", detail)
}

// slowFsyncOf returns the mean fsync time of a node whose disk is slow, or 0.
func slowFsyncOf(s *adminapi.Status) time.Duration {
	for _, symptom := range s.History.Symptoms {
		if Kind(symptom.Kind) == DiskSlow && symptom.FsyncMS > 0 {
			return time.Duration(symptom.FsyncMS) * time.Millisecond
		}
	}
	return 0
}

// hasSlowDisk reports whether the disk of a node is slow or unresponsive.
func (f *finder) hasSlowDisk(node string) bool {
	for s := range f.statuses {
		if s.Node == node {
			return s.DiskFault == adminapi.DiskUnresponsive || slowFsyncOf(s) > 0
		}
	}
	return false
}

// disksDelayReceipts reports whether each commit must wait for a slow disk. It applies the commit rule to a
// record that all connected voters have received, and that only the fast disks have flushed.
func (f *finder) disksDelayReceipts() bool {
	leader := f.leader
	if leader == nil {
		return false
	}
	policy, err := quorum.Parse(leader.Sync)
	if err != nil {
		return false
	}
	const end = 1 // log position after the record
	commitsWithout := func(isLate func(node string) bool) bool {
		var acks []quorum.Ack
		for _, follower := range leader.Followers {
			ack := quorum.Ack{Node: follower.Node, Received: end, Flushed: end}
			if isLate(follower.Node) {
				ack.Flushed = 0
			}
			if follower.Voter && follower.Connected {
				acks = append(acks, ack)
			}
		}
		self := quorum.Self{Written: end, Flush: end}
		if isLate(leader.Node) {
			self.Flush = 0
		}
		return quorum.Commit(policy, leader.Quorum.Replicas, self, acks, end, 0) == end
	}
	noDisk := func(string) bool { return false }
	return commitsWithout(noDisk) && !commitsWithout(f.hasSlowDisk)
}

// largestQueuesCommand lists the queues that use the most space.
const largestQueuesCommand = "queue list --sort bytes --top 10"

// diskSpaceProblem returns the fields that all problems of disk space start with. The nodes lack space.
func (f *finder) diskSpaceProblem(nodes ...string) Problem {
	enlarge := "Enlarge " + adminapi.Volumes(nodes)
	if f.queuesAreNearlyEmpty() {
		return Problem{
			Kind:    DiskFilling,
			Command: command("help troubleshooting/a-disk-is-full"),
			Remedy:  enlarge + ", or delete other files that do not belong to Baton. The queues use almost no space.",
		}
	}
	return Problem{
		Kind:    DiskFilling,
		Command: command(largestQueuesCommand),
		Remedy:  enlarge + ", delete other files that do not belong to Baton, or drain the largest queues.",
	}
}

// queuesAreNearlyEmpty reports whether the queues are too small for their consumption to free disk space.
// It prefers the leader's status, because a follower with a full disk misses acknowledgements.
func (f *finder) queuesAreNearlyEmpty() bool {
	if f.leader != nil {
		return f.leader.Usage.Store.Used < negligibleBytes
	}
	for s := range f.members {
		if s.Usage.Store.Used < negligibleBytes {
			return true
		}
	}
	return false
}

// slowDiskProblem returns the fields that all problems of a slow disk start with.
func slowDiskProblem(node string) Problem {
	return Problem{
		Kind:    DiskSlow,
		Command: command("trace"),
		Remedy:  "Check the disk of " + node + " and other processes that use it.",
	}
}

// fullNodes returns the nodes that lack space according to a node with a full disk. A leader also knows the other disks.
func fullNodes(n adminapi.NodeReport) []string {
	if n.Status == nil || len(n.Status.DiskShortage.Nodes) == 0 {
		return []string{n.Node}
	}
	return n.Status.DiskShortage.Nodes
}

// diskFullProblem returns the fields that both problems of a full disk share.
func (f *finder) diskFullProblem(n adminapi.NodeReport) Problem {
	nodes := fullNodes(n)
	p := f.diskSpaceProblem(nodes...)
	p.Kind = DiskFull
	p.Severity = Critical
	p.Degrades = true
	p.reason = "the disk of " + n.Node + " is full"
	if n.Status != nil && n.Status.DiskShortage.CompactionBytes > 0 {
		p.Remedy = fmt.Sprintf("Free %s on %s, so that compaction can remove the consumed messages. "+
			"Or consume or delete the oldest messages.", formatBytes(uint64(n.Status.DiskShortage.CompactionBytes)),
			adminapi.Volumes(nodes))
	}
	return p
}

// addDiskFull reports a node whose log cannot grow.
func (f *finder) addDiskFull(n adminapi.NodeReport) {
	p := f.diskFullProblem(n)
	p.explains = diskEffects
	isFollower := n.Status != nil && n.Status.Role == adminapi.RoleFollower
	leaderIsFull := f.leader != nil && f.leader.DiskShortage.HeadroomBytes > 0
	if isFollower && !leaderIsFull {
		p.Remedy = f.diskSpaceProblem(n.Node).Remedy +
			" The node recovers when the queued messages fit on its disk and the other nodes have a quorum."
	}
	f.addNode(p, n.Node, "disk full", "; the node cannot store messages")
}

// addDiskShortage reports a leader or a quorum that has only the headroom free, or a follower that has no space for compaction.
func (f *finder) addDiskShortage(n adminapi.NodeReport) {
	detail := ": "
	if n.Status == f.leader { // the effect comes first, because the console truncates a long cause
		detail += "producers are blocked, and workers wait; "
	}
	detail += "less than the headroom of " + formatBytes(uint64(n.Status.DiskShortage.HeadroomBytes)) + " is free"
	p := f.diskFullProblem(n)
	state := "disk full"
	nodes := fullNodes(n)
	if !slices.Contains(nodes, n.Node) {
		state += " on " + english.WordSeries(nodes, "and")
		p.reason = "too few followers have disk space"
	}
	f.addNode(p, n.Node, state, detail)
}

// addDiskUnresponsive reports a node whose disk calls return late or not at all.
func (f *finder) addDiskUnresponsive(n adminapi.NodeReport) {
	p := slowDiskProblem(n.Node)
	p.Severity = Critical
	p.Degrades = true
	p.Command = ""
	p.reason = "the disk of " + n.Node + " is unresponsive"
	if n.DiskFault == adminapi.DiskUnresponsive {
		p.reason = cmp.Or(n.UnhealthyReason, p.reason) // names the blocked call
	}
	p.explains = diskEffects
	detail := "; the node stores messages late or not at all"
	if n.Status != nil && slowFsyncOf(n.Status) > 0 {
		detail = fmt.Sprintf(": fsync takes %d ms or more", slowFsyncOf(n.Status).Milliseconds())
	}
	f.addNode(p, n.Node, "disk unresponsive", detail)
}

// checkDiskSpace reports a disk that is nearly full, and a leader that is near the store limit. A disk
// with ample free bytes is not reported, because other data often occupies most of a large disk.
func (f *finder) checkDiskSpace(s *adminapi.Status) {
	process := s.Process
	store := s.Usage.Store
	var free uint64
	var disk adminapi.Utilization // 0% if the node has not measured its disk
	if process.DiskFree != nil {
		free = *process.DiskFree
		disk = adminapi.Utilization{Used: int64(process.DiskSize - free), Limit: int64(process.DiskSize)}
	}
	hasLimit := store.Limit > 0

	// Free space is ample if it is at least the size of the store and a threshold, which a small limit lowers.
	ampleBytes := uint64(ampleSpace)
	hasSmallLimit := hasLimit && store.Limit < ampleSpace/ampleLimits
	if hasSmallLimit {
		ampleBytes = ampleLimits * uint64(store.Limit)
	}
	hasAmpleSpace := free >= max(ampleBytes, process.StoreBytes)

	diskIsFilling := (disk.Percent() >= fillingPercent && !hasAmpleSpace) || s.DiskShortage.HeadroomBytes > 0
	if diskIsFilling {
		detail := fmt.Sprintf(": %d%% used, %s free", disk.Percent(), formatBytes(free))
		state := "disk nearly full"
		if s.DiskShortage.HeadroomBytes > 0 || free < negligibleBytes {
			state = "disk full"
		}
		f.addNode(f.diskSpaceProblem(s.Node), s.Node, state, detail)
	}
	if !hasLimit || s != f.leader {
		return
	}
	storeIsFilling := store.Percent() >= fillingPercent && !diskIsFilling // otherwise the disk is the more urgent warning
	if storeIsFilling || isStoreFull(s) {
		f.addStoreLimit(s)
	}
}

// isStoreFull reports whether the store limit of a leader blocks producers. Sends can wait although the usage is
// slightly below the limit, because the usage omits the sends that are not stored yet.
func isStoreFull(s *adminapi.Status) bool {
	return s.Usage.Store.Used >= s.Usage.Store.Limit || s.Sends.StoreFull
}

// reloadAdvice ends each remedy that proposes a higher store or queue limit.
const reloadAdvice = "Each node reloads the limit from its configuration file without a restart."

// storeLimitAdvice returns the end of a remedy that proposes a higher store limit.
func storeLimitAdvice(u adminapi.Usage) string {
	if len(u.LimitingNodes) == 0 {
		return "raise store-limit. " + reloadAdvice
	}
	return "enlarge " + u.StoreLimitSource() + ". Queued messages can use half of the disk space."
}

// storeLimitReached states that the store is full, and names the source of its limit.
func storeLimitReached(u adminapi.Usage) string {
	if len(u.LimitingNodes) == 0 {
		return "the store has reached --store-limit"
	}
	return "the store has reached the limit set by " + u.StoreLimitSource()
}

// addStoreLimit reports a leader whose store is near its limit or has reached it.
func (f *finder) addStoreLimit(s *adminapi.Status) {
	store := s.Usage.Store
	p := Problem{Kind: DiskFilling, Command: command(largestQueuesCommand)}
	p.Remedy = "Drain the largest queues, or " + storeLimitAdvice(s.Usage)
	state := "store nearly full"
	detail := ": "
	if isStoreFull(s) {
		state = "store full"
		detail += "producers are blocked"
		if s.Sends.StoreFull {
			detail += " (" + textfmt.Count(s.Sends.Waiting, "waiting send") + ")"
		}
		detail += "; "
		p.Severity = Critical
		p.Degrades = true
		p.reason = storeLimitReached(s.Usage) + "; producers are blocked"
	}
	detail += fmt.Sprintf("%d%% of the %s limit used", store.Percent(), formatBytes(uint64(store.Limit)))
	f.addNode(p, s.Node, state, detail)
}

// hasLostData reports whether a node has the fault DiskDataLost, by its status or by its znode.
func hasLostData(n adminapi.NodeReport) bool {
	if n.Status != nil {
		return n.Status.DiskFault == adminapi.DiskDataLost
	}
	return n.DiskFault == adminapi.DiskDataLost
}

// addDataLost reports a running node whose data a restart would not find. A restart is safe only if
// an intact leader has a copy.
func (f *finder) addDataLost(n adminapi.NodeReport) {
	p := Problem{Kind: DataLost, Severity: Critical, Degrades: true}
	p.reason = n.Node + " has lost its data"
	if n.DiskFault == adminapi.DiskDataLost {
		p.reason = cmp.Or(n.UnhealthyReason, p.reason)
	}
	if n.Status != nil {
		p.reason = cmp.Or(n.Status.Reason, p.reason)
	}
	leaderLostData := f.leader != nil && f.leader.DiskFault == adminapi.DiskDataLost
	intactLeader := f.leaderID() != "" && !leaderLostData
	if intactLeader {
		p.Remedy = "Find out what removed the files. Then restart " + n.Node + ", which copies the log from the leader."
		p.Command = command("node restart", n.Node)
	} else {
		p.Remedy = "Do not restart " + n.Node + ", because its open files may hold the only copy. " +
			"Create a backup, or let the consumers drain the queues."
		p.Command = command("backup create", "FILE")
	}
	f.addNode(p, n.Node, "", p.reason+"; it accepts no messages")
}

// checkApplyLag reports a leader whose committed messages do not reach the index, and therefore no consumer.
func (f *finder) checkApplyLag(s *adminapi.Status) {
	lag := time.Duration(s.ApplyLagMS) * time.Millisecond
	if s != f.leader || s.Halt != nil || lag < maxApplyLag {
		return
	}
	reason := fmt.Sprintf("leader %s has not applied committed records for %s; delivery is delayed", s.Node, textfmt.CoarseDuration(lag))
	p := Problem{
		Kind:     ApplyLagging,
		Severity: Critical,
		Object:   OnNode,
		Name:     s.Node,
		Degrades: true,
		Command:  logsCommand(s.Node),
		Remedy:   "Check the CPU and the disk of " + s.Node + ". Producers wait until the index has caught up.",
		reason:   reason,
	}
	f.add(p, lag, "index behind the log", "; confirmed messages are not delivered yet")
}

// checkDedupWindow reports a node that keeps deduplication IDs for less time than a failover can take.
func (f *finder) checkDedupWindow(s *adminapi.Status) {
	window := s.ShortDedupWindow
	if window == nil {
		return
	}
	kept := textfmt.CoarseDuration(time.Duration(window.KeptMS) * time.Millisecond)
	required := textfmt.CoarseDuration(time.Duration(window.RequiredMS) * time.Millisecond)
	p := Problem{
		Kind:    DedupWindowShort,
		Object:  OnCluster,
		Remedy:  "Raise --" + window.Limit + " on all nodes, or lower the send rate. A later resend is stored twice.",
		Command: command("help guarantees"),
	}
	if window.Limit == "dedup-bytes" {
		p.Remedy += " If the disk is nearly full, free space first."
	}
	detail := fmt.Sprintf(" to %s by --%s; a failover and the resend can take %s", kept, window.Limit, required)
	f.add(p, unknownAge, "deduplication window shortened", detail)
}

// checkCorruption reports a corrupt log and a corrupt index. Both are critical on a leader. It omits the
// corrupt log of a node that has lost its data, which checkDisk reports.
func (f *finder) checkCorruption(s *adminapi.Status) {
	if why := s.Storage.Corruption; why != "" && s.DiskFault != adminapi.DiskDataLost {
		f.addCorruptLog(s, why)
	}
	if why := s.Storage.IndexCorruption; why != "" {
		f.addCorruptIndex(s, why)
	}
}

// addCorruptLog reports a corrupt log, which is critical on a leader.
func (f *finder) addCorruptLog(s *adminapi.Status, why string) {
	p := Problem{
		Kind:     CorruptLog,
		Degrades: s.Role == adminapi.RoleLeader,
		Remedy:   "Check the disk. The node copies the log from a leader.",
	}
	if s.Role == adminapi.RoleLeader {
		p.Severity = Critical
		p.Remedy = "Transfer leadership, so that the node can copy an intact log."
		p.Command = command("cluster transfer-leader")
		p.reason = s.Node + " is the leader and has a corrupt log: " + why
	}
	if f.replicas() == 1 {
		p.Remedy = "No other node has a copy. Stop the node, check the disk, and copy the data directory. " +
			"Then restore a backup, or keep the intact part of the log."
		p.Command = command("help disaster-recovery/corruption-on-a-single-node")
	}
	p.explains = replicationEffects
	f.addNode(p, s.Node, "corrupt log", ": "+why)
}

// addCorruptIndex reports a node that is rebuilding its index, which is critical on the leader.
func (f *finder) addCorruptIndex(s *adminapi.Status, why string) {
	p := Problem{
		Kind:     CorruptIndex,
		Degrades: true,
		Remedy:   "Wait for the rebuild, which loses no message. Check the disk.",
		reason:   s.Node + " is rebuilding its corrupt index",
	}
	if s == f.leader {
		p.Severity = Critical
		p.reason = "leader " + s.Node + " serves no clients while it rebuilds its corrupt index"
	}
	p.explains = replicationEffects
	f.addNode(p, s.Node, "rebuilding the index", ": "+why)
}

// checkZooKeeperPassword reports a node whose password ZooKeeper rejects, or that has another problem with it.
func (f *finder) checkZooKeeperPassword(s *adminapi.Status) {
	auth := s.ZooKeeper.Auth
	if auth == nil {
		return
	}
	p := Problem{Kind: Configuration, Degrades: true}
	switch {
	case auth.Denied:
		p.explains = passwordEffects
		p.Remedy = "Copy the ZooKeeper password file from a healthy node. No restart is needed."
		p.reason = s.Node + " " + auth.Problem
		f.addNode(p, s.Node, "", s.Node+" is denied access to ZooKeeper and cannot vote: its password is wrong or was rotated")
	case auth.Problem != "":
		p.Remedy = "Correct the error. Do not restart the node before then."
		p.reason = s.Node + " " + auth.Problem
		f.addNode(p, s.Node, "", p.reason)
	}
}

// checkJoinError reports a node that ZooKeeper refuses, unless checkZooKeeperPassword does.
func (f *finder) checkJoinError(s *adminapi.Status) {
	z := s.ZooKeeper
	hasWrongPassword := z.Auth != nil && z.Auth.Denied
	if z.JoinError == "" || hasWrongPassword {
		return
	}
	p := Problem{
		Degrades: true,
		Remedy: "Check --zk-password-file, and the ACLs of " + z.Path + " and its parents. " +
			"If another cluster has created a parent, choose a --zk-path outside that parent.",
		explains: passwordEffects,
	}
	f.addConfigurationError(p, s.Node, s.Node+" cannot join the election group: "+z.JoinError)
}

// checkConfiguration reports a node whose settings are invalid or differ from those of the leader.
func (f *finder) checkConfiguration(n adminapi.NodeReport) {
	s := n.Status
	leader := f.leader
	f.checkOwnSettings(n)
	if leader == nil {
		return
	}

	if diffs := adminapi.DiffSettings(s.Settings, leader.Settings); len(diffs) > 0 {
		p := Problem{Degrades: true, Remedy: "Give all nodes the same configuration and users file."}
		f.addConfigurationError(p, s.Node, describeDiffs(s.Node, leader.Node, diffs))
	}
}

// checkOwnSettings reports the configuration errors that a node has detected itself. n.Status must not be nil.
func (f *finder) checkOwnSettings(n adminapi.NodeReport) {
	s := n.Status
	if mismatch := s.SizeMismatch; mismatch != nil {
		p := Problem{
			Degrades: mismatch.Degraded,
			Remedy:   "Add members, or correct --replicas.",
			Command:  command("member list"),
		}
		f.addConfigurationError(p, s.Node, mismatch.Advice)
	}
	if u := s.Users; u != nil && u.Problem != "" {
		p := Problem{Degrades: true, Remedy: "Correct the users file. Do not restart the node before then."}
		f.addConfigurationError(p, s.Node, s.Node+" cannot reload the users file and keeps the previous users: "+u.Problem)
	}
	if file := s.ConfigFile; file != nil && file.Problem != "" {
		p := Problem{Degrades: true, Remedy: "Correct the configuration file. Do not restart the node before then."}
		f.addConfigurationError(p, s.Node, s.Node+" cannot reload the configuration file and keeps the previous limits: "+file.Problem)
	}
	if s.ClosedPort != "" {
		p := Problem{
			Degrades: true,
			Remedy: "Free the port. The node checks it every second. " +
				"If another program needs the port, set the flag to another address. Without JMS clients, set --listen-openwire to none.",
		}
		verb := " would not serve "
		if s.Role == adminapi.RoleLeader {
			verb = " does not serve "
		}
		f.addConfigurationError(p, s.Node, s.Node+verb+s.ClosedPort)
	}
	if s.Link != nil && s.Link.WrongToken {
		p := Problem{
			Degrades: true,
			Remedy:   "Give all nodes the same --repl-token-file, and restart the node whose file was wrong.",
			explains: tokenEffects,
		}
		f.addConfigurationError(p, s.Node, s.Node+" and the leader "+s.Leader+" have different replication tokens")
	}
	if s.Link != nil && s.Link.WrongVersion {
		p := Problem{Degrades: true, Remedy: sameVersionRemedy, Command: command("help maintenance"), explains: tokenEffects}
		f.addConfigurationError(p, s.Node, s.Node+" and the leader "+s.Leader+" run incompatible versions")
	}
	if s.Role != adminapi.RoleRefused {
		return
	}
	isReplicaOfLeader := f.leader != nil && !f.isNonMember(n) // checkReplicas handles such a node
	if !isReplicaOfLeader {
		p := Problem{Remedy: "Correct the node's configuration, or stop the node."}
		f.addConfigurationError(p, s.Node, s.Reason)
	}
}

// addConfigurationError adds p as a configuration problem of a node. text is both its reason and its detail.
func (f *finder) addConfigurationError(p Problem, node, text string) {
	p.Kind = Configuration
	p.reason = text
	f.addNode(p, node, "", text)
}

// describeDiffs returns a sentence with the different settings of the nodes a and b.
func describeDiffs(a, b string, diffs []adminapi.SettingDiff) string {
	show := func(value string) string {
		if strings.Contains(value, " ") {
			return `"` + shorten(value, maxReasonLength) + `"`
		}
		return cmp.Or(value, "unset")
	}
	var clauses []string
	for _, d := range diffs {
		clauses = append(clauses, fmt.Sprintf("%s is %s on %s and %s on %s", d.Name, show(d.A), a, show(d.B), b))
	}
	return fmt.Sprintf("%s and %s have different settings: %s", a, b, strings.Join(clauses, "; "))
}

// joinList joins one or more items as in "a, b and c".
func joinList(items []string) string {
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + " and " + items[last]
}
