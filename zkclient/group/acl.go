package group

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"baton/zkclient"
)

// RootACL returns the ACL of the group's root znode.
func (g *Group) RootACL(ctx context.Context) (zkclient.ACL, error) {
	acl, _, err := g.cfg.Client.GetACL(ctx, g.cfg.Path)
	return acl, err
}

// RestrictACLs gives the group's znodes an ACL that names only the client's passwords, and returns
// these passwords. The endpoints znode stays readable for all clients. RestrictACLs adds the first
// password, but never restores another password that the group's root znode has lost. It can be
// repeated after any error. Only one member should call it, because members with different passwords
// would undo each other's changes. Calls must not overlap.
//
// If an identity loses access, RestrictACLs also deletes the member znodes of all other sessions,
// because that identity could have forged them. Members that still have access create their znodes
// again.
//
// If the root znode names none of the passwords, it was created without a password or by an
// administrator. RestrictACLs then returns nil and changes nothing, unless the client has several
// passwords.
func (g *Group) RestrictACLs(ctx context.Context) (zkclient.Passwords, error) {
	s, err := g.cfg.Client.Session(ctx)
	if err != nil {
		return nil, err
	}
	passwords := g.cfg.Client.Passwords()
	root := g.cfg.Path
	original, _, err := s.GetACL(ctx, root)
	if err != nil {
		return nil, err
	}
	current, err := g.adoptRoot(ctx, s, passwords, original)
	if err != nil {
		return nil, err
	}

	granted := passwords.NamedIn(current)
	if granted == nil {
		return nil, nil
	}
	hasCurrentPassword := granted[0] == passwords[0]
	if !hasCurrentPassword {
		granted = slices.Insert(granted, 0, passwords[0])
	}

	r := restriction{ctx: ctx, s: s, acl: granted.ACLLike(current)}
	if err := r.restrictRoot(root, current); err != nil {
		return nil, err
	}
	if err := g.restrictDescendants(r, original); err != nil {
		return nil, err
	}
	g.appliedACL = r.acl
	return granted, nil
}

// adoptRoot restricts the root znode to this client's identities, and returns the root's resulting ACL.
// acl is the root's current ACL. It stays unchanged if it already names one of the passwords, or if there are
// fewer than two passwords.
func (g *Group) adoptRoot(ctx context.Context, s *zkclient.Session, passwords zkclient.Passwords, acl zkclient.ACL) (zkclient.ACL, error) {
	namesPassword := passwords.NamedIn(acl) != nil
	if namesPassword || len(passwords) <= 1 {
		return acl, nil
	}
	// The server expands CallerACL, which reveals its digest algorithm.
	if err := s.SetACL(ctx, g.cfg.Path, zkclient.CallerACL()); err != nil {
		return nil, err
	}
	expanded, _, err := s.GetACL(ctx, g.cfg.Path)
	return expanded, err
}

// restrictDescendants sets the ACL of the znodes below the root. If an identity loses access, it also deletes
// the member znodes of other sessions. oldRootACL is the ACL that the root znode had before RestrictACLs.
func (g *Group) restrictDescendants(r restriction, oldRootACL zkclient.ACL) error {
	// The cluster znode changes last, so its ACL shows whether an earlier call was interrupted.
	cluster := g.cfg.childPath(clusterName)
	clusterACL, _, err := r.s.GetACL(r.ctx, cluster)
	if err != nil && !errors.Is(err, zkclient.ErrNoNode) {
		return err
	}
	evict := revokesAccess(slices.Concat(oldRootACL, clusterACL, g.appliedACL), r.acl)
	if err := r.restrictChildren(g.cfg.Path, evict); err != nil {
		return err
	}
	return r.restrictTree(cluster)
}

// restriction applies one ACL to a tree of znodes.
type restriction struct {
	ctx context.Context
	s   *zkclient.Session
	acl zkclient.ACL
}

// restrictRoot updates the parents of the root znode and then sets its ACL, unless current already equals r.acl.
func (r restriction) restrictRoot(root string, current zkclient.ACL) error {
	if sameACL(current, r.acl) {
		return nil
	}
	if err := r.updateParents(root, current); err != nil {
		return err
	}
	return r.s.SetACL(r.ctx, root, r.acl)
}

// updateParents changes the parents that were created together with the root znode. Such a parent
// has the root's ACL and no other child.
func (r restriction) updateParents(root string, rootACL zkclient.ACL) error {
	for parent := path.Dir(root); parent != "/"; parent = path.Dir(parent) {
		acl, stat, err := r.s.GetACL(r.ctx, parent)
		if errors.Is(err, zkclient.ErrAuth) {
			return nil
		}
		if err != nil {
			return err
		}
		hasRootACL := sameACL(acl, rootACL) || sameACL(acl, r.acl)
		if stat.NumChildren != 1 || !hasRootACL {
			return nil
		}
		if err := r.s.SetACL(r.ctx, parent, r.acl); err != nil {
			return err
		}
	}
	return nil
}

// restrictChildren restricts all children of the root znode except for the cluster znode and nested
// groups. It deletes a child that denies access. With evict, it also deletes the member znodes of
// other sessions. An error for one child does not stop the others.
func (r restriction) restrictChildren(root string, evict bool) error {
	names, _, err := r.s.Children(r.ctx, root)
	if err != nil {
		return err
	}
	slices.Sort(names)
	var firstErr error
	for _, name := range names {
		if name == clusterName {
			continue
		}
		err := r.restrictChild(root+"/"+name, evict)
		if firstErr == nil {
			firstErr = ignoreNoNode(err)
		}
	}
	return firstErr
}

// restrictChild sets the ACL of one child of the root znode and of its descendants. The endpoints znode
// stays readable for all clients. It deletes a child that denies access. If evict is true, it also deletes
// a member znode of another session.
func (r restriction) restrictChild(child string, evict bool) error {
	name := path.Base(child)
	_, _, isMember := ParseName(name)
	known := isMember || name == progressName || name == revocationsName || name == recoveriesName
	if name == endpointsName {
		r.acl = zkclient.WithWorldRead(r.acl) // r is a copy, so other children are not affected
	} else if !known {
		// A child with its own cluster znode is a nested group, which keeps its ACLs.
		nested, _, err := r.s.Exists(r.ctx, child+"/"+clusterName)
		if nested || errors.Is(err, zkclient.ErrAuth) {
			return nil
		}
	}

	err := r.restrictTree(child)
	if errors.Is(err, zkclient.ErrAuth) {
		return r.deleteChild(child)
	}
	if err != nil {
		return err
	}
	if isMember && evict {
		return r.deleteUnlessOwned(child)
	}
	return nil
}

// deleteUnlessOwned deletes a member znode, unless it belongs to this session.
func (r restriction) deleteUnlessOwned(child string) error {
	_, stat, err := r.s.Exists(r.ctx, child)
	if err != nil {
		return err
	}
	if stat.EphemeralOwner == r.s.ID() {
		return nil
	}
	return r.deleteChild(child)
}

// deleteChild deletes a child of the root znode that belongs to another client.
func (r restriction) deleteChild(child string) error {
	err := r.s.Delete(r.ctx, child, zkclient.AnyVersion)
	if errors.Is(err, zkclient.ErrNotEmpty) {
		return fmt.Errorf("%s belongs to another client and has children; "+
			"if no application uses it, delete it as the ZooKeeper superuser", child)
	}
	return err
}

// restrictTree sets the ACL of a znode and then of its descendants. A missing znode is not an error.
func (r restriction) restrictTree(znode string) error {
	acl, stat, err := r.s.GetACL(r.ctx, znode)
	if err != nil {
		return ignoreNoNode(err)
	}
	needsChange := !sameACL(acl, r.acl)
	if needsChange {
		if err := r.s.SetACL(r.ctx, znode, r.acl); err != nil {
			return ignoreNoNode(err)
		}
	}

	// After a change, stat may be outdated: a child could have been created under the old ACL.
	mayHaveChildren := needsChange || stat.NumChildren > 0
	if !mayHaveChildren {
		return nil
	}
	names, _, err := r.s.Children(r.ctx, znode)
	if err != nil {
		return ignoreNoNode(err)
	}
	for _, name := range names {
		if err := r.restrictTree(znode + "/" + name); err != nil {
			return err
		}
	}
	return nil
}

// ignoreNoNode returns nil if err reports a missing znode, and otherwise err.
func ignoreNoNode(err error) error {
	if errors.Is(err, zkclient.ErrNoNode) {
		return nil
	}
	return err
}

// revokesAccess reports whether an entry of `before` is missing from `after`. It ignores certificate
// subjects, which ZooKeeper adds by itself for the node that creates the root znode.
func revokesAccess(before, after zkclient.ACL) bool {
	for _, e := range before {
		if e.Scheme != "x509" && !slices.Contains(after, e) {
			return true
		}
	}
	return false
}

func containsAll(acl, entries zkclient.ACL) bool {
	for _, e := range entries {
		if !slices.Contains(acl, e) {
			return false
		}
	}
	return true
}

func sameACL(a, b zkclient.ACL) bool { return containsAll(a, b) && containsAll(b, a) }
