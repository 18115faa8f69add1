// Package zkpassword reloads a node's ZooKeeper password file. On the leader, it also keeps the ACLs
// of the cluster's znodes in line with that file.
//
// The package has no lock. One goroutine calls Run; the other methods are safe for concurrent use.
package zkpassword

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/zkclient"
)

// Config configures a [Reloader].
type Config struct {
	Node     string
	Read     func() (string, error) // returns the content of the password file; may be nil
	Client   Client
	Group    Group
	Path     string        // root znode of the cluster
	Interval time.Duration // time between two checks
	Timeout  time.Duration // time limit of one check
	Leads    func() bool   // reports whether this node is the leader
	Events   *events.Ring
}

// Client is the part of [zkclient.Client] that a [Reloader] uses.
type Client interface {
	Passwords() zkclient.Passwords
	SetPasswords(zkclient.Passwords)
}

// Group is the part of group.Group that a [Reloader] uses.
type Group interface {
	RootACL(context.Context) (zkclient.ACL, error)
	RestrictACLs(context.Context) (zkclient.Passwords, error)
	PublishEndpoints(context.Context) error
}

// Reloader applies changes of the password file.
type Reloader struct {
	cfg    Config
	wake   chan struct{} // capacity 1
	status atomic.Pointer[adminapi.ZooKeeperAuth]
}

// New returns a Reloader, which is idle until Run is called.
func New(cfg Config) *Reloader { return &Reloader{cfg: cfg, wake: make(chan struct{}, 1)} }

// Wake makes Run check now. It does not wait.
func (r *Reloader) Wake() { sleep.Wake(r.wake) }

// Run checks the file and the ACLs periodically until ctx ends. It returns at once if the node has no
// ZooKeeper password.
func (r *Reloader) Run(ctx context.Context) {
	if len(r.cfg.Client.Passwords()) == 0 {
		return
	}
	tick := time.NewTicker(r.cfg.Interval)
	defer tick.Stop()
	for {
		r.check(ctx)
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-tick.C:
		}
	}
}

// check reloads the file, publishes the admin addresses, and restricts the ACLs if this node leads. It
// reports no problem for a ZooKeeper outage, which has its own alert.
func (r *Reloader) check(ctx context.Context) {
	old := r.Describe()
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()

	var status adminapi.ZooKeeperAuth
	if err := r.reload(ctx); err != nil {
		status.Problem = "cannot reload the ZooKeeper password file and keeps the previous passwords: " + err.Error()
	}
	status.Users = r.cfg.Client.Passwords().Users()

	// Reading the ACL shows whether ZooKeeper accepts the passwords.
	_, err := r.cfg.Group.RootACL(ctx)
	status.Denied = errors.Is(err, zkclient.ErrAuth)
	if status.Denied {
		status.Problem = DeniedReason
	}
	hasAccess := err == nil
	if hasAccess {
		_ = r.cfg.Group.PublishEndpoints(ctx) // the next check retries
	}

	if r.cfg.Leads() && hasAccess {
		granted, err := r.cfg.Group.RestrictACLs(ctx)
		status.ACL = granted.Users()
		outage := errors.Is(err, zkclient.ErrDisconnected) || errors.Is(err, zkclient.ErrSessionExpired)
		if err != nil && !outage {
			status.Problem = "cannot restrict the ZooKeeper ACLs: " + err.Error()
		}
	}
	r.status.Store(&status)
	r.reportChanges(old, &status)
}

// reportChanges emits events for a new problem and for changed ACLs.
func (r *Reloader) reportChanges(old, s *adminapi.ZooKeeperAuth) {
	if s.Problem != "" && s.Problem != old.Problem {
		log := r.cfg.Events.Add(adminapi.KindZKPassword, events.NoEpoch, r.cfg.Node+" "+s.Problem)
		log.Error("ZooKeeper password check failed", "error", s.Problem)
	}
	if s.ACL != nil && old.ACL != nil && !slices.Equal(s.ACL, old.ACL) {
		users := strings.Join(s.ACL, ",")
		log := r.cfg.Events.Add(adminapi.KindZKPassword, events.NoEpoch, "the ZooKeeper ACLs now name only "+users)
		log.Info("ZooKeeper ACLs changed", "users", users)
	}
}

// DeniedReason describes a node whose passwords are all invalid. It follows the node's name.
const DeniedReason = "is denied access to ZooKeeper: its password is missing, wrong or was rotated; " +
	"copy the file in --zk-password-file from a healthy node"

// reload applies a changed password file, unless the node would lose access to ZooKeeper.
func (r *Reloader) reload(ctx context.Context) error {
	if r.cfg.Read == nil {
		return nil
	}
	text, err := r.cfg.Read()
	if err != nil {
		return err
	}
	next, err := zkclient.ParsePasswords(text)
	if err != nil {
		return err
	}
	if slices.Equal(next, r.cfg.Client.Passwords()) {
		return nil
	}

	acl, err := r.cfg.Group.RootACL(ctx)
	noAccessToLose := errors.Is(err, zkclient.ErrAuth) || errors.Is(err, zkclient.ErrNoNode)
	if err != nil && !noAccessToLose {
		return nil // the next check retries
	}
	// The new file must hold a password that the ACL names, or the current password.
	isSafe := noAccessToLose || next.NamedIn(acl) != nil || slices.Contains(next, r.cfg.Client.Passwords()[0])
	if !isSafe {
		return fmt.Errorf(
			"the ACL of %s names no password in the file; keep the previous password on the second line until all nodes have the new one",
			r.cfg.Path)
	}

	r.cfg.Client.SetPasswords(next)
	users := strings.Join(next.Users(), ",")
	log := r.cfg.Events.Add(adminapi.KindZKPassword, events.NoEpoch, "reloaded the ZooKeeper password file (users: "+users+")")
	log.Info("ZooKeeper password file reloaded", "users", users)
	return nil
}

// Describe returns the value of Status.ZooKeeper.Auth, which is nil without a password.
func (r *Reloader) Describe() *adminapi.ZooKeeperAuth {
	if s := r.status.Load(); s != nil {
		return s
	}
	if len(r.cfg.Client.Passwords()) == 0 {
		return nil
	}
	// The first check has not finished, so only the users are known.
	return &adminapi.ZooKeeperAuth{Users: r.cfg.Client.Passwords().Users()}
}
