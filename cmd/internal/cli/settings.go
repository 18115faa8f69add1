package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

// BindSettings makes every flag of a command an environment variable
// (BATON_ZK_PATH for --zk-path) and, where the command has --config, a key of
// a YAML file. The command line wins over the environment, and that over the
// file. A key that is no flag is an error with its line.
func BindSettings(c *cobra.Command) {
	for _, sub := range c.Commands() {
		BindSettings(sub)
	}
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		err := applySettings(cmd.Flags())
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

func applySettings(fs *pflag.FlagSet) error {
	given := map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { given[f.Name] = true })
	var err error
	fs.VisitAll(func(f *pflag.Flag) {
		env := "BATON_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		v, ok := os.LookupEnv(env)
		if _, own := f.Annotations[CommandLineOnly]; own || !ok || given[f.Name] || f.Name == "help" || err != nil {
			return
		}
		given[f.Name] = true
		_ = fs.SetAnnotation(f.Name, fromEnvironment, nil) // it is a flag of ours
		if e := fs.Set(f.Name, v); e != nil {
			err = fmt.Errorf("environment variable %s is %q: %w", env, v, e)
		}
	})
	if err != nil {
		return err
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
	Sections map[string]func(*yaml.Node) error
}

func (c *ConfigFile) String() string     { return c.path }
func (c *ConfigFile) Type() string       { return "string" }
func (c *ConfigFile) Set(s string) error { c.path = s; return nil }

// besideFile are the options that name files which are copied together with the file of
// settings: without a folder they are beside it.
var besideFile = []string{"tls", "zk-tls", "ca", "cert", "users", "zk-password-file", "token-file", "admin-token-file", "passcode-file"}

func applyFile(fs *pflag.FlagSet, file *ConfigFile, given map[string]bool) error {
	path := file.path
	b, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read --config: %w", err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(b, &doc); err != nil {
		return fmt.Errorf("read --config %s: %w", path, err)
	}
	if len(doc.Content) == 0 {
		return nil
	}
	top := doc.Content[0]
	if top.Kind != yaml.MappingNode {
		return fmt.Errorf("--config %s, line %d: expected lines of key: value", path, top.Line)
	}
	seen, sections := map[string]bool{}, []func() error{}
	for i := 0; i < len(top.Content); i += 2 {
		key, val := top.Content[i], top.Content[i+1]
		f, section := fs.Lookup(key.Value), file.Sections[key.Value]
		switch {
		case seen[key.Value]:
			return fmt.Errorf("--config %s, line %d: %q stands there twice", path, key.Line, key.Value)
		case section != nil:
			seen[key.Value] = true
			sections = append(sections, func() error { return section(val) })
			continue
		case f == nil || slices.Contains([]string{"config", "help"}, key.Value):
			return fmt.Errorf("--config %s, line %d: there is no option %q", path, key.Line, key.Value)
		case given[key.Value]:
			seen[key.Value] = true
			continue
		}
		seen[key.Value] = true
		text, err := scalar(val)
		if err != nil {
			return fmt.Errorf("--config %s, line %d: %s: %w", path, val.Line, key.Value, err)
		}
		if slices.Contains(besideFile, key.Value) && text != "" && !filepath.IsAbs(text) {
			text = filepath.Join(filepath.Dir(path), text)
		}
		if err := fs.Set(key.Value, text); err != nil {
			return fmt.Errorf("--config %s, line %d: %w", path, val.Line, err)
		}
	}
	for _, read := range sections { // the options may say how
		if err := read(); err != nil {
			return fmt.Errorf("--config %s, %w", path, err)
		}
	}
	return nil
}

// scalar turns a YAML value into what would stand on the command line: lists
// are joined by commas.
func scalar(n *yaml.Node) (string, error) {
	switch n.Kind {
	case yaml.ScalarNode:
		return n.Value, nil
	case yaml.SequenceNode:
		var parts []string
		for _, e := range n.Content {
			if e.Kind != yaml.ScalarNode {
				return "", fmt.Errorf("a list holds plain values only")
			}
			parts = append(parts, e.Value)
		}
		return strings.Join(parts, ","), nil
	case yaml.MappingNode:
		var parts []string
		for i := 0; i < len(n.Content); i += 2 {
			if n.Content[i+1].Kind != yaml.ScalarNode {
				return "", fmt.Errorf("a map holds plain values only")
			}
			parts = append(parts, n.Content[i].Value+"="+n.Content[i+1].Value)
		}
		return strings.Join(parts, ","), nil
	}
	return "", fmt.Errorf("expected a value, a list or a map")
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
