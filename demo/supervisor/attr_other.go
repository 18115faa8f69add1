//go:build unix && !linux

package supervisor

import "syscall"

// childAttr returns the attributes of a child process. Only Linux has a parent-death signal, so the
// child must use WatchParent instead.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// shrinkOutputPipes does nothing, because only Linux can resize a pipe.
func shrinkOutputPipes(int) error { return nil }
