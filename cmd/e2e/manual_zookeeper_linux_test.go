package e2e

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/health"
)

func TestManualZooKeeperCertificates(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	load := s.startLoad()
	const renewal = "Renew ZooKeeper's certificates"
	expiryCheck := codeBlocks(manualSection(t, certificatesPage, renewal))[1].text
	s.paste(manualVariables(t, certificatesPage, renewal))
	require.Contains(t, s.paste(expiryCheck), "will not expire")

	const readQuorumCertificate = "ssh root@10.0.0.3 openssl x509 -noout -serial -in /etc/zookeeper/tls/quorum.pem"
	for _, heading := range []string{renewal, "Replace the quorum CA"} {
		before := s.paste(readQuorumCertificate)
		s.follow(certificatesPage, heading)
		require.NotEqual(t, before, s.paste(readQuorumCertificate))
		s.awaitHealthy()
	}
	load.end(t, 1)
}

// The site has only two spare hosts, so the second cluster has two nodes.
func TestManualSplitWithZooKeeperTLS(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	s.paste("baton send invoices --body first")
	split := s.procedure("operations/sizing.md", "Splitting destinations over several clusters",
		`NEW_NODES="n1=10.0.0.4 n2=10.0.0.5"`)
	initWithTLS := codeBlocks(split.steps[0])[1].text
	s.paste(split.variables + "\n" + initWithTLS)
	split.run(2, 3)
	split.run(5, 7) // step 4 stops the applications
	s.cutAllPower()
	s.paste("baton status --wait --timeout 2m --cluster billing")
	require.Contains(t, s.paste("baton receive invoices --count 1 --cluster billing"), "first")
	s.paste("baton context use prod")
	s.awaitHealthy(health.RepeatedElections)
}

func TestManualRotateCertificatesAndPassword(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	load := s.startLoad()
	s.follow(certificatesPage, "Certificate rotation")
	for host := 1; host <= 3; host++ {
		s.paste(fmt.Sprintf(`test "$(openssl x509 -noout -serial -in prod/n%d/tls.crt)" = \
			"$(openssl s_client -connect %s:61611 2>/dev/null | openssl x509 -noout -serial)"`, host, s.address(host)))
	}
	require.Contains(t, s.follow(securityPage, "ZooKeeper password rotation"), "the rotation is complete")
	s.awaitHealthy()
	load.end(t, 1)
}
