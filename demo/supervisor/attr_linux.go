package supervisor

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func childAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// pipeMost is more than a pipe has that nobody widened.
const pipeMost = 1 << 20

// narrow gives the output pipes of a process the least room that there is, so
// that they are full soon when nobody reads them.
func narrow(pid int) error {
	for fd := 1; fd <= 2; fd++ {
		f, err := os.OpenFile(fmt.Sprintf("/proc/%d/fd/%d", pid, fd), os.O_WRONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return err
		}
		err = unix.EBUSY // there is more in it than that
		for size := os.Getpagesize(); err == unix.EBUSY && size <= pipeMost; size *= 2 {
			_, err = unix.FcntlInt(f.Fd(), unix.F_SETPIPE_SZ, size)
		}
		f.Close()
		if err != nil {
			return fmt.Errorf("narrow output %d: %w", fd, err)
		}
	}
	return nil
}
