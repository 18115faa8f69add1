package cli

import (
	"fmt"
	"os"
	"path/filepath"
)

// StateDir is where the console keeps what outlives it: $XDG_STATE_HOME/baton.
func StateDir() (string, error) {
	if d := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(d) {
		return filepath.Join(d, "baton"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("find a place for recordings: %w; name a file with --record", err)
	}
	return filepath.Join(home, ".local", "state", "baton"), nil
}
