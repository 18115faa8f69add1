package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"baton/demo/diskfault"
	"baton/demo/fault"
	"baton/demo/supervisor"
	"baton/node/sleep"
)

// ErrNoDrill says that the disks are used directly here.
var ErrNoDrill = errors.New("cluster: the disks are used directly here; nothing can be done to them")

func (c *Cluster) drillFile(name string) string { return filepath.Join(c.dir, name+".drill") }

// onDisk makes the disk of a node worse, or of all if name is "". Whether a
// leader hands over because of it is its own choice.
func onDisk(change func(*diskfault.Faults)) deed {
	return func(_ context.Context, c *Cluster, v fault.Verb, name string) error {
		if name == "" {
			c.note(v, name, v.Name+" of all nodes", "")
			return c.each(func(m *member) error { return c.setDrill(m, change) })
		}
		m, err := c.member(name)
		if err != nil {
			return err
		}
		c.note(v, name, "", name)
		return c.setDrill(m, change)
	}
}

// setDrill changes what a node reads. It looks every few milliseconds.
func (c *Cluster) setDrill(m *member, change func(*diskfault.Faults)) error {
	if c.cfg.Direct {
		return ErrNoDrill
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.drill)
	b, err := json.Marshal(m.drill)
	if err != nil {
		return err
	}
	file := c.drillFile(m.name)
	if err := os.WriteFile(file+".new", b, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// mendDisk ends what was done to the disk of a node.
func (c *Cluster) mendDisk(m *member) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.drill = diskfault.Faults{}
	if err := os.Remove(c.drillFile(m.name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("mend the disk of %s: %w", m.name, err)
	}
	return nil
}

// powerWait bounds how long a node may take to lose its power.
const powerWait = 10 * time.Second

// powerLoss ends a node, or all that run if name is "", as a loss of power does:
// what they had not synced is gone from their disks. All lose it at nearly the
// same time.
func powerLoss(ctx context.Context, c *Cluster, v fault.Verb, name string) error {
	hit, err := c.powered(name)
	if err != nil {
		return err
	}
	for _, m := range hit { // one that starts takes what it reads first for an old order
		if err := m.waitStarted(ctx); err != nil {
			return err
		}
	}
	text, node := "", name
	if name == "" {
		text = v.Name
		node, _ = c.tracker.Leader()
	}
	c.note(v, name, text, node)
	now := time.Now().Format(time.RFC3339Nano)
	return together(hit, func(m *member) error {
		return m.proc.ExpectExit(powerWait, func() error { return c.setDrill(m, func(d *diskfault.Faults) { d.PowerLoss = now }) })
	})
}

// waitStarted waits until the process has answered its first status request or is down.
func (m *member) waitStarted(ctx context.Context) error {
	for m.proc.Status().State == supervisor.StateStarting {
		if !sleep.For(ctx, startEvery) {
			return fmt.Errorf("%s is still starting: %w", m.name, ctx.Err())
		}
	}
	return nil
}

// powered returns the members that can lose their power. One that is paused
// cannot: it could not take back what it wrote.
func (c *Cluster) powered(name string) ([]*member, error) {
	of := c.members
	if name != "" {
		m, err := c.member(name)
		if err != nil {
			return nil, err
		}
		of = []*member{m}
	}
	var hit []*member
	var paused []string
	for _, m := range of {
		switch s := m.proc.Status().State; {
		case s == supervisor.StatePaused:
			paused = append(paused, m.name)
		case s.Alive():
			hit = append(hit, m)
		}
	}
	switch {
	case c.cfg.Direct:
		return nil, ErrNoDrill
	case len(paused) > 0:
		return nil, fmt.Errorf("%s: paused; resume it first, a paused process cannot lose what it wrote", strings.Join(paused, ", "))
	case len(hit) == 0:
		return nil, fmt.Errorf("%s: %w", cmp.Or(name, "all nodes"), supervisor.ErrNotRunning)
	}
	return hit, nil
}

// wipe kills a node, empties its data directory and starts it again: the disk
// that was replaced.
func wipe(_ context.Context, c *Cluster, v fault.Verb, name string) error {
	m, err := c.member(name)
	if err != nil {
		return err
	}
	c.note(v, name, "", name)
	if err := m.proc.Kill(); err != nil && !errors.Is(err, supervisor.ErrNotRunning) {
		return err
	}
	deadline := time.Now().Add(c.cfg.StopTimeout)
	for m.proc.Status().State.Alive() { // the kernel closes its files with it
		if time.Now().After(deadline) || !sleep.For(c.ctx, time.Millisecond) {
			return fmt.Errorf("%s was killed and does not end", name)
		}
	}
	if err := os.RemoveAll(c.NodeDir(name)); err != nil {
		return err
	}
	return m.proc.Start()
}
