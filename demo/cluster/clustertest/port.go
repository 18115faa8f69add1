package clustertest

import (
	"testing"

	"baton/zkclient/porttest"
)

// FreeBase reserves 60 consecutive ports for the test and returns the first. They suffice for six
// nodes and six ZooKeeper servers.
func FreeBase(t *testing.T) int {
	t.Helper()
	return porttest.Base(t, 60)
}
