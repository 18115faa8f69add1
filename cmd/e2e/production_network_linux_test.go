package e2e

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/cmd/batontest"
)

// TestProductionNetwork runs a cluster with DNS names and certificates from an intermediate CA behind
// HAProxy. A producer sends during a failover with one name server down, a rolling restart and a
// certificate rotation. Every confirmed message must be delivered exactly once.
func TestProductionNetwork(t *testing.T) {
	batontest.Long(t, "starts ZooKeeper, three nodes, two name servers and HAProxy in network namespaces")
	t.Parallel()
	n := newProductionNetwork(t, true)
	n.measureFailover()

	t.Log("rolling restart")
	for i := 1; i <= 3; i++ {
		n.requireService(func() {
			require.NoError(t, n.nodes[i].cmd.Process.Signal(syscall.SIGTERM))
			require.NoError(t, n.nodes[i].cmd.Wait())
			n.startNode(i)
			n.awaitReady(i)
		})
	}

	t.Log("certificate rotation")
	renewed := newCompanyCA(t, "second intermediate CA", n.root)
	n.requireService(func() {
		for i := 1; i <= 3; i++ {
			n.operate("cert", "issue", "prod", fmt.Sprint("n", i))
			n.installNode(i, renewed)
			require.NoError(t, n.nodes[i].cmd.Process.Signal(syscall.SIGHUP))
			n.awaitIssuer(n.address(i)+":61611", renewed)
		}
	})
	n.awaitIssuer(n.address(0)+":61613", renewed)
	n.awaitIssuer(n.address(0)+":61616", renewed)
	n.measureFailover() // replication and health checks reconnect with the new certificates

	n.requireNoLoss()
	n.await("the cluster is healthy", func() bool { return n.operatorCommand("status").Run() == nil })
}

// TestCompareFailoverWithNames compares the median failover time of two clusters. One uses IP
// addresses. The other uses DNS names, and its first name server is down. The result depends on the
// load of the machine, so the comparison runs only on request.
func TestCompareFailoverWithNames(t *testing.T) {
	if os.Getenv("BATON_COMPARE_FAILOVER") == "" {
		t.Skip("measures time: runs with BATON_COMPARE_FAILOVER=1")
	}
	const rounds = 7
	measure := func(name string, useNames bool) (election, outage time.Duration) {
		require.True(t, t.Run(name, func(t *testing.T) {
			n := newProductionNetwork(t, useNames)
			var elections, outages [rounds]time.Duration
			for i := range rounds {
				elections[i], outages[i] = n.measureFailover()
			}
			n.requireNoLoss()
			election = slices.Sorted(slices.Values(elections[:]))[rounds/2]
			outage = slices.Sorted(slices.Values(outages[:]))[rounds/2]
		}))
		t.Logf("%s: median time to a new leader %v, median client outage %v", name, election, outage)
		return election, outage
	}
	addressElection, addressOutage := measure("addresses", false)
	nameElection, nameOutage := measure("names", true)
	require.LessOrEqual(t, nameElection, 2*addressElection, "time to a new leader")
	require.LessOrEqual(t, nameOutage, 2*addressOutage, "client outage")
}

const (
	loadBalancerName = "mq.baton.test"
	// nameServerTimeout is how long a lookup waits for the first name server. maxOutage is shorter, so
	// a single lookup on the failover path fails the test.
	nameServerTimeout = 30 * time.Second
	maxOutage         = 25 * time.Second
)

// productionNetwork is a running cluster. Host 0 runs the name servers, HAProxy and the producer.
type productionNetwork struct {
	*hosts
	root            *companyCA
	firstNameServer *process
	nodes           map[int]*process
	producer        *producer
}

// newProductionNetwork addresses the nodes and ZooKeeper by DNS names or by IP addresses. It returns
// when the producer receives confirmations through HAProxy.
func newProductionNetwork(t *testing.T, useNames bool) *productionNetwork {
	requireProgram(t, "haproxy")
	n := &productionNetwork{hosts: newHosts(t), root: newCompanyCA(t, "root CA", nil), nodes: map[int]*process{}}
	n.startZooKeepers()
	var nodes, zooKeepers, records []string
	for i := 1; i <= 3; i++ {
		node := n.address(i)
		zooKeeper := n.address(i)
		if useNames {
			node, zooKeeper = fmt.Sprintf("mq%d.baton.test", i), fmt.Sprintf("zk%d.baton.test", i)
			records = append(records, node+"="+n.address(i), zooKeeper+"="+n.address(i))
		}
		nodes = append(nodes, fmt.Sprintf("n%d=%s", i, node))
		zooKeepers = append(zooKeepers, zooKeeper)
	}
	n.startNameServers(records)

	var created struct{ Password string }
	require.NoError(t, json.Unmarshal(n.operate("cluster", "init", "prod", "--nodes", strings.Join(nodes, ","),
		"--zk", strings.Join(zooKeepers, ","), "--san", loadBalancerName, "-o", "json"), &created))
	intermediate := newCompanyCA(t, "first intermediate CA", n.root)
	intermediate.reissue(t, filepath.Join(n.dir, "config", "baton", "prod"))
	n.zooKeeperLeader()
	for i := 1; i <= 3; i++ {
		n.installNode(i, intermediate)
		n.startNode(i)
	}

	n.writeFile(0, "/etc/haproxy/haproxy.cfg", n.operate("deploy", "haproxy"))
	n.writeFile(0, "/etc/haproxy/baton-ca.crt", certificatePEM(n.root.cert.Raw))
	n.startCommand("haproxy", n.onDedicated(0, "haproxy", "-db", "-f", "/etc/haproxy/haproxy.cfg"))
	n.awaitIssuer(n.address(0)+":61613", intermediate)
	// The producer uses an IP address, so that its own lookups do not count as an outage.
	ca := filepath.Join(n.machine(0), "etc/haproxy/baton-ca.crt")
	n.producer = n.produceAt([]string{n.address(0) + ":61613"}, "app", created.Password, ca, fullRate)
	n.producer.outage(t, 0, func() {})
	return n
}

// startNameServers starts two name servers with records of the form name=address, and configures all
// hosts to use them.
func (n *productionNetwork) startNameServers(records []string) {
	config := fmt.Sprintf("options timeout:%.0f\n", nameServerTimeout.Seconds())
	for i, address := range []string{"10.0.0.53", "10.0.0.54"} {
		n.run(n.in(0, "ip", "addr", "add", address+"/24", "dev", "eth0"))
		server := n.start(0, "nameserver-"+address,
			append([]string{python, filepath.Join("testdata", "nameserver.py"), address}, records...)...)
		require.Equal(n.t, "ready", server.line(n.t))
		if i == 0 {
			n.firstNameServer = server
		}
		config += "nameserver " + address + "\n"
	}
	for i := range 4 {
		n.writeFile(i, "/etc/resolv.conf", []byte(config))
	}
}

func (n *productionNetwork) writeFile(host int, path string, content []byte) {
	path = filepath.Join(n.machine(host), path)
	require.NoError(n.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(n.t, os.WriteFile(path, content, 0o600))
}

// operatorCommand returns a command that runs baton on host 0, in the operator's directory.
func (n *productionNetwork) operatorCommand(args ...string) *exec.Cmd {
	cmd := n.on(0, append([]string{os.Getenv(builtAs)}, args...)...)
	cmd.Dir, cmd.Env = n.dir, append(cleanEnv(), "XDG_CONFIG_HOME="+filepath.Join(n.dir, "config"))
	return cmd
}

// operate runs baton on host 0 and returns its standard output.
func (n *productionNetwork) operate(args ...string) []byte {
	n.t.Helper()
	var stderr strings.Builder
	cmd := n.operatorCommand(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(n.t, err, "baton %v: %s", args, &stderr)
	return out
}

// installNode copies a node's directory to its host, with a certificate from ca.
func (n *productionNetwork) installNode(i int, ca *companyCA) {
	dir := filepath.Join(n.dir, "prod", fmt.Sprint("n", i))
	ca.reissue(n.t, dir)
	n.run(n.on(i, "cp", "-rT", dir, "/etc/baton"))
}

func (n *productionNetwork) startNode(i int) {
	cmd := n.onDedicated(i, os.Getenv(builtAs), "node", "run", "--config", "/etc/baton/baton.yaml")
	n.nodes[i] = n.startCommand(fmt.Sprint("n", i), cmd)
}

// onDedicated is like on, but raises the priority of the program, as if its host had its own CPUs.
// HAProxy disconnects all clients if three health checks in a row are slow, so HAProxy and the
// nodes must not queue for the CPU behind other tests.
func (n *productionNetwork) onDedicated(host int, args ...string) *exec.Cmd {
	return n.on(host, append([]string{"nice", "-n", "-15"}, args...)...)
}

// awaitStableLeader waits until all nodes are ready and the producer is served. It returns the leader's host.
func (n *productionNetwork) awaitStableLeader() (leader int) {
	n.t.Helper()
	for i := 1; i <= 3; i++ {
		n.awaitReady(i)
	}
	n.await("a node leads", func() bool {
		leader = leader%3 + 1
		return n.probe(leader, "/leaderz")
	})
	n.producer.outage(n.t, 0, func() {})
	return leader
}

// requireNoLoss stops the producer, and checks that each confirmed message is delivered once.
func (n *productionNetwork) requireNoLoss() {
	n.t.Helper()
	n.awaitStableLeader()
	n.producer.end(n.t, 500)
}

// measureFailover kills the leader while the first name server does not answer, and then restores
// both. It returns the time until a new leader was ready, and the producer's outage.
func (n *productionNetwork) measureFailover() (election, outage time.Duration) {
	n.t.Helper()
	leader := n.awaitStableLeader()
	require.NoError(n.t, n.firstNameServer.cmd.Process.Signal(syscall.SIGSTOP))
	defer n.firstNameServer.cmd.Process.Signal(syscall.SIGCONT)
	var killed time.Time
	outage = n.requireService(func() {
		killed = time.Now()
		require.NoError(n.t, n.nodes[leader].cmd.Process.Kill())
		_ = n.nodes[leader].cmd.Wait() // reports the signal
	})
	election = n.failoverTime(killed)
	n.t.Logf("n%d killed: a new leader was ready after %v, client outage %v", leader, election, outage)
	require.NoError(n.t, n.firstNameServer.cmd.Process.Signal(syscall.SIGCONT))
	n.startNode(leader)
	n.awaitReady(leader)
	return election, outage
}

// requireService calls f and waits for further confirmations. It returns the longest gap between
// confirmations, which must be below maxOutage.
func (n *productionNetwork) requireService(f func()) time.Duration {
	n.t.Helper()
	n.producer.outage(n.t, 0, f)
	n.producer.mu.Lock()
	defer n.producer.mu.Unlock()
	require.Less(n.t, n.producer.mu.gap, maxOutage)
	return n.producer.mu.gap
}

// await polls at a low rate, because each check costs a TLS handshake or a process.
func (n *productionNetwork) await(what string, condition func() bool) {
	n.t.Helper()
	require.Eventually(n.t, condition, patience, 25*time.Millisecond, what)
}

// awaitReady waits until /readyz succeeds, and checks that the node can then vote in an election.
func (n *productionNetwork) awaitReady(host int) {
	n.t.Helper()
	n.await(fmt.Sprintf("n%d is ready", host), func() bool { return n.probe(host, "/readyz") })
	log, err := os.ReadFile(filepath.Join(n.dir, fmt.Sprint("n", host, ".log")))
	require.NoError(n.t, err)
	require.Greater(n.t, strings.LastIndex(string(log), "joined election group"), strings.LastIndex(string(log), "node started"),
		"n%d is ready before it has joined the election group", host)
}

// probe reports whether a health check of a node succeeds.
func (n *productionNetwork) probe(host int, path string) bool {
	client := http.Client{
		Timeout: patience,
		Transport: &http.Transport{DisableKeepAlives: true,
			DialTLSContext: func(_ context.Context, _, address string) (net.Conn, error) { return n.dialTLS(address) }},
	}
	resp, err := client.Get("https://" + n.address(host) + ":61611" + path)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// awaitIssuer waits until the server at address presents a certificate from ca.
func (n *productionNetwork) awaitIssuer(address string, ca *companyCA) {
	n.t.Helper()
	n.await(address+" presents a certificate from the "+ca.cert.Subject.CommonName, func() bool {
		c, err := n.dialTLS(address)
		if err != nil {
			return false
		}
		defer c.Close()
		return c.ConnectionState().VerifiedChains[0][1].Equal(ca.cert)
	})
}

// dialTLS connects from host 0 to an IP address and port. It trusts only the root CA, and requires
// the name of the load balancer in the certificate.
func (n *productionNetwork) dialTLS(address string) (c *tls.Conn, err error) {
	namespace, err := os.Open("/var/run/netns/" + n.name + "0")
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	config := &tls.Config{ServerName: loadBalancerName, RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(n.root.cert)
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			c, err = tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", address, config)
		}
	}()
	<-done
	return c, err
}

// companyCA is a root or intermediate CA that Baton did not create.
type companyCA struct {
	cert   *x509.Certificate
	key    *ecdsa.PrivateKey
	parent *companyCA // a root CA is its own parent
}

// newCompanyCA returns an intermediate CA, or a root CA if parent is nil.
func newCompanyCA(t *testing.T, name string, parent *companyCA) *companyCA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	ca := &companyCA{
		key:    key,
		parent: parent,
		cert: &x509.Certificate{
			Subject:               pkix.Name{CommonName: name},
			IsCA:                  true,
			BasicConstraintsValid: true,
			KeyUsage:              x509.KeyUsageCertSign,
			NotBefore:             time.Now().Add(-time.Hour),
			NotAfter:              time.Now().AddDate(10, 0, 0),
		},
	}
	if parent == nil {
		ca.parent = ca
	}
	der, err := x509.CreateCertificate(rand.Reader, ca.cert, ca.parent.cert, key.Public(), ca.parent.key)
	require.NoError(t, err)
	ca.cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	return ca
}

// reissue replaces tls.crt in dir with a chain from ca for the same key and names. It replaces ca.crt
// with the certificate of the parent CA.
func (ca *companyCA) reissue(t *testing.T, dir string) {
	path := filepath.Join(dir, "tls.crt")
	pair, err := tls.LoadX509KeyPair(path, filepath.Join(dir, "tls.key"))
	require.NoError(t, err)
	pair.Leaf.SignatureAlgorithm = x509.UnknownSignatureAlgorithm // selects the default for the CA's key
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, ca.cert, pair.Leaf.PublicKey, ca.key)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, slices.Concat(certificatePEM(der), certificatePEM(ca.cert.Raw)), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ca.crt"), certificatePEM(ca.parent.cert.Raw), 0o600))
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
