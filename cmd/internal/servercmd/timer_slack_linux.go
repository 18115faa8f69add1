package servercmd

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"baton/demo/supervisor"
)

const (
	// timerSlack is the time by which the kernel may delay a node's timers. The Go runtime's sysmon
	// thread wakes every 20 microseconds while the process is busy. With the default slack, the
	// sysmon threads of three nodes use a quarter of a CPU and delay receipts. A node needs no
	// timer more precise than a few milliseconds.
	timerSlack = time.Millisecond
	// defaultTimerSlack is the kernel's default. Any other value was set deliberately and is kept.
	defaultTimerSlack = 50 * time.Microsecond
)

// RelaxTimers raises the timer slack of the process to 1 ms if it has the kernel's default. It
// re-executes the program, because the runtime's sysmon thread starts before main and keeps its
// initial slack. Call it before opening any file. Failures are ignored, because they only affect
// performance.
func RelaxTimers() {
	// Only an exec from the main thread preserves the parent-death signal.
	onMainThread := unix.Gettid() == os.Getpid()
	if !onMainThread || currentTimerSlack() != defaultTimerSlack {
		return
	}
	path, err := supervisor.RunningExecutable()
	if err != nil {
		return
	}
	err = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)
	slackRaised := err == nil && currentTimerSlack() == timerSlack
	if slackRaised { // with the default slack, the new process would repeat the exec forever
		_ = syscall.Exec(path, os.Args, os.Environ())
	}
}

// currentTimerSlack returns the timer slack of the calling thread, or 0 if it is unknown.
func currentTimerSlack() time.Duration {
	ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return 0
	}
	return time.Duration(ns)
}
