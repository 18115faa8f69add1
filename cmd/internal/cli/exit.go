package cli

import (
	"fmt"
)

// Exit codes of all subcommands.
const (
	ExitOK          = 0
	ExitFailure     = 1   // it was tried and failed; of status: degraded
	ExitUsage       = 2   // wrong flags, or no terminal; of status: no leader
	ExitUnreachable = 3   // the cluster could not be launched or reached
	exitInterrupted = 130 // ctrl+c
)

// ExitError carries an exit code with an error. An empty text prints nothing.
type ExitError struct {
	Code int
	err  error
}

func (e ExitError) Error() string {
	if e.err == nil {
		return ""
	}
	return e.err.Error()
}

func (e ExitError) Unwrap() error { return e.err }

// UsageError marks what the caller typed wrong.
func UsageError(format string, args ...any) error {
	return Exit(ExitUsage, fmt.Errorf(format, args...))
}

// LaunchFailure gives what keeps a cluster from coming up its exit code.
func LaunchFailure(err error) error {
	if err == nil {
		return nil
	}
	return Exit(ExitUnreachable, err)
}

// Exit returns an error that ends the program with code. A nil err prints nothing.
func Exit(code int, err error) error { return ExitError{code, err} }
