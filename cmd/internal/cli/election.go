package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// electionGrace is how long [ReadElection] waits for the remaining nodes after the first response.
const electionGrace = 150 * time.Millisecond

// ReadElection returns the newest election state that a node at one of the addresses serves. It
// ignores nodes that are not connected to ZooKeeper. If clusterID is not empty, it also ignores the
// nodes of other clusters. It fails if the remaining nodes belong to different clusters.
func ReadElection(ctx context.Context, at Target, addresses []string, clusterID string) (newest adminapi.ElectionState, err error) {
	ctx, cancel := withTimeShare(ctx, nodeTimeout)
	defer cancel()
	type response struct {
		adminapi.ElectionState
		err error
	}
	responses := make(chan response, len(addresses))
	for _, address := range addresses {
		go func() {
			e, err := (&adminapi.Client{Address: address, HTTP: at.Nodes}).Election(ctx)
			responses <- response{e, err}
		}()
	}
	err = errNoResponse
	for range addresses {
		r := <-responses
		if r.err == nil || errors.Is(r.err, adminapi.ErrDenied) {
			time.AfterFunc(electionGrace, cancel)
		}
		switch {
		case r.err != nil:
		case !r.Connected:
			err = fmt.Errorf("%w from the nodes", ErrZooKeeperUnreachable)
		case clusterID != "" && r.Cluster != nil && r.Cluster.ClusterID != clusterID:
		case r.Cluster != nil && newest.Cluster != nil && r.Cluster.ClusterID != newest.Cluster.ClusterID:
			return adminapi.ElectionState{}, errors.New("the node addresses belong to different clusters")
		case !newest.Connected || r.Version > newest.Version:
			newest = r.ElectionState
		}
	}
	if newest.Connected {
		return newest, nil
	}
	return newest, err
}

// findFromSettings discovers a cluster whose settings list node addresses, without a ZooKeeper
// credential. It tries the election state that the nodes serve, then ZooKeeper if that is readable,
// and then the statuses of the nodes.
func findFromSettings(ctx context.Context, at Target) (Cluster, error) {
	book := at.knownAddresses()
	addresses := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(at.Endpoints), maps.Values(book.Admin)))))
	if e, err := ReadElection(ctx, at, addresses, book.ClusterID); err == nil && len(e.Members) > 0 {
		at.CacheAddresses(e.Snapshot())
		return Cluster{Snapshot: e.Snapshot()}, nil
	}
	if len(at.Servers) > 0 {
		if d, err := findInZooKeeper(ctx, at); err == nil || d.WithoutZooKeeper && len(at.Endpoints) == 0 {
			return d, err
		} else if len(at.Endpoints) == 0 && errors.Is(err, ErrZooKeeperUnreachable) {
			return d, err
		} else if published := readPublishedAddresses(ctx, at); len(published) > 0 { // the known addresses may be outdated
			book.Admin, book.ClusterID = published, ""
			if e, err := ReadElection(ctx, at, slices.Collect(maps.Values(published)), ""); err == nil && len(e.Members) > 0 {
				at.CacheAddresses(e.Snapshot())
				return Cluster{Snapshot: e.Snapshot()}, nil
			}
		} else if len(addresses) == 0 {
			return d, err
		}
	}
	seeds := endpointNodes(at)
	for _, id := range slices.Sorted(maps.Keys(book.Admin)) {
		if !slices.Contains(at.Endpoints, book.Admin[id]) {
			seeds = append(seeds, nodeAt(id, book.Admin[id]))
		}
	}
	at.FindPeers = true
	var expected *AddressBook
	if len(at.Endpoints) == 0 {
		expected = &book
	}
	d, err := queryDirectly(ctx, at, seeds, expected)
	if errors.Is(err, errNoResponse) {
		err = Exit(ExitUnreachable, fmt.Errorf("%w; if the nodes have other addresses, use --endpoints", err))
	}
	return d, err
}

// withElection adds the election state that the responding nodes serve. It returns d unchanged if no
// node serves it, or if the leader has a follower that is unreachable from this host.
func (d Cluster) withElection(ctx context.Context, at Target) Cluster {
	l, leads := d.Leader()
	if leads && len(l.Status.Quorum.Missing) == 0 && len(d.RespondingAddresses()) < len(d.Nodes) {
		return d // the unreachable endpoint is not a member that is down, and must remain visible
	}
	for _, f := range l.Status.Followers {
		if n, ok := d.Node(f.Node); f.Connected && (!ok || n.Err != nil) {
			return d
		}
	}
	e, err := ReadElection(ctx, at, d.RespondingAddresses(), "")
	if err != nil {
		return d
	}
	merged := Cluster{Snapshot: e.Snapshot()}
	for _, m := range e.Members {
		n, ok := d.Node(m.Data.Node)
		if ok && n.Err == nil {
			m.Data.Admin = n.Member.Data.Admin // the published address may be unreachable from this host
		} else {
			n.Err = cmp.Or(n.Err, errors.New("no response at "+m.Data.Admin))
		}
		n.Member = m
		merged.Nodes = append(merged.Nodes, n)
	}
	for _, n := range d.Nodes {
		if _, listed := merged.Node(n.Member.Data.Node); !listed && n.Err == nil { // the node has no ZooKeeper session
			n.Member = group.Member{Data: n.Member.Data}
			merged.Nodes = append(merged.Nodes, n)
		}
	}
	return merged
}

// hasSettings reports whether a context or --config selects the cluster, and the command line names
// no addresses.
func (p *Target) hasSettings() bool {
	if p.command == nil {
		return false
	}
	fs := p.command.Flags()
	return settingsDir(fs) != "" && (len(p.Endpoints) == 0 || isFromContext(fs, "endpoints"))
}

// PrefersNodes reports whether a context, --config or --endpoints selects the cluster. The election
// state then comes from the nodes if they serve it.
func (p *Target) PrefersNodes() bool { return len(p.Endpoints) > 0 || p.hasSettings() }
