package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/sleep"
	"baton/store/record"
	"baton/zkclient"
	"baton/zkclient/group"
)

// formatsRetryInterval is the delay before a failed update of the formats znode is repeated.
const formatsRetryInterval = time.Second

// memberFormats tracks the record format that each member last advertised, including members that
// are down. It decides whether the leader may write shared bodies.
//
// Every node records its observations in the formats znode, because earlier Baton versions do not
// record their own format. A node that was down learns from that znode what it has missed.
type memberFormats struct {
	cfg   *Config
	group *group.Group
	wake  chan struct{} // capacity 1; wakes run

	sharing atomic.Pointer[adminapi.SharedBodies]
	loaded  atomic.Bool // the znode was read after the last connection to ZooKeeper

	mu    sync.Mutex
	snap  group.Snapshot // the last complete snapshot
	known group.Formats  // never modified in place
}

func newMemberFormats(cfg *Config, g *group.Group) *memberFormats {
	f := &memberFormats{cfg: cfg, group: g, wake: make(chan struct{}, 1)}
	f.merge(nil)
	return f
}

// describe returns the value of Status.SharedBodies. The caller must not modify it.
func (f *memberFormats) describe() *adminapi.SharedBodies { return f.sharing.Load() }

// checkSharing implements broker.Config.CheckSharing.
func (f *memberFormats) checkSharing() error {
	if s := f.sharing.Load(); !s.Enabled {
		return errors.New(s.Reason)
	}
	return nil
}

// observe takes the formats of the running members from a snapshot. It does not block.
func (f *memberFormats) observe(s group.Snapshot) {
	if !s.Connected || s.Cluster == nil {
		return
	}
	f.mu.Lock()
	before, reconnected := f.known, s.Reads != f.snap.Reads
	f.snap = s
	f.mu.Unlock()
	if reconnected {
		f.loaded.Store(false)
	}
	if !maps.Equal(before, f.merge(nil)) || reconnected {
		sleep.Wake(f.wake)
	}
}

// merge adds the stored formats to the known ones, updates the decision and returns the result.
func (f *memberFormats) merge(stored group.Formats) group.Formats {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known = mergeFormats(f.snap, f.known, stored)
	reason := whyNotShare(f.snap, f.known)
	if old := f.sharing.Swap(&adminapi.SharedBodies{Enabled: reason == "", Reason: reason}); old != nil && old.Enabled != (reason == "") {
		if old.Enabled {
			f.cfg.Logger.Info("shared message bodies disabled", "reason", reason)
		} else {
			f.cfg.Logger.Info("shared message bodies enabled")
		}
	}
	return f.known
}

// run updates the znode after each change, until ctx ends.
func (f *memberFormats) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		}
		for f.sync(ctx) != nil && sleep.For(ctx, formatsRetryInterval) {
		}
	}
}

// load reads the znode if a member is down and this node may have missed its last version. A new
// leader calls it before it serves clients. After an error, run repeats the read.
func (f *memberFormats) load(ctx context.Context) {
	f.mu.Lock()
	s := f.snap
	f.mu.Unlock()
	running := runningFormats(s)
	if !f.loaded.Load() && slices.ContainsFunc(logReaders(s), func(id string) bool { _, ok := running[id]; return !ok }) {
		ctx, cancel := context.WithTimeout(ctx, f.cfg.ElectionTimeout)
		defer cancel()
		_ = f.sync(ctx)
	}
}

// sync merges the znode with the known formats, and updates both.
func (f *memberFormats) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, f.cfg.SessionTimeout)
	defer cancel()
	for {
		stored, version, err := f.group.ReadFormats(ctx)
		if err != nil {
			return err
		}
		merged := f.merge(stored)
		if f.loaded.Store(true); maps.Equal(merged, stored) {
			return nil
		}
		if err = f.group.WriteFormats(ctx, merged, version); !errors.Is(err, zkclient.ErrVersion) && !errors.Is(err, zkclient.ErrNodeExists) {
			return err
		}
	}
}

// runningFormats returns the format of the newest process of each running node.
func runningFormats(s group.Snapshot) group.Formats {
	running := group.Formats{}
	for _, m := range s.Members { // in join order
		if m.Data.Node != "" && m.Data.State != adminapi.RoleRefused {
			running[m.Data.Node] = group.Advertised{Format: m.Data.Format, Sequence: m.Sequence}
		}
	}
	return running
}

// logReaders returns the sorted IDs of the nodes that must be able to read the log. These are the
// members before and after a membership change, and the running nodes that may take a free slot.
func logReaders(s group.Snapshot) []string {
	c := s.Cluster
	if c == nil {
		return nil
	}
	ids := slices.AppendSeq(slices.Clone(c.Target), maps.Keys(c.Members))
	if c.Outgoing != nil {
		ids = slices.AppendSeq(ids, maps.Keys(c.Outgoing.Members))
	}
	if len(c.Members) < c.Replicas {
		ids = slices.AppendSeq(ids, maps.Keys(runningFormats(s)))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// mergeFormats returns the latest format of each node that reads the log. A running process takes
// precedence over both records, because sequence numbers restart if ZooKeeper loses its data.
func mergeFormats(s group.Snapshot, known, stored group.Formats) group.Formats {
	merged, running := group.Formats{}, runningFormats(s)
	for _, id := range logReaders(s) {
		for _, source := range []group.Formats{known, stored} {
			if a, ok := source[id]; ok && a.Sequence >= merged[id].Sequence {
				merged[id] = a
			}
		}
		if a, ok := running[id]; ok {
			merged[id] = a
		}
	}
	return merged
}

// whyNotShare returns the reason why the leader must not write shared bodies, or "" if it may.
func whyNotShare(s group.Snapshot, known group.Formats) string {
	if s.Cluster == nil {
		return "the members are unknown until ZooKeeper is reachable"
	}
	var reasons []string
	readers := logReaders(s)
	for _, id := range readers {
		if a, ok := known[id]; !ok {
			reasons = append(reasons, "the version of "+id+" is unknown (start or remove it)")
		} else if a.Format < int(record.TypeMoveReference) {
			reasons = append(reasons, id+" has an older version of Baton (upgrade or remove it)")
		}
	}
	if len(readers) < s.Cluster.Replicas {
		reasons = append(reasons, fmt.Sprintf("only %d of %d members have joined the cluster (start the others)", len(readers), s.Cluster.Replicas))
	}
	return strings.Join(reasons, "; ")
}
