// Package cli holds the code that all commands share: flags, settings, cluster discovery, output
// and exit codes.
package cli
