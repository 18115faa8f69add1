// Package panics is the rule of a node for panics, for those who recover from
// one at all: who has changed, or was changing, what others share must not go on.
// What is half done cannot be told from what is whole, a lock may be held for good,
// and a leader that looks healthy would refuse everybody. So the process ends, its
// sockets close, and another node leads within a moment. Only where nothing but a
// client's own state was touched is it the client's connection that ends: else who
// finds a frame that makes a parser panic could end one leader after the other.
package panics

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"
)

// module begins the names of this program's functions.
const module = "baton/"

// depthMax is how many calls are looked at.
const depthMax = 1024

// Only tells whether a panic came through functions alone that harmless accepts,
// by their names as runtime.Frame has them, and those of other modules. The
// deferred function that has recovered it calls this.
func Only(harmless func(function string) bool) bool {
	pcs := make([]uintptr, depthMax)
	n := runtime.Callers(2, pcs)
	frames := runtime.CallersFrames(pcs[:n])
	panicked := false
	for {
		f, more := frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			panicked = true
		case panicked && strings.HasPrefix(f.Function, module) && !harmless(f.Function):
			return false
		case !more:
			return panicked && n < depthMax
		}
	}
}

// exitCode is what the Go runtime ends with after a panic, and lastWords how long it
// may take to say so: whoever reads that may have stopped.
const (
	exitCode  = 2
	lastWords = 200 * time.Millisecond
)

// End ends the process because of a panic, which was recovered, with one line that
// says where it was and with the calls that led there. It does not return.
func End(where string, p any) {
	text := fmt.Sprintf("%s: %v: it was changing what others share, so this process ends, and another node leads\n\n%s", where, p, debug.Stack())
	time.AfterFunc(lastWords, func() { os.Exit(exitCode) })
	go panic(text) // of its own, for net/http would recover it here
	select {}
}
