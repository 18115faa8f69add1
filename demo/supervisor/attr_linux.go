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
		err = shrinkPipe(f)
		f.Close()
		if err != nil {
			return fmt.Errorf("shrink the pipe buffer of descriptor %d: %w", fd, err)
		}
	}
	return nil
}

// shrinkPipe sets the capacity of a pipe to the smallest size that holds its data. It starts at one page,
// and doubles the size up to maxPipeSize.
func shrinkPipe(pipe *os.File) error {
	for size := os.Getpagesize(); size <= maxPipeSize; size *= 2 {
		_, err := unix.FcntlInt(pipe.Fd(), unix.F_SETPIPE_SZ, size)
		tooSmall := err == unix.EBUSY
		if !tooSmall {
			return err
		}
	}
	return unix.EBUSY
}
