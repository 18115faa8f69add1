package zkpassword

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/zkclient"
)

// fakeZooKeeper has an ACL that names no password.
type fakeZooKeeper struct {
	Group
	passwords zkclient.Passwords
}

func (f *fakeZooKeeper) Passwords() zkclient.Passwords               { return f.passwords }
func (f *fakeZooKeeper) SetPasswords(p zkclient.Passwords)           { f.passwords = p }
func (*fakeZooKeeper) RootACL(context.Context) (zkclient.ACL, error) { return nil, nil }
func (*fakeZooKeeper) PublishEndpoints(context.Context) error        { return nil }

func TestReloadNeverGivesUpAccess(t *testing.T) {
	old, err := zkclient.ParsePasswords("old:secret")
	require.NoError(t, err)
	file, zk := "new:secret", &fakeZooKeeper{passwords: old}
	z := New(Config{
		Read:    func() (string, error) { return file, nil },
		Client:  zk,
		Group:   zk,
		Timeout: time.Minute,
		Leads:   func() bool { return false },
		Events:  events.New("n1", 8, nil),
	})
	z.check(t.Context())
	require.Equal(t, []string{"old"}, z.Describe().Users)
	require.Contains(t, z.Describe().Problem, "keep the previous password")

	file += "\nold:secret"
	z.check(t.Context())
	require.Equal(t, &adminapi.ZooKeeperAuth{Users: []string{"new", "old"}}, z.Describe())
}
