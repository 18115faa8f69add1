package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// childAttr puts a child in its own process group, and makes the kernel kill it when its parent exits.
func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// maxPipeSize is the upper bound, in bytes, of the search for the smallest pipe capacity.
const maxPipeSize = 1 << 20

// shrinkOutputPipes reduces the stdout and stderr pipes of a process to the smallest possible
// capacity, so that they fill quickly when the parent stops reading. It does nothing without /proc.
func shrinkOutputPipes(pid int) error {
	for _, fd := range []int{unix.Stdout, unix.Stderr} {
		f, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", pid, fd), os.O_WRONLY|unix.O_NONBLOCK, 0)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		// Start at one page, and double the capacity until the data in the pipe fits.
		err = unix.EBUSY // EBUSY means that the pipe holds more data than the requested capacity
		for size := os.Getpagesize(); err == unix.EBUSY && size <= maxPipeSize; size *= 2 {
			_, err = unix.FcntlInt(f.Fd(), unix.F_SETPIPE_SZ, size)
		}
		f.Close()
		if err != nil {
			return fmt.Errorf("shrink the pipe buffer of descriptor %d: %w", fd, err)
		}
	}
	return nil
}
