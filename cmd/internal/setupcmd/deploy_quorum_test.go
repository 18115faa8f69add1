package setupcmd

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// requireClosedEnsemble checks that a ZooKeeper container authenticates the other servers. extra is its
// variable ZOO_CFG_EXTRA. The container has the directory source at mountPath.
func requireClosedEnsemble(t *testing.T, extra, source, mountPath string) {
	t.Helper()
	settings := map[string]string{}
	for line := range strings.FieldsSeq(extra) {
		key, value, _ := strings.Cut(line, "=")
		settings[key] = value
	}
	require.Equal(t, "true", settings["sslQuorum"])
	for key, name := range map[string]string{"keyStore": quorumKeyStore, "trustStore": quorumTrustStore} {
		require.Equal(t, path.Join(mountPath, name), settings["ssl.quorum."+key+".location"])
		require.FileExists(t, path.Join(source, name))
	}
	require.NoFileExists(t, path.Join(source, quorumCAKey))
}

func TestComposeEnsembleAdmitsOnlyItsServers(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --nodes n1=a --zk a,b,c")
	var file struct {
		Services map[string]struct {
			Environment map[string]string
			Volumes     []any
		}
	}
	text := mustRun(t, DeployCommand(), "compose --cluster prod")
	require.NoError(t, yaml.Unmarshal([]byte(text), &file))
	for _, name := range []string{"zk1", "zk2", "zk3"} {
		service := file.Services[name]
		mount := regexp.MustCompile(`(\S+):(\S+):ro`).FindStringSubmatch(fmt.Sprint(service.Volumes[0]))
		require.NotNil(t, mount, "%s mounts no certificate", name)
		requireClosedEnsemble(t, service.Environment["ZOO_CFG_EXTRA"], mount[1], mount[2])
	}
}

func TestKubernetesEnsembleAdmitsOnlyItsServers(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod"+threePods+threeZooKeepers)
	text := mustRun(t, DeployCommand(), "k8s --cluster prod")
	var set struct {
		Spec struct {
			Template struct {
				Spec struct {
					Containers []struct {
						Env    []struct{ Name, Value string }
						Mounts []map[string]string `yaml:"volumeMounts"`
					}
					Volumes []struct {
						Name   string
						Secret map[string]string
					}
				}
			}
		}
	}
	lastDocument := text[strings.LastIndex(text, "\n---\n"):]
	require.NoError(t, yaml.Unmarshal([]byte(lastDocument), &set))
	pod := set.Spec.Template.Spec
	require.Len(t, pod.Volumes, 1, "the pod has no certificate")

	// The first lines of the manifests create the Secret.
	create := regexp.MustCompile(`create secret generic ` + pod.Volumes[0].Secret["secretName"] + ` --from-file (\S+)`)
	require.Regexp(t, create, text)
	mountPaths := map[string]string{}
	for _, mount := range pod.Containers[0].Mounts {
		mountPaths[mount["name"]] = mount["mountPath"]
	}
	env := map[string]string{}
	for _, variable := range pod.Containers[0].Env {
		env[variable.Name] = variable.Value
	}
	requireClosedEnsemble(t, env["ZOO_CFG_EXTRA"], create.FindStringSubmatch(text)[1], mountPaths[pod.Volumes[0].Name])
}

// Without netty-codec.jar, a server with sslQuorum closes its election port at the first connection.
func TestZooKeeperFileNamesAUnitWithTheClassPathForQuorumTLS(t *testing.T) {
	enterTempDir(t)
	mustRun(t, InitCommand(), "prod --zk zk1,zk2,zk3"+threeNodes)
	config := mustRun(t, DeployCommand(), "zookeeper --cluster prod")
	require.Contains(t, config, "sslQuorum=true")
	require.Contains(t, config, "baton deploy zookeeper-systemd")
	unit := mustRun(t, DeployCommand(), "zookeeper-systemd")
	require.Regexp(t, `-cp \S*/usr/share/java/netty-codec\.jar`, unit)
}
