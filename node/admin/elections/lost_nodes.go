package elections

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
	"baton/zkclient/group"
)

// checkLost returns an error if the ID of a lost node is invalid, or if the node has a status or a member znode.
func checkLost(lost []string, members []group.Member, nodes []adminapi.RecoveryNode) error {
	for _, id := range lost {
		if err := znode.CheckID(id); err != nil {
			return err
		}
		if slices.ContainsFunc(nodes, func(n adminapi.RecoveryNode) bool { return n.Node == id }) {
			return fmt.Errorf("%s is running, so it is not lost: remove it from the lost nodes", id)
		}
		if slices.ContainsFunc(members, func(m group.Member) bool { return m.Data.Node == id }) {
			return fmt.Errorf("%s has a ZooKeeper session, so it may be running: "+
				"if its host is lost, repeat the command after the session has expired", id)
		}
	}
	return nil
}

// lostAddresses returns the valid admin addresses that a request has for its lost nodes.
func lostAddresses(request adminapi.RecoveryRequest) (list []adminapi.Peer) {
	const addressBytesMax = 300
	for _, n := range request.Nodes {
		for _, peer := range n.AbsentPeers {
			_, _, err := net.SplitHostPort(peer.Admin)
			if err == nil && len(peer.Admin) <= addressBytesMax && slices.Contains(request.Lost, peer.Node) {
				list = append(list, peer)
			}
		}
	}
	return list
}

// checkRemovalNeeded refuses a forced recovery without the lost nodes if the running nodes can remove them safely.
func checkRemovalNeeded(lost []string, v election.View) error {
	outage := election.Diagnose(v)
	switch {
	case outage.Forcible || outage.TooFewNodes || !v.Exists:
		return nil
	case outage.Cause != "":
		return errors.New(outage.String())
	}
	return fmt.Errorf("recovery is not needed: the running nodes have a quorum; use baton member replace, or baton member remove %s",
		strings.Join(lost, " "))
}
