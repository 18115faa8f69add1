package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/node/adminapi"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
)

// BindSettings lets environment variables set the flags that [ReadsEnv] allows, such as
// BATON_ZK_PATH for --zk-path. If the command has --config, every flag is also a key of that YAML
// file. The order of precedence is command line, environment, file. An unknown key is an error that
// includes the line number. [checkValue] applies to each variable and key.
func BindSettings(c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		contextName, err := configure(cmd)
		if err != nil {
			return Exit(ExitUsage, err)
		}
		if f := cmd.Flags().Lookup(ClusterFlag); f != nil {
			_ = f.Value.Set(contextName) // other flags can override BATON_CLUSTER; a string flag accepts any value
		}
		if err := run(cmd, args); err != nil {
			return explainContextCredentials(cmd.Flags(), contextName, err)
		}
		return nil
	}
}

// explainContextCredentials adds a hint to a connection or access error if the user has named the
// endpoints, and the credentials came from a context that is not on the command line.
func explainContextCredentials(fs *pflag.FlagSet, contextName string, err error) error {
	implicitContext := contextName != "" && !OnCommandLine(fs, ClusterFlag)
	ownEndpoints := usesEndpoints(fs) && !isFromContext(fs, "endpoints")
	if !implicitContext || !ownEndpoints || err.Error() == "" { // an error without text only sets the exit code
		return err
	}
	if HasExitCode(err, ExitUnreachable) || errors.Is(err, adminapi.ErrDenied) {
		return fmt.Errorf("%w (the credentials came from the context %q; --cluster none omits them)", err, contextName)
	}
	return err
}

// configure applies the environment, --config and the selected context to the flags of cmd. It
// returns the name of the context, or "".
func configure(cmd *cobra.Command) (contextName string, err error) {
	if err := applySettings(cmd); err != nil {
		return "", err
	}
	if f := cmd.Flags().Lookup(ClusterFlag); f != nil && f.Value.String() == NoContext {
		_ = f.Value.Set("") // a string flag accepts any value
	}
	if err := resolveEndpoints(cmd); err != nil {
		return "", err
	}
	nodeConfig, err := resolveNodeConfig(cmd.Flags())
	if err != nil {
		return "", err
	}
	if nodeConfig != nil {
		return "", nodeConfig.apply(cmd.Flags())
	}
	err = checkUnusedURI(cmd.Flags())
	if err != nil {
		return "", err
	}
	contextName, err = selectContext(cmd)
	if err != nil {
		return "", err
	}
	if contextName == "" {
		isolateDemo(cmd)
		return "", nil
	}
	return contextName, applyContext(cmd.Flags(), contextName)
}

// checkUnusedURI returns an error if only BATON_URI names a cluster, and the command connects to a cluster
// but has no --uri. The command would otherwise use the default cluster.
func checkUnusedURI(fs *pflag.FlagSet) error {
	usesAdminAPI := fs.Lookup(ClusterFlag) != nil && fs.Lookup("token-file") != nil && fs.Lookup("uri") == nil
	if !usesAdminAPI || os.Getenv(EnvName("uri")) == "" {
		return nil
	}
	if fs.Changed("zk") || usesEndpoints(fs) || fs.Lookup(ClusterFlag).Value.String() != "" {
		return nil
	}
	return errors.New("BATON_URI names a broker, but this command needs a cluster: " +
		"use --cluster, --config, --endpoints or --zk, or unset the variable")
}

// inherited is the annotation for a flag whose value came from the environment or a context.
const inherited = "baton-inherited"

// OnCommandLine reports whether a flag exists and was set on the command line. Conflict checks use
// it to ignore values from the environment or a context.
func OnCommandLine(fs *pflag.FlagSet, name string) bool {
	if !fs.Changed(name) {
		return false
	}
	_, isInherited := fs.Lookup(name).Annotations[inherited]
	return !isInherited
}

// applySettings sets the flags that are not on the command line from the environment, and then
// from --config.
func applySettings(c *cobra.Command) error {
	alreadySet, err := applyEnvironment(c)
	if err != nil {
		return err
	}

	config := c.Flag("config")
	if config == nil || config.Value.String() == "" {
		return nil
	}
	if file, ok := config.Value.(*ConfigFile); ok {
		return file.load(c.Flags(), alreadySet)
	}
	return nil
}

// resolvePathSetting returns the value of a key in a configuration file. If the value is a relative
// path, it is resolved against the directory of that file.
func resolvePathSetting(file, key, value string) string {
	isPath := slices.Contains(relativePathFlags, key) && value != ""
	if isPath && !filepath.IsAbs(value) {
		return filepath.Join(filepath.Dir(file), value)
	}
	return value
}

// ApplyConfigFile sets the flags from the file of --config, and ignores the environment. The flag
// --config must be a [ConfigFile].
func ApplyConfigFile(fs *pflag.FlagSet, path string) error {
	text, err := textfile.ReadRaw(path)
	if err != nil {
		return err
	}
	file := ConfigFileOf(fs)
	file.path = path
	if err := file.apply(fs, text, nil); err != nil {
		return fmt.Errorf("%s, %w", path, err)
	}
	return nil
}

// ApplyConfigText sets the flags that are not on the command line from the environment, and then from text,
// which stands for the content of --config. The flag --config must be a [ConfigFile].
func ApplyConfigText(c *cobra.Command, text []byte) error {
	alreadySet, err := applyEnvironment(c)
	if err != nil {
		return err
	}
	return ConfigFileOf(c.Flags()).loadText(c.Flags(), text, alreadySet)
}

// ConfigFileOf returns the value of --config, which must be a [ConfigFile].
func ConfigFileOf(fs *pflag.FlagSet) *ConfigFile { return fs.Lookup("config").Value.(*ConfigFile) }

// ConfigFile is the value of --config. Sections holds a parser for each nested YAML section,
// because such sections have no flag.
type ConfigFile struct {
	path     string
	Sections map[string]func(file []byte) error

	text       []byte
	overridden map[string]bool
}

// Text returns the content from which the flags were set. The caller must not modify it.
func (c *ConfigFile) Text() []byte { return c.text }

// IsOverridden reports whether the command line or the environment takes precedence over a key of the file.
func (c *ConfigFile) IsOverridden(key string) bool { return c.overridden[key] }

func (c *ConfigFile) String() string { return c.path }
func (c *ConfigFile) Type() string   { return "file" }
func (c *ConfigFile) Set(s string) error {
	c.path = s
	return nil
}

// relativePathFlags lists the flags whose relative paths are resolved against the directory of the
// configuration file.
var relativePathFlags = []string{
	"tls", "zk-tls", "ca", "cert", "users", "zk-password-file", "token-file",
	"repl-token-file", "admin-token-file", "passcode-file",
}

// load reads the file and applies its settings to the flags that are not already set.
func (c *ConfigFile) load(fs *pflag.FlagSet, alreadySet map[string]bool) error {
	text, err := textfile.ReadRaw(c.path)
	if err != nil {
		return fmt.Errorf("cannot read --config: %w", err)
	}
	return c.loadText(fs, text, alreadySet)
}

// loadText is like load, given the content of the file.
func (c *ConfigFile) loadText(fs *pflag.FlagSet, text []byte, alreadySet map[string]bool) error {
	c.text = text
	c.overridden = alreadySet
	if err := c.apply(fs, text, alreadySet); err != nil {
		return fmt.Errorf("--config %s, %w", c.path, err)
	}
	return nil
}

// apply sets the remaining flags from the file's content. It then parses the nested sections, which
// may depend on those flags.
func (c *ConfigFile) apply(fs *pflag.FlagSet, text []byte, alreadySet map[string]bool) error {
	settings, err := strictyaml.Settings(text)
	if err != nil {
		return err
	}
	var sections []func([]byte) error
	for _, s := range settings {
		if section := c.Sections[s.Key]; section != nil {
			sections = append(sections, section)
			continue
		}
		if err := c.setFlag(fs, s, alreadySet); err != nil {
			return err
		}
	}
	for _, parse := range sections {
		if err := parse(text); err != nil {
			return err
		}
	}
	return nil
}

// setFlag validates one setting of the file, and sets its flag unless the flag is in alreadySet.
func (c *ConfigFile) setFlag(fs *pflag.FlagSet, s strictyaml.Setting, alreadySet map[string]bool) error {
	if !isConfigKey(fs, s.Key) {
		return strictyaml.Errorf(s.Line, "unknown key %q", s.Key)
	}
	value, err := s.Text()
	if err != nil {
		return err
	}
	if err := checkValue(fs.Lookup(s.Key), value); err != nil {
		return strictyaml.Errorf(s.Line, "%q %w", s.Key, err)
	}
	if alreadySet[s.Key] {
		return nil
	}
	value = resolvePathSetting(c.path, s.Key, NormalizeValue(fs.Lookup(s.Key), value))
	if err := fs.Set(s.Key, value); err != nil {
		return strictyaml.Errorf(s.Line, "%w", err)
	}
	return nil
}
