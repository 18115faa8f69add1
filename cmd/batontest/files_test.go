package batontest_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

func TestProjectFilesOmitsTheFilesOfTheUser(t *testing.T) {
	project := []string{
		".github/CHANGELOG.md",
		"README.md",
		"cmd/a/b.md",
		"demo/a.go",
		"node/a.go",
		"repl/a.go",
		"store/a.go",
		"tui/a.go",
		"zkclient/a.go",
	}
	foreign := []string{
		"notes.md",
		"tasks/main.go",
		".vscode/a.md",
		"cmd/a/.#b.md",
		"cmd/a/b.md~",
		"cmd/a/.venv/a.md",
		"cmd/a/env/lib/site-packages/a.md",
		"cmd/a/node_modules/a/a.go",
		"tui/._a.go",
	}
	root := t.TempDir()
	tree := fstest.MapFS{}
	var want []string
	for _, name := range project {
		tree[name] = &fstest.MapFile{}
		want = append(want, filepath.Join(root, name))
	}
	for _, name := range foreign {
		tree[name] = &fstest.MapFile{}
	}
	require.NoError(t, os.CopyFS(root, tree))

	got, err := batontest.ProjectFiles(root, ".go", ".md")
	require.NoError(t, err)
	require.Equal(t, want, got)
}
