// Package sysdep provides the system calls and error numbers that differ between Unix and Windows.
// Every package may import it.
//
// Windows is an experimental platform for the demo and the clients. Baton syncs no directory there, and
// checks neither the owner, the permissions nor the identity of a file.
package sysdep

import (
	"fmt"
	"runtime"
)

// Windows reports whether the program was built for Windows.
const Windows = runtime.GOOS == "windows"

// RequireUnix returns nil on Unix. On Windows, it returns an error that names the feature and recommends WSL.
func RequireUnix(feature string) error {
	if Windows {
		return fmt.Errorf("%s is not available on Windows; use the Linux build of Baton in WSL", feature)
	}
	return nil
}
