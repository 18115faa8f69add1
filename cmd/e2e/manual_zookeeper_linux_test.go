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

func TestManualRepairOneZooKeeperServer(t *testing.T) {
	s := newSite(t)
	s.install(plainZooKeeper)
	load := s.startLoad()
	const heading = "Repair one ZooKeeper server"
	for _, fault := range []struct{ message, damage string }{
		{"CRC check failed", "for log in log.*; do printf damage | dd of=$log bs=1 seek=30 conv=notrunc; done"},
		{"is less than accepted epoch", "printf 1000 > acceptedEpoch"},
	} {
		s.paste("baton cluster transfer-leader") // writes to ZooKeeper's log
		s.pasteOn(3, "systemctl stop zookeeper")
		s.awaitZooKeeper(1)
		s.awaitZooKeeper(2)
		s.pasteOn(3, "cd /var/lib/zookeeper/version-2; "+fault.damage+"; systemctl start zookeeper")
		s.pasteOn(3, "until journalctl -u zookeeper | grep -m 1 '"+fault.message+"'; do sleep 1; done")

		// A reader who names a healthy server must not lose its data.
		mistake := s.procedure(recoveryPage, heading, "HOST=10.0.0.1", `OTHER_HOSTS="10.0.0.2 10.0.0.3"`)
		output := s.paste(mistake.variables + "\nset +e\n" + shellScript(mistake.steps[0]) + "\nset -e")
		require.Contains(t, output, "10.0.0.3 does not serve")
		s.pasteOn(1, "systemctl is-active zookeeper")

		require.Contains(t, s.follow(recoveryPage, heading), "Mode: follower")
		s.awaitHealthy(health.RepeatedElections)
	}

	// The leader does not log the attempts of the faulty server to rejoin.
	for host := 1; host <= 2; host++ {
		require.NotContains(t, s.pasteOn(host, "journalctl -u zookeeper"), "quorum.LearnerHandler -")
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
