package batontest

import (
	"bytes"
	"runtime"
	"time"
)

// AdvanceClock blocks until the fake clock of a [testing/synctest] bubble has advanced by d. It panics
// outside a bubble, where it would sleep in real time. A test's own goroutine calls synctest.Sleep instead.
// Other goroutines and fakes need this function, because synctest.Sleep panics if two goroutines wait at once.
func AdvanceClock(d time.Duration) {
	// The first line of a stack trace names the goroutine's bubble.
	var buf [128]byte
	n := runtime.Stack(buf[:], false) // only this goroutine
	header, _, _ := bytes.Cut(buf[:n], []byte("\n"))
	if !bytes.Contains(header, []byte("synctest bubble")) {
		panic("batontest.AdvanceClock outside a synctest bubble: wait on a condition instead")
	}
	time.Sleep(d)
}
