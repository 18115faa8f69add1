//go:build unix && !linux

package supervisor

import "syscall"

// childAttr sets no parent-death signal, which only Linux has. The child must watch ParentFD.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// shrinkOutputPipes does nothing, because only Linux can resize a pipe.
func shrinkOutputPipes(int) error { return nil }
