//go:build !linux

package watchdog

import "context"

// Run returns ErrUnavailable.
func Run(context.Context, Config) error { return ErrUnavailable }

// Main returns ErrUnavailable.
func Main() error { return ErrUnavailable }
