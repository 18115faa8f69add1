package consolecmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"baton/cmd/internal/cli"
	"baton/zkclient"
	"baton/zkclient/group"
)

// foundCluster describes a cluster discovered in ZooKeeper.
type foundCluster struct {
	path    string
	members int
	foreign bool // true for an ActiveMQ store
}

const (
	maxSearchDepth  = 3   // maximum depth below the given path
	maxSearchZnodes = 500 // maximum number of znodes visited
)

// findClusters searches for clusters at and below target.Path. A znode is a cluster if it has member
// znodes or a child named "cluster".
// The search is limited to maxSearchDepth levels and maxSearchZnodes znodes.
func findClusters(ctx context.Context, target cli.Target) ([]foundCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.DiscoverTimeout)
	defer cancel()
	cfg, err := target.ZKConfig()
	if err != nil {
		return nil, err
	}
	zk, err := zkclient.Connect(cfg)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	defer zk.Close()
	session, err := zk.Session(ctx)
	if err != nil {
		return nil, err
	}

	search := clusterSearch{session: session, target: target, znodesLeft: maxSearchZnodes}
	root := cmp.Or(strings.TrimRight(target.Path, "/"), "/")
	err = search.walk(ctx, root, maxSearchDepth)
	slices.SortFunc(search.clusters, func(a, b foundCluster) int { return strings.Compare(a.path, b.path) })
	return search.clusters, err
}

// A clusterSearch is a depth-first search for clusters in ZooKeeper.
type clusterSearch struct {
	session    *zkclient.Session
	target     cli.Target
	znodesLeft int            // number of znodes that the search may still list
	clusters   []foundCluster // the results so far
}

// walk adds parent to s.clusters if it is a cluster. Otherwise it searches up to depthLeft levels below it.
func (s *clusterSearch) walk(ctx context.Context, parent string, depthLeft int) error {
	s.znodesLeft--
	if s.znodesLeft < 0 {
		return nil
	}
	children, _, err := s.session.Children(ctx, parent)
	switch {
	case errors.Is(err, zkclient.ErrNoNode):
		return nil
	case errors.Is(err, zkclient.ErrAuth):
		return cli.ZKAuthError(s.target)
	case err != nil:
		return fmt.Errorf("cannot list the znodes below %s: %w", parent, err)
	}
	if found, ok := recognizeCluster(parent, children); ok {
		s.clusters = append(s.clusters, found)
		return nil
	}
	if depthLeft <= 0 {
		return nil
	}
	for _, name := range children {
		child := path.Join(parent, name)
		if child == "/zookeeper" { // reserved for ZooKeeper's own data
			continue
		}
		if err := s.walk(ctx, child, depthLeft-1); err != nil {
			return err
		}
	}
	return nil
}

// recognizeCluster reports whether a znode with these children is a cluster, and describes it.
func recognizeCluster(znodePath string, children []string) (foundCluster, bool) {
	hasClusterRecord := slices.Contains(children, "cluster")
	found := foundCluster{path: znodePath, foreign: !hasClusterRecord}
	for _, name := range children {
		if _, _, ok := group.ParseName(name); ok {
			found.members++
		}
	}
	return found, found.members > 0 || hasClusterRecord
}

// promptForCluster asks the user to select a cluster and returns its path. It does not prompt if
// there is only one cluster. If there is none, it returns searchPath.
func promptForCluster(clusters []foundCluster, searchPath string, in io.Reader, out io.Writer) (string, error) {
	switch len(clusters) {
	case 0:
		return searchPath, nil
	case 1:
		return clusters[0].path, nil
	}
	fmt.Fprintf(out, "There are several clusters below %s:\n", searchPath)
	printClusterChoices(out, clusters)

	// Repeat the prompt until the answer is valid.
	lines := bufio.NewScanner(in)
	for {
		fmt.Fprintf(out, "Select a cluster (1 to %d): ", len(clusters))
		if !lines.Scan() {
			return "", cli.UsageError("several clusters are below %s: choose one with --zk-path", searchPath)
		}
		n, err := strconv.Atoi(strings.TrimSpace(lines.Text()))
		if err == nil && n >= 1 && n <= len(clusters) {
			return clusters[n-1].path, nil
		}
	}
}

// printClusterChoices lists the clusters, numbered from 1.
func printClusterChoices(out io.Writer, clusters []foundCluster) {
	for i, c := range clusters {
		kind := ""
		if c.foreign {
			kind = "  (ActiveMQ)"
		}
		fmt.Fprintf(out, "  %d  %s  %d members%s\n", i+1, c.path, c.members, kind)
	}
}
