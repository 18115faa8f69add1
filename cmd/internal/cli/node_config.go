package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"baton/node/auth/certs"
	"baton/node/listener"
	"baton/node/pkg/strictyaml"
)

// nodeConfigFlag is the value of --config in commands that connect to a cluster. It names the
// configuration file of a node, from which the command takes the cluster and the credentials.
type nodeConfigFlag struct {
	path      string
	localNode map[string]string // admin address of the configured node, by its ID
}

func (c *nodeConfigFlag) String() string { return c.path }
func (c *nodeConfigFlag) Type() string   { return "file" }
func (c *nodeConfigFlag) Set(s string) error {
	c.path = s
	return nil
}

// selectedNodeConfig returns the value of --config if it selects the cluster, or else nil. Any other
// way to select a cluster overrides BATON_CONFIG.
func selectedNodeConfig(fs *pflag.FlagSet) (*nodeConfigFlag, error) {
	f := fs.Lookup("config")
	if f == nil {
		return nil, nil
	}
	c, ok := f.Value.(*nodeConfigFlag)
	if !ok || c.path == "" {
		return nil, nil
	}
	explicit := OnCommandLine(fs, "config")
	for _, name := range []string{ClusterFlag, "uri", "zk", "endpoints"} {
		switch {
		case !OnCommandLine(fs, name):
		case !explicit:
			c.path = ""
			return nil, nil
		case (name == ClusterFlag || name == "uri") && fs.Lookup(name).Value.String() != "":
			return nil, fmt.Errorf("--config and --%s cannot be used together", name)
		}
	}
	return c, nil
}

// KeepsNodeCredentials marks the flag --login of a command that needs both the admin role and a
// messaging user. With --config, the command still uses the node's credentials for the admin API.
const KeepsNodeCredentials = "baton-keeps-node-credentials"

// apply sets the connection flags from the node's settings. The command line overrides the file.
// The environment overrides it only if BATON_CONFIG named the file, as it does for the node.
func (c *nodeConfigFlag) apply(fs *pflag.FlagSet) error {
	values, err := c.readSettings()
	if err != nil {
		return fmt.Errorf("--config %s: %w", c.path, err)
	}
	flags := map[string]string{"uri": ""}
	for _, name := range []string{"zk", "zk-path", "zk-tls", "zk-password-file", "ca", "cert"} {
		flags[name] = values[name]
	}
	if dir := values["tls"]; dir != "" {
		flags["ca"], flags["cert"] = certs.FilesIn(dir).CA, certs.FilesIn(dir).Cert
	}
	flags["token-file"] = values["admin-token-file"]
	if OnCommandLine(fs, "login") && fs.Lookup("login").Annotations[KeepsNodeCredentials] == nil {
		flags["token-file"], flags["cert"] = "", ""
	}
	explicit := OnCommandLine(fs, "config")
	for name, value := range flags {
		f := fs.Lookup(name)
		if f == nil || OnCommandLine(fs, name) || f.Changed && !explicit || value == "" && (!f.Changed || name == "zk" || name == "zk-path") {
			continue
		}
		_ = fs.SetAnnotation(name, inherited, nil) // fails only for an unknown flag
		if err := fs.Set(name, value); err != nil {
			return fmt.Errorf("--config %s: %w", c.path, err)
		}
	}
	if explicit && !OnCommandLine(fs, "endpoints") {
		*fs.Lookup("endpoints").Value.(*endpointList) = nil
	}
	if !fs.Changed("zk") && !usesEndpoints(fs) {
		return fmt.Errorf("--config %s has no key \"zk\": add --zk or --endpoints", c.path)
	}
	if id := values["id"]; id != "" && !OnCommandLine(fs, "zk") {
		c.localNode = map[string]string{id: dialAddress(cmp.Or(values["listen-admin"], listener.Admin.Default()))}
	}
	return nil
}

// readSettings returns the top-level values of the file, with relative paths resolved.
func (c *nodeConfigFlag) readSettings() (map[string]string, error) {
	text, err := os.ReadFile(c.path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller adds the path
	}
	settings, err := strictyaml.Settings(text)
	values := map[string]string{}
	for _, s := range settings {
		value, _ := s.Text() // nested sections have no text, and no command needs them
		if slices.Contains(relativePathFlags, s.Key) && value != "" && !filepath.IsAbs(value) {
			value = filepath.Join(filepath.Dir(c.path), value)
		}
		values[s.Key] = value
	}
	return values, err
}

// dialAddress returns the address at which a listener can be reached from its own host.
func dialAddress(listen string) string {
	if host, port, err := net.SplitHostPort(listen); err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// settingsDir returns the directory of --config or of the selected context. It returns "" if neither
// selects the cluster.
func settingsDir(fs *pflag.FlagSet) string {
	file := fs.Lookup("config").Value.String()
	context := fs.Lookup(ClusterFlag).Value.String()
	switch dir, err := ClustersDir(); {
	case OnCommandLine(fs, "zk"):
	case file != "":
		return filepath.Dir(file)
	case context != "" && err == nil:
		return filepath.Join(dir, context)
	}
	return ""
}

// ZKSecretName is the name of the ZooKeeper password file in a node's directory.
const ZKSecretName = "zk.secret"

// IsNodeDir reports whether dir contains the configuration file of a node.
func IsNodeDir(dir string) bool {
	values, _ := (&nodeConfigFlag{path: filepath.Join(dir, SettingsName)}).readSettings()
	return values["id"] != ""
}

// LocalNode returns the ID and the admin address of the node that --config describes. Both are empty
// if there is no such node.
func (p *Target) LocalNode() (id, admin string) {
	for id, admin := range p.config.localNode {
		return id, admin
	}
	return "", ""
}
