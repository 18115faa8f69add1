package rootcmd

import (
	"os"
	"runtime/debug"
	"testing"

	"baton/cmd/batontest"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the heap is small, and each command line allocates a command tree
	os.Exit(batontest.RunInTempHome(m))
}
