package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/store/strictyaml"
)

// BindSettings makes every flag of a command an environment variable
// (BATON_ZK_PATH for --zk-path) and, where the command has --config, a key of
// a YAML file. The command line wins over the environment, and that over the
// file. A key that is no flag is an error with its line.
func BindSettings(c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		err := applySettings(cmd.Flags())
		if err == nil {
			err = checkEndpoints(cmd.Flags())
		}
		if err == nil {
			err = applyCluster(cmd.Context(), cmd.Flags())
		}
		if err != nil {
			return Exit(ExitUsage, err)
		}
		return run(cmd, args)
	}
}

// fromEnvironment marks a flag that the environment set.
const fromEnvironment = "baton-environment"

// CommandLineOnly marks a flag that the environment must not set: BATON_ZK says
// where a cluster is, and a demo is to begin elsewhere.
const CommandLineOnly = "baton-command-line-only"

// OnCommandLine says whether a flag stood on the command line. The environment is for
// many commands: what one of them has no use for is no mistake.
func OnCommandLine(fs *pflag.FlagSet, name string) bool {
	f := fs.Lookup(name)
	_, inherited := f.Annotations[fromEnvironment]
	return f.Changed && !inherited
}

// EnvName returns the environment variable of a flag, such as BATON_ZK_PATH for zk-path.
func EnvName(flag string) string {
	return "BATON_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// applySettings sets the flags that are not on the command line from the environment, and then
// from --config.
func applySettings(fs *pflag.FlagSet) error {
	given := map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { given[currentName(f)] = true })
	var current, aliases []*pflag.Flag
	fs.VisitAll(func(f *pflag.Flag) {
		if currentName(f) == f.Name {
			current = append(current, f)
		} else {
			aliases = append(aliases, f)
		}
	})
	for _, f := range append(current, aliases...) {
		value, ok := os.LookupEnv(EnvName(f.Name))
		name := currentName(f)
		if _, excluded := f.Annotations[CommandLineOnly]; excluded || !ok || given[name] || name == "help" {
			continue
		}
		given[name] = true
		_ = fs.SetAnnotation(name, fromEnvironment, nil) // the flag exists
		if err := fs.Set(f.Name, value); err != nil {
			return fmt.Errorf("environment variable %s is %q: %w", EnvName(f.Name), value, err)
		}
	}
	if f := fs.Lookup("config"); f != nil && f.Value.String() != "" {
		return applyFile(fs, f.Value.(*ConfigFile), given)
	}
	return nil
}

// ConfigFile is the value of --config. sections are keys of the file that are
// no flags: what is below them is more than a command line can say.
type ConfigFile struct {
	path     string
	Sections map[string]func(file []byte) error
}

func (c *ConfigFile) String() string     { return c.path }
func (c *ConfigFile) Type() string       { return "file" }
func (c *ConfigFile) Set(s string) error { c.path = s; return nil }

// besideFile are the options that name files which are copied together with the file of
// settings: without a folder they are beside it.
var besideFile = []string{"tls", "zk-tls", "ca", "cert", "users", "zk-password-file", "token-file", "repl-token-file", "admin-token-file", "passcode-file"}

func applyFile(fs *pflag.FlagSet, file *ConfigFile, given map[string]bool) error {
	path := file.path
	b, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read --config: %w", err)
	}
	if err := file.apply(fs, b, given); err != nil {
		return fmt.Errorf("--config %s, %w", path, err)
	}
	return nil
}

// apply sets the flags that are not in given from the content of the file, and then parses its
// sections, which may depend on those flags.
func (c *ConfigFile) apply(fs *pflag.FlagSet, text []byte, given map[string]bool) error {
	settings, err := strictyaml.Settings(text)
	if err != nil {
		return err
	}
	var sections []func([]byte) error
	seen := map[string]string{} // key in the file, by current flag name
	for _, s := range settings {
		if section := c.Sections[s.Key]; section != nil {
			if s.Empty() {
				return strictyaml.Errorf(s.Line, "%q has no value", s.Key)
			}
			sections = append(sections, section)
			continue
		}
		if fs.Lookup(s.Key) == nil || s.Key == "config" || s.Key == "help" {
			return strictyaml.Errorf(s.Line, "unknown key %q", s.Key)
		}
		value, err := s.Text()
		if err != nil {
			return err
		}
		name := currentName(fs.Lookup(s.Key))
		if other, ok := seen[name]; ok {
			return strictyaml.Errorf(s.Line, "%q and %q are the same setting: remove one", other, s.Key)
		}
		if seen[name] = s.Key; given[name] {
			continue
		}
		if slices.Contains(besideFile, s.Key) && value != "" && !filepath.IsAbs(value) {
			value = filepath.Join(filepath.Dir(c.path), value)
		}
		if err := fs.Set(s.Key, value); err != nil {
			return strictyaml.Errorf(s.Line, "%w", err)
		}
	}
	for _, parse := range sections {
		if err := parse(text); err != nil {
			return err
		}
	}
	return nil
}

// ReadSecret reads a token file; "" gives "". A file that others can read is
// refused, for it is no secret then; its group may, as that of a Kubernetes secret
// must.
func ReadSecret(flag, path string) (string, error) {
	if path == "" {
		return "", nil
	}
	st, err := os.Stat(path)
	if err != nil {
		return "", UsageError("--%s: %w", flag, err)
	}
	if st.Mode().Perm()&0o007 != 0 {
		return "", UsageError("--%s %s can be read by others (mode %#o): run chmod 600 %s", flag, path, st.Mode().Perm(), path)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return "", UsageError("--%s: %w", flag, err)
	}
	s := strings.TrimSpace(string(b))
	if s == "" {
		return "", UsageError("--%s %s is empty", flag, path)
	}
	return s, nil
}
