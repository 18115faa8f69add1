package setupcmd

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/cmd/internal/cli"
)

func TestComposeFollowsCluster(t *testing.T) {
	for layout, parts := range map[string][]string{
		"--nodes n1=a --zk a":                         {"up -d n1 zk1 # on a\n"},
		"--nodes n1=a,n2=b,n3=c,n4=d,n5=e --zk c,d,e": {"up -d n1 # on a\n", "up -d n5 zk3 # on e\n"},
		"--nodes c=a --zk a":                          {`{type: volume, source: "c", target: /var/lib/baton}`},
		"--nodes n1=a,n2=b --zk x":                    {"up -d n1 # on a\n", "up -d zk1 # on x\n"},
		"--nodes 1=fd00::1 --zk [fd00::1]:2181":       {`  "1":`, "server.1=[fd00::1]:2888:3888;[fd00::1]:2181\n"},
	} {
		enterTempDir(t)
		mustRun(t, InitCommand(), "prod "+layout)
		text := mustRun(t, DeployCommand(), "compose --cluster prod")
		for _, part := range parts {
			require.Contains(t, text, part)
		}
	}
}

func TestComposeLimitsMemoryAndLogs(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --nodes n1=a --zk a")
	var file struct {
		Services map[string]struct {
			Image    string
			MemLimit string `yaml:"mem_limit"`
			Logging  struct{ Options map[string]string }
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(mustRun(t, DeployCommand(), "compose --cluster prod")), &file))
	require.Len(t, file.Services, 2)
	for name, s := range file.Services {
		require.NotEmpty(t, s.MemLimit, name)
		require.NotEmpty(t, s.Logging.Options["max-size"], name)
	}
	require.Equal(t, mustRun(t, cli.VersionCommand(), "--image-name"), file.Services["n1"].Image+"\n")
}

func TestComposeImageFlag(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --nodes n1=a --zk a")
	require.Contains(t, mustRun(t, DeployCommand(), "compose --cluster prod --image r.test/baton:v1"), "image: r.test/baton:v1\n")
	_, err := runCommand(DeployCommand(), "compose --cluster prod --image https://a/b")
	require.ErrorContains(t, err, "specify an image name")
}

func TestComposeRefusesCollisions(t *testing.T) {
	for layout, want := range map[string]string{
		"--nodes n1=a --zk a:2181,a:2182": "same peer ports",
		"--nodes zk1=a --zk a":            "choose another node ID",
	} {
		enterTempDir(t)
		mustRun(t, InitCommand(), "prod "+layout)
		_, err := runCommand(DeployCommand(), "compose --cluster prod")
		require.ErrorContains(t, err, want)
	}
}

func TestNodesCannotShareAnAddress(t *testing.T) {
	enterTempDir(t)
	for _, nodes := range []string{"n1=a,n2=b,n3=A.", "n1=10.0.0.1,n3=10.0.0.1", "n1=[::1],n3=0::1", "n1=localhost,n3=127.0.0.2"} {
		_, err := runCommand(InitCommand(), "prod --zk a --nodes "+nodes)
		require.ErrorContains(t, err, "n1 and n3 would use the same ports")
		require.ErrorContains(t, err, "n2=127.0.0.2")
	}

	mustRun(t, InitCommand(), "prod --zk a --nodes n1=a,n2=b")
	const path = "prod/n2/baton.yaml"
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	edited := strings.ReplaceAll(string(text), "b:61619", "a:61619")
	require.NoError(t, os.WriteFile(path, []byte(edited), 0o600))
	_, err = runCommand(DeployCommand(), "compose --cluster prod")
	require.ErrorContains(t, err, "n1 and n2 both use a:61619")
}

func TestComposeFollowsNodeDirectory(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --nodes n1=a --zk a")
	require.NoError(t, os.Rename("prod/n1", "prod/first"))
	out := mustRun(t, DeployCommand(), "compose --cluster prod")
	require.Contains(t, out, `"./prod/first:/etc/baton:ro"`)
	require.NotContains(t, out, "prod/n1")

	const path = "prod/first/baton.yaml"
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for file, mounted := range map[string]bool{
		"/etc/baton/users.yaml": true,
		"a/users.yaml":          true,
		"../users.yaml":         false,
		"/srv/users.yaml":       false,
	} {
		require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), "users.yaml", file, 1)), 0o600))
		require.Equal(t, mounted,
			!strings.Contains(mustRun(t, DeployCommand(), "compose --cluster prod"), "warning: n1 has users: "+file), file)
	}

	require.NoError(t, os.CopyFS("prod/first.old", os.DirFS("prod/first")))
	_, err = runCommand(DeployCommand(), "compose --cluster prod")
	require.ErrorContains(t, err, "prod/first and prod/first.old both contain the node n1")
}

func TestComposeWarnsOfAnUnusedDataDir(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --nodes n1=a --zk a --data-dir /mnt/ssd")
	require.Contains(t, mustRun(t, DeployCommand(), "compose --cluster prod"), "warning: n1 has data-dir: /mnt/ssd")
	mustRun(t, InitCommand(), "plain --nodes n1=a --zk a")
	require.NotContains(t, mustRun(t, DeployCommand(), "compose --cluster plain"), "warning:")
}
