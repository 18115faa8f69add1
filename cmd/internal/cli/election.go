package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/node/adminapi"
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
		case clusterID != "" && r.Cluster != nil && r.Cluster.ClusterID != clusterID:
		case !r.Connected:
			err = fmt.Errorf("%w from the nodes", ErrZooKeeperUnreachable)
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
