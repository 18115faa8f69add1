package consolecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/node/znode"
	"baton/tui/data"
	"baton/zkclient"
	"baton/zkclient/group"
)

// treeWatch watches a cluster's ZooKeeper tree for the console.
type treeWatch struct {
	at      cli.Target
	zk      *zkclient.Client
	group   *group.Observer
	changed chan struct{} // signals a tree change; capacity 1
}

func watchTree(at cli.Target, logger *slog.Logger) (*treeWatch, error) {
	cfg, err := at.ZKConfig()
	if err != nil {
		return nil, err
	}
	cfg.Logger = logger
	zk, err := zkclient.Connect(cfg)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	return &treeWatch{
		at:      at,
		zk:      zk,
		changed: make(chan struct{}, 1),
		group:   group.Observe(group.Config{Client: zk, Path: at.Path, Logger: logger}),
	}, nil
}

func (t *treeWatch) close() {
	_ = t.group.Close()
	_ = t.zk.Close()
}

// runWatch forwards tree updates to t.changed without blocking, until ctx is canceled. It also
// caches the node addresses.
func (t *treeWatch) runWatch(ctx context.Context) {
	for {
		select {
		case s := <-t.group.Updates():
			sleep.Wake(t.changed)
			t.at.CacheAddresses(s)
		case <-ctx.Done():
			return
		}
	}
}

// treeOf converts a ZooKeeper snapshot for the console.
func treeOf(s group.Snapshot, path, server string, sessionMS int) data.Tree {
	tree := data.Tree{
		View:      znode.ViewOf(s),
		At:        time.Now(),
		Path:      path,
		Server:    server,
		SessionMS: sessionMS,
	}
	if c := s.Cluster; c != nil {
		tree.Replicas = c.Replicas
		tree.Epoch = c.Epoch
		tree.Phase = c.Phase
		tree.Leader = c.Leader
		tree.Registered = slices.Collect(maps.Keys(c.Members))
	}
	tree.Foreign = s.Cluster == nil && len(s.Members) > 0
	for _, m := range s.Members {
		d := m.Data
		tree.Foreign = tree.Foreign && d.Node == ""
		if d.Node == "" { // ActiveMQ members have only a sequence number
			d.Node = cmp.Or(d.Container, "broker") + "-" + cmp.Or(strings.TrimLeft(m.Eid, "0"), "0")
		}
		tree.Members = append(tree.Members, data.Member{
			Eid:             m.Eid,
			Node:            d.Node,
			Session:         fmt.Sprintf("%x", uint64(m.Session)),
			Position:        d.Position,
			Epoch:           d.Epoch,
			Weight:          d.Weight,
			Sealed:          d.Sealed,
			Suspect:         d.Suspect,
			UnhealthyReason: d.UnhealthyReason,
			DiskFault:       adminapi.DiskFault(d.DiskFault),
			Elected:         d.Elected,
			State:           d.State,
			Address:         d.Address,
			Clients:         d.Clients,
			Admin:           d.Admin,
		})
	}
	return tree
}

// servedTree returns a reader of the election state that the nodes serve. It needs no access to
// ZooKeeper. The reader also asks the nodes that join later.
func servedTree(at cli.Target, addresses []string) data.TreeReader {
	var members []string
	return func(ctx context.Context) (data.Tree, error) {
		all := slices.Concat(addresses, members)
		slices.Sort(all)
		e, err := cli.ReadElection(ctx, at, slices.Compact(all), "")
		if err != nil {
			return data.Tree{}, err
		}
		members = members[:0]
		for _, m := range e.Members {
			members = append(members, m.Data.Admin)
		}
		return treeOf(e.Snapshot(), e.ZooKeeper.Path, e.ZooKeeper.Server, e.ZooKeeper.TimeoutMS), nil
	}
}

// readTree implements data.TreeReader. It uses cached state and sends no request to ZooKeeper.
func (t *treeWatch) readTree(context.Context) (data.Tree, error) {
	s := t.group.Snapshot()
	st := t.zk.State()
	tree := treeOf(s, t.at.Path, st.Server, int(st.SessionTimeout.Milliseconds()))
	switch {
	case st.Err != nil:
		return tree, textfmt.PlainError(st.Err)
	case !st.Connected:
		return tree, fmt.Errorf("ZooKeeper at %s is unreachable", strings.Join(t.at.Servers, ","))
	case !s.Connected && s.Err != nil:
		return tree, s.Err
	case !s.Connected:
		return tree, errors.New("no cluster exists at " + t.at.Path + " yet")
	}
	return tree, nil
}
