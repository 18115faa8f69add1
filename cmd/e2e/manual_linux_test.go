package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests in this file follow procedures of the manual. The comment on site explains how to add one.

// withEachZooKeeper runs a test on two new clusters. One connects to ZooKeeper with TLS.
func withEachZooKeeper(t *testing.T, test func(*testing.T, *site)) {
	for name, zooKeeperTLS := range map[string]bool{"plain": plainZooKeeper, "zk-tls": tlsZooKeeper} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.install(zooKeeperTLS)
			test(t, s)
		})
	}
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
	s.follow(maintenancePage, "Replace a node", "10.0.0.4", "10.0.0.3")
	require.Equal(t, map[string]int{"n1": 1, "n2": 2, "n4": 3}, s.members())
	s.verify(load)
}

// The reader loses the first host instead of the third, and exchanges the two in the examples.
// The new ZooKeeper server then has the number 1.
func TestManualReplaceAnotherNode(t *testing.T) {
	s := newSite(t)
	s.install(tlsZooKeeper)
	load := s.startLoad()
	s.lose(1)

	// An interactive shell continues after an error, so the block itself must stop.
	unadapted := shellScript(s.procedure(maintenancePage, "Replace a node").steps[0])
	s.paste("set +e\n" + unadapted + "\nset -e")
	assert.DirExists(t, s.file(0, hostHome+"/prod/n3"), "the block went on after an error")

	s.follow(maintenancePage, "Replace a node",
		"10.0.0.1,10.0.0.2,10.0.0.4", "10.0.0.4,10.0.0.2,10.0.0.3",
		"n1", "n3",
		"n3", "n1",
		"10.0.0.1", "10.0.0.3",
		"10.0.0.3", "10.0.0.1",
	)
	require.Equal(t, map[string]int{"n2": 2, "n3": 3, "n4": 4}, s.members())
	s.verify(load)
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

		rotation := s.procedure(securityPage, "CA rotation")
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
