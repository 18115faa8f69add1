package problem

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

const (
	// fillingPercent is the usage at which a disk or the store limit counts as filling.
	fillingPercent = 85
	// A disk that has more free bytes than ampleSpace, and more than the store uses, does not count
	// as filling. Other data often occupies most of a large disk.
	ampleSpace = 5 << 30
	// With a small store limit, ampleLimits times that limit replaces ampleSpace.
	ampleLimits = 25
	// maxApplyLag is the time after which an unapplied committed record degrades the cluster. It exceeds
	// the time that the largest transaction needs.
	maxApplyLag = 5 * time.Second
	// maxClockSkew is the tolerated clock difference between nodes.
	maxClockSkew = 2 * time.Second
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
	if h := s.Halt; h != nil {
		p := Problem{
			Kind:     Halted,
			Degrades: true,
			Action:   "Inspect the batch, and skip it if necessary.",
			Command:  h.Command,
		}
		p.explains = replicationEffects
		why := h.Error
		if h.Newer {
			p.Action = "Upgrade " + s.Node + ". Do not skip the batch, because it may hold confirmed messages."
			p.Command = ""
			why = "a newer version wrote it"
		}
		if !f.serves() { // otherwise checkReplicas gives the reason
			p.Severity, p.reason = Critical, s.Node+" "+h.String()
		}
		f.addNode(p, s.Node, "halted", fmt.Sprintf(": cannot apply the batch at position %d: %s", h.Position, why))
	}
	f.checkApplyLag(s)
	f.checkDedupWindow(s)
	f.checkCorruption(s)
	f.checkZooKeeperPassword(s)
	f.checkConfiguration(n)
}

func (f *finder) checkDisk(n adminapi.NodeReport) {
	// A node with a stalled disk may report through ZooKeeper only.
	fault := n.DiskFault
	if n.Status != nil {
		fault = cmp.Or(n.Status.DiskFault, fault)
	}
	space := Problem{
		Kind:    DiskFilling,
		Command: command("queue list --sort bytes --top 10"),
		Action:  "Enlarge the volume, or drain the largest queues.",
	}
	slow := Problem{
		Kind:    DiskSlow,
		Command: command("trace"),
		Action:  "Check the disk of " + n.Node + " and other processes that use it.",
	}
	switch {
	case fault == adminapi.DiskDataLost:
		f.addDataLost(n)
		return
	case fault == adminapi.DiskFull:
		space.Kind = DiskFull
		space.Severity = Critical
		space.Degrades = true
		space.reason = "the disk of " + n.Node + " is full"
		space.explains = diskEffects
		f.addNode(space, n.Node, "disk full", "; the node cannot store messages")
		return
	case fault == adminapi.DiskUnresponsive:
		slow.Severity = Critical
		slow.Degrades = true
		slow.Command = ""
		slow.reason = "the disk of " + n.Node + " is unresponsive"
		if n.DiskFault == fault {
			slow.reason = cmp.Or(n.Trouble, slow.reason) // names the blocked call
		}
		slow.explains = diskEffects
		f.addNode(slow, n.Node, "disk unresponsive", "; the node cannot store messages")
		return
	case n.Trouble != "" && n.Status != nil && n.Status.Halt == nil && n.Status.Security.Problem == "": // other rules report a halt and a certificate
		f.addNode(Problem{
			Kind:     Configuration,
			Degrades: true,
			Action:   "Find the reason in the logs of " + n.Node + ".",
			reason:   n.Node + ": " + n.Trouble,
		}, n.Node, "unable to lead", ": "+n.Trouble)
	}
	s := n.Status
	if s == nil {
		return
	}
	for _, x := range s.History.Symptoms {
		if Kind(x.Kind) == DiskSlow && x.Detail != "" {
			slow.explains = []Kind{FollowerLagging}
			f.addNode(slow, s.Node, "disk slow", ": "+x.Detail)
		}
	}
	p, limit := s.Process, s.Usage.Store
	disk := adminapi.Utilization{Used: int64(p.DiskTotal - p.DiskFree), Limit: int64(p.DiskTotal)}
	hasLimit := limit.Limit > 0 && limit.Limit != int64(p.StoreBytes+p.DiskFree)
	ample := uint64(ampleSpace)
	if hasLimit && limit.Limit < ampleSpace/ampleLimits {
		ample = ampleLimits * uint64(limit.Limit)
	}
	switch {
	case disk.Percent() >= fillingPercent && p.DiskFree < max(ample, p.StoreBytes):
		f.addNode(space, s.Node, "disk nearly full", fmt.Sprintf(": %d%% used, %s free", disk.Percent(), formatBytes(p.DiskFree)))
	case hasLimit && limit.Percent() >= fillingPercent && s == f.leader:
		space.Action = "Drain the largest queues, or raise --store-limit."
		state := "store nearly full"
		detail := fmt.Sprintf(": %d%% of the %s limit used", limit.Percent(), formatBytes(uint64(limit.Limit)))
		if limit.Used >= limit.Limit {
			space.Severity = Critical
			state = "store full"
			detail += "; producers are blocked"
			space.Degrades = true
			space.reason = "the store has reached --store-limit; producers are blocked"
		}
		f.addNode(space, s.Node, state, detail)
	}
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
		p.reason = cmp.Or(n.Trouble, p.reason)
	}
	if n.Status != nil {
		p.reason = cmp.Or(n.Status.Reason, p.reason)
	}
	intactLeader := f.leaderID() != "" && (f.leader == nil || f.leader.DiskFault != adminapi.DiskDataLost)
	if intactLeader {
		p.Action = "Find out what removed the files. Then restart " + n.Node + ", which copies the log from the leader."
		p.Command = command("node restart", n.Node)
	} else {
		p.Action = "Do not restart " + n.Node + ", because its open files may hold the only copy. " +
			"Create a backup, or let the consumers drain the queues."
		p.Command = command("backup create", "FILE")
	}
	f.addNode(p, n.Node, "", p.reason+"; it accepts no messages")
}

// checkApplyLag reports a leader whose committed messages do not reach the index, and therefore no consumer.
func (f *finder) checkApplyLag(s *adminapi.Status) {
	if lag := time.Duration(s.ApplyLagMS) * time.Millisecond; s == f.leader && s.Halt == nil && lag >= maxApplyLag {
		p := Problem{
			Kind:     ApplyLagging,
			Severity: Critical,
			Degrades: true,
			Command:  logsCommand(s.Node),
			Action:   "Check the CPU and the disk of " + s.Node + ". Producers wait until the index has caught up.",
			reason:   "leader " + s.Node + " has not applied committed records for " + textfmt.CoarseDuration(lag) + "; delivery is delayed",
		}
		p.Object, p.Name = OnNode, s.Node
		f.add(p, lag, "index behind the log", "; confirmed messages are not delivered yet")
	}
}

func (f *finder) checkDedupWindow(s *adminapi.Status) {
	w := s.ShortDedupWindow
	if w == nil {
		return
	}
	kept := textfmt.CoarseDuration(time.Duration(w.KeptMS) * time.Millisecond)
	required := textfmt.CoarseDuration(time.Duration(w.RequiredMS) * time.Millisecond)
	p := Problem{
		Kind:    DedupWindowShort,
		Object:  OnCluster,
		Action:  "Raise --" + w.Limit + " on all nodes, or lower the send rate. A later resend is stored twice.",
		Command: command("help guarantees"),
	}
	detail := fmt.Sprintf(" to %s by --%s; a failover and the resend can take %s", kept, w.Limit, required)
	f.add(p, unknownAge, "deduplication window shortened", detail)
}

func (f *finder) checkCorruption(s *adminapi.Status) {
	if why := s.Storage.Corruption; why != "" && s.DiskFault != adminapi.DiskDataLost {
		p := Problem{
			Kind:     CorruptLog,
			Degrades: s.Role == adminapi.RoleLeader,
			Action:   "Check the disk. The node copies the log from a leader.",
		}
		if p.Degrades {
			p.Severity, p.Action, p.Command = Critical, "Transfer leadership, so that the node can copy an intact log.", command("cluster transfer-leader")
			p.reason = s.Node + " is the leader and has a corrupt log: " + why
		}
		p.explains = replicationEffects
		f.addNode(p, s.Node, "corrupt log", ": "+why)
	}
	if why := s.Storage.IndexCorruption; why != "" {
		p := Problem{
			Kind:     CorruptIndex,
			Degrades: true,
			Action:   "Wait for the rebuild, which loses no message. Check the disk.",
			reason:   s.Node + " is rebuilding its corrupt index",
		}
		if s == f.leader {
			p.Severity = Critical
			p.reason = "leader " + s.Node + " serves no clients while it rebuilds its corrupt index"
		}
		p.explains = replicationEffects
		f.addNode(p, s.Node, "rebuilding the index", ": "+why)
	}
}

func (f *finder) checkQuarantine(s *adminapi.Status) {
	var names []string
	for _, c := range s.Storage.Logs {
		if c.Name != "log" {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	advice := "Keep the quarantined log until the cluster is healthy."
	if f.condition() == Healthy {
		advice = "Delete the quarantined log when you no longer need its messages."
	}
	f.addNode(Problem{Kind: QuarantinedLog, Action: advice + " Check the disk for errors."}, s.Node,
		"", "quarantined log: "+strings.Join(names, ", ")+" in the data directory")
}

func (f *finder) checkZooKeeperPassword(s *adminapi.Status) {
	p := Problem{Kind: Configuration, Degrades: true}
	switch a := s.ZooKeeper.Auth; {
	case a == nil:
	case a.Denied:
		p.explains = passwordEffects
		p.Action = "Copy the ZooKeeper password file from a healthy node. No restart is needed."
		p.reason = s.Node + " " + a.Problem
		f.addNode(p, s.Node, "", s.Node+" is denied access to ZooKeeper and cannot vote: its password is wrong or was rotated")
	case a.Problem != "":
		p.Action = "Correct the error. Do not restart the node before then."
		p.reason = s.Node + " " + a.Problem
		f.addNode(p, s.Node, "", p.reason)
	}
}

func (f *finder) checkConfiguration(n adminapi.NodeReport) {
	s, l := n.Status, f.leader
	add := func(p Problem, text string) {
		p.Kind = cmp.Or(p.Kind, Configuration)
		p.reason = text
		f.addNode(p, s.Node, "", text)
	}
	if m := s.SizeMismatch; m != nil {
		add(Problem{
			Degrades: m.Degraded,
			Action:   "Add members, or correct --replicas.",
			Command:  command("member list"),
		}, m.Advice)
	}
	if u := s.Users; u != nil && u.Problem != "" {
		add(Problem{Degrades: true, Action: "Correct the users file. Do not restart the node before then."},
			s.Node+" cannot reload the users file and keeps the previous users: "+u.Problem)
	}
	if s.Link != nil && s.Link.WrongToken {
		p := Problem{
			Degrades: true,
			Action:   "Give all nodes the same --repl-token-file, and restart the node whose file was wrong.",
			explains: tokenEffects,
		}
		add(p, s.Node+" and the leader "+s.Leader+" have different replication tokens")
	}
	if s.Role == adminapi.RoleRefused && (l == nil || f.isNonMember(n)) {
		add(Problem{Action: "Correct the node's configuration, or stop the node."}, s.Reason)
	}
	if l == nil {
		return
	}
	if diffs := adminapi.DiffSettings(s.Settings, l.Settings); len(diffs) > 0 {
		add(Problem{
			Degrades: true,
			Action:   "Give all nodes the same configuration and users file.",
		}, describeDiffs(s.Node, l.Node, diffs))
	}
	for _, leader := range f.Nodes {
		off := (n.ClockOffset - leader.ClockOffset).Abs()
		if leader.Status == l && off > maxClockSkew+max(n.Latency, leader.Latency) {
			add(Problem{
				Kind:     ClockSkew,
				Degrades: true,
				Command:  "timedatectl status",
				Action:   "Synchronize the clocks with NTP. Expiry and schedules use the leader's clock.",
			},
				fmt.Sprintf("the clocks of %s and %s differ by %s", s.Node, l.Node, off.Round(time.Second)))
		}
	}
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
