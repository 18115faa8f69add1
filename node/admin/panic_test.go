package admin_test

import (
	"context"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

type panicking struct{ fakeNode }

func (*panicking) Status() adminapi.Status                { panic("injected") }
func (*panicking) Transfer(context.Context, string) error { panic("injected") }

// TestPanicInHandlerEndsProcess runs each request in a child process.
func TestPanicInHandlerEndsProcess(t *testing.T) {
	if request := os.Getenv("BATON_TEST_PANIC"); request != "" {
		c, _ := startWith(t, &panicking{}, &fakeOperator{}, "")
		if request == "GET /v1/status" {
			_, _ = c.Status(t.Context())
		} else {
			_ = c.Transfer(t.Context(), "n2")
		}
		return
	}
	for _, request := range []string{"GET /v1/status", "POST /v1/transfer"} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestPanicInHandlerEndsProcess$")
		cmd.Env = append(os.Environ(), "BATON_TEST_PANIC="+request)
		out, err := cmd.CombinedOutput()
		require.Error(t, err, request)
		require.Equal(t, 2, cmd.ProcessState.ExitCode(), "%s", out)
		require.Contains(t, string(out), request+": injected: the process exits")
	}
}
