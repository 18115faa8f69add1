package setupcmd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/client"
	"baton/node/listener"
	"baton/node/pkg/atomicfile"
	"baton/node/znode"
	"baton/zkclient"
)

const (
	zkSecretName = cli.ZKSecretName
	usersName    = "users.yaml"
	authorityKey = "ca.key"
	operatorName = "operator" // user with a client certificate and the admin role
	firstUser    = "app"

	defaultDataDir = "/var/lib/baton"
)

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
	from          string  // directory of an imported configuration; may be empty
	portOffset    int

	members  []member
	base     baseConfig
	ports    ports
	operator string   // user name in the operator's certificate
	passcode string   // generated password of firstUser; empty if that user was imported
	notes    []string // imported settings that the cluster overrides
}

// InitCommand returns the command "cluster init".
func InitCommand() *cobra.Command {
	var p clusterPlan
	var update bool
	c := &cobra.Command{
		Use:   "init NAME",
		Short: "Create the certificates and configuration of a new cluster",
		Long: `Create the directory NAME with everything that a secure cluster needs: a
subdirectory for each node, with its certificate and configuration, one for
operators, and one for the ZooKeeper servers. The command also creates the context
NAME, and prints the steps to start the nodes.

NAME/ca.key can issue certificates for any node or user. Only baton cert issue
needs it, so keep it off the cluster's machines. The command creates a new CA,
unless --ca-cert and --ca-key name an existing one, such as an intermediate CA.

With --from, every node gets the settings and users that baton config import
wrote. Flags override imported settings, and the command lists each override.
Imported users keep their passwords and permissions, and gain no role. Imported
plaintext ports accept both plaintext and TLS.

To try a cluster on one machine, give the nodes the addresses 127.0.0.1, 127.0.0.2
and 127.0.0.3. Each node then gets its own subdirectory of --data-dir. If another
broker uses the ports, add --port-offset.

An address of the form NAME.NAMESPACE.svc is a Kubernetes Service. The certificate is
then also valid for NAME, NAME.NAMESPACE and NAME.NAMESPACE.svc.cluster.local.

With --update, the command writes --zk and --zk-path to every configuration file in
the existing directory NAME, and to the saved contexts of that cluster. A server
without a port gets the port of the current servers. Running nodes are not changed.
In the last example, zk4 replaces zk3.`,
		Example: "  baton cluster init prod --nodes n1=mq1,n2=mq2,n3=mq3 --zk zk1,zk2,zk3\n" +
			"  baton cluster init prod --nodes n1=mq1 --zk zk1 --san mq.example.com\n" +
			"  baton cluster init prod --from imported --nodes n1=mq1,n2=mq2,n3=mq3\n" +
			"  baton cluster init prod --update --zk zk1,zk2,zk4",
		RunE: func(cmd *cobra.Command, args []string) error {
			p.name = args[0]
			if p.name == cli.NoContext {
				return cli.UsageError("a cluster cannot be named %s, because --cluster %[1]s disables contexts: use another name", p.name)
			}
			if update {
				return p.update(cmd)
			}
			return p.run(cmd)
		},
	}
	c.Flags().Var(&p.nodes, "nodes",
		"`nodes` as id=host,..., where host is the name or IP address that clients and other nodes use (required)")
	c.Flags().Var((*cli.ListText)(&p.zk), "zk", "ZooKeeper `servers` as host:port,... (required, unless --from supplies them)")
	c.Flags().StringVar(&p.from, "from", "",
		"`directory` from baton config import, with the settings and users for every node")
	c.Flags().IntVar(&p.portOffset, "port-offset", 0,
		"`number` to add to every port of the nodes, so that they can share a host with another broker; "+
			"0 means the usual ports, and a negative value means lower ports")
	c.Flags().StringVar(&p.zkPath, "zk-path", "/baton", "ZooKeeper `path` of the cluster")
	c.Flags().BoolVar(&p.zkTLS, "zk-tls", false,
		"connect to ZooKeeper with TLS, and create its server certificates; --zk must list the secureClientPort")
	c.Flags().StringVar(&p.dataDir, "data-dir", defaultDataDir, "data `directory` on each node")
	c.Flags().Var(&p.sans, "san",
		"extra host `name`, wildcard name or IP address for every node certificate, such as that of a load balancer; repeatable")
	c.Flags().StringVar(&p.caCert, "ca-cert", "",
		"PEM `file` with the certificates of an existing CA and its issuers, up to the root")
	c.Flags().StringVar(&p.caKey, "ca-key", "",
		"PEM `file` with the private key of the CA in --ca-cert; it is copied to NAME/ca.key")
	c.Flags().BoolVar(&update, "update", false, "change --zk or --zk-path of the existing cluster directory NAME")
	return cli.AddOutputFlag(c)
}

type member struct{ id, address string }

// parseMembers parses the entries of --nodes. It returns a usage error if there is none, or if an entry is
// malformed, has a repeated or reserved ID, or shares the address of another node.
func (p *clusterPlan) parseMembers() (list []member, err error) {
	for _, entry := range p.nodes {
		id, address, ok := strings.Cut(entry, "=")
		host := strings.Trim(address, "[]")
		if !ok || id == "" || !isHost(host) {
			return nil, cli.UsageError(
				"--nodes: %q is not id=address: specify a host without a port, as in n1=10.0.0.1; ports are set in the node's baton.yaml",
				entry)
		}
		if err := znode.CheckID(id); err != nil {
			return nil, cli.UsageError("--nodes: %w", err)
		}
		repeated := slices.ContainsFunc(list, func(m member) bool { return m.id == id })
		reserved := id == operatorName || id == zooKeeperName
		if repeated || reserved {
			return nil, cli.UsageError("--nodes: the node ID %s is repeated or reserved: choose another ID", id)
		}
		other := slices.IndexFunc(list, func(m member) bool { return sharesAddress(m.address, host) })
		if other >= 0 {
			return nil, cli.UsageError("--nodes: %s and %s would use the same ports on %s: give each node its own address; "+
				"on one machine, use --nodes n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3", list[other].id, id, host)
		}
		list = append(list, member{id: id, address: host})
	}
	if len(list) == 0 {
		return nil, cli.UsageError("--nodes is missing: list the node IDs and addresses, as in --nodes n1=10.0.0.1,n2=10.0.0.2,n3=10.0.0.3")
	}
	return list, nil
}

// sharesAddress reports whether nodes at two hosts would listen on the same address. It resolves no names.
// A node at localhost listens on all interfaces, which include every loopback address.
func sharesAddress(a, b string) bool {
	a = canonicalHost(a)
	b = canonicalHost(b)
	return a == b || (a == "localhost" && isLoopback(b)) || (b == "localhost" && isLoopback(a))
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

// resolveSettings validates the flags and combines them with the configuration of --from.
func (p *clusterPlan) resolveSettings(flags *pflag.FlagSet) (err error) {
	p.members, err = p.parseMembers()
	if err != nil {
		return err
	}
	if flags.Changed("from") {
		if err := p.applyBase(flags); err != nil {
			return err
		}
	}
	p.ports = readPorts(p.base.settings)
	if err := p.ports.addOffset(p.portOffset); err != nil {
		return cli.UsageError("%w", err)
	}
	servers, _, err := zkclient.ParseServers(p.zk)
	if err != nil {
		return cli.UsageError("--zk: %w", err)
	}
	if len(servers) == 0 {
		return cli.UsageError("--zk is missing: list the ZooKeeper servers, as in --zk 10.0.0.1,10.0.0.2,10.0.0.3")
	}
	return nil
}

// run creates the cluster directory atomically, saves the context and prints the next steps.
func (p *clusterPlan) run(cmd *cobra.Command) error {
	if _, err := os.Lstat(p.name); err == nil {
		return cli.UsageError("%s already exists, and nothing was changed: choose another name, "+
			"renew certificates with baton cert issue, or change --zk or --zk-path with --update", p.name)
	}
	if err := p.resolveSettings(cmd.Flags()); err != nil {
		return err
	}
	authority, err := p.loadAuthority()
	if err != nil {
		return cli.UsageError("%w", err)
	}
	if err := p.createDirectory(authority); err != nil {
		return err
	}

	fmt.Fprint(cmd.ErrOrStderr(), missingRootNote(authority, p.name))
	if p.caKey != "" {
		fmt.Fprint(cmd.ErrOrStderr(), RetiredCAWarning(filepath.Dir(p.caKey)))
	}
	contextDir, contextErr := saveContext(p.name, filepath.Join(p.name, operatorName))
	result := p.jsonResult(contextDir, contextErr)
	err = cli.Print(cmd, result, func(w io.Writer) error { return p.printSteps(w, contextDir, contextErr) })
	// The warnings are last, because the steps fill more than one screen.
	for _, text := range p.listWarnings() {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", text)
	}
	return err
}

// jsonResult returns the JSON output of "cluster init". The arguments are the results of saveContext.
func (p *clusterPlan) jsonResult(contextDir string, contextErr error) map[string]any {
	dirs := map[string]string{}
	for _, m := range p.members {
		dirs[m.id] = filepath.Join(p.name, m.id)
	}
	result := map[string]any{"directory": p.name, "nodes": dirs, "user": firstUser, "password": p.passcode}
	userWasImported := p.passcode == ""
	if userWasImported {
		result["user"] = nil
		result["password"] = nil
	}
	if p.from != "" {
		result["notes"] = append([]string{}, p.notes...)
	}
	result["context"] = contextDir
	if contextErr != nil {
		result["context"] = nil
		result["context_error"] = contextErr.Error()
	}
	return result
}

// createDirectory writes the cluster directory under a temporary name, and then renames it. With --from,
// it first validates the configuration of the first node.
func (p *clusterPlan) createDirectory(authority *certs.Authority) error {
	staging, err := os.MkdirTemp(".", "."+p.name+"-") // created with mode 0700
	if err != nil {
		return fmt.Errorf("cannot create the cluster directory: %w", err)
	}
	defer os.RemoveAll(staging) // does nothing after a successful rename
	if err := p.writeFiles(staging, authority); err != nil {
		return err
	}
	if p.from != "" {
		if err := p.checkNodeConfig(filepath.Join(staging, p.members[0].id)); err != nil {
			return err
		}
	}
	if err := atomicfile.Rename(staging, p.name); err != nil {
		return fmt.Errorf("cannot create the cluster directory: %w", err)
	}
	return nil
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
func (p *clusterPlan) writeFiles(dir string, authority *certs.Authority) error {
	cert, key, err := authority.PEM()
	if err != nil {
		return err
	}
	secrets := map[string][]byte{"zk-password-file": []byte("baton:" + rand.Text() + "\n")}
	maps.Copy(secrets, p.base.secrets)
	users, err := p.initialUsers()
	err = errors.Join(
		err,
		writePrivateFile(dir, "ca.crt", cert),
		writePrivateFile(dir, authorityKey, key),
		writePrivateFile(dir, usersName, users),
	)
	book := cli.AddressBook{Admin: map[string]string{}}
	for _, m := range p.members {
		book.Admin[m.id] = net.JoinHostPort(m.address, p.ports[listener.Admin])
	}

	// Write the directory of each node. The first iteration also returns any error from above.
	for _, m := range p.members {
		holderDir := filepath.Join(dir, m.id)
		for key, secret := range secrets {
			err = errors.Join(err, writePrivateFile(holderDir, secretFiles[key], secret))
		}
		hosts := mergeNames([]string{m.address}, impliedNames(m.address), p.sans)
		request := certRequest{kind: certs.Node, id: m.id, hosts: hosts, life: certs.Lifetime}
		err = errors.Join(
			err,
			issueCertificate(holderDir, authority, request),
			writePrivateFile(holderDir, usersName, users),
			p.writeNodeFile(holderDir, m),
			book.Write(filepath.Join(holderDir, cli.AddressBookName)),
		)
		if err != nil {
			return err
		}
	}

	if _, err := issueQuorumCertificate(dir, certs.Lifetime); err != nil {
		return err
	}
	return errors.Join(p.issueZooKeeperCertificate(dir, authority), p.writeOperatorFiles(dir, authority, book))
}

// issueZooKeeperCertificate issues the server certificate of ZooKeeper if --zk-tls is set.
func (p *clusterPlan) issueZooKeeperCertificate(dir string, authority *certs.Authority) error {
	if !p.zkTLS {
		return nil
	}
	request := certRequest{kind: certs.Server, id: zooKeeperName, hosts: mergeNames(p.zkHosts()), life: certs.Lifetime}
	return issueCertificate(filepath.Join(dir, zooKeeperName), authority, request)
}

// writeOperatorFiles writes the operator's certificate, settings and address book to a subdirectory of dir.
func (p *clusterPlan) writeOperatorFiles(dir string, authority *certs.Authority, book cli.AddressBook) error {
	holderDir := filepath.Join(dir, operatorName)
	return errors.Join(
		issueCertificate(holderDir, authority, certRequest{kind: certs.User, id: p.operator, life: certs.Lifetime}),
		writePrivateFile(holderDir, cli.SettingsName, []byte(p.operatorSettings())),
		book.Write(filepath.Join(holderDir, cli.AddressBookName)),
	)
}

// certRequest describes a certificate to issue.
type certRequest struct {
	kind  certs.Kind
	id    string
	hosts []string // the first host of a node is its address
	life  time.Duration
}

// initialUsers returns the imported users file with two more users, who may use all destinations.
// The operator authenticates by certificate. The other user's generated password is stored in
// p.passcode, and the operator's name in p.operator. Imported users are never changed.
func (p *clusterPlan) initialUsers() (text []byte, err error) {
	imported := new(auth.Users)
	if p.base.users != nil {
		imported, err = auth.Parse(p.base.users)
		if err != nil {
			return nil, err
		}
	}
	p.operator = operatorName
	for imported.Find(p.operator) != nil {
		p.operator = "baton-" + p.operator
	}
	if p.operator != operatorName {
		p.notef("The imported user %s is unchanged. The operator's certificate belongs to the new user %s.", operatorName, p.operator)
	}
	allDestinations := []string{"/queue/>", "/topic/>"}
	text, err = auth.Add(p.base.users, auth.Entry{
		Name:    p.operator,
		Role:    auth.Admin.String(),
		Send:    allDestinations,
		Receive: allDestinations,
		Bypass:  allDestinations,
	})
	if err != nil {
		return text, err
	}
	if imported.Find(firstUser) != nil {
		return text, nil
	}
	var hash string
	p.passcode, hash = auth.NewPasscode()
	return auth.Add(text, auth.Entry{Name: firstUser, Passcode: hash, Send: allDestinations, Receive: allDestinations})
}

// writeNodeFile writes a node's baton.yaml to dir. Relative paths in the file refer to dir.
func (p *clusterPlan) writeNodeFile(dir string, m member) error {
	config, err := parseNodeFile(p.base.text)
	if err != nil {
		return err
	}
	dataDir := p.dataDir
	if p.sharesMachine() {
		dataDir = filepath.Join(dataDir, m.id)
	}
	settings := []struct{ key, value string }{
		{"id", m.id},
		{"replicas", strconv.Itoa(len(p.members))},
		{"data-dir", dataDir},
		{"zk", p.zk},
		{"zk-path", p.zkPath},
		{"zk-password-file", zkSecretName},
		{"tls", "."},
		{"users", usersName},
	}
	for _, setting := range settings {
		config.set(setting.key, setting.value)
	}
	for key := range p.base.secrets {
		config.set(key, secretFiles[key])
	}
	if p.zkTLS {
		config.set("zk-tls", ".")
	}
	config.setAddresses(m.address, p.ports)
	return config.write(dir)
}

// sharesMachine reports whether the cluster has several nodes, all with loopback addresses.
func (p *clusterPlan) sharesMachine() bool {
	isRemote := func(m member) bool { return !isLoopback(m.address) }
	return len(p.members) > 1 && !slices.ContainsFunc(p.members, isRemote)
}

// operatorSettings returns the content of an operator's baton.yaml. It has no ZooKeeper password,
// because that password bypasses roles and the audit log.
func (p *clusterPlan) operatorSettings() string {
	return fmt.Sprintf("zk: %q\nzk-path: %s\nca: ca.crt\ncert: tls.crt\n%s", p.zk, p.zkPath, p.zkSettings())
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
func (p *clusterPlan) printSteps(out io.Writer, contextDir string, contextErr error) error {
	fmt.Fprintf(out, "Created the cluster directory %s. Keep %s secret: it signs the certificates of nodes and users.\n",
		p.name, filepath.Join(p.name, authorityKey))
	if p.from != "" {
		fmt.Fprintf(out, "\nEvery node has the settings and users of %s.\n", p.from)
		for _, note := range p.notes {
			fmt.Fprintln(out, " ", note)
		}
	}
	p.printStartCommands(out)
	p.printClientSettings(out)
	if contextErr != nil {
		fmt.Fprintf(out, "\nThe context could not be saved: %v\nTo create it manually, copy %s to %s\n",
			contextErr, filepath.Join(p.name, operatorName), contextDir)
		return nil
	}
	status := "baton status --cluster " + p.name
	if _, namespace, ok := splitServiceHost(p.members[0].address); ok {
		status = "kubectl -n " + namespace + " exec baton-0 -- baton status"
	}
	_, err := fmt.Fprintf(out, "\nThe context is saved in %s. To use it on another machine, copy %s to the same place there.\n"+
		"Check the cluster:\n\n  %s\n", contextDir, filepath.Join(p.name, operatorName), status)
	return err
}

// printZooKeeperSteps prints what a new ensemble and an existing ensemble need.
func (p *clusterPlan) printZooKeeperSteps(out io.Writer) {
	fmt.Fprintf(out, "\nFor a new ZooKeeper ensemble, generate zoo.cfg and follow its first lines:\n\n"+
		"  baton deploy zookeeper --cluster %s >zoo.cfg\n\n"+
		"Do not replace the configuration or the certificates of an ensemble that is in use.\n", p.name)
	hasNewCA := p.caCert == ""
	if p.zkTLS && hasNewCA {
		fmt.Fprint(out, "An ensemble that serves another cluster with TLS trusts only that cluster's CA. To share it,\n"+
			"create this cluster with --ca-cert OTHER/ca.crt --ca-key OTHER/ca.key instead.\n")
	}
}

// printStartCommands prints how to start the nodes: on this machine, in Kubernetes, or on separate hosts.
func (p *clusterPlan) printStartCommands(out io.Writer) {
	if p.sharesMachine() {
		fmt.Fprint(out, "\nStart each node on this machine:\n\n")
		for _, m := range p.members {
			fmt.Fprintf(out, "  baton node run --config %s\n", filepath.Join(p.name, m.id, cli.SettingsName))
		}
		return
	}
	if _, _, ok := splitServiceHost(p.members[0].address); ok {
		fmt.Fprintf(out, "\nGenerate the Kubernetes manifests, and run the commands in their first lines:\n\n"+
			"  baton deploy k8s --cluster %s >baton.k8s.yaml\n", p.name)
		return
	}
	p.printZooKeeperSteps(out)
	fmt.Fprint(out, "\nCopy each node's directory to its host:\n\n")
	for _, m := range p.members {
		host := m.address
		if strings.Contains(host, ":") {
			host = "[" + host + "]"
		}
		fmt.Fprintf(out, "  scp -r %s %s:/etc/baton\n", filepath.Join(p.name, m.id), host)
	}
	fmt.Fprintf(out, "\nOn each host, flush the files and start the node:\n\n"+
		"  sync && baton node run --config /etc/baton/%s\n", cli.SettingsName)
}

// printClientSettings prints the addresses and the credentials for applications.
func (p *clusterPlan) printClientSettings(out io.Writer) {
	ca := filepath.Join(p.name, "ca.crt")
	stomp := net.JoinHostPort(p.members[0].address, p.ports[listener.STOMP])
	if p.base.allowsPlaintext(listener.STOMP) {
		fmt.Fprintf(out, "\nSTOMP clients connect to stomp://%s and the other nodes.\n", stomp)
	} else {
		fmt.Fprintf(out, "\nSTOMP clients connect to stomp+ssl://%s and the other nodes, and must trust %s.\n", stomp, ca)
	}
	if p.passcode != "" {
		lead := "They log in"
		if p.base.users != nil {
			lead = "Existing clients keep their logins. New clients can log in"
		}
		fmt.Fprintf(out, "%s as the user %s with this password, which is shown only once:\n\n  %s\n\n", lead, firstUser, p.passcode)
	}
	fmt.Fprintf(out, "To add a user, run baton user add NAME --users %s, and copy that file to all nodes.\n",
		filepath.Join(p.name, usersName))

	p.printJMSSettings(out, ca)
}

// printJMSSettings prints the URI for JMS clients, and how to make Java trust the CA file ca.
func (p *clusterPlan) printJMSSettings(out io.Writer, ca string) {
	if p.ports[listener.OpenWire] == "" {
		fmt.Fprint(out, "\nOpenWire is disabled. JMS clients and baton queue migrate need the key listen-openwire on every node.\n")
		return
	}
	var addresses []string
	for _, m := range p.members {
		addresses = append(addresses, net.JoinHostPort(m.address, p.ports[listener.OpenWire]))
	}
	useTLS := !p.base.allowsPlaintext(listener.OpenWire)
	fmt.Fprintf(out, "\nJMS clients connect to this URI, which baton help clients explains:\n\n  %s\n", client.JMSURI(addresses, useTLS))
	if useTLS {
		fmt.Fprintf(out, "\nCreate a Java trust store:\n\n"+
			"  keytool -importcert -noprompt -file %s -keystore trust.p12 -storepass changeit\n\n"+
			"Then start Java with -Djavax.net.ssl.trustStore=trust.p12 -Djavax.net.ssl.trustStorePassword=changeit.\n", ca)
	}
}

// issueCertificate writes a new certificate, its key and the CA certificate to dir. It creates dir
// if necessary.
func issueCertificate(dir string, authority *certs.Authority, r certRequest) error {
	if err := issueKeyPair(dir, authority, r); err != nil {
		return err
	}
	ca, _, err := authority.PEM()
	if err != nil {
		return err
	}
	return writePrivateFile(dir, "ca.crt", ca)
}

// issueKeyPair writes a new key, and then its certificate, to dir.
func issueKeyPair(dir string, authority *certs.Authority, r certRequest) error {
	cert, key, err := signKeyPair(authority, r)
	if err != nil {
		return err
	}
	if r.kind == certs.Server { // Java expects the key and the certificate in one file
		if err := writePrivateFile(dir, "server.pem", slices.Concat(key, cert)); err != nil {
			return err
		}
	}
	if err := writePrivateFile(dir, "tls.key", key); err != nil {
		return err
	}
	return writePrivateFile(dir, "tls.crt", cert)
}

// signKeyPair returns a new certificate and its key in PEM format.
// If the CA rejects a node's certificate, it tries again without the implied names.
func signKeyPair(authority *certs.Authority, r certRequest) (cert, key []byte, err error) {
	cert, key, err = authority.Issue(r.kind, r.id, r.hosts, time.Now(), r.life)
	if err != nil && r.kind == certs.Node {
		// The name constraints of a company CA may exclude the implied names.
		address := r.hosts[0]
		explicit := mergeNames([]string{address}, withoutNames(r.hosts, impliedNames(address)))
		cert, key, err = authority.Issue(r.kind, r.id, explicit, time.Now(), r.life)
	}
	if err != nil {
		return nil, nil, cli.UsageError("%w", err)
	}
	return cert, key, nil
}

// writePrivateFile atomically writes a file that only its owner can read.
func writePrivateFile(dir, name string, text []byte) error {
	if err := atomicfile.WriteFile(filepath.Join(dir, name), text); err != nil {
		return fmt.Errorf("cannot write %s: %w", name, err)
	}
	return nil
}

// saveContext copies an operator's directory into [cli.ClustersDir] and returns the new path. It records
// the cluster directory there, and does not overwrite an existing context. It returns the intended path even after an error.
func saveContext(name, from string) (to string, err error) {
	dir, err := cli.ClustersDir()
	if err != nil {
		return "~/.config/baton/" + name, err
	}
	to = filepath.Join(dir, name)
	if _, err := os.Lstat(to); err == nil {
		return to, fmt.Errorf("%s already exists and belongs to another cluster: choose another name, or move that directory aside", to)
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
	clusterDir, err := filepath.Abs(filepath.Dir(from))
	if err != nil {
		return to, err
	}
	return to, writePrivateFile(to, cli.ClusterDirName, []byte(clusterDir+"\n"))
}
