//go:build !linux

package watchdog

import "context"

// Run returns [ErrUnavailable], because the watchdog requires Linux.
func Run(context.Context, Config) error { return ErrUnavailable }

// Main returns [ErrUnavailable], because the watchdog requires Linux.
func Main() error { return ErrUnavailable }
