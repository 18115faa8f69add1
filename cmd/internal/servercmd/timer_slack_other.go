//go:build !linux

package servercmd

// RelaxTimers does nothing, because timer slack is specific to Linux.
func RelaxTimers() {}
