package cli

import (
	"fmt"
	"os"
	"path/filepath"
)

// StateDir returns the directory for recordings and demo control sockets. It is
// $XDG_STATE_HOME/baton, or ~/.local/state/baton by default.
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
