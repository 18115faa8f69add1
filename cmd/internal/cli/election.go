package cli

import (
	"cmp"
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
// After the first response, it waits at most electionGrace for the other nodes.
func ReadElection(ctx context.Context, target Target, addresses []string, clusterID string) (newest adminapi.ElectionState, err error) {
	ctx, cancel := withTimeShare(ctx, slowLinkTimeout)
	defer cancel()
	responses := requestElectionStates(ctx, target, addresses)

	err = errNoResponse // returned if no node serves a usable state
	for range addresses {
		resp := <-responses
		responded := resp.err == nil || errors.Is(resp.err, adminapi.ErrDenied)
		if responded {
			time.AfterFunc(electionGrace, cancel)
		}
		if resp.err != nil {
			continue
		}

		// Keep the newest state of a connected node of the expected cluster.
		state := resp.state
		if clusterID != "" && isOtherCluster(state, clusterID) {
			continue
		}
		if !state.Connected {
			err = fmt.Errorf("%w from the nodes", ErrZooKeeperUnreachable)
			continue
		}
		if newest.Cluster != nil && isOtherCluster(state, newest.Cluster.ClusterID) {
			return adminapi.ElectionState{}, errors.New("the node addresses belong to different clusters")
		}
		isFirstUsable := !newest.Connected
		if isFirstUsable || supersedes(state, newest) {
			newest = state
		}
	}
	if newest.Connected {
		return newest, nil
	}
	return newest, err
}

// supersedes reports whether state is newer than other. After a forced recovery, the removed nodes can use another
// ZooKeeper, whose versions say nothing about those of the recovered cluster.
func supersedes(state, other adminapi.ElectionState) bool {
	order := cmp.Compare(state.Version, other.Version)
	a, b := state.Cluster, other.Cluster
	if a != nil && b != nil {
		order = cmp.Or(cmp.Compare(a.Forced.Epoch, b.Forced.Epoch), cmp.Compare(a.Epoch, b.Epoch), order)
	}
	return order > 0
}

// An electionResponse is the result of requesting the election state from one node.
type electionResponse struct {
	state adminapi.ElectionState
	err   error
}

// requestElectionStates queries all addresses concurrently. The channel receives one response per
// address. It is buffered, so the caller need not read all responses.
func requestElectionStates(ctx context.Context, target Target, addresses []string) <-chan electionResponse {
	responses := make(chan electionResponse, len(addresses))
	for _, address := range addresses {
		go func() {
			client := &adminapi.Client{Address: address, HTTP: target.Nodes}
			state, err := client.Election(ctx)
			responses <- electionResponse{state: state, err: err}
		}()
	}
	return responses
}

// isOtherCluster reports whether state has a cluster record with an ID other than clusterID.
func isOtherCluster(state adminapi.ElectionState, clusterID string) bool {
	return state.Cluster != nil && state.Cluster.ClusterID != clusterID
}
