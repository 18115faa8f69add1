package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/store/durable"
)

// ClustersDir returns the directory that holds one subdirectory per context.
func ClustersDir() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "baton"), err
}

// KnownClusters returns the names of all saved contexts.
func KnownClusters() (names []string) {
	dir, err := ClustersDir()
	if err != nil {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*", SettingsName))
	for _, f := range files {
		names = append(names, filepath.Base(filepath.Dir(f)))
	}
	return names
}

// currentContextFile holds the name of the current context, in [ClustersDir].
const currentContextFile = ".current-context"

// CurrentContext returns the context that baton context use has selected, or "".
func CurrentContext() string {
	dir, err := ClustersDir()
	if err != nil {
		return ""
	}
	name, _ := os.ReadFile(filepath.Join(dir, currentContextFile)) // empty if there is no file
	return strings.TrimSpace(string(name))
}

// SetCurrentContext stores the name of the current context. An empty name clears it.
func SetCurrentContext(name string) error {
	dir, err := ClustersDir()
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, currentContextFile), []byte(name+"\n"))
}

// ClusterFlag is the name of the flag that selects a context.
const ClusterFlag = "cluster"

func addClusterFlag(c *cobra.Command) {
	c.Flags().String(ClusterFlag, "", "`context` created by baton cluster init (default: the current context, else the running demo or the only context)")
}

// applyCluster sets flags from the selected context. The context overrides the environment, but not
// the command line.
func applyCluster(ctx context.Context, fs *pflag.FlagSet) error {
	f := fs.Lookup(ClusterFlag)
	if f == nil {
		return nil
	}
	elsewhere := false // true if --zk, --uri or --endpoints selects the cluster
	for _, name := range []string{"zk", "uri", "endpoints"} {
		if x := fs.Lookup(name); x != nil {
			elsewhere = elsewhere || OnCommandLine(fs, name) || x.Changed && !f.Changed
		}
	}
	name := f.Value.String()
	switch {
	case OnCommandLine(fs, ClusterFlag):
	case elsewhere:
		return nil
	case name == "" && CurrentContext() != "":
		name = CurrentContext()
	case name == "":
		all := KnownClusters()
		if len(all) == 0 {
			return nil
		}
		if demos, _ := RunningDemos(ctx); len(demos) > 0 || len(all) > 1 {
			return UsageError("say which cluster: --cluster %s, or --zk for a demo; baton context use sets a default", strings.Join(all, ", --cluster "))
		}
		name = all[0]
	}
	dir, err := ClustersDir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name, SettingsName)
	if _, err := os.Stat(path); err != nil || name != filepath.Base(name) {
		return UsageError("context %q does not exist: there is no %s (see: baton context list)", name, path)
	}
	if err := f.Value.Set(name); err != nil {
		return err
	}
	given := map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { given[f.Name] = OnCommandLine(fs, f.Name) })
	return applyFile(fs, &ConfigFile{path: path}, given)
}

// SettingsName is the name of the configuration file in the directory of a node or an operator.
const SettingsName = "baton.yaml"
