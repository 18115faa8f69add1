package servercmd

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// relaxing is the environment variable that makes the test binary call RelaxTimers and print the
// result.
const relaxing = "BATON_TEST_RELAXING"

func init() {
	if os.Getenv(relaxing) != "" {
		RelaxTimers()
		fmt.Printf("%d %v", os.Getpid(), currentTimerSlack())
		os.Exit(0)
	}
}

func TestRelaxTimersReexecutesOnce(t *testing.T) {
	for name, c := range map[string]struct{ given, want time.Duration }{
		"default slack is raised":      {defaultTimerSlack, timerSlack},
		"custom slack is kept":         {70 * time.Microsecond, 70 * time.Microsecond},
		"already raised slack is kept": {timerSlack, timerSlack},
	} {
		t.Run(name, func(t *testing.T) {
			runtime.LockOSThread() // a child gets the slack of the thread that starts it
			defer runtime.UnlockOSThread()
			was := currentTimerSlack()
			require.NoError(t, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(c.given), 0, 0, 0))
			cmd := exec.Command(os.Args[0])
			cmd.Env = append(os.Environ(), relaxing+"=1")
			var out strings.Builder
			cmd.Stdout = &out
			err := cmd.Run()
			require.NoError(t, unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(was), 0, 0, 0))
			require.NoError(t, err)
			require.Equal(t, fmt.Sprintf("%d %v", cmd.Process.Pid, c.want), out.String())
		})
	}
}
