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

// TestPanic: who only looks does not end the node, but a verb that changed half of
// something does, here a process of its own.
func TestPanic(t *testing.T) {
	if os.Getenv("BATON_TEST_PANIC") != "" {
		c, _ := startWith(t, &panicking{}, &fakeOperator{}, "")
		for range 2 {
			_, err := c.Status(t.Context())
			require.ErrorContains(t, err, "EOF")
		}
		_ = c.Transfer(t.Context(), "n2")
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestPanic$")
	cmd.Env = append(os.Environ(), "BATON_TEST_PANIC=1")
	out, err := cmd.CombinedOutput()
	require.Error(t, err)
	require.Equal(t, 2, cmd.ProcessState.ExitCode(), "%s", out)
	require.Contains(t, string(out), "POST /v1/transfer: injected: it was changing what others share")
}
