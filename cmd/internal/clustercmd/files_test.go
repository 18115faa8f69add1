package clustercmd

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
)

// readTree returns the content of each file below dir.
func readTree(t *testing.T, dir string) map[string][]byte {
	files := map[string][]byte{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[path], err = os.ReadFile(path)
		}
		return err
	}))
	return files
}

func TestBackupAndRestoreOverwriteNothing(t *testing.T) {
	n := startNode(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("empty", nil, 0o600))
	require.NoError(t, os.Symlink("absent", "link"))
	n.proxy.HandleFunc("GET /v1/revocations", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `[{"kind":"user","name":"billing","revoked_at":"2026-01-01T00:00:00Z"}]`)
	})
	run(t, backupCreateCommand(), "-"+n.endpoint, cli.ExitOK, "Backup verified: standard output")
	require.NoFileExists(t, "-")
	run(t, backupCreateCommand(), "good"+n.endpoint, cli.ExitOK, "Backup verified")
	backup, err := os.ReadFile("good")
	require.NoError(t, err)
	truncated := backup[:len(backup)-1]
	require.NoError(t, os.WriteFile("truncated", truncated, 0o600))
	run(t, restoreCommand(), "good --data-dir data", cli.ExitOK, "Restored")
	require.Contains(t, fmt.Sprintf("%s", readTree(t, "data")), "billing", "the revocation is restored")
	require.NoError(t, os.Mkdir("mount", 0o700))
	before := readTree(t, ".")

	for _, name := range []string{"good", "empty", "link"} {
		run(t, backupCreateCommand(), name+n.endpoint, cli.ExitUsage, "already exists")
	}
	run(t, restoreCommand(), "good", cli.ExitUsage, "--data-dir is missing")
	run(t, restoreCommand(), "good --data-dir mount/new --id a/b", cli.ExitUsage)
	run(t, restoreCommand(), "absent --data-dir mount/new", cli.ExitUsage, "no such file")
	run(t, restoreCommand(), "good --data-dir mount/new --dry-run", cli.ExitOK, "This restores", "nothing was changed")
	run(t, restoreCommand(), "truncated --data-dir mount/new --dry-run", cli.ExitFailure, "incomplete")
	run(t, restoreCommand(), "truncated --data-dir mount/new/data", cli.ExitFailure, "cannot restore truncated")
	run(t, restoreCommand(), "good --data-dir data", cli.ExitFailure, "cannot restore")
	n.proxy.HandleFunc("/v1/backup", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(truncated) })
	run(t, backupCreateCommand(), "new"+n.endpoint, cli.ExitFailure, "cannot write the backup")
	run(t, backupCreateCommand(), "-"+n.endpoint, cli.ExitFailure, "cannot write the backup")

	require.Equal(t, before, readTree(t, "."))
	require.NoDirExists(t, "mount/new")
	require.DirExists(t, "mount", "a failed restore removes only the directories that it has created")
}

func TestRepairReplacesOnlyACorruptLogAndOnlyWithConsent(t *testing.T) {
	const body = "the message that the test corrupts"
	n := startNode(t)
	for _, text := range []string{body, "a later message"} {
		_, err := n.admin.Publish(t.Context(), "q", adminapi.Publish{Text: text})
		require.NoError(t, err)
	}
	n.stop()
	run(t, storeRepairCommand(), n.dir, cli.ExitFailure, "is not corrupt")
	for path, content := range readTree(t, n.dir) {
		if i := bytes.Index(content, []byte(body)); i >= 0 {
			clear(content[i : i+len(body)])
			require.NoError(t, os.WriteFile(path, content, 0o600))
		}
	}

	before := readTree(t, n.dir)
	requireNoConsent(t, storeRepairCommand, n.dir, true)
	require.True(t, maps.EqualFunc(before, readTree(t, n.dir), bytes.Equal), "the directory has changed")
	run(t, storeRepairCommand(), n.dir, cli.ExitOK, "is quarantined in", "Later messages are missing")
}
