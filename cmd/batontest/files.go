package batontest

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// projectEntries lists the entries of the repository root that hold the project's source code and documents.
var projectEntries = []string{".github", "README.md", "cmd", "demo", "node", "repl", "store", "tui", "zkclient"}

// dependencyDirs lists the directories that package managers create, for example beside a client example.
var dependencyDirs = []string{"node_modules", "site-packages", "target", "vendor"}

// ProjectFiles returns the paths of the project's files that have one of the extensions, such as ".go".
// root is the path of the repository, and each result starts with it. ProjectFiles does not need Git.
// It omits the user's own entries in root, hidden files and directories, and installed dependencies.
func ProjectFiles(root string, extensions ...string) ([]string, error) {
	var paths []string
	for _, name := range projectEntries {
		top := filepath.Join(root, name)
		err := filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			hidden := path != top && strings.HasPrefix(entry.Name(), ".")
			if entry.IsDir() && (hidden || slices.Contains(dependencyDirs, entry.Name())) {
				return fs.SkipDir
			}
			if !entry.IsDir() && !hidden && slices.Contains(extensions, filepath.Ext(path)) {
				paths = append(paths, path)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return paths, nil
}
