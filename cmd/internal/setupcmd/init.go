package setupcmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/store/durable"
	"baton/zkclient"
)

const (
	zkSecretName = cli.ZKSecretName
	usersName    = "users.yaml"
	authorityKey = "ca.key"
	operatorName = "operator" // user with a client certificate and the admin role
	firstUser    = "app"

	zooKeeperName = "zookeeper" // directory of TLS files shared by all ZooKeeper servers
)

// zooKeeperSettings holds the zoo.cfg lines that enable TLS.
const zooKeeperSettings = `secureClientPort=2281
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location=/etc/zookeeper/tls/server.pem
ssl.keyStore.type=PEM
ssl.trustStore.location=/etc/zookeeper/tls/ca.crt
ssl.trustStore.type=PEM
`

// clusterPlan describes the cluster that baton cluster init creates.
type clusterPlan struct {
	name          string
	nodes         cli.CommaList // entries of the form id=address
	zk            string
	zkPath        string
	dataDir       string
	zkTLS         bool
	caCert, caKey string  // files of an existing CA; empty to create a CA
	sans          sanList // extra names in every node certificate

	passcode string // generated password of firstUser
}

// InitCommand returns the command "cluster init".
func InitCommand() *cobra.Command {
	var p clusterPlan
	c := &cobra.Command{
		Use:   "init NAME",
		Short: "Create the certificates and configuration of a new cluster",
		Long: `Create the directory NAME with everything that a secure cluster needs: a
subdirectory for each node, with its certificate and configuration, and one for
operators. The command also creates the context NAME, and prints the steps to
start the nodes.

NAME/ca.key can issue certificates for any node or user. Only baton cert issue
needs it, so keep it off the cluster's machines. The command creates a new CA,
unless --ca-cert and --ca-key name an existing one, such as an intermediate CA.`,
		Example: "  baton cluster init prod --nodes n1=mq1,n2=mq2,n3=mq3 --zk zk1,zk2,zk3\n" +
			"  baton cluster init prod --nodes n1=mq1 --zk zk1 --san mq.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			p.name = args[0]
			return p.run(cmd)
		},
	}
	c.Flags().Var(&p.nodes, "nodes", "`nodes` as id=host,..., where host is the name or IP address that clients and other nodes use (required)")
	c.Flags().StringVar(&p.zk, "zk", "", "ZooKeeper `servers` as host:port,... (required)")
	c.Flags().StringVar(&p.zkPath, "zk-path", "/baton", "ZooKeeper `path` of the cluster")
	c.Flags().BoolVar(&p.zkTLS, "zk-tls", false, "connect to ZooKeeper with TLS, and create its server certificates; --zk must list the secureClientPort")
	c.Flags().StringVar(&p.dataDir, "data-dir", "/var/lib/baton", "data `directory` on each node")
	c.Flags().Var(&p.sans, "san", "extra host `name`, wildcard name or IP address for every node certificate, such as that of a load balancer; repeatable")
	c.Flags().StringVar(&p.caCert, "ca-cert", "", "PEM `file` with the certificates of an existing CA and its issuers, up to the root")
	c.Flags().StringVar(&p.caKey, "ca-key", "", "PEM `file` with the private key of the CA in --ca-cert; it is copied to NAME/ca.key")
	for _, name := range []string{"ca-cert", "ca-key", "san", "nodes", "zk", "zk-path", "zk-tls", "data-dir"} {
		_ = c.Flags().SetAnnotation(name, cli.CommandLineOnly, nil) // ignore the environment, which describes an existing cluster
	}
	return cli.AddOutputFlag(c)
}

type member struct{ id, address string }

func (p *clusterPlan) parseMembers() (list []member, err error) {
	for _, x := range p.nodes {
		id, address, ok := strings.Cut(x, "=")
		bare := strings.Trim(address, "[]")
		if !ok || id == "" || !isHost(bare) {
			return nil, cli.UsageError("--nodes: %q is not id=address: specify a host without a port, as in n1=10.0.0.1; ports are set in the node's baton.yaml", x)
		}
		if err := node.CheckID(id); err != nil {
			return nil, cli.UsageError("--nodes: %w", err)
		}
		if slices.ContainsFunc(list, func(m member) bool { return m.id == id }) || id == operatorName || id == zooKeeperName {
			return nil, cli.UsageError("--nodes: the node ID %s is repeated or reserved: choose another ID", id)
		}
		list = append(list, member{id, bare})
	}
	if len(list) == 0 {
		return nil, cli.UsageError("--nodes is missing: list the node IDs and addresses, as in --nodes n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3")
	}
	return list, nil
}

// hostPattern matches a host name. The last label must contain a letter, so that a mistyped IP
// address does not match.
var hostPattern = regexp.MustCompile(`^(\w[\w-]*\.)*(\w[\w-]*)?[A-Za-z][\w-]*\.?$`)

// isHost reports whether address is a host name or a unicast IP address, without a port.
func isHost(address string) bool {
	if ip := net.ParseIP(address); ip != nil {
		return !ip.IsUnspecified() && !ip.IsMulticast()
	}
	return hostPattern.MatchString(address)
}

// run creates the cluster directory atomically, saves the context and prints the next steps.
func (p *clusterPlan) run(cmd *cobra.Command) (err error) {
	members, err := p.parseMembers()
	if err != nil {
		return err
	}
	servers, _, err := zkclient.ParseServers(p.zk)
	if err != nil {
		return cli.UsageError("--zk: %w", err)
	}
	if len(servers) == 0 {
		return cli.UsageError("--zk is missing: list the ZooKeeper servers, as in --zk 10.0.0.1,10.0.0.2,10.0.0.3")
	}
	if _, err := os.Lstat(p.name); err == nil {
		return cli.UsageError("%s already exists, and nothing was changed: choose another name, or renew certificates with baton cert issue", p.name)
	}
	a, err := p.loadAuthority()
	if err != nil {
		return cli.UsageError("%w", err)
	}
	staging, err := os.MkdirTemp(".", "."+p.name+"-") // created with mode 0700
	if err != nil {
		return fmt.Errorf("cannot create the cluster directory: %w", err)
	}
	defer os.RemoveAll(staging) // does nothing after a successful rename
	if err := p.writeFiles(staging, a, members); err != nil {
		return err
	}
	if err := durable.Rename(staging, p.name); err != nil {
		return fmt.Errorf("cannot create the cluster directory: %w", err)
	}
	fmt.Fprint(cmd.ErrOrStderr(), missingRootNote(a, p.name))
	contextDir, contextErr := saveContext(p.name, filepath.Join(p.name, operatorName))
	dirs := map[string]string{}
	for _, m := range members {
		dirs[m.id] = filepath.Join(p.name, m.id)
	}
	result := map[string]any{"directory": p.name, "nodes": dirs, "user": firstUser, "password": p.passcode}
	if result["context"] = contextDir; contextErr != nil {
		result["context"], result["context_error"] = nil, contextErr.Error()
	}
	return cli.Print(cmd, result, func(w io.Writer) error { return p.printSteps(w, members, contextDir, contextErr) })
}

// loadAuthority returns the CA that the flags name, or a new CA.
func (p *clusterPlan) loadAuthority() (*certs.Authority, error) {
	switch {
	case p.caCert == "" && p.caKey == "":
		return certs.NewAuthority(p.name, time.Now())
	case p.caCert == "" || p.caKey == "":
		return nil, errors.New("--ca-cert and --ca-key must be used together: name the CA's certificate chain and its private key")
	}
	return certs.OpenAuthority(p.name, p.caCert, p.caKey, time.Now())
}

// writeFiles writes the certificates, secrets and configuration of all nodes and the operator to
// dir.
func (p *clusterPlan) writeFiles(dir string, a *certs.Authority, members []member) error {
	cert, key, err := a.PEM()
	if err != nil {
		return err
	}
	secret := []byte("baton:" + rand.Text() + "\n")
	users, err := p.initialUsers()
	err = errors.Join(err, writePrivateFile(dir, "ca.crt", cert), writePrivateFile(dir, authorityKey, key), writePrivateFile(dir, usersName, users))
	book := cli.AddressBook{Admin: map[string]string{}}
	for _, m := range members {
		book.Admin[m.id] = net.JoinHostPort(m.address, cli.DefaultAdminPort)
	}
	for _, m := range members {
		own := filepath.Join(dir, m.id)
		if err = errors.Join(err, issueCertificate(own, a, certs.Node, m.id, mergeNames([]string{m.address}, loopbackNames, p.sans), certs.Lifetime),
			writePrivateFile(own, zkSecretName, secret), writePrivateFile(own, usersName, users), writePrivateFile(own, cli.SettingsName, []byte(p.nodeSettings(m, len(members)))),
			book.Write(filepath.Join(own, cli.AddressBookName))); err != nil {
			return err
		}
	}
	if p.zkTLS {
		own := filepath.Join(dir, zooKeeperName)
		err = errors.Join(err, issueCertificate(own, a, certs.Server, zooKeeperName, mergeNames(p.zkHosts()), certs.Lifetime), writePrivateFile(own, "tls.cfg", []byte(zooKeeperSettings)))
	}
	own := filepath.Join(dir, operatorName)
	return errors.Join(err, issueCertificate(own, a, certs.User, operatorName, nil, certs.Lifetime),
		writePrivateFile(own, cli.SettingsName, []byte(p.operatorSettings())), book.Write(filepath.Join(own, cli.AddressBookName)))
}

// initialUsers returns a users file with two users who may use all destinations. The operator
// authenticates by certificate. The other user's generated password is stored in p.passcode.
func (p *clusterPlan) initialUsers() (text []byte, err error) {
	all := []string{"/queue/>", "/topic/>"}
	text, err = auth.Add(nil, auth.Entry{Name: operatorName, Role: auth.Admin.String(), Send: all, Receive: all})
	if err == nil {
		var hash string
		p.passcode, hash = auth.NewPasscode()
		text, err = auth.Add(text, auth.Entry{Name: firstUser, Passcode: hash, Send: all, Receive: all})
	}
	return text, err
}

// nodeSettings returns the content of a node's baton.yaml. Relative paths in it refer to the file's
// directory.
func (p *clusterPlan) nodeSettings(m member, replicas int) string {
	return fmt.Sprintf("id: %s\nreplicas: %d\ndata-dir: %s\nzk: %s\nzk-path: %s\nzk-password-file: %s\ntls: .\nusers: %s\n%s",
		m.id, replicas, p.dataDir, p.zk, p.zkPath, zkSecretName, usersName, p.zkSettings()) + portSettings(m.address)
}

// portSettings returns the listen and advertise settings for a node at address. A host name may
// resolve to loopback on its own machine, so the node advertises the name and listens on all
// interfaces.
func portSettings(address string) (text string) {
	listen := address
	if net.ParseIP(address) == nil {
		listen = "0.0.0.0"
	}
	for _, port := range []struct{ name, number string }{{"stomp", "61613"}, {"repl", "61619"}, {"admin", cli.DefaultAdminPort}} {
		text += fmt.Sprintf("listen-%s: %q\n", port.name, net.JoinHostPort(listen, port.number))
		if listen != address {
			text += fmt.Sprintf("advertise-%s: %q\n", port.name, net.JoinHostPort(address, port.number))
		}
	}
	return text
}

// operatorSettings returns the content of an operator's baton.yaml. It has no ZooKeeper password,
// because that password bypasses roles and the audit log.
func (p *clusterPlan) operatorSettings() string {
	return fmt.Sprintf("zk: %s\nzk-path: %s\nca: ca.crt\ncert: tls.crt\n%s", p.zk, p.zkPath, p.zkSettings())
}

func (p *clusterPlan) zkSettings() string {
	if p.zkTLS {
		return "zk-tls: .\n"
	}
	return ""
}

// zkHosts returns the hosts of the ZooKeeper servers. p.zk must already be validated.
func (p *clusterPlan) zkHosts() (hosts []string) {
	servers, _, _ := zkclient.ParseServers(p.zk)
	for _, s := range servers {
		hosts = append(hosts, hostOf(s))
	}
	return hosts
}

// printSteps prints how to start the cluster, and whether its context was saved.
func (p *clusterPlan) printSteps(out io.Writer, members []member, contextDir string, err error) error {
	fmt.Fprintf(out, "Created the cluster directory %s. Keep %s secret: it signs the certificates of nodes and users.\n\nCopy each node's directory to its host, and start the node:\n\n",
		p.name, filepath.Join(p.name, authorityKey))
	for _, m := range members {
		host := m.address
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		fmt.Fprintf(out, "  scp -r %s %s:/etc/baton        # on that host: baton node run --config /etc/baton/%s\n", filepath.Join(p.name, m.id), host, cli.SettingsName)
	}
	fmt.Fprintf(out, "\nSTOMP clients connect to stomp+ssl://%s and the other nodes, and must trust %s.\n"+
		"They log in as the user %s with this password, which is shown only once:\n\n  %s\n\n"+
		"To add a user, run baton user add NAME --users %s, and copy that file to all nodes.\n",
		net.JoinHostPort(members[0].address, "61613"), filepath.Join(p.name, "ca.crt"), firstUser, p.passcode, filepath.Join(p.name, usersName))
	var uris []string
	for _, m := range members {
		uris = append(uris, "ssl://"+net.JoinHostPort(m.address, "61616"))
	}
	fmt.Fprintf(out, "\nJMS clients connect to failover:(%s).\nCreate a Java trust store:\n\n"+
		"  keytool -importcert -noprompt -file %s -keystore trust.p12 -storepass changeit\n\n"+
		"Then start Java with -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=changeit.\n", strings.Join(uris, ","), filepath.Join(p.name, "ca.crt"))
	if p.zkTLS {
		fmt.Fprintf(out, "\nCopy %s to /etc/zookeeper/tls on each ZooKeeper server, and append its tls.cfg to zoo.cfg.\n", filepath.Join(p.name, zooKeeperName))
	}
	if err != nil {
		fmt.Fprintf(out, "\nThe context could not be saved: %v\nTo create it manually, copy %s to %s\n", err, filepath.Join(p.name, operatorName), contextDir)
		return nil
	}
	_, err = fmt.Fprintf(out, "\nThe context is saved in %s. To use it on another machine, copy %s to the same place there.\n"+
		"Check the cluster:\n\n  baton status --cluster %s\n", contextDir, filepath.Join(p.name, operatorName), p.name)
	return err
}

// issueCertificate writes a new certificate, its key and the CA certificate to dir. It creates dir
// if necessary.
func issueCertificate(dir string, a *certs.Authority, kind certs.Kind, id string, hosts []string, life time.Duration) error {
	cert, key, err := a.Issue(kind, id, hosts, time.Now(), life)
	if err != nil && kind == certs.Node { // the name constraints of a company CA may exclude loopback
		cert, key, err = a.Issue(kind, id, mergeNames(hosts[:1], withoutNames(hosts, loopbackNames)), time.Now(), life)
	}
	if err != nil {
		return cli.UsageError("%w", err)
	}
	ca, _, err := a.PEM()
	if kind == certs.Server { // Java expects the key and the certificate in one file
		err = errors.Join(err, writePrivateFile(dir, "server.pem", slices.Concat(key, cert)))
	}
	return errors.Join(err, writePrivateFile(dir, "ca.crt", ca), writePrivateFile(dir, "tls.key", key), writePrivateFile(dir, "tls.crt", cert))
}

// writePrivateFile atomically writes a file that only its owner can read.
func writePrivateFile(dir, name string, text []byte) error {
	if err := durable.WriteFile(filepath.Join(dir, name), text); err != nil {
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return nil
}

// saveContext copies an operator's directory into [cli.ClustersDir] and returns the new path. It
// does not overwrite an existing context.
func saveContext(name, from string) (to string, err error) {
	dir, err := cli.ClustersDir()
	if err != nil {
		return "~/.config/baton/" + name, err
	}
	to = filepath.Join(dir, name)
	if _, err := os.Lstat(to); err == nil {
		return to, fmt.Errorf("%s already exists and belongs to another cluster: remove it first", to)
	}
	files, err := os.ReadDir(from)
	if err != nil {
		return to, err
	}
	for _, f := range files {
		if err := copyFiles(from, to, f.Name()); err != nil {
			return to, err
		}
	}
	return to, nil
}
