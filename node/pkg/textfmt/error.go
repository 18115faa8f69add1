package textfmt

import (
	"context"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"syscall"
)

// PlainError returns err with a message for users. Each network error or expired deadline that err
// wraps is reduced to its cause, such as "connection refused" or "timed out", and the rest of the
// message is kept. The result wraps err. PlainError returns nil if err is nil.
//
// The message omits the addresses of a connection, so the caller must name the peer. Logs should
// contain the original error.
func PlainError(err error) error {
	if err == nil {
		return nil
	}
	return &plainError{plainMessage(err), err}
}

type plainError struct {
	message string
	err     error
}

func (e *plainError) Error() string { return e.message }
func (e *plainError) Unwrap() error { return e.err }

const timedOut = "timed out"

// plainMessage returns the message of [PlainError]. It unwraps one level at a time, so it compares
// errors directly instead of using [errors.Is].
func plainMessage(err error) string {
	switch err {
	case context.DeadlineExceeded, os.ErrDeadlineExceeded:
		return timedOut
	case context.Canceled:
		return "canceled"
	case io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.EPIPE:
		return "connection closed"
	}
	switch e := err.(type) {
	case *plainError:
		return e.message
	case *url.Error:
		return plainMessage(e.Err)
	case *os.SyscallError:
		return plainMessage(e.Err)
	case *net.OpError:
		if e.Op == "listen" && e.Addr != nil {
			return "cannot listen on " + e.Addr.String() + ": " + plainMessage(e.Err)
		}
		_, isLookup := e.Err.(*net.DNSError)
		if e.Timeout() && !isLookup {
			return timedOut
		}
		return plainMessage(e.Err)
	case *net.DNSError:
		if e.IsNotFound {
			return "DNS lookup of " + e.Name + ": no such host"
		}
		return "DNS lookup of " + e.Name + ": no answer from a name server"
	case interface{ Unwrap() error }:
		return replaceCauses(err.Error(), e.Unwrap())
	case interface{ Unwrap() []error }:
		return replaceCauses(err.Error(), e.Unwrap()...)
	}
	return err.Error()
}

// replaceCauses replaces the message of each cause in the message of the error that wraps them. It
// replaces the last occurrence, because a name earlier in the message may contain the same text.
func replaceCauses(message string, causes ...error) string {
	for _, cause := range causes {
		if cause == nil {
			continue
		}
		i := strings.LastIndex(message, cause.Error())
		if i < 0 {
			continue
		}
		before := message[:i]
		plain := plainMessage(cause)
		after := message[i+len(cause.Error()):]
		if plain == timedOut && strings.Contains(before, timedOut) && strings.HasSuffix(before, ": ") {
			// The wrapping error already names the cause.
			before = strings.TrimSuffix(before, ": ")
			plain = ""
		}
		message = before + plain + after
	}
	return message
}
