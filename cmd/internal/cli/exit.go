package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"baton/node/adminapi"
)

// Exit codes of all commands. [ExitCodes] describes them.
const (
	ExitOK          = 0
	ExitFailure     = 1
	ExitNoLeader    = 2
	ExitUnreachable = 3
	ExitLesson      = 4
	ExitUsage       = 64 // EX_USAGE of sysexits.h
	ExitInterrupted = 130
)

// ExitCodes is the table of exit codes that the help shows.
var ExitCodes = []struct {
	Code    int
	Meaning string
}{
	{ExitOK, "Success. For status: the cluster is healthy."},
	{ExitFailure, "The operation failed or was declined, or a named node does not exist. For status: the cluster is degraded."},
	{ExitNoLeader, "For status only: the cluster has no leader or no quorum."},
	{
		ExitUnreachable,
		"The cluster could not be reached or started, it has no leader to run the command, or --timeout expired. For status: " +
			"the health is unknown.",
	},
	{ExitLesson, "A headless lesson did not produce the expected result."},
	{
		ExitUsage,
		"Usage error: the command, a flag, an argument or the configuration is invalid, an input file is missing, " +
			"or the command needs --yes or a terminal.",
	},
	{ExitInterrupted, "SIGINT, SIGTERM or SIGHUP stopped the command before its end."},
}

// ExitError is an error with an exit code. If its text is empty, the program prints nothing.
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

// Exit returns an error that ends the program with code. A nil err prints nothing.
func Exit(code int, err error) error { return ExitError{code, err} }

// UsageError returns a formatted error with the code [ExitUsage].
func UsageError(format string, args ...any) error {
	return Exit(ExitUsage, fmt.Errorf(format, args...))
}

// NotFound returns a formatted error with the error code [adminapi.CodeNotFound].
func NotFound(format string, args ...any) error {
	return adminapi.WithCode(adminapi.CodeNotFound, fmt.Errorf(format, args...))
}

// CheckInputFile returns a usage error if a file that the command reads does not exist.
func CheckInputFile(path string) error {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return UsageError("cannot read %s: no such file or directory", path)
	}
	return nil
}

// LaunchFailure attaches [ExitUnreachable] to an error from starting a local cluster. It returns
// nil if err is nil.
func LaunchFailure(err error) error {
	if err == nil {
		return nil
	}
	return Exit(ExitUnreachable, err)
}

// UnknownNode returns the error for an unknown node ID. The error lists the known IDs.
func UnknownNode(id string, known []string) error {
	err := fmt.Errorf("unknown node %q (known nodes: %s)", id, strings.Join(known, ", "))
	return Exit(ExitFailure, adminapi.WithCode(adminapi.CodeNoNode, err))
}

// ExitCodeOf returns the exit code for an error of a command that ran with ctx. It returns fallback unless
// the error has an exit code or results from an interruption.
func ExitCodeOf(ctx context.Context, err error, fallback int) int {
	canceled := errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))
	if canceled && ctx.Err() != nil {
		return ExitInterrupted
	}
	exitErr, hasCode := errors.AsType[ExitError](err)
	if hasCode {
		return exitErr.Code
	}
	return fallback
}

// ErrorCode returns the code in [adminapi.ErrorCodes] for a result that includes the error of a running command.
func ErrorCode(cmd *cobra.Command, err error) string {
	return errorCode(err, ExitCodeOf(cmd.Root().Context(), err, ExitFailure))
}

// errorCode returns the code in [adminapi.ErrorCodes] for an error that ends the program with exitCode.
func errorCode(err error, exitCode int) string {
	code := adminapi.CodeOf(err)
	switch {
	case exitCode == ExitInterrupted:
		return adminapi.CodeInterrupted
	case code != "":
		return code
	case exitCode == ExitUsage:
		return adminapi.CodeUsage
	case exitCode == ExitUnreachable:
		return adminapi.CodeUnreachable
	}
	return adminapi.CodeFailed
}

// HasExitCode reports whether err wraps an [ExitError] with the given code.
func HasExitCode(err error, code int) bool {
	e, ok := errors.AsType[ExitError](err)
	return ok && e.Code == code
}
