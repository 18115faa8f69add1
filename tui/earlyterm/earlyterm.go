// Package earlyterm prevents Bubble Tea from querying the terminal at startup. Bubble Tea v1
// requests the background colour during package initialization, which delays every command by
// seconds if the terminal does not respond. It skips the query if TERM is "dumb", so this package
// sets that value until main calls [Restore].
//
// The package must import only os. Go initializes the first package, in the order of import paths,
// whose imports are initialized. Bubble Tea depends on text/template, so this package precedes it
// in any module whose path sorts before that name, such as every module on github.com.
package earlyterm

import "os"

var term, hasTerm = os.LookupEnv("TERM")

func init() { os.Setenv("TERM", "dumb") }

// Restore gives TERM the value that the process started with. Call it at the start of main.
func Restore() {
	if hasTerm {
		os.Setenv("TERM", term)
	} else {
		os.Unsetenv("TERM")
	}
}
