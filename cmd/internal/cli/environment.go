package cli

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ReadsEnv reports whether the environment may set the given flag of c. It holds the only list of such flags.
// A flag that selects, confirms or changes an action does not belong in the list.
func ReadsEnv(c *cobra.Command, flag string) bool {
	switch flag {
	// Settings of the display.
	case "output", "theme", "color", "ascii", "no-mouse", "headless", "record", "record-dir", "serve", "serve-keys":
		return true

	// Settings of the connection.
	case "cluster", "config", "endpoints", "uri", "base-port", "timeout", "ca", "cert", "token-file", "login", "passcode-file",
		"to-ca", "to-cert", "to-login", "to-passcode-file", "from-login", "from-passcode-file":
		return true
	case "zk", "zk-path", "zk-tls", "zk-password-file": // in other commands, these flags describe a new cluster
		return c.Flag(ClusterFlag) != nil || isNodeSetting(c, flag)

	// Settings of the node.
	case "users", "log-level", "log-format":
		return true
	case "id", "data-dir":
		return c.CommandPath() == "baton backup restore" || isNodeSetting(c, flag)
	default:
		return isNodeSetting(c, flag)
	}
}

// isNodeSetting reports whether c configures a node, and the flag is a key of its configuration file.
func isNodeSetting(c *cobra.Command, flag string) bool {
	config := c.Flag("config")
	if config == nil {
		return false
	}
	_, configuresNode := config.Value.(*ConfigFile)
	return configuresNode && isConfigKey(c.Flags(), flag)
}

// checkDryRunVariable returns an error if c has the flag --dry-run and BATON_DRY_RUN is set, whatever its value.
// The variable does not set the flag, so a user who relied on it would lose data.
func checkDryRunVariable(c *cobra.Command) error {
	variable := EnvName("dry-run")
	_, isSet := os.LookupEnv(variable)
	if !isSet || c.Flag("dry-run") == nil {
		return nil
	}
	return fmt.Errorf("environment variable %s is set, but %s accepts --dry-run only on the command line: "+
		"unset the variable, and pass the flag if you need it", variable, c.CommandPath())
}

// EnvName returns the environment variable of a flag, such as BATON_ZK_PATH for zk-path.
func EnvName(flag string) string {
	return "BATON_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// applyEnvironment sets the flags that [ReadsEnv] allows from their environment variables, unless they are on the
// command line. It returns the names of all flags that are now set, or an error for an invalid variable.
func applyEnvironment(c *cobra.Command) (alreadySet map[string]bool, err error) {
	if err := checkDryRunVariable(c); err != nil {
		return nil, err
	}
	fs := c.Flags()
	alreadySet = map[string]bool{}
	fs.Visit(func(f *pflag.Flag) { alreadySet[f.Name] = true })
	var flags []*pflag.Flag
	fs.VisitAll(func(f *pflag.Flag) { flags = append(flags, f) })

	for _, f := range flags {
		variable := EnvName(f.Name)
		value, ok := os.LookupEnv(variable)
		if !ok || alreadySet[f.Name] || !ReadsEnv(c, f.Name) {
			continue
		}
		if err := checkValue(f, value); err != nil {
			return nil, fmt.Errorf("environment variable %s %w", variable, err)
		}
		alreadySet[f.Name] = true
		_ = fs.SetAnnotation(f.Name, inherited, nil) // fails only for an unknown flag
		if err := fs.Set(f.Name, NormalizeValue(f, value)); err != nil {
			return nil, fmt.Errorf("environment variable %s is %q: %w", variable, value, err)
		}
	}
	return alreadySet, nil
}
