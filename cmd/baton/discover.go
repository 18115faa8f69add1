package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"baton/node"
	"baton/node/admin/adminapi"
	"baton/repl/election"
	"baton/zkclient"
	"baton/zkclient/group"
)

// discovered is a cluster as ZooKeeper shows it, with what each node says.
type discovered struct {
	snap  group.Snapshot
	nodes []discoveredNode // in the order of arrival
}

type discoveredNode struct {
	member group.Member
	status adminapi.Status
	err    error         // the node did not answer
	ahead  time.Duration // of this machine's clock is the node's
}

// discoverTimeout bounds finding a cluster and asking its nodes.
const discoverTimeout = 5 * time.Second

// connect returns a client that has a session. The caller closes it.
func connect(ctx context.Context, cfg zkclient.Config) (*zkclient.Client, error) {
	servers := cfg.Servers
	if _, err := zkclient.Resolve(ctx, servers); err != nil {
		return nil, exitError{exitUnreachable, fmt.Errorf("--zk: %w", err)}
	}
	if why, all := refusals(ctx, servers, true); all {
		return nil, silentZooKeeper(why)
	}
	zk, err := zkclient.Connect(cfg)
	if err != nil {
		return nil, usageError("%w", err)
	}
	if _, err := zk.Session(ctx); err != nil {
		zk.Close()
		why, _ := refusals(context.WithoutCancel(ctx), servers, false)
		return nil, silentZooKeeper(why)
	}
	return zk, nil
}

func silentZooKeeper(tried string) error {
	return exitError{exitUnreachable, fmt.Errorf("ZooKeeper does not answer (%s): check --zk, or start one for development with: baton zk", tried)}
}

// refusals says what came of a connection to each server, and whether all of
// them refused it, so that there is nobody to wait for. With one it returns as
// soon as one of them takes it, and says nothing of the others.
func refusals(ctx context.Context, servers []string, one bool) (tried string, all bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	said, refused := make([]string, len(servers)), make([]bool, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", s)
			refused[i] = errors.Is(err, syscall.ECONNREFUSED)
			switch {
			case err == nil:
				c.Close()
				if one {
					cancel()
				}
				said[i] = s + ": connected, but it does not speak as ZooKeeper does, or serves nobody"
			case refused[i]:
				said[i] = s + ": nothing listens there"
			default:
				said[i] = s + ": no connection within a second"
			}
		})
	}
	wg.Wait()
	return strings.Join(said, "; "), !slices.Contains(refused, false)
}

// checkZooKeeper says whether the servers that a local cluster was told to use
// answer; without any it starts its own.
func checkZooKeeper(ctx context.Context, servers []string) error {
	if len(servers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	zk, err := connect(ctx, zkclient.Config{Servers: servers})
	if err != nil {
		return err
	}
	return zk.Close()
}

// look reads the cluster's tree once. It needs nobody but ZooKeeper.
func look(ctx context.Context, at place) (group.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	cfg, err := at.zookeeper()
	if err != nil {
		return group.Snapshot{}, err
	}
	zk, err := connect(ctx, cfg)
	if err != nil {
		return group.Snapshot{}, err
	}
	defer zk.Close()
	o := group.Observe(group.Config{Client: zk, Path: at.path})
	defer o.Close()
	for {
		select {
		case s := <-o.Updates():
			if s.Connected && s.Cluster == nil && len(s.Members) == 0 && s.Err == nil {
				return s, noCluster(at)
			}
			if errors.Is(s.Err, zkclient.ErrAuth) {
				return s, locked(at)
			}
			if s.Connected {
				return s, s.Err
			}
		case <-ctx.Done():
			s := o.Snapshot()
			if s.Err != nil {
				return s, s.Err
			}
			return s, noCluster(at)
		}
	}
}

func noCluster(at place) error {
	return exitError{exitUnreachable, fmt.Errorf("there is no cluster at %s on %s: check --zk-path", at.path, strings.Join(at.servers, ","))}
}

// locked says that ZooKeeper does not show the cluster to this user.
func locked(at place) error {
	if at.passwordFile == "" {
		return usageError("%s in ZooKeeper is protected by a password: give the file that the nodes have with --zk-password-file", at.path)
	}
	return usageError("%s in ZooKeeper is not for the user and password in --zk-password-file %s: give the file that the nodes have", at.path, at.passwordFile)
}

// discover reads the tree and asks every node.
func discover(ctx context.Context, at place) (discovered, error) {
	snap, err := look(ctx, at)
	if err != nil {
		return discovered{snap: snap}, err
	}
	return ask(ctx, at, snap)
}

// ask asks every node of a tree, and a leader that is missing there.
func ask(ctx context.Context, at place, snap group.Snapshot) (discovered, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	d := discovered{snap: snap, nodes: make([]discoveredNode, len(snap.Members))}
	var wg sync.WaitGroup
	for i, m := range snap.Members {
		d.nodes[i].member = m
		wg.Go(func() { d.nodes[i].ask(ctx, at) })
	}
	wg.Wait()
	if l, ok := d.unlisted(); ok {
		l.ask(ctx, at)
		d.nodes = append(d.nodes, l)
	}
	return d, d.denied()
}

// ask asks a node at the address that it has published.
func (n *discoveredNode) ask(ctx context.Context, at place) {
	m := n.member.Data
	if m.Admin == "" {
		n.err = errors.New("publishes no admin address")
		return
	}
	n.status, n.err = (&adminapi.Client{Address: m.Admin, HTTP: at.nodes}).Status(ctx)
	n.ahead = time.Until(n.status.Now)
	if n.err == nil && n.status.Node != m.Node {
		n.err = fmt.Errorf("%w: %s publishes %s, and there is %s: start %s with an address in --listen-admin that other machines can reach", errSomebodyElse, m.Node, m.Admin, n.status.Node, m.Node)
	}
}

// unlisted is a leader that has lost its session in ZooKeeper. It may well serve, and
// those that follow it know where.
func (d discovered) unlisted() (l discoveredNode, ok bool) {
	for _, n := range d.nodes {
		at := n.status.Link
		if n.err != nil || at == nil || !at.Connected || at.Admin == "" || slices.ContainsFunc(d.snap.Members, func(m group.Member) bool { return m.Data.Node == at.Leader }) {
			continue
		}
		l.member.Data = group.MemberData{Node: at.Leader, Admin: at.Admin, Clients: at.Stomp}
		return l, true
	}
	return l, false
}

// denied is why no node tells anything to whoever asks, nil if one does.
func (d discovered) denied() (why error) {
	for _, n := range d.nodes {
		if n.err == nil {
			return nil
		}
		if errors.Is(n.err, adminapi.ErrDenied) {
			why = n.err
		}
	}
	return why
}

// errSomebodyElse: another node is at the address that a member publishes.
var errSomebodyElse = errors.New("wrong address")

// unproven names the addresses of members that did not prove that they have the
// token.
func (d discovered) unproven() error {
	var errs []error
	for _, n := range d.nodes {
		if errors.Is(n.err, adminapi.ErrNotProven) {
			errs = append(errs, n.err)
		}
	}
	return errors.Join(errs...)
}

// brokers are where the members of a cluster serve clients.
func brokers(snap group.Snapshot) (all []string) {
	for _, m := range snap.Members {
		if at := m.Data.Clients; at != "" && !slices.Contains(all, at) { // a killed process leaves its member node behind for a while
			all = append(all, at)
		}
	}
	return all
}

// runningView is the election's view without the member nodes of processes that
// do not answer. A killed process leaves its member node behind for a while.
func (d discovered) runningView() election.View {
	snap := d.snap
	snap.Members = nil
	for _, n := range d.nodes {
		if n.err == nil && n.member.Eid != "" && n.status.Incarnation == n.member.Data.Incarnation {
			snap.Members = append(snap.Members, n.member)
		}
	}
	return node.ViewOf(snap)
}

// leader is the node that says it leads the newest epoch.
func (d discovered) leader() (discoveredNode, bool) {
	var found discoveredNode
	ok := false
	for _, n := range d.nodes {
		if n.err == nil && n.status.Role == adminapi.RoleLeader && (!ok || n.status.Epoch > found.status.Epoch) {
			found, ok = n, true
		}
	}
	return found, ok
}
