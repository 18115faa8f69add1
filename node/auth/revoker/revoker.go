// Package revoker enforces the certificate revocation list on one node, and revokes certificates
// for operators. Package revocation defines the list.
//
// The list is stored in ZooKeeper, so that it can change without a leader. Each node keeps a copy on
// disk, in case ZooKeeper is unreachable or loses its data. A node publishes the digest of the list
// that it enforces in its member znode. That change makes the other nodes read the list, and their
// digests confirm the revocation.
//
// All methods are safe for concurrent use. The checks take no lock. Revoker.updating may be held
// while the callbacks in [Config] run. Revoker.saving is held while the local copy is written.
//
// # Special cases
//
//   - The list includes the last membership. The first node that sees a member disappear revokes that
//     member's certificates with a conditional write.
//   - The local file, REVOCATIONS, also holds the members' admin addresses. A node asks each member for its list
//     unless ZooKeeper shows that both have the same digest. It enforces those lists and passes them on, but does not save them.
//   - Servers check a certificate after the TLS handshake, so that the client receives the reason.
//   - A member's certificate keeps the admin role, because commands on a node's host use it.
package revoker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/node/pkg/sleep"
	"baton/store/record"
	"baton/store/vfs"
	"baton/zkclient"
	"baton/zkclient/group"
)

const (
	// retryInterval is the time between two synchronizations, and between two attempts to save.
	retryInterval = 5 * time.Second

	revocationsFileName = "REVOCATIONS"
	// firstSyncTimeout is how long after its start a node delays clients with a certificate while it
	// has not read the list from ZooKeeper. The node then relies on its local copy and on the other
	// members.
	firstSyncTimeout = 3 * time.Second
	// digestWithoutTLS is the digest of a node that accepts no certificates.
	digestWithoutTLS = "none"
)

// Config configures a [Revoker].
type Config struct {
	Node     string
	Keys     *certs.Keys         // nil if TLS is disabled; the Revoker then has no effect
	Users    *auth.Authenticator // nil without a users file
	PeerHTTP *http.Client        // reaches the admin ports of other nodes; required with Keys
	Started  time.Time           // start of the node

	FS        vfs.FS
	Dir       string // directory of the local copy
	Group     Group
	Timeout   time.Duration // ZooKeeper session timeout
	ClusterID func() string // returns the ID of this node's cluster, or "" before it has joined one

	// CloseRejected closes the incoming connections whose certificates fail the checks.
	CloseRejected func()
	// OnChange is called when the result of [Revoker.Publish] or [Revoker.OwnProblem] may have changed. It must not block.
	OnChange func()

	Events *events.Ring
	Logger *slog.Logger
}

// Group is the part of [group.Group] that a [Revoker] uses.
type Group interface {
	Snapshot() group.Snapshot
	ReadRevocations(ctx context.Context) (data []byte, version group.ZnodeVersion, err error)
	WriteRevocations(ctx context.Context, data []byte, version group.ZnodeVersion) error
}

// Revoker enforces the revocation list, and synchronizes it with ZooKeeper and the local file.
type Revoker struct {
	cfg     Config
	repeats events.RepeatFilter

	wake, unsaved chan struct{} // capacity 1; wake runSync and runSave
	synced        chan struct{} // closed after the first successful sync
	syncedOnce    sync.Once

	list       atomic.Pointer[revocation.List]
	digest     atomic.Value             // string; digest of the list that has been applied to open connections
	leaderLink atomic.Pointer[peerLink] // latest TLS connection to a leader

	peers     atomic.Pointer[map[string]string] // last known admin addresses of the other members, by node ID
	fromPeers atomic.Pointer[revocation.List]   // union of the other members' lists; see pollPeers
	observed  atomic.Pointer[revocation.List]   // ZooKeeper's list as Observe has read it; empty after the first sync

	updating sync.Mutex // serializes changes of list
	saving   sync.Mutex // serializes writes of the local file
}

// revocationsFile is the content of the local copy: a JSON object followed by a checksum. See
// [record.AppendChecksum].
type revocationsFile struct {
	revocation.List
	Peers map[string]string `json:"peers,omitempty"` // see Revoker.peers
}

// peerLink is an outgoing connection and the certificate of its server.
type peerLink struct {
	conn        net.Conn
	certificate revocation.Certificate
}

// New returns a Revoker that enforces the local copy of the list.
func New(cfg Config) *Revoker {
	v := &Revoker{cfg: cfg, wake: make(chan struct{}, 1), unsaved: make(chan struct{}, 1), synced: make(chan struct{})}
	v.list.Store(&revocation.List{})
	v.fromPeers.Store(&revocation.List{})
	v.observed.Store(&revocation.List{})
	v.peers.Store(&map[string]string{})
	v.digest.Store(digestWithoutTLS)
	v.load()
	return v
}

// Run keeps the list up to date until ctx ends.
func (v *Revoker) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { v.runSync(ctx) })
	loops.Go(func() { v.pollPeers(ctx) })
	loops.Go(func() { v.runSave(ctx) })
	loops.Wait()
}

// Wake makes Run read the list from ZooKeeper. It does not wait.
func (v *Revoker) Wake() { sleep.Wake(v.wake) }

func (v *Revoker) filePath() string { return filepath.Join(v.cfg.Dir, revocationsFileName) }

// load reads the local copy. ZooKeeper replaces a copy that is unreadable.
func (v *Revoker) load() {
	if v.cfg.Keys == nil {
		return
	}
	file, err := v.readLocalCopy()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		v.cfg.Logger.Warn("cannot read the local revocation list; waiting for the list in ZooKeeper", "file", v.filePath(), "error", err)
	}
	v.list.Store(&file.List)
	v.peers.Store(&file.Peers)
	v.digest.Store(file.Digest())
}

// readLocalCopy reads and decodes the revocations file. If it corrects a flipped bit, it logs a warning and
// requests a save. With an error, it returns the part that it has decoded, which is usually empty.
func (v *Revoker) readLocalCopy() (file revocationsFile, err error) {
	const maxFileBytes = 4 << 20
	data, err := vfs.ReadFile(v.cfg.FS, v.filePath(), maxFileBytes)
	if err != nil {
		return file, err
	}
	correctedOffset, intact := record.CorrectChecksummed(data)
	if !intact {
		return file, errors.New("invalid checksum")
	}
	if correctedOffset >= 0 {
		v.cfg.Logger.Warn("flipped bit corrected; check the disk", "file", v.filePath(), "offset", correctedOffset)
		sleep.Wake(v.unsaved)
	}
	err = json.Unmarshal(data[:len(data)-record.ChecksumSize], &file)
	return file, err
}

func (v *Revoker) save() error {
	v.saving.Lock()
	defer v.saving.Unlock()
	data, err := json.Marshal(revocationsFile{*v.list.Load(), *v.peers.Load()})
	if err != nil {
		return err
	}
	return vfs.WriteFile(v.cfg.FS, v.filePath(), record.AppendChecksum(data))
}

// runSave writes the local copy after each change, so that a stalled disk cannot delay runSync.
func (v *Revoker) runSave(ctx context.Context) {
	for {
		select {
		case <-v.unsaved:
		case <-ctx.Done():
			allSaved := len(v.unsaved) == 0
			if allSaved { // otherwise, save the last change first
				return
			}
		}
		err := v.save()
		if err == nil {
			continue
		}
		if v.repeats.Allow("save revocations") {
			v.cfg.Logger.Warn("cannot save the revocation list; retrying", "error", err)
		}
		if sleep.For(ctx, retryInterval) {
			sleep.Wake(v.unsaved)
		}
	}
}

// runSync synchronizes the list after each change in ZooKeeper, and periodically, until ctx ends.
func (v *Revoker) runSync(ctx context.Context) {
	if v.cfg.Keys == nil {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.wake:
		case <-time.After(retryInterval):
		}
		err := v.Sync(ctx)
		if err == nil || ctx.Err() != nil || errors.Is(err, zkclient.ErrDisconnected) {
			continue
		}
		if v.repeats.Allow("sync revocations") {
			v.cfg.Logger.Warn("cannot synchronize the revocation list with ZooKeeper; retrying", "error", err)
		}
	}
}

// Sync merges the lists in ZooKeeper and in memory, revokes removed members, and updates both lists.
func (v *Revoker) Sync(ctx context.Context) error { return v.syncWith(ctx, revocation.List{}) }

// syncWith is like Sync, and also stores the entries of `added`. It applies them only after ZooKeeper
// has them, because the new digest makes the other nodes read the list.
func (v *Revoker) syncWith(ctx context.Context, added revocation.List) error {
	if v.cfg.Keys == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, v.cfg.Timeout)
	defer cancel()
	// After a write, the next iteration reads the list again and applies it.
	for {
		snap := v.cfg.Group.Snapshot()
		if !snap.Connected {
			return zkclient.ErrDisconnected
		}
		id := v.cfg.ClusterID()
		foreign := id != "" && snap.Cluster != nil && snap.Cluster.ClusterID != id
		if foreign {
			v.observed.Store(&revocation.List{})
			return errors.New("the ZooKeeper path belongs to another cluster")
		}

		// Enforce the stored list.
		data, version, err := v.cfg.Group.ReadRevocations(ctx)
		if err != nil {
			return err
		}
		stored, _ := revocation.Decode(data) // a malformed list is replaced
		now := time.Now().UTC()
		merged := v.apply(stored)
		v.observed.Store(&revocation.List{})
		v.syncedOnce.Do(func() { close(v.synced) })
		v.rememberPeers(snap, merged.Membership.Nodes)
		if snap.Cluster == nil {
			return nil
		}

		// Store the local and the added entries, unless ZooKeeper already has them.
		merged = stored.Merge(merged).Merge(added)
		// A removal takes effect only after the conditional write, so all nodes use the same time.
		membership := membershipOf(snap.Cluster)
		merged = merged.WithLostNodes(membership, snap.Cluster.Forced.Lost, now)
		merged = merged.WithMembership(membership, now).Prune(now)
		if sameList(merged, stored.Prune(now)) {
			return nil
		}
		data, err = merged.Encode()
		if err != nil {
			return err
		}
		err = v.cfg.Group.WriteRevocations(ctx, data, version)
		conflict := errors.Is(err, zkclient.ErrVersion) || errors.Is(err, zkclient.ErrNodeExists)
		if err != nil && !conflict {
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
	return revocation.Membership{
		ClusterID:   c.ClusterID,
		Version:     c.MembershipVersion,
		ForcedEpoch: c.Forced.Epoch,
		Nodes:       slices.Compact(nodes),
	}
}

// apply merges a list into the enforced one, closes the affected connections, and returns the result.
func (v *Revoker) apply(l revocation.List) revocation.List {
	v.updating.Lock()
	defer v.updating.Unlock()
	old := *v.list.Load()
	l = l.Merge(old).Prune(time.Now())
	if sameList(l, old) {
		return l
	}
	v.list.Store(&l)
	sleep.Wake(v.unsaved)
	v.closeRevoked()
	digest := l.Digest()
	previous := v.digest.Swap(digest)
	if previous != digest {
		text := fmt.Sprintf("applied the revocation list (entries: %d)", len(l.Entries))
		v.cfg.Events.Add(adminapi.KindCertificates, events.NoEpoch, text).Info("revocation list applied", "entries", len(l.Entries))
		v.cfg.OnChange()
	}
	return l
}

// closeRevoked closes the incoming connections and the link to the leader if their certificates are revoked.
func (v *Revoker) closeRevoked() {
	v.cfg.CloseRejected()
	link := v.leaderLink.Load()
	leaderIsRevoked := link != nil && v.CheckPeer(link.certificate) != nil
	if leaderIsRevoked {
		link.conn.Close()
	}
}

// CheckLeader is like CheckPeer for an outgoing connection. It closes the connection if the
// certificate is revoked later. Only the latest connection is remembered.
func (v *Revoker) CheckLeader(conn net.Conn, c revocation.Certificate) error {
	v.leaderLink.Store(&peerLink{conn, c})
	return v.CheckPeer(c)
}

// CheckPeer returns an error if the certificate of a replication peer is revoked. The leader checks
// the peer's membership separately, because a joining node is not a member yet.
func (v *Revoker) CheckPeer(c revocation.Certificate) error {
	// Read v.observed first, because syncWith moves its entries to v.list.
	return cmp.Or(v.observed.Load().Check(c), v.list.Load().Check(c), v.fromPeers.Load().Check(c))
}

// CheckClient returns an error if a certificate grants no access to the client and admin ports.
// Shortly after the node's start, it waits for the list in ZooKeeper.
func (v *Revoker) CheckClient(c revocation.Certificate) error {
	v.awaitFirstSync()

	if err := v.CheckPeer(c); err != nil {
		return err
	}

	if c.Kind == revocation.User && v.cfg.Users != nil {
		return v.cfg.Users.Users().CheckCertificate(c)
	}
	members := v.members()
	isOtherNode := c.Kind == revocation.Node && c.Name != v.cfg.Node
	membersKnown := len(members) > 0
	if isOtherNode && membersKnown && !slices.Contains(members, c.Name) {
		return fmt.Errorf("the certificate belongs to node %s, which is not a cluster member; use an operator's certificate", c.Name)
	}
	return nil
}

// awaitFirstSync waits until the list in ZooKeeper has been read, or until firstSyncTimeout after the
// node's start.
func (v *Revoker) awaitFirstSync() {
	if left := firstSyncTimeout - time.Since(v.cfg.Started); left > 0 {
		select {
		case <-v.synced:
		case <-time.After(left):
		}
	}
}

// OwnProblem returns a description if this node's own certificate is revoked, and "" otherwise.
func (v *Revoker) OwnProblem() string {
	if v.cfg.Keys == nil || len(v.list.Load().Entries)+len(v.fromPeers.Load().Entries) == 0 {
		return ""
	}
	if err := v.CheckPeer(v.cfg.Keys.Describe()); err != nil {
		return err.Error()
	}
	return ""
}

// Publish adds the digest of the list and the serial number of the node's certificate to its member
// znode.
func (v *Revoker) Publish(d *group.MemberData) {
	d.Revocations = v.digest.Load().(string)
	if keys := v.cfg.Keys; keys != nil {
		d.Serial = keys.Describe().Serial
	}
}
