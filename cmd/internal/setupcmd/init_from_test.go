package setupcmd

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/servercmd"
	"baton/node"
	"baton/node/auth"
	"baton/node/broker/destination"
	"baton/node/listener"
)

const importedSettings = `zk: zk1:2181,zk2:2181 # zkAddress
replicas: 3
sync: quorum_mem
like: activemq
listen-stomp: 0.0.0.0:7001
listen-openwire: 0.0.0.0:7002
plain: [stomp, openwire]
users: users.yaml
repl-token-file: token
max-body: 20MiB
destinations:
  # policyEntry in line 12
  - &orders
    match: /queue/orders.>
    prefetch: 7
  - {<<: *orders, match: /queue/billing}
`

const threeNodes = " --nodes n1=10.0.0.1,n2=mq2.test,n3=10.0.0.3"

// writeImport writes the directory "imported" with the given settings and users.
func writeImport(t *testing.T, settings string, users ...string) {
	t.Helper()
	text := []byte("# simpleAuthenticationPlugin\nusers: []\n")
	for _, name := range users {
		_, hash := auth.NewPasscode()
		var err error
		text, err = auth.Add(text, auth.Entry{Name: name, Passcode: hash, Send: []string{"/queue/orders"}})
		require.NoError(t, err)
	}
	for name, content := range map[string]string{
		"baton.yaml": settings,
		"users.yaml": string(text),
		"token":      "a shared secret\n",
	} {
		require.NoError(t, writePrivateFile("imported", name, []byte(content)))
	}
}

// readValidConfig returns the configuration of a node of the cluster "prod".
func readValidConfig(t *testing.T, id string) node.Config {
	t.Helper()
	cfg, err := servercmd.ReadConfigFile("prod/" + id + "/baton.yaml")
	require.NoError(t, err)
	require.NoError(t, node.CheckConfig(cfg))
	require.Equal(t, id, cfg.ID)
	return cfg
}

func TestInitFromKeepsImportedSettings(t *testing.T) {
	enterTempDir(t)
	writeImport(t, importedSettings, "admin")
	want, err := servercmd.ReadConfigFile("imported/baton.yaml")
	require.NoError(t, err)
	out := mustRun(t, InitCommand(), "prod --from imported"+threeNodes)
	require.Contains(t, out, "warning: Port 7002 (openwire) also accepts plaintext")
	require.Contains(t, out, "failover:(tcp://10.0.0.1:7002?connectionTimeout=2000,tcp://mq2.test:7002?connectionTimeout=2000,"+
		"tcp://10.0.0.3:7002?connectionTimeout=2000)?maxReconnectDelay=500\n")
	require.Contains(t, out, "stomp://10.0.0.1:7001")
	require.NoError(t, os.RemoveAll("imported"))
	mustRun(t, CertIssueCommand(), "prod n4 --address mq4.test")
	mustRun(t, CertIssueCommand(), "prod n2 --address 10.0.0.2")

	for id, host := range map[string]string{"n1": "10.0.0.1", "n2": "10.0.0.2", "n4": "0.0.0.0"} {
		got := readValidConfig(t, id)
		require.Equal(t, []any{
			want.ZK,
			want.Sync,
			want.Like,
			want.Plain,
			want.Limits,
			want.Policies.Lookup(destination.Queue, "billing"),
			want.Token,
		},
			[]any{got.ZK, got.Sync, got.Like, got.Plain, got.Limits, got.Policies.Lookup(destination.Queue, "billing"), got.Token})
		require.Equal(t, []string{host + ":7001", host + ":7002"}, []string{got.Listen[listener.STOMP], got.Listen[listener.OpenWire]})
		text, err := os.ReadFile("prod/" + id + "/baton.yaml")
		require.NoError(t, err)
		require.Contains(t, string(text), "# policyEntry in line 12")
		require.Contains(t, string(text), "# zkAddress")
	}
	require.Equal(t, "mq4.test:7001", readValidConfig(t, "n4").Advertise[listener.STOMP])
	require.Empty(t, readValidConfig(t, "n2").Advertise[listener.STOMP])

	writeImport(t, importedSettings)
	mustRun(t, InitCommand(), "pods --from imported"+threePods)
	for line, parts := range map[string][]string{
		"haproxy --cluster prod": {"bind :7001", "bind :7002", "server n1 10.0.0.1:7001", "server n1 10.0.0.1:7002"},
		"k8s --cluster pods": {
			"{name: stomp, port: 7001}",
			"{name: openwire, containerPort: 7002}",
			"[{port: 7001}, {port: 7002}, {port: 61611}]",
		},
	} {
		out := mustRun(t, DeployCommand(), line)
		require.NotRegexp(t, "61613|61616", out)
		for _, part := range parts {
			require.Contains(t, out, part)
		}
	}
}

func TestInitFromDoesNotChangeImportedUsers(t *testing.T) {
	enterTempDir(t)
	writeImport(t, importedSettings, "admin", operatorName, firstUser)
	out := mustRun(t, InitCommand(), "prod --from imported"+threeNodes)
	require.NotContains(t, out, "this password")
	imported, err := auth.Load("imported/users.yaml")
	require.NoError(t, err)
	merged, err := auth.Load("prod/n3/users.yaml")
	require.NoError(t, err)
	require.Equal(t, imported.List, merged.List[:3])

	for range 2 { // a renewed certificate has the same user
		name, _, err := readCertificateIdentity("prod/operator")
		require.NoError(t, err)
		require.Equal(t, "baton-operator", name.ID)
		require.Equal(t, auth.Admin, merged.Find(name.ID).Role)
		mustRun(t, CertIssueCommand(), "prod operator")
	}
}

// A broker that listened only on loopback becomes reachable from the network.
func TestInitFromWarnsOfAnonymousAccess(t *testing.T) {
	enterTempDir(t)
	writeImport(t, "listen-stomp: 127.0.0.1:61613\nplain: stomp\n")
	require.NoError(t, writePrivateFile("imported", usersName, []byte("users: [{name: anonymous, anonymous: true}]")))
	out := mustRun(t, InitCommand(), "prod --from imported --zk zk"+threeNodes)
	require.Contains(t, out, "warning: anonymous access is on")
	require.Contains(t, out, `--nodes overrides the host in "listen-stomp: 127.0.0.1:61613"`)
}

func TestInitFromOnOneMachine(t *testing.T) {
	enterTempDir(t)
	writeImport(t, importedSettings+"id: old\n")
	out := mustRun(t, InitCommand(),
		"prod --from imported --nodes n1=127.0.0.1,n2=127.0.0.2,n3=127.0.0.3 --zk 127.0.0.1 --data-dir data --port-offset 1000")
	for _, note := range []string{
		`--zk 127.0.0.1 overrides "zk: zk1:2181,zk2:2181"`,
		`--nodes overrides "id: old"`,
		`--nodes overrides the host in "listen-stomp: 0.0.0.0:7001"`,
		`--port-offset 1000 overrides the port in "listen-openwire: 0.0.0.0:7002"`,
	} {
		require.Contains(t, out, note)
	}
	mustRun(t, CertIssueCommand(), "prod n4 --address 127.0.0.4")
	for i := 1; i <= 4; i++ {
		cfg := readValidConfig(t, fmt.Sprint("n", i))
		require.Equal(t,
			fmt.Sprintf("[127.0.0.1:2181] data/n%[1]d 127.0.0.%[1]d:8001 127.0.0.%[1]d:8002 127.0.0.%[1]d:62619 127.0.0.%[1]d:62611\n", i),
			fmt.Sprintln(cfg.ZK, cfg.DataDir, cfg.Listen[listener.STOMP], cfg.Listen[listener.OpenWire],
				cfg.Listen[listener.Repl], cfg.Listen[listener.Admin]))
	}

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	writeImport(t, "listen-openwire: "+ln.Addr().String())
	require.Contains(t, mustRun(t, InitCommand(), "busy --from imported --nodes n1=127.0.0.1 --zk zk"), ln.Addr().String()+" is in use")
}

func TestInitFromWithoutOpenWire(t *testing.T) {
	enterTempDir(t)
	writeImport(t, "listen-openwire: none\n")
	require.Contains(t, mustRun(t, InitCommand(), "prod --from imported --zk zk"+threePods), "OpenWire is disabled")
	require.Equal(t, listener.None, readValidConfig(t, "baton-1").Listen[listener.OpenWire])
	for _, kind := range []string{"haproxy", "k8s"} {
		require.NotContains(t, mustRun(t, DeployCommand(), kind+" --cluster prod"), "openwire")
	}
}

func TestInitFromRejectsBadInput(t *testing.T) {
	enterTempDir(t)
	require.NoError(t, writePrivateFile("conf", "activemq.xml", []byte("<beans/>")))
	for _, x := range []struct{ settings, args, want string }{
		{"", "--from conf/activemq.xml", "run baton config import conf/activemq.xml --out imported"},
		{"", "--from conf", "run baton config import conf/activemq.xml --out imported"},
		{"", "--from imported/baton.yaml", "pass its directory, imported"},
		{"", "--from nowhere", "nowhere/baton.yaml does not exist"},
		{"sync: quorum_mem", "--from imported", "--zk is missing"},
		{"zk: z\nreplicas: 5", "--from imported", "has replicas: 5, but --nodes lists 3 nodes"},
		{"zk: z\nsnyc: x", "--from imported", `imported/baton.yaml, line 2: unknown key "snyc"`},
		{"zk: z\nsync: sometimes", "--from imported", "could not start with the settings in imported/baton.yaml"},
		{"zk: z\nusers: other.yaml", "--from imported", "cannot read the users file"},
		{"zk: z\nzk-tls: certs", "--from imported", "add --zk-tls"},
		{"zk: z\nlisten-openwire: 0.0.0.0:61619", "--from imported", "listen-openwire and listen-repl would both have the port 61619"},
		{"zk: z\nlisten-stomp: 0.0.0.0:0", "--from imported", "set a fixed port number"},
		{"zk: z\nlisten-stomp: 7001", "--from imported", "expected host:port"},
		{"zk: z", "--from imported --port-offset 5000", "from 1 to 65535"},
	} {
		writeImport(t, x.settings)
		_, err := runCommand(InitCommand(), "prod "+x.args+threeNodes)
		require.ErrorContains(t, err, x.want)
		require.NoDirExists(t, "prod")
	}
}
