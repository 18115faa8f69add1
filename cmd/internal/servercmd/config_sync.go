package servercmd

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/pkg/sleep"
)

// syncInterval is the time between two comparisons of the directories.
const syncInterval = time.Second

// dataLink is the symbolic link to the current version of the files. The layout is that of a
// Kubernetes volume: each file is a link to dataLink/NAME, so one rename replaces all files.
const dataLink = "..data"

// ConfigSyncCommand returns the command "config sync".
func ConfigSyncCommand() *cobra.Command {
	var follow bool
	c := &cobra.Command{
		Use:   "sync SOURCE TARGET",
		Short: "Copy a node's configuration directory, and keep the copy current",
		Long: `Copy the files in the directory SOURCE to the directory TARGET. All files change
in one step, so a node never reads a new certificate with an old key. Only the
current user can read the copies.

The Kubernetes manifests run this command in a sidecar, so that each broker
container sees only the secret of its own node.`,
		Example: "  baton config sync /secrets/baton-0 /etc/baton --follow",
		RunE: func(cmd *cobra.Command, args []string) error {
			source, target := args[0], args[1]
			if err := cli.CheckInputFile(source); err != nil {
				return err
			}
			return runSync(cmd, source, target, follow)
		},
	}
	c.Flags().BoolVar(&follow, "follow", false, "keep running, and copy each change within a second")
	return cli.AddOutputFlag(c)
}

// runSync copies source to target once, or with follow until the command is interrupted. With follow,
// a failed copy is only a warning. The result is printed after the first copy, a change or a recovery.
func runSync(cmd *cobra.Command, source, target string, follow bool) error {
	printResult := func(changed bool) error {
		result := map[string]any{"source": source, "target": target, "changed": changed}
		return cli.Printf(cmd, result, "%s is up to date with %s\n", target, source)
	}
	if !follow {
		changed, err := syncDir(source, target)
		if err != nil {
			return err
		}
		return printResult(changed)
	}

	var lastWarning string
	for attempt := 1; ; attempt++ {
		changed, err := syncDir(source, target)
		previousFailed := lastWarning != ""
		switch {
		case err != nil: // the node keeps the previous files
			if err.Error() != lastWarning {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", err)
			}
			lastWarning = err.Error()
		case attempt == 1 || changed || previousFailed:
			lastWarning = ""
			if err := printResult(changed); err != nil {
				return err
			}
		}
		if !sleep.For(cmd.Context(), syncInterval) {
			return nil
		}
	}
}

// syncDir makes the files in target equal to those in source, and reports whether they differed.
func syncDir(source, target string) (changed bool, err error) {
	want, err := readConfigDir(source)
	if err != nil {
		return false, fmt.Errorf("cannot read %s: %w", source, err)
	}
	if len(want) == 0 {
		return false, fmt.Errorf("cannot read %s: the directory contains no files", source)
	}
	have, err := readConfigDir(target)
	upToDate := err == nil && maps.Equal(have, want)
	if upToDate {
		return false, nil
	}
	if err := writeConfigDir(target, want); err != nil {
		return false, fmt.Errorf("cannot update %s: %w", target, err)
	}
	return true, nil
}

// readConfigDir returns the content of the regular files in dir, by name. If Kubernetes replaces the
// files meanwhile, it reads them again.
func readConfigDir(dir string) (map[string]string, error) {
	for {
		versionBefore, _ := os.Readlink(filepath.Join(dir, dataLink))
		files, err := readFiles(dir)
		versionAfter, _ := os.Readlink(filepath.Join(dir, dataLink))
		if versionAfter == versionBefore {
			return files, err
		}
	}
}

// readFiles returns the content of the regular files in dir, by name. It follows symbolic links, and
// skips the internal entries of a Kubernetes volume, whose names begin with "..".
func readFiles(dir string) (map[string]string, error) {
	entries, err := os.ReadDir(dir)
	files := map[string]string{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "..") {
			continue
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if err == nil && !info.Mode().IsRegular() { // ReadFile reports an inaccessible file
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		files[e.Name()] = string(text)
	}
	return files, err
}

// writeConfigDir atomically replaces the files in dir. It fails if dir contains files that it has
// not created.
func writeConfigDir(dir string, files map[string]string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	oldEntries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if err := checkOwnEntries(dir, oldEntries); err != nil {
		return err
	}

	if err := installVersion(dir, files); err != nil {
		return err
	}

	// Remove the earlier versions, and the links to files that no longer exist.
	for _, e := range oldEntries {
		_, keep := files[e.Name()]
		if !keep && e.Name() != dataLink {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// checkOwnEntries fails if an entry of dir was not created by "config sync".
func checkOwnEntries(dir string, entries []os.DirEntry) error {
	for _, e := range entries {
		link, _ := os.Readlink(filepath.Join(dir, e.Name()))
		isOwn := link == filepath.Join(dataLink, e.Name()) || strings.HasPrefix(e.Name(), dataLink)
		if !isOwn {
			return fmt.Errorf("it contains %s, which this command has not created: choose an empty directory", e.Name())
		}
	}
	return nil
}

// installVersion writes the files to a new subdirectory of dir, and then points dataLink at it. After
// a failure, it removes the subdirectory.
// It also creates the missing links from dir to the files.
func installVersion(dir string, files map[string]string) error {
	versionDir, err := os.MkdirTemp(dir, dataLink+"-")
	if err != nil {
		return err
	}
	for name, text := range files {
		writeErr := os.WriteFile(filepath.Join(versionDir, name), []byte(text), 0o600)
		err = errors.Join(err, writeErr)
		linkErr := os.Symlink(filepath.Join(dataLink, name), filepath.Join(dir, name))
		if !errors.Is(linkErr, os.ErrExist) {
			err = errors.Join(err, linkErr)
		}
	}

	newLink := versionDir + ".link"
	linkErr := os.Symlink(filepath.Base(versionDir), newLink)
	err = errors.Join(err, linkErr)
	if err == nil {
		err = os.Rename(newLink, filepath.Join(dir, dataLink))
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(versionDir), os.RemoveAll(newLink))
	}
	return nil
}
