// Package panics implements a node's policy for panics.
//
// A panic in a parser of client input ends only that connection or request; see [Parse] and
// [Recover]. Otherwise one malformed frame could crash each new leader in turn. The admin server
// likewise recovers from a panic in a read-only request.
//
// Any other panic ends the process, and another node becomes the leader; see [Exit]. Such a panic
// may leave shared state inconsistent or a lock held, so the node would look healthy but serve no
// client.
package panics

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"time"
)

// ParserError is a panic that was recovered in a parser.
type ParserError struct {
	Value any    // argument of the panic
	Stack string // stack trace of the panic
}

func (e *ParserError) Error() string {
	return fmt.Sprintf("internal error while parsing the input: %v", e.Value)
}

// InParser reports whether err wraps a [*ParserError].
func InParser(err error) bool {
	_, ok := errors.AsType[*ParserError](err)
	return ok
}

// Recover stores a panic in *err as a [*ParserError]. It must be deferred directly, and only by a
// function that changes no shared state.
func Recover(err *error) {
	if p := recover(); p != nil {
		*err = &ParserError{Value: p, Stack: string(debug.Stack())}
	}
}

// Parse returns parse(input), or a [*ParserError] if parse panics.
func Parse[In, Out any](parse func(In) (Out, error), input In) (_ Out, err error) {
	defer Recover(&err)
	return parse(input)
}

const (
	exitCode    = 2                      // exit code of the Go runtime after a panic
	exitTimeout = 200 * time.Millisecond // bounds writing the stack trace, because stderr may block
)

// Exit ends the process after a recovered panic. It prints the location, the panic value and the
// stack trace, and does not return.
func Exit(where string, p any) {
	text := fmt.Sprintf("%s: %v: the process exits because shared state may be inconsistent\n\n%s", where, p, debug.Stack())
	time.AfterFunc(exitTimeout, func() { os.Exit(exitCode) })
	go panic(text) // panic on a new goroutine, so that no caller can recover
	select {}
}
