package cli

import (
	"os"
	"testing"

	"baton/cmd/hometest"
)

func TestMain(m *testing.M) { os.Exit(hometest.Run(m)) }
