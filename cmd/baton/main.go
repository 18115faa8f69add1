// Command baton is a replicated message broker, with its console and its administration commands.
// Package rootcmd holds the command tree.
package main

import (
	_ "baton/tui/earlyterm" // must be initialized before bubbletea

	"os"

	"baton/cmd/internal/rootcmd"
)

func main() {
	os.Exit(rootcmd.Run(os.Args[1:]))
}
