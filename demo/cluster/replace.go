package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"baton/demo/supervisor"
	"baton/demo/tcpproxy"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
)

// replacementName returns the ID of the node that can replace the given node, or "". Only the last
// node can be replaced. In a cluster of three nodes, n4 replaces n3, and n3 later replaces n4.
func (c *Cluster) replacementName(name string) string {
	last := fmt.Sprintf("n%d", c.cfg.Nodes)
	spare := fmt.Sprintf("n%d", c.cfg.Nodes+1)
	return map[string]string{last: spare, spare: last}[name]
}

// nodeName returns the ID of the node with index i. If an earlier run in the same data directory
// replaced that node, it returns the ID of the replacement.
func (c *Cluster) nodeName(i int) string {
	exists := func(name string) bool {
		_, err := os.Stat(c.NodeDir(name))
		return err == nil
	}
	name := fmt.Sprintf("n%d", i+1)
	replacement := c.replacementName(name)
	if replacement != "" && !exists(name) && exists(replacement) {
		return replacement
	}
	return name
}

// Replacement returns the ID of the node that can be replaced, and the ID of its replacement.
func (c *Cluster) Replacement() (old, replacement string) {
	old = c.members()[c.cfg.Nodes-1].name
	return old, c.replacementName(old)
}

// ProvisionReplacement deletes the data of the last node, which must be down. It then starts a node
// with a new ID and an empty data directory at the same addresses. The new node is not a member
// until [Cluster.CompleteReplacement] is called. It must not be called concurrently with itself.
func (c *Cluster) ProvisionReplacement() error {
	before := c.topology.Load()
	old := before.members[c.cfg.Nodes-1]
	if old.proc.Status().State.Alive() {
		return fmt.Errorf("%s: %w; kill it before you replace it", old.name, supervisor.ErrRunning)
	}

	// Create the new node with the addresses and the proxies of the old one.
	replacement := &member{
		name:      c.replacementName(old.name),
		addresses: old.addresses,
		api:       old.api,
		zk:        old.zk,
		clients:   old.clients,
		changed:   make(chan struct{}, 1),
	}
	replacement.last.Node = replacement.name
	after := before.withReplacement(c.cfg.Nodes-1, replacement)
	var err error
	replacement.proc, err = c.newProcess(replacement.name, c.nodeArgs(after, replacement), replacement)
	if err != nil {
		return err
	}

	// Remove the faults, the process and the data of the old node.
	healErr := c.Heal(old.name)
	closeErr := old.proc.Close()
	removeErr := os.RemoveAll(c.NodeDir(old.name))
	if err := errors.Join(healErr, closeErr, removeErr); err != nil {
		return errors.Join(err, replacement.proc.Close())
	}
	old.mu.Lock()
	old.stopWatching()
	old.mu.Unlock()

	// Switch to the new topology, and start the new node.
	c.topology.Store(after)
	c.mu.Lock()
	c.replaced = old.name
	c.mu.Unlock()
	return c.startMember(replacement)
}

// withReplacement returns a copy of t in which replacement takes over the position and the links of the
// last member, which has the given index.
func (t *topology) withReplacement(last int, replacement *member) *topology {
	old := t.members[last]
	rename := func(name string) string {
		if name == old.name {
			return replacement.name
		}
		return name
	}
	after := &topology{
		members: append(slices.Clone(t.members[:last]), replacement),
		links:   map[link]*tcpproxy.Proxy{},
	}
	for l, p := range t.links {
		after.links[link{rename(l.from), rename(l.to)}] = p
	}
	return after
}

// CompleteReplacement makes the node from [Cluster.ProvisionReplacement] a member in place of the
// lost node, like baton member replace. It retries until the change is complete or ctx is
// cancelled. It does nothing if no replacement is pending.
func (c *Cluster) CompleteReplacement(ctx context.Context) error {
	c.mu.Lock()
	lost := c.replaced
	c.mu.Unlock()
	if lost == "" {
		return nil
	}

	joining := c.replacementName(lost)
	var changeErr error
	for {
		leader, err := c.findMember(c.Health(ctx).Leader)
		hasLeader := err == nil
		if hasLeader {
			status := c.pollStatus(ctx, leader).Status
			if isReplaced(status, lost, joining) {
				break
			}
			_, changeErr = leader.api.ChangeMembers(ctx, []string{joining}, []string{lost})
		}
		if !sleep.For(ctx, 200*time.Millisecond) {
			return fmt.Errorf("replace %s with %s: %w", lost, joining, errors.Join(ctx.Err(), changeErr))
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.replaced = ""
	return nil
}

// isReplaced reports whether the leader counts the joining node as a voter, and no longer misses the
// lost node.
func isReplaced(leader adminapi.Status, lost, joining string) bool {
	if slices.Contains(leader.Quorum.Missing, lost) {
		return false
	}
	isVoter := func(f adminapi.Follower) bool { return f.Node == joining && f.Voter }
	return leader.Node == joining || slices.ContainsFunc(leader.Followers, isVoter)
}
