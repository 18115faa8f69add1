package sysdep

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// CanWatchPipe reports whether f is a pipe or a FIFO for which [PipeState] works.
func CanWatchPipe(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// PipeState returns the number of unread bytes in a pipe, and whether the pipe has a reader. f is the writing end.
// If the pipe has no reader, the number is final.
func PipeState(f *os.File) (unread int, hasReader bool, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, false, err
	}
	controlErr := raw.Control(func(fd uintptr) {
		events := []unix.PollFd{{Fd: int32(fd)}}
		_, _ = unix.Poll(events, 0) // after a failure, the pipe counts as having a reader
		hasReader = events[0].Revents&unix.POLLERR == 0
		var n uint32
		n, err = unix.IoctlGetUint32(int(fd), unix.TIOCINQ)
		unread = int(n)
	})
	if controlErr != nil {
		return 0, false, controlErr
	}
	return unread, hasReader, err
}
