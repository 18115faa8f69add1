package setupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/auth"
	"baton/node/auth/certs"
)

// CertIssueCommand returns the command "cert issue".
func CertIssueCommand() *cobra.Command {
	var names nameChanges
	var life time.Duration
	c := &cobra.Command{
		Use:   "issue DIR NAME",
		Short: "Issue or renew the certificate of a node or a user",
		Long: `Issue a certificate for the node or user NAME, and write it to DIR/NAME. DIR is
the directory that baton cluster init created. To rotate a node's certificate,
copy tls.crt and tls.key to the node. The node reloads them within 10 seconds, or at
once on SIGHUP. A node's directory also gets the current users.yaml.

A renewed certificate keeps all names of the old one. --san adds a name, such as
that of a load balancer, and does not change the node's addresses. --address moves
the node. A new node gets the extra names that all other nodes have.

A new NAME gets a user certificate, or a node certificate with --address. Only nodes
get the ZooKeeper password. The name zookeeper renews the certificates of the
ZooKeeper servers.

Earlier certificates of NAME stay valid. If one leaks, use baton cert revoke.

The command warns if a saved context shows that a rotation has retired the CA in DIR.

In the examples, n3 has moved, n4 is a new node, and billing is a user.`,
		Example: "  baton cert issue prod n1\n" +
			"  baton cert issue prod n1 --san mq.example.com\n" +
			"  baton cert issue prod n3 --address 10.0.0.9\n" +
			"  baton cert issue prod n4 --address 10.0.0.4\n" +
			"  baton cert issue prod billing",
		RunE: func(cmd *cobra.Command, args []string) error {
			if life <= 0 {
				return cli.UsageError("--valid-for is %s: it must be positive", life)
			}
			if len(names.address) > 1 {
				return cli.UsageError("--address is repeated, but a node has one address: add other names with --san")
			}
			return runCertIssue(cmd, args[0], args[1], names, life)
		},
	}
	c.Flags().StringArrayVar(&names.address, "address", nil, "new `host` name or IP address of the node")
	c.Flags().Var(&names.add, "san", "extra host `name`, wildcard name or IP address for the certificate; repeatable")
	c.Flags().Var(&names.remove, "remove-san", "extra `name` to remove from the certificate; repeatable")
	c.Flags().DurationVar(&life, "valid-for", certs.Lifetime, "validity period, limited by the expiry of the CA")
	return cli.AddOutputFlag(c)
}

// runCertIssue issues a certificate for the node, user or ZooKeeper ensemble id in the cluster directory
// dir. It also creates or updates the other files in dir/id, and prints the result.
func runCertIssue(cmd *cobra.Command, dir, id string, names nameChanges, life time.Duration) error {
	authority, err := openAuthority(dir)
	if err != nil {
		return err
	}
	fmt.Fprint(cmd.ErrOrStderr(), RetiredCAWarning(dir))
	if id == zooKeeperName && !usesZooKeeperTLS(dir) {
		return runQuorumCertIssue(cmd, dir, names, life)
	}

	// Determine the kind of the holder and its host names. A new holder is a user, unless it has an address.
	holderDir := filepath.Join(dir, id)
	h, err := readHolder(dir, id)
	if err != nil {
		return err
	}
	isNew := h.kind == ""
	kind := cmp.Or(h.kind, certs.User)
	address := ""
	if len(names.address) > 0 {
		address = strings.Trim(names.address[0], "[]") // an IPv6 address may have brackets
		if err := checkNodeAddress(holderDir, id, h.kind, address); err != nil {
			return err
		}
		kind = certs.Node
	}
	h.kind = kind
	hosts, err := names.apply(dir, id, h)
	if err != nil {
		return err
	}

	// Issue the certificate.
	note, err := renewQuorumCertificate(dir, kind, life)
	if err != nil {
		return err
	}
	request := certRequest{kind: kind, id: cmp.Or(h.operator, id), hosts: hosts, life: life}
	if err := issueCertificate(holderDir, authority, request); err != nil {
		return err
	}

	// Create or update the holder's other files.
	switch {
	case kind == certs.User:
		note, err = writeUserSettings(dir, id)
	case isNew:
		err = writeNodeSettings(dir, id)
	case kind == certs.Node:
		err = errors.Join(refreshUsers(dir, id), restoreZKPassword(dir, id))
	}
	if err != nil {
		return err
	}
	if address != "" {
		if err := setNodeAddress(holderDir, address); err != nil {
			return err
		}
	}

	if address != "" && !isNew {
		note += fmt.Sprintf("%s now listens on and advertises %s: copy its %s too. To add a name without moving a node, use --san.\n",
			id, address, cli.SettingsName)
	}
	note += missingRootNote(authority, dir)
	return printIssued(cmd, holderDir, id, request, authority.Expiry(), note)
}

// printIssued prints the names and the expiry of the new certificate in holderDir, followed by the note.
// The certificate expires no later than caExpiry.
func printIssued(cmd *cobra.Command, holderDir, id string, request certRequest, caExpiry time.Time, note string) error {
	_, hosts, _ := readCertificateIdentity(holderDir)
	if len(hosts) > 0 {
		note += "The certificate is valid for " + strings.Join(hosts, ", ") + ".\n"
	}
	expiry := time.Now().Add(request.life)
	if expiry.After(caExpiry) {
		expiry = caExpiry
		note = "The validity is shorter than --valid-for, because the CA expires on that date.\n" + note
	}
	result := map[string]any{
		"directory": holderDir,
		"kind":      request.kind,
		"name":      id,
		"sans":      append([]string{}, hosts...),
		"expires":   expiry.UTC().Truncate(time.Second),
		"note":      strings.TrimSpace(note),
	}
	if warning := RetiredCAWarning(filepath.Dir(holderDir)); warning != "" {
		result["warning"] = strings.TrimSpace(warning)
	}
	return cli.Printf(cmd, result, "Issued a certificate for %s %s in %s, valid until %s.\n%s",
		request.kind, id, holderDir, expiry.Format(time.DateOnly), note)
}

// checkNodeAddress validates --address for the holder id, whose directory is holderDir. The kind is empty
// for a new holder.
func checkNodeAddress(holderDir, id string, kind certs.Kind, address string) error {
	if !isHost(address) {
		return cli.UsageError(
			"invalid --address %s: specify a host without a port, such as 10.0.0.4; "+
				"ports are set in the node's %s, and --san adds other names",
			address, cli.SettingsName)
	}
	isNew := kind == ""
	if isNew || kind == certs.Node {
		return nil
	}
	if kind == certs.User && id != operatorName {
		return cli.UsageError(
			"--address applies only to nodes, but %s is a user: to make it a node, remove the directory %s and run the command again",
			id, holderDir)
	}
	return cli.UsageError("--address applies only to nodes, but %s is a %s", id, kind)
}

// writeUserSettings copies the cluster settings to the directory of a user who has a role. The
// returned note describes the remaining manual steps.
// A users file that cannot be read is reported in the note, and is not an error.
func writeUserSettings(dir, name string) (note string, err error) {
	file := filepath.Join(dir, usersName)
	users, err := auth.Load(file)
	if err != nil {
		return fmt.Sprintf("Cannot read the permissions of %s: %v\n", name, err), nil
	}
	u := users.Find(name)
	switch {
	case u == nil:
		return fmt.Sprintf("Nodes reject this certificate until you add the user: baton user add %s --users %s\n"+
			"To create a node instead, remove %s and run the command again with --address.\n", name, file, filepath.Join(dir, name)), nil
	case u.Anonymous:
		return fmt.Sprintf("Nodes reject this certificate, because %s is the anonymous user. Anonymous clients need only ca.crt.\n",
			name), nil
	case u.Role == auth.NoRole:
		return "", nil
	}
	err = errors.Join(
		copyFiles(filepath.Join(dir, operatorName), filepath.Join(dir, name), cli.SettingsName),
		copyAddressBook(dir, name),
	)
	return "To run commands as this user, copy the directory to ~/.config/baton/NAME. It becomes the context NAME.\n", err
}

// restoreZKPassword copies another node's ZooKeeper password to a node's directory that has none. A
// rotation deletes the password of nodes that are not members.
func restoreZKPassword(dir, id string) error {
	nodeDir := filepath.Join(dir, id)
	_, err := os.Stat(filepath.Join(nodeDir, zkSecretName))
	if err == nil {
		return nil // the node has a password
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, file := range cli.MatchFiles(dir, "*/"+zkSecretName) {
		if other := filepath.Dir(file); cli.IsNodeDir(other) {
			return copyFiles(other, nodeDir, zkSecretName)
		}
	}
	return nil
}

// writeNodeSettings copies the users file to a new node's directory, along with an existing node's
// settings and ZooKeeper password.
func writeNodeSettings(dir, id string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("cannot search for the configuration of another node: %w", err)
	}
	nodeDir := filepath.Join(dir, id)
	for _, e := range entries {
		if other := filepath.Join(dir, e.Name()); cli.IsNodeDir(other) {
			return errors.Join(
				copyNodeFile(other, nodeDir, id),
				restoreZKPassword(dir, id),
				copyFiles(dir, nodeDir, usersName),
				copyAddressBook(dir, id),
			)
		}
	}
	return fmt.Errorf("the certificate is in %s, but %s contains no other node configuration: copy %s, %s and %s from a running node",
		nodeDir, dir, cli.SettingsName, zkSecretName, usersName)
}

// copyNodeFile copies a node's configuration file and its token files to the directory of the node id.
// It sets the key id. If data-dir ends in the old ID, it replaces that ID too.
func copyNodeFile(from, to, id string) error {
	config, settings, err := readNodeFile(from)
	if err != nil {
		return err
	}
	for key, name := range secretFiles {
		isTokenFile := name != zkSecretName
		if isTokenFile && settings[key] == name {
			err = errors.Join(err, copyFiles(from, to, name))
		}
	}
	config.set("id", id)
	if dataDir := settings["data-dir"]; filepath.Base(dataDir) == settings["id"] { // the nodes may share a machine
		config.set("data-dir", filepath.Join(filepath.Dir(dataDir), id))
	}
	return errors.Join(err, config.write(to))
}

// copyAddressBook copies the operator's address book to the directory of a node or user.
func copyAddressBook(dir, name string) error {
	return copyFiles(filepath.Join(dir, operatorName), filepath.Join(dir, name), cli.AddressBookName)
}

// copyFiles copies the named files from one directory to another. Only the owner can read the copies.
func copyFiles(from, to string, names ...string) error {
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return fmt.Errorf("cannot copy a file to %s: %w", to, err)
		}
		if err := writePrivateFile(to, name, text); err != nil {
			return err
		}
	}
	return nil
}

// setNodeAddress replaces the host of the listen and advertise addresses in a node's configuration
// file. It keeps the listen ports.
func setNodeAddress(dir, address string) error {
	f, settings, err := readNodeFile(dir)
	if err != nil {
		return err
	}
	f.setAddresses(address, readPorts(settings))
	return f.write(dir)
}

// readCertificateIdentity returns the identity and the hosts of the certificate in dir. The name is
// zero if there is no certificate.
func readCertificateIdentity(dir string) (name certs.Name, hosts []string, err error) {
	path := certs.FilesIn(dir).Cert
	chain, err := certs.ReadCertificates(path)
	if errors.Is(err, fs.ErrNotExist) {
		return name, nil, nil
	}
	if err != nil {
		return name, nil, fmt.Errorf("cannot read the old certificate; repair or remove it, and run the command again: %w", err)
	}
	for _, c := range chain {
		if name, ok := certs.NameOf(c); ok {
			return name, certs.HostsOf(c), nil
		}
	}
	return name, nil, fmt.Errorf("%s is not the certificate of a Baton node or user: remove the file and run the command again", path)
}

// openAuthority loads the CA of a cluster directory. The existing certificates supply the cluster
// name, because a company CA does not contain it.
func openAuthority(dir string) (*certs.Authority, error) {
	// Prefer the operator's certificate. Otherwise use the first readable one that names a cluster.
	identity, _, _ := readCertificateIdentity(filepath.Join(dir, operatorName))
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if identity.Cluster != "" {
			break
		}
		identity, _, _ = readCertificateIdentity(filepath.Join(dir, e.Name()))
	}

	keyFile := filepath.Join(dir, authorityKey)
	authority, err := certs.OpenAuthority(identity.Cluster, certs.FilesIn(dir).CA, keyFile, time.Now())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cli.UsageError("%s was not created by baton cluster init, or lacks its %s: %w", dir, authorityKey, err)
	}
	return authority, err
}

// missingRootNote returns a warning line if the CA file in dir lacks the root certificate, or "".
func missingRootNote(authority *certs.Authority, dir string) string {
	if authority.HasRoot() {
		return ""
	}
	return fmt.Sprintf("Warning: %s lacks the root CA certificate. HAProxy and other OpenSSL clients need "+
		"it, so append it to their copies of the file.\n", certs.FilesIn(dir).CA)
}
