//go:build !linux

package servercmd

// RelaxTimers has nothing to do where threads have no slack of their own.
func RelaxTimers() {}
