package setupcmd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	threePods       = " --nodes baton-0=baton-0.mq.svc,baton-1=baton-1.mq.svc,baton-2=baton-2.mq.svc"
	threeZooKeepers = " --zk zookeeper-0.mq.svc,zookeeper-1.mq.svc,zookeeper-2.mq.svc"
)

func TestCertificateNamesOfKubernetesService(t *testing.T) {
	enterTempDir(t)
	requireNames := func(id, want string) {
		t.Helper()
		_, names, err := readCertificateIdentity("prod/" + id)
		require.NoError(t, err)
		require.ElementsMatch(t, strings.Fields(want+" localhost 127.0.0.1 ::1"), names)
	}
	out := mustRun(t, InitCommand(), "prod --nodes a=a.mq.svc,b=b.mq.svc.cluster.local,c=c.mq.svc.example.com --zk zk")
	require.NotContains(t, out, "scp")
	requireNames("a", "a a.mq a.mq.svc a.mq.svc.cluster.local")
	requireNames("b", "b b.mq b.mq.svc b.mq.svc.cluster.local")
	requireNames("c", "c.mq.svc.example.com")
	mustRun(t, CertIssueCommand(), "prod a --san a.test")
	requireNames("a", "a a.mq a.mq.svc a.mq.svc.cluster.local a.test")
	mustRun(t, CertIssueCommand(), "prod a --address d.shop.svc")
	requireNames("a", "d d.shop d.shop.svc d.shop.svc.cluster.local a.test")
}

// The command in the header of the example creates the cluster that the example describes.
func TestKubernetesExampleMatchesItsCluster(t *testing.T) {
	enterTempDir(t)
	example := mustRun(t, DeployCommand(), "k8s --namespace mq")
	mustRun(t, InitCommand(), regexp.MustCompile(`baton cluster init (.*)`).FindStringSubmatch(strings.ReplaceAll(example, "\\\n#", ""))[1])
	_, want, _ := strings.Cut(mustRun(t, DeployCommand(), "k8s"), "#   kubectl")
	_, got, _ := strings.Cut(example, "#   kubectl")
	require.Equal(t, want, got)
	require.Contains(t, got, "server.3=zookeeper-2.mq.svc:2888:3888;2181")
}

func TestKubernetesManifestsFollowCluster(t *testing.T) {
	for name, x := range map[string]struct {
		init, flags string
		want        []string
		unwanted    string // regular expression
	}{
		"five nodes and external ZooKeeper": {
			init: threePods + ",baton-3=baton-3.mq.svc,baton-4=baton-4.mq.svc --zk zk1:2281,zk2:2281 --zk-tls",
			want: []string{
				"replicas: 5",
				"pod-name: baton-4}",
				"/secrets/baton-4",
				"secretName: baton-4",
				"external servers zk1:2281,zk2:2281",
			},
			unwanted: "zookeeper",
		},
		"one node with another ID": {
			init:     " --nodes n1=baton-0.mq.svc.cluster.local --zk zookeeper-0.mq.svc:2999 --port-offset 1",
			want:     []string{"generic baton-0 --from-file prod/n1", `"server.1=zookeeper-0.mq.svc:2888:3888;2999"`, "port: 61612"},
			unwanted: `baton-1|2181|61613|replicas: [^1]|ServiceMonitor|storageClass`,
		},
		"flags": {
			init:  threePods + threeZooKeepers,
			flags: " --namespace mq --image r.test:5000/a/baton:v1 --storage 1.5Ti --storage-class fast --service-monitor",
			want: []string{
				"image: r.test:5000/a/baton:v1\n",
				`{storage: 1.5Ti}}, storageClassName: "fast"}`,
				`{storage: 2Gi}}, storageClassName: "fast"}`,
				"kind: ServiceMonitor",
				`"${1}.mq.svc:61611"`,
				`baton-client/mq: "true"`,
			},
			unwanted: `image: baton|10Gi|\nmetadata: \{name: [\w-]+(\}|, labels)`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			enterTempDir(t)
			mustRun(t, InitCommand(), "prod"+x.init)
			out := mustRun(t, DeployCommand(), "k8s --cluster prod"+x.flags)
			for _, part := range x.want {
				require.Contains(t, out, part)
			}
			require.NotRegexp(t, x.unwanted, out)
		})
	}
}

func TestDeployRejectsMismatchedCluster(t *testing.T) {
	const onePod = " --nodes n1=baton-0.mq.svc"
	for _, x := range []struct{ init, deploy, want string }{
		{threeNodes + " --zk zk", "k8s", "n1 has the address 10.0.0.1"},
		{onePod + ",n2=baton-2.mq.svc --zk zk", "k8s", "n2 has the address baton-2.mq.svc"},
		{onePod + ",n2=baton-3.mq.svc --zk zk", "k8s", "--nodes baton-0=baton-0.mq.svc,baton-1=baton-1.mq.svc"},
		{onePod + ",n2=baton-1.shop.svc --zk zk", "k8s", "baton cert issue prod n2 --address baton-1.mq.svc"},
		{onePod + " --zk zk", "k8s --namespace shop", "are for the namespace mq"},
		{" --nodes n1=baton-0.m_q.svc --zk zk", "k8s", "m_q is not a valid namespace"},
		{onePod + " --zk zk --data-dir /data", "k8s", `data-dir is "/data"`},
		{onePod + " --zk localhost", "k8s", "cannot reach ZooKeeper at localhost"},
		{onePod + " --zk zookeeper-0.mq.svc,zk2", "k8s", "not the pods of one StatefulSet"},
		{onePod + threeZooKeepers + " --zk-tls", "k8s", "remove zk-tls"},
		{onePod + " --zk zk --zk-tls", "compose", "without --zk-tls"},
		{onePod + " --zk zk1:1,zk2:2", "zookeeper", "client ports 1 and 2"},
		{onePod + " --zk zk", "haproxy --zk-path /other", "no cluster is selected"}, // the flag selects the running cluster
	} {
		enterTempDir(t)
		mustRun(t, InitCommand(), "prod"+x.init)
		_, err := runCommand(DeployCommand(), x.deploy+" --cluster prod")
		require.ErrorContains(t, err, x.want)
	}
}

func TestKubernetesRejectsEditedSettings(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod"+threePods+threeZooKeepers)
	const path = "prod/baton-1/baton.yaml"
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, x := range []struct{ old, new, want string }{
		{"tls: .", "", "TLS is off"},
		{"tls: .", "tls: ..", `tls is ".."`},
		{"users: users.yaml", "users: ../users.yaml", `users is "../users.yaml"`},
		{"0.0.0.0:61619", "0.0.0.0:7000", "the ports differ"},
		{"0.0.0.0:61619", "10.0.0.1:61619", "set listen-repl to 0.0.0.0:61619"},
		{"baton-1.mq.svc:61613", "mq.test:61613", "set advertise-stomp to baton-1.mq.svc:61613"},
		{"baton-1.mq.svc", "baton-1.mq.svc.k8s.local", "could not verify the certificate of baton-1"},
		{"zookeeper-2", "zookeeper-3", "zk differs"},
		{"id: ", "id: [", path},
	} {
		require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(text), x.old, x.new)), 0o600))
		_, err := runCommand(DeployCommand(), "k8s --cluster prod")
		require.ErrorContains(t, err, x.want)
	}
}

func TestKubernetesWarnings(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "two --nodes a=baton-0.mq.svc,b=baton-1.mq.svc"+threeZooKeepers)
	require.Contains(t, mustRun(t, DeployCommand(), "k8s --cluster two"), "warning: the quorum needs every node")

	mustRun(t, InitCommand(), "prod"+threePods+threeZooKeepers)
	const path = "prod/baton-1/baton.yaml"
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append(text, "store-limit: 100GiB\n"...), 0o600))
	require.Contains(t, mustRun(t, DeployCommand(), "k8s --cluster prod"),
		"warning: baton-1 has store-limit: 100GiB, but queues can use only half of its volume of 10Gi")
	require.NotContains(t, mustRun(t, DeployCommand(), "k8s --cluster prod --storage 1Ti"), "warning")
}

func TestDeployRejectsBadFlags(t *testing.T) {
	enterTempDir(t)
	for line, want := range map[string]string{
		"k8s --cluster prod":      "need the cluster directory prod",
		"k8s --image=":            `--image is ""`,
		"k8s --image https://a/b": "specify an image name",
		"k8s --namespace MQ":      "lowercase",
		"k8s --storage 10GiB":     "such as 500Mi or 50Gi",
		"k8s --storage 10":        "with a unit",
		"k8s --storage-class a,b": "kubectl get storageclass",
		"k8s --zk zk1":            "--zk has no effect",
		"systemd --zk-path /a":    "--zk-path has no effect",
		"grafana --endpoints a:1": "--endpoints has no effect",
	} {
		_, err := runCommand(DeployCommand(), line)
		require.ErrorContains(t, err, want)
	}
}

func TestDeployFollowsOtherSettings(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --zk zk:2281 --zk-tls --data-dir /data"+threeNodes)
	require.Contains(t, mustRun(t, DeployCommand(), "zookeeper --cluster prod"), "\nsecureClientPort=2281\n")
	require.NotContains(t, mustRun(t, DeployCommand(), "systemd --cluster prod"), "--data-dir", "the flag would override baton.yaml")
}
