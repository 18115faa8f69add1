//go:build !unix

package fdlimit

// Current returns 0, because the limit is unknown on this operating system.
func Current() Limit { return 0 }
