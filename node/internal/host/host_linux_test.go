package host

import (
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMachineIDSurvivesANewHostNameWithoutProc(t *testing.T) {
	emptyRoot := t.TempDir()
	t.Run("in a private thread", func(t *testing.T) {
		runtime.LockOSThread() // the thread exits with the subtest
		err := syscall.Unshare(syscall.CLONE_NEWUTS | syscall.CLONE_FS)
		if err != nil {
			t.Skipf("cannot create a UTS namespace: %v", err)
		}
		require.NoError(t, syscall.Chroot(emptyRoot))
		before := machineID()
		require.NoError(t, syscall.Sethostname([]byte("dhcp-17.example.org")))
		require.Equal(t, before, machineID())
	})
}
