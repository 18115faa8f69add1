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

// findClusters searches for clusters at and below p.Path. A znode is a cluster if it has member
// znodes or a child named "cluster".
func findClusters(ctx context.Context, p cli.Target) ([]foundCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.DiscoverTimeout)
	defer cancel()
	cfg, err := p.ZKConfig()
	if err != nil {
		return nil, err
	}
	zk, err := zkclient.Connect(cfg)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	defer zk.Close()
	s, err := zk.Session(ctx)
	if err != nil {
		return nil, err
	}

	var out []foundCluster
	budget := maxSearchZnodes
	var walk func(at string, depth int) error
	walk = func(at string, depth int) error {
		budget--
		if budget < 0 {
			return nil
		}
		children, _, err := s.Children(ctx, at)
		if errors.Is(err, zkclient.ErrNoNode) {
			return nil
		}
		if errors.Is(err, zkclient.ErrAuth) {
			return cli.ZKAuthError(p)
		}
		if err != nil {
			return fmt.Errorf("cannot list the znodes below %s: %w", at, err)
		}
		c := foundCluster{path: at, foreign: !slices.Contains(children, "cluster")}
		for _, name := range children {
			if _, _, ok := group.ParseName(name); ok {
				c.members++
			}
		}
		if c.members > 0 || !c.foreign {
			out = append(out, c)
			return nil
		}
		for _, name := range children {
			if child := path.Join(at, name); depth > 0 && child != "/zookeeper" {
				if err := walk(child, depth-1); err != nil {
					return err
				}
			}
		}
		return nil
	}

	root := cmp.Or(strings.TrimRight(p.Path, "/"), "/")
	err = walk(root, maxSearchDepth)
	slices.SortFunc(out, func(a, b foundCluster) int { return strings.Compare(a.path, b.path) })
	return out, err
}

// promptForCluster asks the user to select a cluster and returns its path. It does not prompt if
// there is only one cluster. If there is none, it returns the given path.
func promptForCluster(all []foundCluster, given string, in io.Reader, out io.Writer) (string, error) {
	switch len(all) {
	case 0:
		return given, nil
	case 1:
		return all[0].path, nil
	}
	fmt.Fprintf(out, "There are several clusters below %s:\n", given)
	for i, c := range all {
		kind := ""
		if c.foreign {
			kind = "  (ActiveMQ)"
		}
		fmt.Fprintf(out, "  %d  %s  %d members%s\n", i+1, c.path, c.members, kind)
	}
	lines := bufio.NewScanner(in)
	for {
		fmt.Fprintf(out, "Select a cluster (1 to %d): ", len(all))
		if !lines.Scan() {
			return "", cli.UsageError("several clusters are below %s: choose one with --zk-path", given)
		}
		n, err := strconv.Atoi(strings.TrimSpace(lines.Text()))
		if err == nil && n >= 1 && n <= len(all) {
			return all[n-1].path, nil
		}
	}
}
