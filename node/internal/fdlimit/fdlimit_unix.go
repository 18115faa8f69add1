//go:build unix

package fdlimit

import "syscall"

// Current returns the limit of this process, or 0 if it is unknown. The Go runtime raises the soft
// limit to the hard limit at startup.
func Current() Limit {
	const maxLimit = 1 << 30 // a higher value, such as RLIM_INFINITY, counts as unknown
	var l syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l)
	if err != nil || uint64(l.Cur) > maxLimit {
		return 0
	}
	return Limit(l.Cur)
}
