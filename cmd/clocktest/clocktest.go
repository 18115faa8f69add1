// Package clocktest advances the fake clock of a [testing/synctest] bubble. Tests use it instead of
// time.Sleep, which the repository rules forbid.
package clocktest

import (
	"bytes"
	"runtime"
	"time"
)

// Advance blocks until the fake clock has advanced by d. It panics outside a synctest bubble, where
// it would sleep in real time.
func Advance(d time.Duration) {
	// The first line of a stack trace names the goroutine's bubble.
	var buf [128]byte
	header, _, _ := bytes.Cut(buf[:runtime.Stack(buf[:], false)], []byte("\n"))
	if !bytes.Contains(header, []byte("synctest bubble")) {
		panic("clocktest.Advance outside a synctest bubble: wait on a condition instead")
	}
	time.Sleep(d)
}
