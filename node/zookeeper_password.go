package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"baton/node/admin/adminapi"
	"baton/zkclient"
)

// zkPasswords reloads the ZooKeeper password file. On the leader, it also keeps the ACLs of the
// cluster's znodes in line with that file.
type zkPasswords struct {
	n      *Node
	wake   chan struct{} // capacity 1
	status atomic.Pointer[adminapi.ZooKeeperAuth]
}

// run checks the file and the ACLs periodically until ctx ends.
func (z *zkPasswords) run(ctx context.Context) {
	if len(z.n.zk.Passwords()) == 0 {
		return
	}
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for {
		z.check(ctx)
		select {
		case <-ctx.Done():
			return
		case <-z.wake:
		case <-tick.C:
		}
	}
}

// check reloads the file, publishes the admin addresses, and restricts the ACLs if this node leads. It
// reports no problem for a ZooKeeper outage, which has its own alert.
func (z *zkPasswords) check(ctx context.Context) {
	n, old := z.n, z.describe()
	ctx, cancel := context.WithTimeout(ctx, n.cfg.SessionTimeout)
	defer cancel()
	var s adminapi.ZooKeeperAuth
	if err := z.reload(ctx); err != nil {
		s.Problem = "cannot reload the ZooKeeper password file and keeps the previous passwords: " + err.Error()
	}
	s.Users = n.zk.Passwords().Users()
	_, err := n.group.RootACL(ctx)
	if s.Denied = errors.Is(err, zkclient.ErrAuth); s.Denied {
		s.Problem = zkDeniedReason
	}
	if err == nil {
		_ = n.group.PublishEndpoints(ctx) // the next check retries
	}
	if l, _ := n.state.currentLeadership(); l != nil && err == nil {
		granted, err := n.group.RestrictACLs(ctx)
		if s.ACL = granted.Users(); err != nil && !errors.Is(err, zkclient.ErrDisconnected) && !errors.Is(err, zkclient.ErrSessionExpired) {
			s.Problem = "cannot restrict the ZooKeeper ACLs: " + err.Error()
		}
	}
	z.status.Store(&s)
	if s.Problem != "" && s.Problem != old.Problem {
		n.events.Add(adminapi.KindZKPassword, 0, n.cfg.ID+" "+s.Problem).Error("ZooKeeper password check failed", "error", s.Problem)
	}
	if users := strings.Join(s.ACL, ","); s.ACL != nil && old.ACL != nil && !slices.Equal(s.ACL, old.ACL) {
		n.events.Add(adminapi.KindZKPassword, 0, "the ZooKeeper ACLs now name only "+users).Info("ZooKeeper ACLs changed", "users", users)
	}
}

// zkDeniedReason describes a node whose passwords are all invalid. It follows the node's name.
const zkDeniedReason = "is denied access to ZooKeeper: its password is missing, wrong or was rotated; copy the file in --zk-password-file from a healthy node"

// reload applies a changed password file, unless the node would lose access to ZooKeeper.
func (z *zkPasswords) reload(ctx context.Context) error {
	n := z.n
	if n.cfg.ReadZKPassword == nil {
		return nil
	}
	text, err := n.cfg.ReadZKPassword()
	if err != nil {
		return err
	}
	next, err := zkclient.ParsePasswords(text)
	if err != nil || slices.Equal(next, n.zk.Passwords()) {
		return err
	}
	switch acl, err := n.group.RootACL(ctx); {
	case errors.Is(err, zkclient.ErrAuth), errors.Is(err, zkclient.ErrNoNode): // the node has no access to lose
	case err != nil:
		return nil // the next check retries
	case next.NamedIn(acl) == nil && !slices.Contains(next, n.zk.Passwords()[0]):
		return fmt.Errorf("the ACL of %s names no password in the file; keep the previous password on the second line until all nodes have the new one", n.cfg.ZKPath)
	}
	n.zk.SetPasswords(next)
	users := strings.Join(next.Users(), ",")
	n.events.Add(adminapi.KindZKPassword, 0, "reloaded the ZooKeeper password file (users: "+users+")").Info("ZooKeeper password file reloaded", "users", users)
	return nil
}

// describe returns the value of Status.ZooKeeper.Auth, which is nil without a password.
func (z *zkPasswords) describe() *adminapi.ZooKeeperAuth {
	if s := z.status.Load(); s != nil || len(z.n.zk.Passwords()) == 0 {
		return s
	}
	return &adminapi.ZooKeeperAuth{Users: z.n.zk.Passwords().Users()}
}
