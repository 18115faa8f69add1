// Command baton is a replicated message broker, with its console and its administration commands.
// Package rootcmd holds the command tree.
package main

import (
	"os"

	"baton/cmd/internal/rootcmd"
	"baton/tui/earlyterm"
)

func main() {
	earlyterm.Restore()
	os.Exit(rootcmd.Run(os.Args[1:]))
}
