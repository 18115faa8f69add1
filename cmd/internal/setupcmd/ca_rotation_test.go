package setupcmd

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
)

func TestCARotationFiles(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --zk-tls --nodes n1=mq1,n2=mq2 --zk zk1:2281")
	mustRun(t, InitCommand(), "second --zk-tls --nodes n1=mq3 --zk zk1:2281 --zk-path /second "+
		"--ca-cert prod/ca.crt --ca-key prod/ca.key")
	mustRun(t, CertIssueCommand(), "prod app")
	contexts, err := cli.ClustersDir()
	require.NoError(t, err)
	context := filepath.Join(contexts, "prod")
	open := func(done CAStep) *CARotation {
		r, err := OpenCARotation("prod")
		require.NoError(t, err)
		require.Equal(t, done, r.Done)
		return r
	}
	read := func(dir, name string) certs.CASet {
		list, err := certs.ReadCertificates(filepath.Join(dir, name))
		require.NoError(t, err)
		return list
	}

	require.ErrorContains(t, open(0).Trust("prod/ca.crt", "prod/ca.key"), "has the key of the old CA")
	require.NoError(t, os.Remove("prod/ca.key"))
	require.NoError(t, open(0).Trust("", ""))
	require.NoError(t, open(TrustNewCA).Trust("", ""))
	both := read("prod/zookeeper", "ca.crt")
	require.Len(t, both, 2, "a repeated step creates no further CA")
	require.NotEqual(t, both[0].RawSubject, both[1].RawSubject)

	revoked := revocation.List{Entries: []revocation.Entry{{Kind: "user", Name: "app", RevokedAt: time.Now()}}}
	_, err = open(TrustNewCA).Renew([]string{"n1"}, revoked)
	require.NoError(t, err)
	r := open(UseNewCA)
	require.False(t, r.New.Signed(read("prod/app", "tls.crt")), "a revoked user stays locked out")
	require.False(t, r.New.Signed(read("prod/n2", "tls.crt")), "n2 is not a member")

	require.NoError(t, r.RemoveOld())
	r = open(RemoveOldCA)
	_, err = r.UpdateContexts()
	require.NoError(t, err)
	remaining := r.OldContexts()
	require.Len(t, remaining, 1)
	require.Equal(t, "second", remaining[0].Name)
	require.True(t, remaining[0].SharesZooKeeper)
	require.NoError(t, r.Finish(false))
	require.FileExists(t, r.path(oldCAName), "a later check needs the old CA")
	require.NoFileExists(t, r.path(newCAKeyName))
	require.FileExists(t, r.path(retiredCAsName))
	require.NoError(t, r.Finish(true))
	require.NoFileExists(t, r.path(oldCAName))
	open(0)

	mustRun(t, CertIssueCommand(), "prod n4 --address mq4")
	for _, dir := range []string{"prod/n1", "prod/n4", "prod/zookeeper", "prod/operator", context} {
		require.Equal(t, r.New, read(dir, "ca.crt"), dir)
		_, err := certs.Open(certs.FilesIn(dir), "", nil)
		require.NoError(t, err, dir)
	}
}
