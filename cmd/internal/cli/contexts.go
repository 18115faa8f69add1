package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/node"
	"baton/node/pkg/atomicfile"
)

// ClustersDir returns the directory that holds one subdirectory per context. On every platform, it is
// $XDG_CONFIG_HOME/baton, or ~/.config/baton by default.
func ClustersDir() (string, error) {
	base := baseDir("XDG_CONFIG_HOME", ".config")
	if !filepath.IsAbs(base) {
		return "", errors.New("cannot locate the contexts: set HOME or XDG_CONFIG_HOME to an absolute path")
	}
	return filepath.Join(base, "baton"), nil
}

// KnownClusters returns the names of all saved contexts.
func KnownClusters() (names []string) {
	dir, err := ClustersDir()
	if err != nil {
		return nil
	}
	for _, f := range MatchFiles(dir, "*/"+SettingsName) {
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
	name, _ := os.ReadFile(filepath.Join(dir, currentContextFile)) // a missing file means that no context is current
	return strings.TrimSpace(string(name))
}

// SetCurrentContext stores the name of the current context. An empty name clears it.
func SetCurrentContext(name string) error {
	dir, err := ClustersDir()
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(filepath.Join(dir, currentContextFile), []byte(name+"\n"))
}

// ClusterDirName is the name of the file in a context that holds the absolute path of the cluster directory.
// The file is optional.
const ClusterDirName = "cluster-dir"

// ClusterDirOf returns the directory from which the named context was created, or "" if that is unknown.
// The directory may have been moved since.
func ClusterDirOf(context string) string {
	dir, err := ClustersDir()
	if err != nil || context == "" {
		return ""
	}
	path, _ := os.ReadFile(filepath.Join(dir, context, ClusterDirName))
	return strings.TrimSuffix(string(path), "\n")
}

// ClusterFlag is the name of the flag that selects a context.
const ClusterFlag = "cluster"

// NoContext is the value of --cluster that disables contexts. No context can have this name.
const NoContext = "none"

func addClusterFlag(c *cobra.Command) {
	c.Flags().String(ClusterFlag, "",
		"`context` created by baton cluster init (default: the current context, else the running demo or the only context); "+
			NoContext+" disables contexts")
}

// selectContext returns the name of the context that a command uses, or "" if it uses none.
func selectContext(cmd *cobra.Command) (string, error) {
	fs := cmd.Flags()
	f := fs.Lookup(ClusterFlag)
	switch {
	case f == nil:
		return "", nil
	case OnCommandLine(fs, ClusterFlag):
		return f.Value.String(), nil
	case OnCommandLine(fs, "zk"), OnCommandLine(fs, "uri"):
		return "", nil
	case usesEndpoints(fs) && slices.ContainsFunc(credentialFlags, fs.Changed): // nothing is needed from a context
		return "", nil
	case f.Changed: // BATON_CLUSTER names a context, or disables contexts
		return f.Value.String(), nil
	case !usesEndpoints(fs) && (fs.Changed("zk") || fs.Changed("uri")): // BATON_ZK or BATON_URI selects the cluster
		return "", nil
	}
	return defaultContext(cmd)
}

// credentialFlags lists the flags that override the default context's credentials when --endpoints
// is used.
var credentialFlags = []string{"ca", "cert", "token-file", "login", "passcode-file"}

// defaultContext returns the current context, or else the only saved context, or else "". If a demo is
// running too, it prints a notice for a current context, and returns an error if none is current. With
// --endpoints and a running demo, it returns only the current context.
func defaultContext(cmd *cobra.Command) (string, error) {
	current := CurrentContext()
	saved := KnownClusters()
	if current == "" && len(saved) != 1 {
		return "", nil
	}
	_, demoFlags := RunningDemos(cmd.Context())
	demoRunning := len(demoFlags) > 0
	if !demoRunning {
		if current == "" {
			return saved[0], nil
		}
		return current, nil
	}

	if usesEndpoints(cmd.Flags()) {
		return current, nil
	}
	if current == "" {
		return "", UsageError("a demo is running and a context exists: select one with --cluster %s, or %s",
			saved[0], strings.Join(demoFlags, ", or "))
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "baton: using the current context %q; select the running demo with %s\n",
		current, strings.Join(demoFlags, ", or "))
	return current, nil
}

// applyContext sets flags from a context. The context overrides the environment, but not the
// command line.
func applyContext(fs *pflag.FlagSet, name string) error {
	dir, err := ClustersDir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, name, SettingsName)
	_, err = os.Stat(path)
	isPlainName := name == filepath.Base(name)
	if err != nil || !isPlainName {
		return UsageError("context %q does not exist in %s (see: baton context list)", name, dir)
	}

	uriFromEnv := fs.Changed("uri") && !OnCommandLine(fs, "uri")
	if uriFromEnv {
		_ = fs.Set("uri", "")
	}

	err = checkContextPath(fs, name, path)
	if err != nil {
		return err
	}
	alreadySet := markContextFlags(fs)
	file := &ConfigFile{path: path}
	return file.load(fs, alreadySet)
}

// checkContextPath refuses a ZooKeeper path that is not the path of the context with the given file. The context's
// node addresses would otherwise lead to its own cluster. --cluster overrides BATON_ZK_PATH, and the path is
// not checked if the user has named the servers too.
func checkContextPath(fs *pflag.FlagSet, name, file string) error {
	pathFromEnv := fs.Changed("zk-path") && !OnCommandLine(fs, ClusterFlag)
	namesPath := pathFromEnv || OnCommandLine(fs, "zk-path")
	if !namesPath || OnCommandLine(fs, "zk") || usesEndpoints(fs) {
		return nil
	}
	config := nodeConfigFlag{path: file}
	settings, err := config.readSettings()
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return checkSamePath(fs, settings, fmt.Sprintf("the context %q", name))
}

// checkSamePath returns an [otherPathError] unless the value of --zk-path is the path in the settings of source.
func checkSamePath(fs *pflag.FlagSet, settings map[string]string, source string) error {
	path := fs.Lookup("zk-path").Value.String()
	sourcePath := cmp.Or(settings["zk-path"], node.DefaultZKPath)
	if path == sourcePath {
		return nil
	}
	return otherPathError(fs, path, source, sourcePath)
}

// markContextFlags annotates the flags that a context may set. It returns a map that is true for the
// flags that the context must not change.
func markContextFlags(fs *pflag.FlagSet) map[string]bool {
	protected := map[string]bool{}
	fs.VisitAll(func(f *pflag.Flag) {
		protected[f.Name] = OnCommandLine(fs, f.Name)
		if !protected[f.Name] {
			// This annotation keeps OnCommandLine false after the context sets the flag.
			_ = fs.SetAnnotation(f.Name, inherited, nil) // fails only for an unknown flag
		}
	})
	if fs.Lookup("endpoints") == nil {
		return protected
	}

	// The context's endpoints apply only if the user has named neither endpoints nor ZooKeeper servers.
	userNamedServers := protected["endpoints"] || usesEndpoints(fs) || protected["zk"]
	protected["endpoints"] = userNamedServers
	if !userNamedServers {
		// This annotation distinguishes the context's endpoints from those of the environment.
		_ = fs.SetAnnotation("endpoints", fromContext, nil) // fails only for an unknown flag
	}
	return protected
}

// fromContext is the annotation for a flag that only a context can have set.
const fromContext = "baton-from-context"

func isFromContext(fs *pflag.FlagSet, name string) bool {
	_, ok := fs.Lookup(name).Annotations[fromContext]
	return ok
}

// SettingsName is the name of the configuration file in the directory of a node or an operator.
const SettingsName = "baton.yaml"
