package setupcmd

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
)

// runCommand runs a command with the arguments in line, and returns its output.
func runCommand(c *cobra.Command, line string) (string, error) {
	var out bytes.Buffer
	c.SetArgs(strings.Fields(line))
	c.SetOut(&out)
	c.SetErr(&out)
	err := c.Execute()
	return out.String(), err
}

func mustRun(t *testing.T, c *cobra.Command, line string) string {
	t.Helper()
	out, err := runCommand(c, line)
	require.NoError(t, err)
	return out
}

func enterTempDir(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
}

func TestCertificateNames(t *testing.T) {
	enterTempDir(t)
	requireNames := func(id string, kind certs.Kind, want string) {
		t.Helper()
		if kind == certs.Node {
			want += " localhost 127.0.0.1 ::1"
		}
		got, names, err := readCertificateIdentity("prod/" + id)
		require.NoError(t, err)
		require.Equal(t, kind, got.Kind)
		require.ElementsMatch(t, strings.Fields(want), names)
	}
	mustRun(t, InitCommand(), "prod --nodes n1=mq1.test,n2=10.0.0.2 --zk zk1.test:2281 --zk-tls --san LB.test. --san lb.test")
	requireNames("n2", certs.Node, "10.0.0.2 lb.test")
	settings, err := os.ReadFile("prod/n1/baton.yaml")
	require.NoError(t, err)

	mustRun(t, CertIssueCommand(), "prod n1 --san *.mq.test,IP:10.0.0.9 --san [fd00:0::9]")
	mustRun(t, CertIssueCommand(), "prod n1")
	requireNames("n1", certs.Node, "mq1.test lb.test *.mq.test 10.0.0.9 fd00::9")
	for line, want := range map[string]string{
		"n1 --san lb.test:61613":                 "without a port",
		"n1 --san a.*.test":                      "not a host name",
		"n1 --san *.10.0.0.1":                    "not a host name",
		"n1 --address lb.test":                   "use --san lb.test",
		"n1 --address mq1.test --address b.test": "add other names with --san",
		"n1 --remove-san mq1.test":               "it is an address of n1",
		"n1 --remove-san other.test":             "does not have that name",
		"n9 --san lb.test":                       "n9 is not a node",
	} {
		_, err := runCommand(CertIssueCommand(), "prod "+line)
		require.ErrorContains(t, err, want, line)
	}
	require.NoDirExists(t, "prod/n9")
	after, err := os.ReadFile("prod/n1/baton.yaml")
	require.NoError(t, err)
	require.Equal(t, settings, after, "--san must not move the node")

	mustRun(t, CertIssueCommand(), "prod n1 --address moved.test --remove-san *.mq.test,fd00::9")
	requireNames("n1", certs.Node, "moved.test lb.test 10.0.0.9")
	mustRun(t, CertIssueCommand(), "prod n3 --address mq3.test")
	requireNames("n3", certs.Node, "mq3.test lb.test")

	// A deleted certificate must not turn its holder into a user.
	for _, id := range []string{"n2", "zookeeper"} {
		require.NoError(t, os.Remove("prod/"+id+"/tls.crt"))
		mustRun(t, CertIssueCommand(), "prod "+id)
	}
	requireNames("n2", certs.Node, "10.0.0.2 lb.test")
	requireNames("zookeeper", certs.Server, "zk1.test")

	// The commands in the HAProxy configuration work as printed.
	for line := range strings.Lines(mustRun(t, DeployCommand(), "haproxy --cluster prod")) {
		if args, ok := strings.CutPrefix(line, "#   baton cert issue "); ok {
			mustRun(t, CertIssueCommand(), args)
		}
	}
	requireNames("n3", certs.Node, "mq3.test lb.test mq.example.com")
}

// A company CA contains no cluster name, so "cert issue" takes it from the existing certificates.
func TestCompanyCA(t *testing.T) {
	certstest.SkipWithout(t, "openssl")
	enterTempDir(t)
	const request = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -addext basicConstraints=critical,CA:true "
	out, err := exec.Command("sh", "-c", request+"-subj /CN=root -keyout root.key -out root.crt && "+
		request+"-subj /CN=issuing -keyout ca.key -out ca.crt -CA root.crt -CAkey root.key "+
		"-addext 'nameConstraints=permitted;DNS:corp.test' && cat ca.crt root.crt > chain.crt").CombinedOutput()
	require.NoError(t, err, "%s", out)
	const flags = " --nodes n1=mq1.corp.test --zk zk --ca-key ca.key --ca-cert "
	require.Contains(t, mustRun(t, InitCommand(), "rootless"+flags+"ca.crt"), "lacks the root CA certificate")
	require.NotContains(t, mustRun(t, InitCommand(), "prod"+flags+"chain.crt"), "Warning")
	require.NoError(t, os.Rename("prod", "renamed"))
	mustRun(t, CertIssueCommand(), "renamed n2 --address mq2.corp.test")
	k, err := certs.Open(certs.Files{Cert: "renamed/n2/tls.crt", Key: "renamed/n2/tls.key", CA: "root.crt"}, "n2", nil)
	require.NoError(t, err)
	name, _ := k.Name()
	require.Equal(t, "baton://prod/node/n2", name.String())

	trust := cli.TLSFlags{CA: "root.crt", Cert: "ca.crt"}
	require.ErrorContains(t, trust.CheckIdentity(), "does not identify a user")
}
