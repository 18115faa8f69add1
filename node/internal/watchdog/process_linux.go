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

// Run starts a watchdog for this process and waits until it exits or ctx ends. The error wraps
// [ErrUnavailable] if the system does not permit a watchdog. The program must call [Main] when
// [IsWatchdogProcess] is true. Only one watchdog may run at a time.
func Run(ctx context.Context, cfg Config) error {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "/proc/self/exe") // the running binary, even if an upgrade replaced the file
	cmd.Args, cmd.Stderr = []string{processName}, &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // own process group, because Ctrl+Z stops a whole group
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	// The Yama security module requires this ptrace permission. Errors are ignored, because the
	// watchdog reports any that affect it.
	_ = unix.Prctl(unix.PR_SET_PTRACER, uintptr(cmd.Process.Pid), 0, 0, 0)
	_ = json.NewEncoder(stdin).Encode(cfg)
	if err = cmd.Wait(); cmd.ProcessState.ExitCode() == ExitUnavailable {
		return fmt.Errorf("%w: %s", ErrUnavailable, stderr.String())
	}
	return err
}

// Main runs the watchdog process. It reads a [Config] from standard input, and watches its parent
// until standard input is closed. After an error, the caller must print it to standard error and
// exit with [ExitUnavailable].
func Main() error {
	_ = os.WriteFile("/proc/self/comm", []byte(processName), 0) // set a name, because top would otherwise show the process as "exe"
	var cfg Config
	if err := json.NewDecoder(os.Stdin).Decode(&cfg); err != nil {
		return err
	}
	leader, err := openProcess(os.Getppid())
	if err != nil {
		return err
	}
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	for tick, done := time.Tick(pollInterval), false; ; {
		select {
		case <-gone:
			return nil
		case <-tick:
		}
		if !leader.isStopped() {
			done = false
		} else if !done && cfg.anotherServes() && leader.isStopped() {
			done = leader.closeClientSockets(cfg) == nil
		}
	}
}

// process is a process whose file descriptors can be duplicated with pidfd_getfd(2).
type process struct {
	procfs.Proc
	pidfd int
}

func openProcess(pid int) (p process, err error) {
	if p.Proc, err = procfs.NewProc(pid); err != nil {
		return p, err
	}
	if p.pidfd, err = unix.PidfdOpen(pid, 0); err != nil {
		return p, os.NewSyscallError("pidfd_open", err)
	}
	// The kernel checks the permission before the descriptor, so EBADF means that access is
	// allowed.
	if _, err := unix.PidfdGetfd(p.pidfd, -1, 0); !errors.Is(err, unix.EBADF) {
		return p, os.NewSyscallError("pidfd_getfd", err)
	}
	return p, nil
}

func (p process) isStopped() bool {
	stat, err := p.Stat()
	return err == nil && strings.EqualFold(stat.State, "T") // lowercase t means stopped by a debugger
}

// closeClientSockets shuts down the client listeners and then the client connections. This order
// prevents clients from reconnecting.
func (p process) closeClientSockets(cfg Config) error {
	all, err := p.FileDescriptors()
	for _, listens := range []int{1, 0} {
		for _, parentFD := range all {
			fd, err := unix.PidfdGetfd(p.pidfd, int(parentFD), 0)
			if err != nil {
				continue // the process has resumed and closed the descriptor
			}
			is, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
			if err == nil && is == listens && cfg.isOwn(localAddress(fd)) {
				closeConnection(fd)
			}
			unix.Close(fd)
		}
	}
	return err
}

// localAddress returns the local address of an IP socket, or the zero value for other descriptors.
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

// closeConnection closes a connection in the same way as the kernel does when a process exits. It
// sends a reset if there is unread data, which also wakes a client that is blocked in a write.
// Otherwise it shuts down normally.
func closeConnection(fd int) {
	if unread, _ := unix.IoctlGetInt(fd, unix.SIOCINQ); unread > 0 {
		unspecified := unix.RawSockaddr{Family: unix.AF_UNSPEC} // connect(2) with AF_UNSPEC resets the connection
		_, _, _ = unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&unspecified)), unsafe.Sizeof(unspecified))
	}
	_ = unix.Shutdown(fd, unix.SHUT_RDWR) // fails if the client has already disconnected
}
