package cli

import (
	"context"
	"path/filepath"
	"slices"

	"baton/node/adminapi"
)

// LastAddresses returns the admin addresses that this host or a responding node has for the given nodes. The result can
// have duplicates.
func (c Cluster) LastAddresses(target Target, ids []string) (peers []adminapi.Peer) {
	books := []AddressBook{target.knownAddresses()}
	if target.command != nil && !target.config.overridden {
		if dir := settingsDir(target.command.Flags()); dir != "" {
			books = append(books, readAddressBook(filepath.Join(dir, AddressBookName), target.Path))
		}
	}
	for _, b := range books {
		for id, address := range b.Admin {
			peers = append(peers, adminapi.Peer{Node: id, Admin: address})
		}
	}
	for _, n := range c.Nodes {
		peers = slices.Concat(peers, n.Status.Peers, n.Status.AbsentPeers)
	}
	return slices.DeleteFunc(peers, func(p adminapi.Peer) bool { return p.Admin == "" || !slices.Contains(ids, p.Node) })
}

// QueryLastAddresses requests the status of the given nodes at each of their [Cluster.LastAddresses]. It returns the
// results, including those that c already has. A node without a known address has no result. The error of a result
// wraps [ErrWrongNode] if another node has taken over the address.
func (c Cluster) QueryLastAddresses(ctx context.Context, target Target, ids []string) []Node {
	book := c.withRespondingCluster(target.knownAddresses())
	isOther := func(n Node) bool { return !slices.Contains(ids, n.Member.Data.Node) }
	queried := slices.DeleteFunc(slices.Concat(c.Nodes, c.Absent), isOther)
	var pending []Node
	for _, peer := range c.LastAddresses(target, ids) {
		n := nodeAt(peer.Node, peer.Admin)
		if !coversMember(slices.Concat(queried, pending), n.Member.Data) {
			pending = append(pending, n)
		}
	}
	return append(queried, queryEach(ctx, target, pending, book, nodeTimeout)...)
}

// UnidentifiedEndpoints returns the failed requests to the endpoints whose node ID is unknown.
func (c Cluster) UnidentifiedEndpoints() []Node {
	return slices.DeleteFunc(slices.Concat(c.Nodes, c.Absent), Node.hasID)
}
