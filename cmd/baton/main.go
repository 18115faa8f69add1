// Command baton is a replicated message broker, with its console and its administration commands.
// Package rootcmd holds the command tree.
package main

import (
	_ "baton/tui/earlyterm" // must be initialized before bubbletea

	"os"

	"baton/cmd/internal/rootcmd"
	"baton/node"
)

func main() {
	if code, ok := node.RunWatchdogProcess(os.Args, os.Stderr); ok {
		os.Exit(code)
	}
	os.Exit(rootcmd.Run(os.Args[1:]))
}
