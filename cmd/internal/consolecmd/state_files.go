package consolecmd

import (
	"encoding/json"
	"os"
	"path/filepath"

	"baton/cmd/internal/cli"
	"baton/node/pkg/atomicfile"
)

// statePath returns the path of a file in [cli.StateDir], or "" if there is no state directory.
func statePath(name string) string {
	dir, err := cli.StateDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, name)
}

// loadState decodes a JSON file in the state directory. It returns the zero value if the file is
// missing or invalid.
func loadState[T any](name string) T {
	var v, zero T
	text, err := os.ReadFile(statePath(name))
	if err != nil {
		return zero
	}
	if err := json.Unmarshal(text, &v); err != nil {
		return zero
	}
	return v
}

// saveState writes v to a JSON file in the state directory. It ignores errors, because the commands
// work without these files.
func saveState(name string, v any) {
	path := statePath(name)
	if path == "" {
		return
	}
	b, err := json.Marshal(v)
	if err != nil {
		return
	}
	_ = atomicfile.WriteFile(path, b)
}
