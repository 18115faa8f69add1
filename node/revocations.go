package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/node/sleep"
	"baton/store/record"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

// The revocation list is stored in ZooKeeper, so that it can change without a leader. Each node
// keeps a copy on disk, in case ZooKeeper is unreachable or loses its data. A node publishes the
// digest of the list that it enforces in its member znode. That change makes the other nodes read
// the list, and their digests confirm the revocation.
const (
	revocationsFileName = "REVOCATIONS"
	// firstSyncTimeout is how long after its start a node delays clients with a certificate while it
	// has not read the list from ZooKeeper. The node then relies on its local copy and on the other
	// members.
	firstSyncTimeout = 3 * time.Second
	// digestWithoutTLS is the digest of a node that accepts no certificates.
	digestWithoutTLS = "none"
)

// revocations enforces the revocation list, and synchronizes it with ZooKeeper and the local file.
type revocations struct {
	n *Node

	wake, unsaved chan struct{} // capacity 1; wake runSync and runSave
	synced        chan struct{} // closed after the first successful sync
	syncedOnce    sync.Once

	list       atomic.Pointer[revocation.List]
	digest     atomic.Value             // string; digest of the list that has been applied to open connections
	leaderLink atomic.Pointer[peerLink] // latest TLS connection to a leader

	peers     atomic.Pointer[map[string]string] // last known admin addresses of the other members, by node ID
	fromPeers atomic.Pointer[revocation.List]   // lists of the other members; applies only until the first sync

	updating sync.Mutex // serializes changes of list
	saving   sync.Mutex // serializes writes of the local file
}

// revocationsFile is the content of the local copy: a JSON object followed by a checksum. See
// [record.AppendChecksum].
type revocationsFile struct {
	revocation.List
	Peers map[string]string `json:"peers,omitempty"` // see revocations.peers
}

// peerLink is an outgoing connection and the certificate of its server.
type peerLink struct {
	conn        net.Conn
	certificate revocation.Certificate
}

func newRevocations(n *Node) *revocations {
	v := &revocations{n: n, wake: make(chan struct{}, 1), unsaved: make(chan struct{}, 1), synced: make(chan struct{})}
	v.list.Store(&revocation.List{})
	v.peers.Store(&map[string]string{})
	v.digest.Store(digestWithoutTLS)
	return v
}

func (v *revocations) filePath() string { return filepath.Join(v.n.cfg.DataDir, revocationsFileName) }

// load reads the local copy. ZooKeeper replaces a copy that is unreadable.
func (v *revocations) load() {
	if v.n.certs.keys == nil {
		return
	}
	var f revocationsFile
	data, err := vfs.ReadFile(v.n.disk, v.filePath(), 4<<20)
	corrected, intact := record.CorrectChecksummed(data)
	if intact {
		err = json.Unmarshal(data[:len(data)-record.ChecksumSize], &f)
	} else if err == nil {
		err = errors.New("invalid checksum")
	}
	if corrected >= 0 {
		v.n.cfg.Logger.Warn("flipped bit corrected; check the disk", "file", v.filePath(), "offset", corrected)
		sleep.Wake(v.unsaved)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.n.cfg.Logger.Warn("cannot read the local revocation list; waiting for the list in ZooKeeper", "file", v.filePath(), "error", err)
	}
	v.list.Store(&f.List)
	v.peers.Store(&f.Peers)
	v.digest.Store(f.Digest())
}

func (v *revocations) save() error {
	v.saving.Lock()
	defer v.saving.Unlock()
	data, err := json.Marshal(revocationsFile{*v.list.Load(), *v.peers.Load()})
	if err != nil {
		return err
	}
	return vfs.WriteFile(v.n.disk, v.filePath(), record.AppendChecksum(data))
}

// runSave writes the local copy after each change, so that a stalled disk cannot delay runSync.
func (v *revocations) runSave(ctx context.Context) {
	for {
		select {
		case <-v.unsaved:
		case <-ctx.Done():
			if len(v.unsaved) == 0 {
				return
			}
		}
		err := v.save()
		if err != nil && v.n.repeats.Allow("save revocations") {
			v.n.cfg.Logger.Warn("cannot save the revocation list; retrying", "error", err)
		}
		if err != nil && sleep.For(ctx, reloadInterval) {
			sleep.Wake(v.unsaved)
		}
	}
}

// runSync synchronizes the list after each change in ZooKeeper, and periodically, until ctx ends.
func (v *revocations) runSync(ctx context.Context) {
	for v.n.certs.keys != nil {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-time.After(reloadInterval):
		}
		if err := v.sync(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, zkclient.ErrDisconnected) && v.n.repeats.Allow("sync revocations") {
			v.n.cfg.Logger.Warn("cannot synchronize the revocation list with ZooKeeper; retrying", "error", err)
		}
	}
}

// sync merges the lists in ZooKeeper and in memory, revokes removed members, and updates both lists.
func (v *revocations) sync(ctx context.Context) error { return v.syncWith(ctx, revocation.List{}) }

// syncWith is like sync, and also stores the entries of `added`. It applies them only after ZooKeeper
// has them, because the new digest makes the other nodes read the list.
func (v *revocations) syncWith(ctx context.Context, added revocation.List) error {
	if v.n.certs.keys == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, v.n.cfg.SessionTimeout)
	defer cancel()
	for {
		snap := v.n.group.Snapshot()
		if !snap.Connected {
			return zkclient.ErrDisconnected
		}
		if id := v.n.store.Meta().ClusterID; id != "" && snap.Cluster != nil && snap.Cluster.ClusterID != id {
			return errors.New("the ZooKeeper path belongs to another cluster")
		}
		data, version, err := v.n.group.ReadRevocations(ctx)
		if err != nil {
			return err
		}
		stored, _ := revocation.Decode(data) // a malformed list is replaced
		now := time.Now().UTC()
		merged := v.apply(stored)
		v.syncedOnce.Do(func() { close(v.synced) })
		v.rememberPeers(snap, merged.Membership.Nodes)
		if snap.Cluster == nil {
			return nil
		}
		// A removal takes effect only after the conditional write, so all nodes use the same time.
		merged = stored.Merge(merged).Merge(added).WithMembership(membershipOf(snap.Cluster), now).Prune(now)
		if sameList(merged, stored.Prune(now)) {
			return nil
		}
		if data, err = merged.Encode(); err == nil {
			err = v.n.group.WriteRevocations(ctx, data, version)
		}
		if err != nil && !errors.Is(err, zkclient.ErrVersion) && !errors.Is(err, zkclient.ErrNodeExists) {
			return err
		}
	}
}

func sameList(a, b revocation.List) bool {
	x, _ := a.Encode()
	y, _ := b.Encode()
	return bytes.Equal(x, y)
}

func membershipOf(c *group.ClusterData) revocation.Membership {
	nodes := slices.Collect(maps.Keys(c.Members))
	if c.Outgoing != nil {
		nodes = slices.AppendSeq(nodes, maps.Keys(c.Outgoing.Members))
	}
	slices.Sort(nodes)
	return revocation.Membership{ClusterID: c.ClusterID, Version: c.MembershipVersion, ForcedEpoch: c.Forced.Epoch, Nodes: slices.Compact(nodes)}
}

// apply merges a list into the enforced one, closes the affected connections, and returns the result.
func (v *revocations) apply(l revocation.List) revocation.List {
	v.updating.Lock()
	defer v.updating.Unlock()
	old := *v.list.Load()
	l = l.Merge(old).Prune(time.Now())
	if sameList(l, old) {
		return l
	}
	v.list.Store(&l)
	sleep.Wake(v.unsaved)
	v.closeRejected()
	if digest := l.Digest(); v.digest.Swap(digest) != digest {
		v.n.events.Add(adminapi.KindCertificates, 0, fmt.Sprintf("applied the revocation list (entries: %d)", len(l.Entries))).
			Info("revocation list applied", "entries", len(l.Entries))
		v.n.mail.post(func(*role) {}) // the role loop publishes the digest
	}
	return l
}

// closeRejected closes the connections on all ports whose credentials are no longer accepted.
func (v *revocations) closeRejected() {
	n := v.n
	n.admin.CloseRevoked()
	n.server.CloseIf(func(nc net.Conn) bool {
		c, ok := nc.(*certs.Conn)
		return ok && c.CheckCertificate() != nil
	})
	if link := v.leaderLink.Load(); link != nil && v.checkPeer(link.certificate) != nil {
		link.conn.Close()
	}
	if l, _ := n.state.currentLeadership(); l != nil {
		if _, s := l.currentService(); s != nil {
			s.RefreshUsers()
		}
	}
}

// checkPeer returns an error if the certificate of a replication peer is revoked. The leader checks
// the peer's membership separately, because a joining node is not a member yet.
func (v *revocations) checkPeer(c revocation.Certificate) error { return v.list.Load().Check(c) }

// checkClient returns an error if a certificate grants no access to the client and admin ports.
// Shortly after the node's start, it waits for the list in ZooKeeper.
func (v *revocations) checkClient(c revocation.Certificate) error {
	if left := firstSyncTimeout - time.Since(v.n.started); left > 0 {
		select {
		case <-v.synced:
		case <-time.After(left):
		}
	}
	l := v.list.Load()
	if err := l.Check(c); err != nil {
		return err
	}
	if other := v.fromPeers.Load(); other != nil {
		if err := other.Check(c); err != nil {
			return err
		}
	}
	if c.Kind == revocation.User && v.n.users.auth != nil {
		return v.n.users.auth.Users().CheckCertificate(c)
	}
	if members := l.Membership.Nodes; c.Kind == revocation.Node && c.Name != v.n.cfg.ID && len(members) > 0 && !slices.Contains(members, c.Name) {
		return fmt.Errorf("the certificate belongs to node %s, which is not a cluster member; use an operator's certificate", c.Name)
	}
	return nil
}

// ownProblem returns a description if this node's own certificate is revoked, and "" otherwise.
func (v *revocations) ownProblem() string {
	if keys := v.n.certs.keys; keys != nil && len(v.list.Load().Entries) > 0 {
		if err := v.checkPeer(keys.Describe()); err != nil {
			return err.Error()
		}
	}
	return ""
}

// publish adds the digest of the list and the serial number of the node's certificate to its member
// znode.
func (v *revocations) publish(d *group.MemberData) {
	d.Revocations = v.digest.Load().(string)
	if keys := v.n.certs.keys; keys != nil {
		d.Serial = keys.Describe().Serial
	}
}
