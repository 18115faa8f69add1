package watchdog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Run keeps a watchdog on this process until ctx ends, or the watchdog does, and says why.
// The program must call Main if it is Called. One at a time.
func Run(ctx context.Context, cfg Config) error {
	var said strings.Builder
	cmd := exec.CommandContext(ctx, "/proc/self/exe") // this version, also after an upgrade of the file
	cmd.Args, cmd.Stderr = []string{processName}, &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // ctrl+z stops a whole group
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	// For kernels with Yama. If either call fails and it matters, the watchdog says so.
	_ = unix.Prctl(unix.PR_SET_PTRACER, uintptr(cmd.Process.Pid), 0, 0, 0)
	_ = json.NewEncoder(stdin).Encode(cfg)
	if err = cmd.Wait(); cmd.ProcessState.ExitCode() == ExitUnavailable {
		return fmt.Errorf("%w: %s", ErrUnavailable, said.String())
	}
	return err
}

// Main is all that a process does which is Called: it reads a Config from its standard input
// and watches its parent until that is closed. An error is for the standard error, with
// the exit code ExitUnavailable.
func Main() error {
	_ = os.WriteFile("/proc/self/comm", []byte(processName), 0) // for top, which would say "exe"
	var cfg Config
	if err := json.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		return err
	}
	leader, err := open(os.Getppid())
	if err != nil {
		return err
	}
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for tick, done := time.Tick(lookEvery), false; ; {
		select {
		case <-gone:
			return nil
		case <-tick:
		}
		if !leader.stopped() {
			done = false
		} else if !done && cfg.anotherServes() && leader.stopped() {
			done = leader.cutOff(cfg) == nil
		}
	}
}

// process is one whose sockets may be borrowed.
type process struct {
	procfs.Proc
	pidfd int
}

func open(pid int) (p process, err error) {
	if p.Proc, err = procfs.NewProc(pid); err != nil {
		return p, err
	}
	if p.pidfd, err = unix.PidfdOpen(pid, 0); err != nil {
		return p, os.NewSyscallError("pidfd_open", err)
	}
	// The permission is checked before the descriptor is.
	if _, err := unix.PidfdGetfd(p.pidfd, -1, 0); !errors.Is(err, unix.EBADF) {
		return p, os.NewSyscallError("pidfd_getfd", err)
	}
	return p, nil
}

func (p process) stopped() bool {
	stat, err := p.Stat()
	return err == nil && strings.EqualFold(stat.State, "T") // t: by a debugger
}

// cutOff ends the listeners for clients, then their connections, so that none comes back.
func (p process) cutOff(cfg Config) error {
	all, err := p.FileDescriptors()
	for _, listens := range []int{1, 0} {
		for _, theirs := range all {
			fd, err := unix.PidfdGetfd(p.pidfd, int(theirs), 0)
			if err != nil {
				continue // it runs again, and has closed it
			}
			is, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
			if err == nil && is == listens && cfg.isOwn(localAddress(fd)) {
				hangUp(fd)
			}
			unix.Close(fd)
		}
	}
	return err
}

// localAddress is zero for what is no socket of the internet.
func localAddress(fd int) netip.AddrPort {
	address, _ := unix.Getsockname(fd)
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr), uint16(a.Port))
	}
	return netip.AddrPort{}
}

// hangUp does to a socket what the death of its owner would: it ends in order if all was
// read, else with a reset, which also wakes a client that waits to write.
func hangUp(fd int) {
	if unread, _ := unix.IoctlGetInt(fd, unix.SIOCINQ); unread > 0 {
		nobody := unix.RawSockaddr{Family: unix.AF_UNSPEC} // see connect(2)
		_, _, _ = unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&nobody)), unsafe.Sizeof(nobody))
	}
	_ = unix.Shutdown(fd, unix.SHUT_RDWR) // the client may have gone by itself
}
