package supervisor

import (
	"fmt"
	"os"
	"syscall"
)

// ParentFD is the file descriptor of the pipe that a child inherits from its parent.
const ParentFD = 3

// WatchParent returns a channel that is closed when the parent process exits for any reason. The
// child should then shut down. fd is the inherited pipe; 0 means [ParentFD]. The watch cannot be
// cancelled.
func WatchParent(fd int) (<-chan struct{}, error) {
	if fd == 0 {
		fd = ParentFD
	}
	var st syscall.Stat_t
	if err := syscall.Fstat(fd, &st); err != nil {
		return nil, fmt.Errorf("monitor the parent process on descriptor %d: %w", fd, err)
	}
	syscall.CloseOnExec(fd)
	f := os.NewFile(uintptr(fd), "parent")
	gone := make(chan struct{})
	go runWatch(f, gone)
	return gone, nil
}

func runWatch(f *os.File, gone chan<- struct{}) {
	defer close(gone)
	defer f.Close()
	b := make([]byte, 64)
	for {
		if _, err := f.Read(b); err != nil {
			return
		}
	}
}
