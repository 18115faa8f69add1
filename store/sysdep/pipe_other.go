//go:build !linux

package sysdep

import (
	"errors"
	"os"
)

// CanWatchPipe returns false, because only Linux reports the unread bytes of a pipe to its writer.
func CanWatchPipe(*os.File) bool { return false }

// PipeState returns [errors.ErrUnsupported].
func PipeState(*os.File) (unread int, hasReader bool, err error) {
	return 0, false, errors.ErrUnsupported
}
