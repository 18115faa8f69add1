package e2e

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/auth/certs"
)

// frozenRevocationsBackup returns the first backup with a revocation list. Users have such files, so never change it.
func frozenRevocationsBackup(t *testing.T) (path string, content []byte) {
	path, err := filepath.Abs(filepath.Join("testdata", "frozen", "revocations.backup"))
	require.NoError(t, err)
	content = readFrozen(t, path)
	require.Equal(t, "f83897e2cd92eeca62a598cbdc7783fca9e947b6e88e13de2b0824b24757b38d", fmt.Sprintf("%x", sha256.Sum256(content)))
	return path, content
}

func TestFrozenBackupWithRevocations(t *testing.T) {
	t.Parallel()
	backup, _ := frozenRevocationsBackup(t)
	s := &frozenSet{dir: memoryDir(t)}
	s.initCluster(t)
	require.Contains(t, s.run(t, "", "backup", "verify", backup), "revocations in the backup: 3.")
	require.Contains(t, s.run(t, "", "backup", "restore", backup, "--data-dir", s.path("data", "n1")), "later revocation")
	c := s.startSingleNode(t, "data")

	want := plainJSON(t, []map[string]string{
		{"serial": "5F3A9C01", "revoked_at": "2027-01-05T18:05:08.000123219Z"},
		{"kind": "user", "name": "billing", "revoked_at": "2027-01-05T18:05:07.902799001Z"},
	})
	require.Equal(t, want, permanentRevocations(c.ask(t, "cert", "revocations")))
	require.Contains(t, c.command(t, "receive", "invoices", "--count", "1"), "frozen body")
}

// A backup with a damaged or truncated list must not restore as a backup without one.
func TestDamagedRevocationsAreRefused(t *testing.T) {
	t.Parallel()
	_, whole := frozenRevocationsBackup(t)
	end := strings.Index(string(whole), "BTNSNAP\n")
	flip := func(at int) string {
		damaged := []byte(string(whole))
		damaged[at] ^= 1
		return string(damaged)
	}
	const incomplete, corrupt = "the backup is incomplete", "the revocation list in the backup is corrupt"
	for backup, message := range map[string]string{
		string(whole[:10]):           incomplete,
		string(whole[:end/2]):        incomplete,
		string(whole[:end]):          incomplete,
		string(whole[:len(whole)-1]): incomplete,
		flip(0):                      "not a Baton backup",
		flip(8):                      corrupt, // version
		flip(12):                     corrupt, // length
		flip(15):                     corrupt,
		flip(end / 2):                corrupt,
		flip(end - 1):                corrupt, // checksum
	} {
		dir := filepath.Join(t.TempDir(), "n1")
		baton(t, backup, "backup", "verify", "-").refused(t, 1, message)
		baton(t, backup, "backup", "restore", "-", "--data-dir", dir).refused(t, 1, message)
		require.NoDirExists(t, dir)
	}
}

// A certificate from a clock that is ahead is revoked by name, and stays revoked after a restore through a pipe.
func TestRevocationSurvivesClockSkewAndRestore(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	s := &frozenSet{dir: memoryDir(t)}
	s.initCluster(t)
	s.run(t, "", "user", "add", "billing", "--users", "frozen/n1/users.yaml", "--role", "view")
	s.run(t, "", "cert", "issue", "frozen", "billing")
	authority, err := certs.OpenAuthority("frozen", s.path("frozen/ca.crt"), s.path("frozen/ca.key"), time.Now())
	require.NoError(t, err)
	cert, key, err := authority.Issue(certs.User, "billing", nil, time.Now().Add(10*time.Minute), time.Hour)
	require.NoError(t, err)
	for _, dir := range []string{"frozen/billing", "."} {
		require.NoError(t, os.WriteFile(s.path(dir, "tls.crt"), cert, 0o600))
		require.NoError(t, os.WriteFile(s.path(dir, "tls.key"), key, 0o600))
	}
	c := s.startSingleNode(t, "data")
	leaked, current := s.path("tls.crt"), s.path("frozen/billing/tls.crt")
	require.Zero(t, c.runElsewhere(t, "queue", "list", "--cert", leaked).code)

	revoked := c.runElsewhere(t, "cert", "revoke", "billing", "--yes")
	require.Zero(t, revoked.code, revoked.stderr)
	require.Contains(t, revoked.stdout, "Also revoked "+current)
	s.run(t, "", "cert", "issue", "frozen", "billing")
	check := func(c *frozenCluster) {
		require.Contains(t, c.runElsewhere(t, "queue", "list", "--cert", leaked).stderr, "was revoked")
		require.Zero(t, c.runElsewhere(t, "queue", "list", "--cert", current).code)
	}
	check(c)

	s.run(t, c.command(t, "backup", "create", "-"), "backup", "restore", "-", "--data-dir", s.path("restored", "n1"))
	check(s.startSingleNode(t, "restored"))

	// Both formats warn if the command finds no certificate to revoke by serial number.
	revokeAgain := []string{"cert", "revoke", "billing", "--yes"}
	require.NotContains(t, c.command(t, append(revokeAgain, "-o", "json")...), `"warning"`)
	require.NoError(t, os.Remove(current))
	require.Contains(t, c.command(t, revokeAgain...), "Found no certificate of billing")
	require.Contains(t, c.command(t, append(revokeAgain, "-o", "json")...), `"warning": "Found no certificate of billing`)

	// The request for the serial number is refused, but the certificate is already revoked.
	c.command(t, "cert", "revoke", "frozen", "operator", "--yes")
	require.Contains(t, c.runElsewhere(t, "queue", "list").stderr, "was revoked")
}

// startSingleNode starts n1 as a cluster with its own ZooKeeper server, and waits until it serves.
func (s *frozenSet) startSingleNode(t *testing.T, dir string) *frozenCluster {
	c := s.startCluster(t, zooKeeper(t), dir, "n1")
	await(t, "the node serves", func() bool { return c.runElsewhere(t, "queue", "list").code == 0 })
	return c
}

// runElsewhere runs a command with the cluster's context, outside the set's directory.
func (c *frozenCluster) runElsewhere(t *testing.T, args ...string) outcome {
	env := []string{"XDG_CONFIG_HOME=" + c.path("home/.config"), "XDG_STATE_HOME=" + c.path("home/.local/state")}
	return batonWith(t, env, "", append(args, "--cluster", "frozen", "--endpoints", c.address(0, frozenAdminPort))...)
}
