//go:build unix && !linux

package supervisor

import "syscall"

// Without a parent-death signal the pipe alone tells the child.
func childAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// Pipes stay as wide as they are: a process that nobody reads writes for longer.
func narrow(int) error { return nil }
