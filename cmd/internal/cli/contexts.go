package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ClustersDir holds a folder for each cluster that the commands know by name.
func ClustersDir() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "baton"), err
}

// KnownClusters lists their names.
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

const ClusterFlag = "cluster"

func addClusterFlag(c *cobra.Command) {
	c.Flags().String(ClusterFlag, "", "a cluster that baton init has made known to you, in place of --zk and the like; with one alone, and no demo here, it is that")
}

// applyCluster sets the flags that a known cluster has settings for, unless they stood on
// the command line. What the environment says of another cluster does not count.
func applyCluster(ctx context.Context, fs *pflag.FlagSet) error {
	f := fs.Lookup(ClusterFlag)
	if f == nil {
		return nil
	}
	elsewhere := false // somebody has said which cluster it is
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
	case name == "":
		all := KnownClusters()
		if len(all) == 0 {
			return nil
		}
		if demos, _ := RunningDemos(ctx); len(demos) > 0 || len(all) > 1 {
			return UsageError("say which cluster: --cluster %s, or where the demo is with --zk", strings.Join(all, ", --cluster "))
		}
		name = all[0]
	}
	dir, err := ClustersDir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name, SettingsName)
	if _, err := os.Stat(path); err != nil || name != filepath.Base(name) {
		return UsageError("--cluster %s: there is no %s: baton init makes it, or copy the operator's folder of another machine", name, path)
	}
	given := map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { given[f.Name] = OnCommandLine(fs, f.Name) })
	return applyFile(fs, &ConfigFile{path: path}, given)
}

// SettingsName is the name of the configuration file in the directory of a node or an operator.
const SettingsName = "baton.yaml"
