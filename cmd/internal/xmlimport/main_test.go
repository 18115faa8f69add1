package xmlimport

import (
	"os"
	"testing"

	"baton/cmd/batontest"
)

func TestMain(m *testing.M) { os.Exit(batontest.RunInTempHome(m)) }
