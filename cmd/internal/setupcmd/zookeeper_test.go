package setupcmd

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
)

// admitsToEnsemble reports whether a server with the given trust store accepts a certificate.
func admitsToEnsemble(t *testing.T, trustStore []*x509.Certificate, certFile, keyFile string) bool {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	for _, ca := range trustStore {
		roots.AddCert(ca)
	}
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: usages})
	return err == nil
}

func TestQuorumCertificate(t *testing.T) {
	const keyStore = "prod/zookeeper/quorum.pem"
	for _, flags := range []string{"", " --zk-tls"} {
		t.Run("init"+flags, func(t *testing.T) {
			enterTempDir(t)
			mustRun(t, InitCommand(), "prod --nodes n1=10.0.0.1 --zk 10.0.0.1,10.0.0.2,10.0.0.3"+flags)
			require.Contains(t, mustRun(t, DeployCommand(), "zookeeper --cluster prod"), "\nsslQuorum=true\n")
			trusted, err := certs.ReadCertificates("prod/zookeeper/quorum-ca.crt")
			require.NoError(t, err)
			require.False(t, admitsToEnsemble(t, trusted, "prod/operator/tls.crt", "prod/operator/tls.key"))

			before, err := os.ReadFile(keyStore)
			require.NoError(t, err)
			mustRun(t, CertIssueCommand(), "prod zookeeper")
			after, err := os.ReadFile(keyStore)
			require.NoError(t, err)
			require.NotEqual(t, before, after)
			require.True(t, admitsToEnsemble(t, trusted, keyStore, keyStore), "a renewal keeps the CA")

			require.NoError(t, os.Remove("prod/quorum-ca.key"))
			_, err = runCommand(CertIssueCommand(), "prod zookeeper")
			require.ErrorContains(t, err, "Replace the quorum CA")
			require.NoError(t, os.Remove("prod/zookeeper/quorum-ca.crt"))
			mustRun(t, CertIssueCommand(), "prod zookeeper")
			require.False(t, admitsToEnsemble(t, trusted, keyStore, keyStore), "the CA is new")
		})
	}
}
