package group_test

import (
	"fmt"
	"path"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/require"

	"baton/zkclient"
	"baton/zkclient/group"
)

const oldPassword, newPassword = "old:secret", "new:secret"

var onlyNew = zk.DigestACL(zk.PermAll, "new", "secret")

// newPrivateEnv returns an env whose path has a parent that no other test uses.
func newPrivateEnv(t *testing.T, addr string) *env {
	e := newEnv(t, addr)
	e.path = fmt.Sprintf("/acl%d/group", time.Now().UnixNano())
	return e
}

// joinWith adds a member that has the given passwords.
func (e *env) joinWith(node string, passwords ...string) (*group.Group, *zkclient.Client) {
	c := e.client(e.addr)
	c.SetPasswords(passwords)
	g := group.New(group.Config{Client: c, Path: e.path, GroupID: "c"})
	e.Cleanup(func() { g.Close() })
	g.Join(data(node, 0))
	e.until(g, node+" joined", func(s group.Snapshot) bool { return s.Self != "" })
	return g, c
}

func (e *env) restrict(g *group.Group, want ...string) {
	e.Helper()
	granted, err := g.RestrictACLs(e.within())
	require.NoError(e, err)
	require.EqualValues(e, want, granted)
}

// requireACL checks the ACL of a znode and its descendants.
func (e *env) requireACL(c *zkclient.Client, p string, want zkclient.ACL) {
	e.Helper()
	acl, _, err := c.GetACL(e.within(), p)
	require.NoError(e, err)
	require.Equal(e, want, acl, p)
	names, _, err := c.Children(e.within(), p)
	require.NoError(e, err)
	for _, name := range names {
		e.requireACL(c, p+"/"+name, want)
	}
}

func testRotation(t *testing.T, addr string) {
	e := newPrivateEnv(t, addr)
	ctx := e.within()
	leader, leaderClient := e.joinWith("n1", oldPassword)
	follower, followerClient := e.joinWith("n2", oldPassword)
	require.NoError(t, leader.CreateCluster(ctx, clusterOf(1, "n1")))
	e.restrict(leader, oldPassword)

	leaderClient.SetPasswords(zkclient.Passwords{newPassword, oldPassword})
	e.restrict(leader, newPassword, oldPassword)
	require.NoError(t, follower.WriteCluster(ctx, clusterOf(2, "n1"), 0), "the old password is valid during the overlap")
	followerClient.SetPasswords(zkclient.Passwords{newPassword, oldPassword})

	// The attacker forges a member whose ACL looks current, hides a znode, and adds ACL entries.
	forged, attacker := e.joinWith("n3", oldPassword, "evil:secret")
	evil := zk.DigestACL(zk.PermAll, "evil", "secret")
	require.NoError(t, attacker.SetACL(ctx, e.path+"/0"+forged.Snapshot().Self, onlyNew))
	require.NoError(t, forged.Close())
	require.NoError(t, attacker.CreateAll(ctx, e.path+"/left/behind"))
	require.NoError(t, attacker.CreateAll(ctx, e.path+"/hidden"))
	require.NoError(t, attacker.CreateAll(ctx, e.path+"/revocations/cluster")) // imitates a nested group
	require.NoError(t, attacker.SetACL(ctx, e.path+"/hidden", evil))
	require.NoError(t, attacker.SetACL(ctx, e.path+"/cluster", append(zk.WorldACL(zk.PermAll), evil...)))

	leaderClient.SetPasswords(zkclient.Passwords{newPassword})
	e.restrict(leader, newPassword)
	require.NoError(t, follower.WriteProgress(ctx, group.ProgressData{}, group.ZnodeVersion{}))
	e.until(leader, "only the follower returns", holds(data("n1", 0), data("n2", 0)))
	require.Eventually(t, func() bool { return len(e.membersSeenBy(leaderClient)) == 2 }, waitMax, poll)
	e.requireACL(leaderClient, path.Dir(e.path), onlyNew)
	for _, p := range []string{path.Dir(e.path), e.path, e.path + "/cluster", e.path + "/progress", e.path + "/revocations"} {
		_, _, err := attacker.Get(ctx, p)
		require.ErrorIs(t, err, zkclient.ErrAuth, p)
		_, err = attacker.Set(ctx, p, nil, zkclient.AnyVersion)
		require.ErrorIs(t, err, zkclient.ErrAuth, p)
		require.ErrorIs(t, attacker.SetACL(ctx, p, evil), zkclient.ErrAuth, p)
	}

	members := e.membersSeenBy(leaderClient)
	e.restrict(leader, newPassword)
	require.ElementsMatch(t, members, e.membersSeenBy(leaderClient), "a repeated call deletes no member")
	e.restrict(follower, newPassword) // a new leader that still has the old password does not restore it
}

func (e *env) membersSeenBy(c *zkclient.Client) []string {
	reader := *e
	reader.admin = c
	return reader.nodes()
}

func testInterruptedRestriction(t *testing.T, addr string) {
	e := newPrivateEnv(t, addr)
	leader, c := e.joinWith("n1", newPassword, oldPassword)
	require.NoError(t, leader.CreateCluster(e.within(), clusterOf(1, "n1")))
	e.joinWith("n2", oldPassword)
	require.NoError(t, c.SetACL(e.within(), e.path, onlyNew), "the previous leader changed only the root")
	e.restrict(leader, newPassword)
	require.Len(t, e.membersSeenBy(c), 1)
	e.requireACL(c, e.path, onlyNew)
}

// The old password can set the final ACLs itself, so that the tree shows no pending change.
func testDisguisedRotation(t *testing.T, addr string) {
	e := newPrivateEnv(t, addr)
	leader, c := e.joinWith("n1", newPassword, oldPassword)
	e.restrict(leader, newPassword, oldPassword)
	_, attacker := e.joinWith("n2", oldPassword)
	require.NoError(t, attacker.SetACL(e.within(), e.path, onlyNew))
	e.restrict(leader, newPassword)
	require.Len(t, e.membersSeenBy(c), 1)
}

func testEndpoints(t *testing.T, addr string) {
	e := newPrivateEnv(t, addr)
	ctx := e.within()
	leader, c := e.joinWith("n1", oldPassword)
	leader.Publish(group.MemberData{Node: "n1", Admin: "host:1"})
	e.until(leader, "address", func(s group.Snapshot) bool { return s.Members[0].Data.Admin != "" })
	require.NoError(t, leader.PublishEndpoints(ctx))
	for range 2 { // before and after a rotation
		addresses, err := group.ReadEndpoints(ctx, group.Config{Client: e.admin, Path: e.path})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"n1": "host:1"}, addresses)
		_, err = e.admin.Set(ctx, e.path+"/endpoints", nil, zkclient.AnyVersion)
		require.ErrorIs(t, err, zkclient.ErrAuth)
		c.SetPasswords(zkclient.Passwords{newPassword, oldPassword})
		e.restrict(leader, newPassword, oldPassword)
	}
	c.SetPasswords(zkclient.Passwords{newPassword})
	e.restrict(leader, newPassword)
	e.requireACL(c, e.path+"/endpoints", zkclient.WithWorldRead(onlyNew))

	// A member without a session keeps its address. A removed node does not.
	record := group.ClusterData{ClusterID: "c", Replicas: 2, Members: map[string]group.Registration{"n1": {}, "n2": {}}}
	require.NoError(t, leader.CreateCluster(ctx, record))
	e.until(leader, "cluster record", func(s group.Snapshot) bool { return s.Connected && s.Cluster != nil && s.Self != "" })
	_, err := c.Set(ctx, e.path+"/endpoints", []byte(`{"n1":"old:1","n2":"host:2","n3":"host:3"}`), zkclient.AnyVersion)
	require.NoError(t, err)
	require.NoError(t, leader.PublishEndpoints(ctx))
	addresses, err := group.ReadEndpoints(ctx, group.Config{Client: e.admin, Path: e.path})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"n1": "host:1", "n2": "host:2"}, addresses)
}

func testRestrictionScope(t *testing.T, addr string) {
	e := newPrivateEnv(t, addr)
	ctx := e.within()
	require.NoError(t, e.admin.CreateAll(ctx, e.path+"/nested/cluster"))
	require.NoError(t, e.admin.CreateAll(ctx, path.Dir(e.path)+"/sibling"))
	leader, c := e.joinWith("n1", oldPassword)
	e.restrict(leader)
	_, _, err := e.admin.Get(ctx, e.path)
	require.NoError(t, err, "nodes without the password keep their access until a rotation")

	c.SetPasswords(zkclient.Passwords{newPassword, oldPassword})
	e.restrict(leader, newPassword, oldPassword)
	_, _, err = e.admin.Get(ctx, e.path)
	require.ErrorIs(t, err, zkclient.ErrAuth)
	for _, p := range []string{path.Dir(e.path), e.path + "/nested/cluster"} {
		_, _, err = e.admin.Get(ctx, p)
		require.NoError(t, err, "%s belongs to other clusters", p)
	}
}
