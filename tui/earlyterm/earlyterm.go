// Package earlyterm sets the environment that the terminal libraries read during package initialization.
//
// Bubble Tea v1 requests the background colour, which delays every command by seconds if the terminal
// does not respond. It skips the query if TERM is "dumb", so this package sets that value until main
// calls [Restore].
//
// Package ansi counts box drawing characters and many symbols as two cells if RUNEWIDTH_EASTASIAN is
// true. The layout of the console requires one cell, so this package sets that variable to 0.
//
// The package must import only os. Go initializes the first package, in the order of import paths,
// whose imports are initialized. Bubble Tea depends on text/template and ansi depends on net/url, so
// this package precedes both in any module whose path sorts before those names, such as every module
// on github.com.
package earlyterm

import "os"

var term, hasTerm = os.LookupEnv("TERM")

func init() {
	os.Setenv("TERM", "dumb")
	os.Setenv("RUNEWIDTH_EASTASIAN", "0")
}

// Restore gives TERM the value that the process started with. Call it at the start of main.
func Restore() {
	if hasTerm {
		os.Setenv("TERM", term)
	} else {
		os.Unsetenv("TERM")
	}
}
