package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/node/pkg/textfmt"
)

// recentService is the age up to which a leader's record of service shows that it can confirm sends.
const recentService = 2 * time.Second

const rescueHelp = "help disaster-recovery/reading-a-quarantined-log"

// secondCluster describes the removed nodes that serve clients.
type secondCluster struct {
	nodes  []adminapi.Peer
	leader string // empty if unknown
	age    time.Duration
}

// add lists a node, unless its ID is already listed.
func (c *secondCluster) add(p adminapi.Peer) {
	if !slices.ContainsFunc(c.nodes, func(listed adminapi.Peer) bool { return listed.Node == p.Node }) {
		c.nodes = append(c.nodes, p)
	}
}

func peerOf(s *adminapi.Status) adminapi.Peer {
	return adminapi.Peer{Node: s.Node, Admin: s.Addresses[listener.Admin]}
}

// separateSecondCluster sets f.second, and removes its nodes from f.Nodes, because the other rules describe one
// cluster. The members report a second cluster. The caller can also have the status of its nodes.
func (f *finder) separateSecondCluster() {
	second := &f.second
	second.age = unknownAge
	for s := range f.statuses {
		if f.servesAfterRemoval(s) {
			second.leader = s.Node
			second.add(peerOf(s))
			for _, peer := range s.Peers {
				if link := s.FollowerByID(peer.Node); link != nil && link.Connected {
					second.add(peer)
				}
			}
		}
	}
	for s := range f.statuses {
		if reported := s.SecondCluster; reported != nil {
			second.leader = cmp.Or(second.leader, reported.Leader)
			second.age = max(second.age, ageAt(s.Now, reported.Since))
			for _, peer := range reported.Nodes {
				second.add(peer)
			}
		}
	}
	slices.SortFunc(second.nodes, func(a, b adminapi.Peer) int { return cmp.Compare(a.Node, b.Node) })
	f.Nodes = slices.DeleteFunc(f.Nodes, func(n adminapi.NodeReport) bool {
		return n.Status != nil && slices.Contains(second.nodes, peerOf(n.Status))
	})
}

// servesAfterRemoval reports whether a leader can confirm sends although a forced recovery has removed it.
func (f *finder) servesAfterRemoval(s *adminapi.Status) bool {
	service := s.History.Service
	isServing := s.Role == adminapi.RoleLeader && s.State == adminapi.StateServing
	hasEvidence := service.Epoch == s.Epoch && service.Cause == "" && s.Now.Sub(service.End) < recentService
	if !isServing || !hasEvidence {
		return false
	}
	removedIt := func(r adminapi.ForcedRecovery) bool { return slices.Contains(r.Lost, s.Node) }
	return slices.ContainsFunc(f.recoveriesAfter(s.ClusterID, s.Epoch), removedIt)
}

// recoveriesAfter returns the forced recoveries of a cluster after an epoch that any node knows, oldest first.
func (f *finder) recoveriesAfter(clusterID string, epoch uint64) (list []adminapi.ForcedRecovery) {
	for s := range f.statuses {
		if s.ClusterID == clusterID {
			list = adminapi.MergeRecoveries(list, s.History.Recoveries)
		}
	}
	return slices.DeleteFunc(list, func(r adminapi.ForcedRecovery) bool { return r.Epoch <= epoch })
}

// checkSecondCluster reports the removed nodes that serve clients.
func (f *finder) checkSecondCluster() {
	second := f.second
	if len(second.nodes) == 0 {
		return
	}
	var ids, located []string
	for _, n := range second.nodes {
		ids = append(ids, n.Node)
		located = append(located, n.Node+" at "+n.Admin)
	}
	p := Problem{
		Kind:     SecondCluster,
		Severity: Critical,
		Object:   OnCluster,
		Degrades: true,
		AtLeast:  true,
		Remedy: "Stop " + joinList(located) + " now, and disable the service on each of these hosts. " +
			"Keep the data directories, and rescue the messages from the log of " + cmp.Or(second.leader, "the leader") + ".",
		Command: command(rescueHelp),
		reason:  "a second cluster serves clients on " + joinList(ids),
	}
	detail := " on " + joinList(ids) + prefixed(", led by ", second.leader) +
		"; since a forced recovery, this cluster does not receive the messages that are confirmed there"
	f.add(p, second.age, "a second cluster has served clients", detail)
}

// checkQuarantine reports the logs that a node keeps besides its current log.
func (f *finder) checkQuarantine(s *adminapi.Status) {
	var names, contents []string
	var mayHaveOnlyCopy, mayBeCorrupt bool
	for _, stored := range s.Storage.Logs {
		if stored.Name == "log" {
			continue
		}
		names = append(names, stored.Name)
		recoveries := f.recoveriesAfter(s.ClusterID, max(stored.IntactUpTo.Epoch, stored.LastKnownEnd.Epoch))
		content, hasMessages := describeDiscarded(stored, recoveries)
		if content != "" {
			contents = append(contents, "; "+stored.Name+" "+content)
		}
		mayHaveOnlyCopy = mayHaveOnlyCopy || hasMessages
		predatesRecovery := len(recoveries) > 0 || stored.Discarded != nil
		isIntact := stored.IntactUpTo == stored.LastKnownEnd && stored.Error == ""
		mayBeCorrupt = mayBeCorrupt || !predatesRecovery || !isIntact
	}
	if len(names) == 0 {
		return
	}
	p := Problem{Kind: QuarantinedLog, Remedy: "Keep the quarantined log until the cluster is healthy."}
	switch {
	case mayHaveOnlyCopy:
		p.Remedy = "Keep the quarantined log, which can be the only copy of these messages. Rescue them before you delete it."
		p.Command = command(rescueHelp)
	case f.condition() == Healthy:
		p.Remedy = "Delete the quarantined log when you no longer need its messages."
	}
	if mayBeCorrupt {
		p.Remedy += " Check the disk for errors."
	}
	f.addNode(p, s.Node, "", "quarantined log: "+strings.Join(names, ", ")+" in the data directory"+strings.Join(contents, ""))
}

// describeDiscarded says what a quarantined log holds beyond the end from which a forced recovery continued, and whether
// that can include messages. The text is empty if the log holds nothing newer. recoveries are those after the log's end.
func describeDiscarded(stored adminapi.LogCopy, recoveries []adminapi.ForcedRecovery) (text string, hasMessages bool) {
	const lacking = " that the cluster lacks since a forced recovery"
	found := stored.Discarded
	switch {
	case found == nil && (len(recoveries) == 0 || !recoveries[0].Discards(stored.IntactUpTo)):
		return "", false
	case found == nil, found.Messages == 0 && found.AtLeast:
		return "holds records" + lacking + ", which can include confirmed messages", true
	case found.Messages == 0:
		return "holds records" + lacking + ", but no messages among them", false
	}
	count := textfmt.Count(int(found.Messages), "message")
	if found.AtLeast {
		count = "at least " + count
	}
	return "holds " + count + lacking + prefixed(", stored ", adminapi.FormatSpan(found.First, found.Last)), true
}
