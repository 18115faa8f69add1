package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"baton/demo/corruption"
	"baton/demo/supervisor"
)

// StorageVerbs returns the verbs that change the files of a node. They have no
// key, because the console cannot forecast their effect.
func StorageVerbs() []Verb {
	verb := func(name string, needs Needs, inject corruption.Func, help string) Verb {
		return Verb{Name: name, Help: help, Reach: ReachNode, Needs: needs, Damages: true, do: onFiles(inject)}
	}
	return []Verb{
		verb("flip-log", NeedsNothing, corruption.FlipLog, "flip one bit anywhere in the log"),
		verb("flip-tail", NeedsNothing, corruption.FlipTail, "flip one bit in the last batches of the log"),
		verb("flip-header", NeedsNothing, corruption.FlipHeader, "flip one bit in a segment header"),
		verb("flip-meta", NeedsDown, corruption.FlipMeta, "flip one bit in META"),
		verb("lose-flushed", NeedsDown, corruption.RemoveFlushed, "remove the file FLUSHED"),
		verb("lose-newest-segment", NeedsDown, corruption.RemoveNewestSegment, "remove the last log segment"),
		verb("lose-oldest-segment", NeedsDown, corruption.RemoveOldestSegment, "remove the first log segment"),
		verb("lose-middle-segment", NeedsDown, corruption.RemoveMiddleSegment, "remove a segment from the middle of the log"),
		verb("truncate-segment", NeedsDown, corruption.TruncateSegment, "shorten the last log segment"),
		{Name: "copy-dir", Help: "copy the data directory, like a VM snapshot", Reach: ReachNode, Needs: NeedsNothing,
			do: whilePaused(onFiles(corruption.CopyDir))},
		verb("roll-back-dir", NeedsDown, corruption.RollBackDir, "replace the data directory with the copy from copy-dir"),
		{Name: "stray-files", Help: "create unrelated files in log/; without a node, on all nodes", Reach: ReachNode, Needs: NeedsNothing, OrAll: true,
			do: onFiles(corruption.AddStrayFiles)},
	}
}

// NodeDir returns the data directory of a node.
func (c *Cluster) NodeDir(name string) string { return filepath.Join(c.dir, name) }

// SeedStorageFaults seeds the choice of the files and bits that storage faults
// damage. Without a call the seed is random.
func (c *Cluster) SeedStorageFaults(seed uint64) {
	c.storage.Lock()
	defer c.storage.Unlock()
	c.storage.rng = rand.New(rand.NewPCG(seed, 0))
}

// TakeDamage returns the storage faults that were injected since the previous
// call, oldest first.
func (c *Cluster) TakeDamage() []corruption.Damage {
	c.storage.Lock()
	defer c.storage.Unlock()
	damage := c.storage.damage
	c.storage.damage = nil
	return damage
}

// onFiles injects a storage fault into one node, or into all nodes if name is "".
func onFiles(inject corruption.Func) deed {
	return func(_ context.Context, c *Cluster, v Verb, name string) error {
		if name == "" && v.OrAll {
			return c.each(func(m *member) error { return c.injectStorageFault(m, v, inject) })
		}
		m, err := c.member(name)
		if err != nil {
			return err
		}
		return c.injectStorageFault(m, v, inject)
	}
}

func (c *Cluster) injectStorageFault(m *member, v Verb, inject corruption.Func) error {
	if v.Needs == NeedsDown && m.proc.Status().State.Alive() {
		return fmt.Errorf("%s: %w; kill or stop it before %s", m.name, supervisor.ErrRunning, v.Name)
	}
	c.storage.Lock()
	defer c.storage.Unlock()
	d, err := inject(c.NodeDir(m.name), c.storage.rng)
	if err != nil {
		return err
	}
	c.storage.damage = append(c.storage.damage, d)
	c.note(v, m.name, fmt.Sprintf("%s %s: %s", v.Name, m.name, d.Text), "")
	return nil
}

// whilePaused stops a running node with SIGSTOP for the duration of do.
func whilePaused(do deed) deed {
	return func(ctx context.Context, c *Cluster, v Verb, name string) error {
		m, err := c.member(name)
		if err != nil {
			return err
		}
		if err := m.waitStarted(ctx); err != nil {
			return err
		}
		if m.proc.Status().State != supervisor.StateRunning {
			return do(ctx, c, v, name)
		}
		if err := m.proc.Pause(); err != nil {
			return err
		}
		return errors.Join(do(ctx, c, v, name), m.proc.Resume())
	}
}

// ReachesZooKeeper reports whether no injected fault separates a node from any
// ZooKeeper server. The node itself notices a silent partition only after a timeout.
func (c *Cluster) ReachesZooKeeper(name string) bool {
	m, err := c.member(name)
	if err != nil {
		return false
	}
	for _, s := range c.zk.servers() {
		if state := s.proc.Status().State; !state.Alive() || state == supervisor.StatePaused {
			return false
		}
	}
	return !slices.ContainsFunc(m.zk, func(p *supervisor.Proxy) bool { return p.State().Cut })
}
