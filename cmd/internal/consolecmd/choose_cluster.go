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

	var clusters []foundCluster
	znodesLeft := maxSearchZnodes
	var walk func(parent string, depthLeft int) error
	walk = func(parent string, depthLeft int) error {
		znodesLeft--
		if znodesLeft < 0 {
			return nil
		}
		children, _, err := session.Children(ctx, parent)
		if errors.Is(err, zkclient.ErrNoNode) {
			return nil
		}
		if errors.Is(err, zkclient.ErrAuth) {
			return cli.ZKAuthError(target)
		}
		if err != nil {
			return fmt.Errorf("cannot list the znodes below %s: %w", parent, err)
		}
		hasClusterRecord := slices.Contains(children, "cluster")
		candidate := foundCluster{path: parent, foreign: !hasClusterRecord}
		for _, name := range children {
			if _, _, ok := group.ParseName(name); ok {
				candidate.members++
			}
		}
		if candidate.members > 0 || hasClusterRecord {
			clusters = append(clusters, candidate)
			return nil
		}
		for _, name := range children {
			if child := path.Join(parent, name); depthLeft > 0 && child != "/zookeeper" {
				if err := walk(child, depthLeft-1); err != nil {
					return err
				}
			}
		}
		return nil
	}

	root := cmp.Or(strings.TrimRight(target.Path, "/"), "/")
	err = walk(root, maxSearchDepth)
	slices.SortFunc(clusters, func(a, b foundCluster) int { return strings.Compare(a.path, b.path) })
	return clusters, err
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
	for i, c := range clusters {
		kind := ""
		if c.foreign {
			kind = "  (ActiveMQ)"
		}
		fmt.Fprintf(out, "  %d  %s  %d members%s\n", i+1, c.path, c.members, kind)
	}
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
