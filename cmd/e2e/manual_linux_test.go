package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/health"
)

// The tests in this file follow procedures of the manual. The comment on site explains how to add one.

// withEachZooKeeper runs a test on two new clusters. One connects to ZooKeeper with TLS.
func withEachZooKeeper(t *testing.T, test func(*testing.T, *site)) {
	for name, transport := range map[string]zooKeeperTransport{"plain": plainZooKeeper, "zk-tls": tlsZooKeeper} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.install(transport)
			test(t, s)
		})
	}
}

func TestManualInstallSingleNode(t *testing.T) {
	s := newSite(t)
	guide := s.procedure(installPage, "Install on three hosts", "NODES=n1=10.0.0.1", "ZK_HOSTS=10.0.0.1")
	s.password = generatedPassword.FindString(guide.run(1, 1))
	require.Contains(t, guide.run(2, 4), "Mode: standalone")
	require.Contains(t, guide.run(5, len(guide.steps)), "1 received from /queue/test")
	load := s.startLoad()
	s.survivePowerCut(load)
	load.end(t, 1)
}

func TestManualPowerCut(t *testing.T) {
	withEachZooKeeper(t, func(t *testing.T, s *site) {
		load := s.startLoad()
		s.survivePowerCut(load)
		load.end(t, 1)
	})
}

func TestManualServicesRestartUntilStopped(t *testing.T) {
	s := newSite(t)
	s.install(plainZooKeeper)
	load := s.startLoad()

	// Both services return after a crash.
	s.pasteOn(1, `journalctl -u zookeeper | grep -E 'FOLLOWING|LEADING'
pkill -KILL -x 'java|baton'
until [ "$(systemctl show -P NRestarts zookeeper)" = 1 ]; do sleep 0.5; done`)
	s.awaitZooKeeper(1)
	s.awaitHealthy(health.RepeatedElections)

	// A node that was stopped is not waiting for a restart.
	s.paste("baton node stop n2 --yes")
	s.pasteOn(2, `while pgrep -x baton; do sleep 0.5; done
until [ "$(systemctl show -P SubState baton)" = dead ]; do sleep 0.5; done
[ "$(systemctl show -P NRestarts baton)" = 0 ]`)

	// A permanent fault fails the start, and the journal has the reason. The services start once it is corrected.
	s.pasteOn(2, `echo 'wieght: 1' >> /etc/baton/baton.yaml
if systemctl start baton; then exit 1; fi
echo 'tickTime=fast' >> /etc/zookeeper/conf/zoo.cfg
systemctl restart zookeeper
until journalctl -u baton | grep 'unknown key "wieght"'; do sleep 0.5; done
until journalctl -u zookeeper | grep 'Invalid config'; do sleep 0.5; done
until [ "$(systemctl show -P NRestarts baton)" -gt 5 ]; do sleep 0.5; done
sed -i '$d' /etc/baton/baton.yaml /etc/zookeeper/conf/zoo.cfg`)
	s.awaitZooKeeper(2)
	s.awaitHealthy(health.RepeatedElections)

	// An upgrade of the package leaves the server running, so the manual restarts it.
	const printServer = "pgrep -u zookeeper java"
	server := s.pasteOn(3, printServer)
	s.pasteOn(3, "apt install -y --reinstall zookeeper zookeeperd")
	require.Equal(t, server, s.pasteOn(3, printServer))
	s.follow(maintenancePage, "Restarting ZooKeeper")
	require.NotEqual(t, server, s.pasteOn(3, printServer))
	s.awaitHealthy(health.RepeatedElections)
	load.end(t, 1)
}

func TestManualReplaceNode(t *testing.T) {
	withEachZooKeeper(t, func(t *testing.T, s *site) {
		load := s.startLoad()
		s.makeLeader("n3")
		load.outage(t, 0, func() { s.lose(3) })
		s.follow(maintenancePage, "Replace a node")
		require.Equal(t, map[string]int{"n1": 1, "n2": 2, "n4": 4}, s.members())
		s.verify(load)
	})
}

func TestManualReplaceNodeAtItsAddress(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	load := s.startLoad()
	s.lose(3)
	s.powerOn(3)
	s.follow(maintenancePage, "Replace a node", "NEW_HOST=10.0.0.3", `ZK_HOSTS="10.0.0.1 10.0.0.2 10.0.0.3"`)
	require.Equal(t, map[string]int{"n1": 1, "n2": 2, "n4": 3}, s.members())
	s.verify(load)
}

// The cluster has another name, other node IDs and other addresses than the examples. The reader loses
// the first host instead of the third, so the new ZooKeeper server has the number 1.
func TestManualReplaceAnotherNode(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper,
		"CLUSTER=shop",
		`NODES="red=10.0.0.5 green=10.0.0.4 blue=10.0.0.3"`,
		`ZK_HOSTS="10.0.0.5 10.0.0.4 10.0.0.3"`,
	)
	load := s.startLoadTrusting(hostHome + "/shop/ca.crt")
	s.lose(5)
	variables := []string{
		"CLUSTER=shop",
		"OLD_NODE=red",
		"NEW_NODE=white",
		"NEW_HOST=10.0.0.1",
		`NODES="green=10.0.0.4 blue=10.0.0.3"`,
		`ZK_HOSTS="10.0.0.1 10.0.0.4 10.0.0.3"`,
	}

	for _, mistake := range []struct {
		assignment string
		step       int
	}{
		{"OLD_NODE=", 1},
		{"OLD_NODE=blue", 1},
		{`NODES="green=10.0.0.4 blue=10.0.0.5"`, 1},
		{`ZK_HOSTS="10.0.0.4 10.0.0.3 10.0.0.1"`, 2},
	} {
		const listFiles = "find shop -type f | sort | xargs sha256sum"
		before := s.paste(listFiles)
		p := s.procedure(maintenancePage, "Replace a node", append(slices.Clone(variables), mistake.assignment)...)
		// An interactive shell continues after an error, so the block itself must stop.
		output := s.paste(p.variables + "\nset +e\n" + shellScript(p.steps[mistake.step-1]) + "\necho status $?; set -e")
		assert.NotContains(t, output, "status 0", mistake.assignment)
		require.Equal(t, before, s.paste(listFiles), mistake.assignment)
	}

	s.follow(maintenancePage, "Replace a node", variables...)
	require.Equal(t, map[string]int{"green": 4, "blue": 3, "white": 1}, s.members())
	s.verify(load)
}

func TestManualUpgrade(t *testing.T) {
	s := newSite(t)
	s.install(plainZooKeeper)
	load := s.startLoad()
	s.follow(recoveryPage, "Backup")
	upgrade := s.procedure(maintenancePage, "Rolling upgrade", "BINARY=/usr/local/bin/baton")
	load.outage(t, 0, func() { upgrade.run(2, len(upgrade.steps)) }) // step 1 links to the backup
	s.awaitHealthy(health.RepeatedElections)
	load.end(t, 1)
}

func TestManualRotateCA(t *testing.T) {
	withEachZooKeeper(t, func(t *testing.T, s *site) {
		// The application has its own copy of ca.crt, which changes only where the manual says so.
		const updateApplication = "cp prod/ca.crt /tmp/ca.crt && mv /tmp/ca.crt /tmp/application.crt"
		s.paste("cp -r prod /tmp/old; " + updateApplication)
		load := s.startLoadTrusting("/tmp/application.crt")

		// Step 2 waits for an operator who has forgotten to copy the files. The procedure then repeats step 1.
		s.paste("baton cluster rotate-ca prod --step 1")
		refusal := s.paste("baton cluster rotate-ca prod --step 2 --timeout 3s || test $? = 3")
		require.Contains(t, refusal, "copy them from each node's directory in prod")

		rotation := s.procedure(certificatesPage, "CA rotation")
		clientStep := 1 + slices.IndexFunc(rotation.steps, func(step string) bool {
			return strings.HasPrefix(step, "Give `prod/ca.crt`")
		})
		require.NotZero(t, clientStep, "no step gives the new CA to the applications")
		rotation.run(1, clientStep)
		s.paste(updateApplication)
		load.outage(t, 0, func() { rotation.run(clientStep+1, len(rotation.steps)) })
		s.paste(updateApplication)

		// The last full line of a PEM file is unique. Earlier lines also occur in issued certificates.
		s.paste(`for file in ca.crt ca.key; do grep -xE '.{64}' /tmp/old/$file | tail -n 1; done > /tmp/old-ca`)
		const findOldCA = "grep -rlFf /tmp/old-ca "
		require.Len(t, strings.Fields(s.paste(findOldCA+"/tmp/old/ca.crt /tmp/old/ca.key")), 2)
		require.Empty(t, strings.TrimSpace(s.paste(findOldCA+hostHome+" || test $? = 1")))
		for host := 1; host <= 3; host++ {
			s.paste("scp /tmp/old-ca root@" + s.address(host) + ":/tmp/")
			found := s.pasteOn(host, findOldCA+"/etc/baton /etc/zookeeper || test $? = 1")
			require.Empty(t, strings.TrimSpace(found))
		}

		// A node with a certificate from prod can join only if prod has the new CA.
		s.follow(maintenancePage, "Add nodes")
		s.follow(maintenancePage, "Remove nodes")
		s.verify(load)
	})
}
