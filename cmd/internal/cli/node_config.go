package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"baton/node"
	"baton/node/auth/certs"
	"baton/node/listener"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
)

// nodeConfigFlag is the value of --config in commands that connect to a cluster. It names the
// configuration file of a node, from which the command takes the cluster and the credentials.
type nodeConfigFlag struct {
	path      string
	localNode map[string]string // admin address of the configured node, by its ID
	// overridden is true if ZooKeeper settings override the file of BATON_CONFIG. They may name another cluster.
	overridden bool
}

func (c *nodeConfigFlag) String() string { return c.path }
func (c *nodeConfigFlag) Type() string   { return "file" }
func (c *nodeConfigFlag) Set(s string) error {
	c.path = s
	return nil
}

// resolveNodeConfig returns the value of --config if it selects the cluster, or else nil. If the value
// came from BATON_CONFIG and the command line selects a cluster in another way, it clears the value.
func resolveNodeConfig(fs *pflag.FlagSet) (*nodeConfigFlag, error) {
	f := fs.Lookup("config")
	if f == nil {
		return nil, nil
	}
	config, ok := f.Value.(*nodeConfigFlag)
	if !ok || config.path == "" {
		return nil, nil
	}

	configOnCommandLine := OnCommandLine(fs, "config")
	for _, name := range []string{ClusterFlag, "uri", "zk", "endpoints"} {
		if !OnCommandLine(fs, name) || fs.Lookup(name).Value.String() == "" { // --cluster none selects no cluster
			continue
		}
		if !configOnCommandLine {
			config.path = ""
			return nil, nil
		}
		if name == ClusterFlag || name == "uri" {
			return nil, fmt.Errorf("--config and --%s cannot be used together", name)
		}
	}
	if configOnCommandLine {
		return config, nil
	}
	contextFlag := fs.Lookup(ClusterFlag)
	if contextFlag != nil && contextFlag.Value.String() != "" {
		return nil, errors.New("BATON_CONFIG and BATON_CLUSTER both select a cluster: use --config or --cluster, or unset one of them")
	}
	return config, checkUnusedURI(fs)
}

// KeepsNodeCredentials marks the flag --login of a command that needs both the admin role and a
// messaging user. With --config, the command still uses the node's credentials for the admin API.
const KeepsNodeCredentials = "baton-keeps-node-credentials"

// apply sets the connection flags from the node's settings. The command line overrides the file.
// The environment overrides it only if BATON_CONFIG named the file, as it does for the node.
func (c *nodeConfigFlag) apply(fs *pflag.FlagSet) error {
	settings, err := c.readSettings()
	if err != nil {
		return fmt.Errorf("--config %s: %w", c.path, err)
	}

	if path, ok := settings["zk-path"]; ok && path == "" { // an empty list would select the default path
		return fmt.Errorf("--config %s: \"zk-path\" has no value", c.path)
	}

	if OnCommandLine(fs, "zk-path") && !OnCommandLine(fs, "zk") {
		err := checkSamePath(fs, settings, "--config "+c.path)
		if err != nil {
			return err
		}
	}

	configOnCommandLine := OnCommandLine(fs, "config")
	differsInEnv := func(name, inFile string) bool { return cmp.Or(os.Getenv(EnvName(name)), inFile) != inFile }
	otherZooKeeper := differsInEnv("zk", settings["zk"]) || differsInEnv("zk-path", cmp.Or(settings["zk-path"], node.DefaultZKPath))
	c.overridden = !configOnCommandLine && otherZooKeeper
	if err := setConnectionFlags(fs, connectionFlagValues(fs, settings), configOnCommandLine); err != nil {
		return fmt.Errorf("--config %s: %w", c.path, err)
	}

	// An explicit --config also overrides the endpoints from the environment.
	if configOnCommandLine && !OnCommandLine(fs, "endpoints") {
		*fs.Lookup("endpoints").Value.(*endpointList) = nil
	}
	if !fs.Changed("zk") && !usesEndpoints(fs) {
		return fmt.Errorf("--config %s has no key \"zk\": add --zk or --endpoints", c.path)
	}

	// Record the admin address of the node that the file configures.
	if id := settings["id"]; id != "" && !OnCommandLine(fs, "zk") {
		listen := cmp.Or(settings["listen-admin"], listener.Admin.Default())
		c.localNode = map[string]string{id: dialAddress(listen)}
	}
	return nil
}

// setConnectionFlags sets the flags that are not on the command line to the values, which are keyed by
// flag name. It replaces a value from the environment only if overrideEnv is true.
func setConnectionFlags(fs *pflag.FlagSet, values map[string]string, overrideEnv bool) error {
	for name, value := range values {
		f := fs.Lookup(name)
		if f == nil || OnCommandLine(fs, name) {
			continue
		}
		fromEnv := f.Changed
		if fromEnv && !overrideEnv {
			continue
		}
		// An empty value clears a value from the environment, except for the location of ZooKeeper.
		clearable := fromEnv && name != "zk" && name != "zk-path"
		if value == "" && !clearable {
			continue
		}
		_ = fs.SetAnnotation(name, inherited, nil) // fails only for an unknown flag
		if err := fs.Set(name, value); err != nil {
			return err
		}
	}
	return nil
}

// connectionFlagValues returns the values of the connection flags that a node's settings imply, by
// flag name. With --login, the node's own credentials are empty.
func connectionFlagValues(fs *pflag.FlagSet, settings map[string]string) map[string]string {
	flags := map[string]string{"uri": ""}
	for _, name := range []string{"zk", "zk-path", "zk-tls", "zk-password-file", "ca", "cert"} {
		flags[name] = settings[name]
	}
	if dir := settings["tls"]; dir != "" {
		files := certs.FilesIn(dir)
		flags["ca"] = files.CA
		flags["cert"] = files.Cert
	}
	flags["token-file"] = settings["admin-token-file"]
	loginReplacesCredentials := OnCommandLine(fs, "login") && fs.Lookup("login").Annotations[KeepsNodeCredentials] == nil
	if loginReplacesCredentials {
		flags["token-file"] = ""
		flags["cert"] = ""
	}
	return flags
}

// readSettings returns the top-level values of the file, with relative paths resolved.
func (c *nodeConfigFlag) readSettings() (map[string]string, error) {
	text, err := textfile.ReadRaw(c.path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the path
	}
	settings, err := strictyaml.Settings(text)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, s := range settings {
		value, _ := s.Text() // nested sections have no text, and no command needs them
		values[s.Key] = resolvePathSetting(c.path, s.Key, value)
	}
	return values, nil
}

// dialAddress returns the address at which a listener can be reached from its own host.
func dialAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// settingsDir returns the directory of --config or of the selected context. It returns "" if neither
// selects the cluster.
func settingsDir(fs *pflag.FlagSet) string {
	if OnCommandLine(fs, "zk") {
		return ""
	}
	if file := fs.Lookup("config").Value.String(); file != "" {
		return filepath.Dir(file)
	}
	contextName := fs.Lookup(ClusterFlag).Value.String()
	dir, err := ClustersDir()
	if err != nil || contextName == "" {
		return ""
	}
	return filepath.Join(dir, contextName)
}

// ZKSecretName is the name of the ZooKeeper password file in a node's directory.
const ZKSecretName = "zk.secret"

// IsNodeDir reports whether dir contains the configuration file of a node.
func IsNodeDir(dir string) bool {
	config := nodeConfigFlag{path: filepath.Join(dir, SettingsName)}
	values, _ := config.readSettings()
	return values["id"] != ""
}

// LocalNode returns the ID and the admin address of the node that --config describes. Both are empty
// if there is no such node.
func (t *Target) LocalNode() (id, admin string) {
	for id, admin := range t.config.localNode { // the map has at most one entry
		return id, admin
	}
	return "", ""
}
