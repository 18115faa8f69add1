package e2e

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Paths in a frozen set.
const (
	frozenContents = "contents.json" // what the build that wrote the set found in it, by the name of the check
	frozenBackup   = "backups/full.backup"
	frozenContext  = "home/.config/baton/frozen"
)

// frozenSet is an extracted copy of the files that one build has written.
type frozenSet struct {
	dir      string
	contents map[string]any
	freezing bool // check adds the values that contents lacks
}

func frozenArchive(commit string) string { return filepath.Join("testdata", "frozen", commit+".zip") }

// openFrozenSet extracts an archive to a temporary directory.
func openFrozenSet(t *testing.T, archive, checksum string) *frozenSet {
	t.Helper()
	data := readFrozen(t, archive)
	require.Equal(t, checksum, fmt.Sprintf("%x", sha256.Sum256(data)), "%s has changed; restore it", archive)
	files, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	s := copyFrozenSet(t, files)
	require.NoError(t, json.Unmarshal(readFrozen(t, s.path(frozenContents)), &s.contents))
	return s
}

// copyFrozenSet copies files to a temporary directory, and makes them private, as Baton does.
func copyFrozenSet(t *testing.T, files fs.FS) *frozenSet {
	t.Helper()
	s := &frozenSet{dir: memoryDir(t), contents: map[string]any{}}
	require.NoError(t, os.CopyFS(s.dir, files))
	require.NoError(t, filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Chmod(path, 0o700)
		}
		return os.Chmod(path, 0o600)
	}))
	return s
}

func (s *frozenSet) path(elements ...string) string {
	return filepath.Join(s.dir, filepath.Join(elements...))
}

func readFrozen(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return data
}

// run runs a command in the set's directory and with its home directory. It requires success, and returns the output.
func (s *frozenSet) run(t *testing.T, in string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(within(t), os.Getenv(builtAs), args...)
	cmd.Dir = s.dir
	cmd.Env = append(cleanEnv(), "XDG_CONFIG_HOME="+s.path("home/.config"), "XDG_STATE_HOME="+s.path("home/.local/state"))
	cmd.Stdin = strings.NewReader(in)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "baton %v: %s%s", args, stdout, &stderr)
	return string(stdout)
}

// query is like run, but returns the decoded JSON output.
func (s *frozenSet) query(t *testing.T, args ...string) any {
	t.Helper()
	return plainJSON(t, json.RawMessage(s.run(t, "", append(args, "-o", "json")...)))
}

// check compares the JSON form of a value with the set's contents of that name. The value may have
// additional keys. The ignored keys are those that differ between runs, at any depth.
func (s *frozenSet) check(t *testing.T, name string, value any, ignored ...string) {
	t.Helper()
	got := plainJSON(t, value)
	if s.freezing && s.contents[name] == nil {
		s.contents[name] = got
	}
	require.Contains(t, slices.Sorted(maps.Keys(s.contents)), name)
	for _, difference := range missingJSON(name, s.contents[name], got, ignored) {
		t.Error(difference)
	}
}

// plainJSON returns the JSON form of a value as maps, slices and scalars.
func plainJSON(t *testing.T, value any) (plain any) {
	t.Helper()
	text, err := json.Marshal(value)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &plain))
	return plain
}

// missingJSON describes each part of want that got lacks, or has with another value.
func missingJSON(path string, want, got any, ignored []string) (differences []string) {
	switch want := want.(type) {
	case map[string]any:
		object, isObject := got.(map[string]any)
		if isObject {
			for _, key := range slices.Sorted(maps.Keys(want)) {
				if !slices.Contains(ignored, key) {
					differences = append(differences, missingJSON(path+"."+key, want[key], object[key], ignored)...)
				}
			}
			return differences
		}
	case []any:
		list, isList := got.([]any)
		if isList && len(list) == len(want) {
			for i := range want {
				differences = append(differences, missingJSON(fmt.Sprintf("%s[%d]", path, i), want[i], list[i], ignored)...)
			}
			return differences
		}
	default:
		if want == got || isSameTime(want, got) {
			return nil
		}
	}
	return []string{fmt.Sprintf("%s: got %v, want %v", path, got, want)}
}

// isSameTime reports whether two values are the same RFC 3339 time, in any time zones.
func isSameTime(a, b any) bool {
	first, err1 := time.Parse(time.RFC3339, fmt.Sprint(a))
	second, err2 := time.Parse(time.RFC3339, fmt.Sprint(b))
	return err1 == nil && err2 == nil && first.Equal(second)
}

// selectJSON returns the objects of a JSON array in which a key has the given value.
func selectJSON(array any, key string, value any) any {
	return slices.DeleteFunc(slices.Clone(array.([]any)), func(item any) bool { return item.(map[string]any)[key] != value })
}

// selectKeys returns a copy of a JSON object, or of an array of objects, with only the given keys.
func selectKeys(value any, keys ...string) any {
	array, isArray := value.([]any)
	if isArray {
		selected := []any{}
		for _, item := range array {
			selected = append(selected, selectKeys(item, keys...))
		}
		return selected
	}
	object := maps.Clone(value.(map[string]any))
	maps.DeleteFunc(object, func(key string, _ any) bool { return !slices.Contains(keys, key) })
	return object
}
