package e2e

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/cmd/batontest"
)

// object is a decoded YAML mapping.
type object = map[string]any

// lookup returns the value at a path of keys, or the zero value if there is none.
func lookup[T any](v any, path string) T {
	for key := range strings.SplitSeq(path, ".") {
		m, _ := v.(object)
		v = m[key]
	}
	value, _ := v.(T)
	return value
}

// deployObjects returns the output of baton deploy, and its documents by "kind/name".
func deployObjects(t *testing.T, args ...string) (string, map[string]object) {
	o := baton(t, "", append([]string{"deploy"}, args...)...)
	require.Zero(t, o.code, o.stderr)
	all := map[string]object{}
	for d := yaml.NewDecoder(strings.NewReader(o.stdout)); ; {
		var doc object
		err := d.Decode(&doc)
		if errors.Is(err, io.EOF) {
			return o.stdout, all
		}
		require.NoError(t, err)
		all[lookup[string](doc, "kind")+"/"+lookup[string](doc, "metadata.name")] = doc
	}
}

// randomLoopback returns a loopback address on which the default ports are free.
func randomLoopback(t *testing.T) string {
	host := fmt.Sprintf("127.%d.%d.1", 1+mathrand.IntN(250), mathrand.IntN(250))
	t.Log("address:", host)
	return host
}

// skipWithout skips the test unless the programs are installed. CI does not install them.
func skipWithout(t *testing.T, programs ...string) {
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("%s is not installed; see CONTRIBUTING.md", p)
		}
	}
}

// listFields returns one line for each value in v. List elements are identified by their name, or else
// by their index. Image tags depend on the build, and are omitted.
func listFields(path string, v any) (lines []string) {
	switch v := v.(type) {
	case object:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			lines = append(lines, listFields(path+"."+key, v[key])...)
		}
	case []any:
		for i, e := range v {
			lines = append(lines, listFields(fmt.Sprintf("%s[%s]", path, cmp.Or(lookup[string](e, "name"), strconv.Itoa(i))), e)...)
		}
	case string:
		if strings.HasSuffix(path, ".image") {
			v, _, _ = strings.Cut(v, ":")
		}
		return []string{fmt.Sprintf("%s = %q", path, v)}
	}
	if lines == nil {
		return []string{fmt.Sprintf("%s = %v", path, v)}
	}
	return lines
}

// acceptedManifests is the file with the fields that kube-apiserver accepted most recently. The path is
// absolute because tests change the working directory.
var acceptedManifests, _ = filepath.Abs("testdata/accepted_manifests.txt")

// validatedKubernetes holds the arguments of baton deploy for acceptedManifests.
var validatedKubernetes = []string{"k8s", "--namespace", "baton", "--storage-class", "fast"}

func formatManifests(all map[string]object) string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		lines = append(lines, listFields(name, all[name])...)
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), ".spec.template.spec.", " pod.") + "\n"
}

// CI has no kube-apiserver. This test rejects any change to the manifests that an API server has not
// validated, such as a misspelled or missing field.
func TestKubernetesManifestsWereValidated(t *testing.T) {
	_, all := deployObjects(t, validatedKubernetes...)
	accepted, err := os.ReadFile(acceptedManifests)
	require.NoError(t, err)
	require.Equal(t, string(accepted), formatManifests(all),
		"run TestKubernetesAcceptsManifests, which updates the file; see CONTRIBUTING.md")
}

func TestKubernetesManifestsProtectQuorumAndKeys(t *testing.T) {
	_, all := deployObjects(t, "k8s")
	for _, name := range []string{"baton", "zookeeper"} {
		set := all["StatefulSet/"+name]
		require.Equal(t, "Parallel", lookup[string](set, "spec.podManagementPolicy"), "a cold start needs a quorum")
		for _, pod := range []string{name + "-0", name + "-1", name + "-2"} { // each pod has a stable address
			require.Equal(t, object{"statefulset.kubernetes.io/pod-name": pod}, lookup[object](all["Service/"+pod], "spec.selector"))
			require.Empty(t, lookup[string](all["Service/"+pod], "spec.clusterIP"))
			require.True(t, lookup[bool](all["Service/"+pod], "spec.publishNotReadyAddresses"))
		}
		require.NotEmpty(t, lookup[[]any](set,
			"spec.template.spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution"))
		require.NotEmpty(t, lookup[[]any](all["NetworkPolicy/"+name], "spec.ingress"))
		require.NotEmpty(t, lookup[object](lookup[[]any](set, "spec.template.spec.containers")[0], "startupProbe"))
		require.Equal(t, 1, lookup[int](all["PodDisruptionBudget/"+name], "spec.maxUnavailable"))
	}
	for _, field := range []string{
		`containers[baton].readinessProbe.httpGet.path = "/readyz"`,
		`containers[baton].livenessProbe.httpGet.path = "/healthz"`,
		`containers[zookeeper].readinessProbe.exec.command`,
		`containers[zookeeper].env[ZOO_AUTOPURGE_PURGEINTERVAL].value = "1"`,
		`containers[config-sync].args[4] = "--follow"`,
		`containers[config-sync].lifecycle.preStop.sleep.seconds = 5`,
	} {
		require.Contains(t, formatManifests(all), field)
	}
	pod := lookup[object](all["StatefulSet/baton"], "spec.template.spec")
	isSecret := map[string]bool{}
	for _, v := range lookup[[]any](pod, "volumes") {
		isSecret[lookup[string](v, "name")] = lookup[object](v, "emptyDir") == nil
	}
	for i, c := range lookup[[]any](pod, "containers") {
		for _, m := range lookup[[]any](c, "volumeMounts") {
			require.False(t, i == 0 && isSecret[lookup[string](m, "name")], "the broker mounts a secret that all pods share")
			require.Empty(t, lookup[string](m, "subPath")+lookup[string](m, "subPathExpr"), "Kubernetes does not update such a mount")
		}
	}
}

// The health check of the Compose file needs only the baton binary, and follows the node's readiness.
func TestComposeHealthCheck(t *testing.T) {
	batontest.Long(t, "starts servers")
	host := randomLoopback(t)
	dir := initCluster(t, host)
	text, all := deployObjects(t, "compose")
	for name, service := range lookup[object](all["/"], "services") {
		require.Regexp(t, `^[1-9]\d*:[1-9]\d*$`, lookup[string](service, "user"), name)
		require.NotEmpty(t, lookup[[]any](service, "healthcheck.test"), name)
	}
	test := lookup[[]any](all["/"], "services.n1.healthcheck.test")
	require.Equal(t, []any{"CMD", "/usr/local/bin/baton"}, test[:2])
	config := filepath.Join(t.TempDir(), "config")
	require.Zero(t, baton(t, "", "config", "sync", filepath.Join(dir, "n1"), config).code)
	var args []string
	for _, a := range test[2:] {
		args = append(args, strings.Replace(a.(string), "/etc/baton", config, 1))
	}
	baton(t, "", args...).refused(t, 3, "cannot reach")
	run := []string{"node", "run", "--config", filepath.Join(config, "baton.yaml")}
	t.Run("without ZooKeeper", func(t *testing.T) {
		start(t, append(run, "--zk", host+":1")...)
		await(t, "the node has opened its store", func() bool {
			o := baton(t, "", args...)
			return o.code == 1 && !strings.Contains(o.stderr, "opening its store")
		})
		baton(t, "", args...).refused(t, 1, "not ready: the node has no leader")
	})
	start(t, run...)
	await(t, "the node is ready", func() bool { return baton(t, "", args...).code == 0 })
	require.Equal(t, "n1 is ready: leader, serving\n", baton(t, "", "node", "ready", "n1").stdout)

	t.Run("docker compose config", func(t *testing.T) {
		skipWithout(t, "docker-compose")
		require.NoError(t, os.WriteFile("compose.yaml", []byte(text), 0o600))
		check(t, "docker-compose", "config", "--quiet")
	})
}

// startAPIServer starts etcd and kube-apiserver, and returns a function that runs kubectl.
func startAPIServer(t *testing.T) func(stdin string, args ...string) (string, error) {
	dir := t.TempDir()
	host := randomLoopback(t)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	keyFile := filepath.Join(dir, "key")
	tokenFile := filepath.Join(dir, "tokens")
	token := rand.Text()
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{
		Type:  "RSA PRIVATE KEY",
		Bytes: x509.MarshalPKCS1PrivateKey(key),
	}), 0o600))
	require.NoError(t, os.WriteFile(tokenFile, []byte(token+",admin,admin,system:masters\n"), 0o600))
	etcd := "http://" + host + ":2379"
	startCommand(t, exec.Command("etcd", "--data-dir", filepath.Join(dir, "etcd"), "--listen-client-urls", etcd,
		"--advertise-client-urls", etcd, "--listen-peer-urls", "http://"+host+":2380"))
	startCommand(t, exec.Command("kube-apiserver", "--etcd-servers", etcd, "--bind-address", host,
		"--advertise-address", "192.0.2.1", "--cert-dir", dir,
		"--token-auth-file", tokenFile, "--service-account-key-file", keyFile, "--service-account-signing-key-file", keyFile,
		"--service-account-issuer", "test", "--service-cluster-ip-range", "10.96.0.0/24", "--disable-admission-plugins", "ServiceAccount"))
	kubectl := func(stdin string, args ...string) (string, error) {
		cmd := exec.Command("kubectl", append([]string{
			"--kubeconfig", os.DevNull, "--cache-dir", dir, "--server", "https://" + host + ":6443",
			"--insecure-skip-tls-verify", "--token", token, "--namespace", "baton",
			"--warnings-as-errors",
		}, args...)...)
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	await(t, "kube-apiserver is ready", func() bool {
		_, err := kubectl("", "get", "--raw", "/readyz")
		return err == nil
	})
	return kubectl
}

// A real API server accepts the manifests with strict field validation, and admits their pods at the
// restricted Pod Security level. The test then records the manifests in acceptedManifests.
func TestKubernetesAcceptsManifests(t *testing.T) {
	batontest.Long(t, "starts kube-apiserver")
	skipWithout(t, "etcd", "kube-apiserver", "kubectl")
	kubectl := startAPIServer(t)
	apply := func(text string) (string, error) { return kubectl(text, "apply", "--validate=strict", "-f", "-") }
	out, err := apply(`{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "baton",
		"labels": {"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted"}}}`)
	require.NoError(t, err, out)
	text, all := deployObjects(t, validatedKubernetes...)
	out, err = apply(text)
	require.NoError(t, err, out)
	fields := formatManifests(all)
	out, _ = apply(strings.Replace(text, "startupProbe", "startProbe", 1))
	require.Contains(t, out, "unknown field", "validation is strict")

	for _, name := range []string{"baton", "zookeeper"} { // the API server validates a pod more fully than a template
		spec := lookup[object](all["StatefulSet/"+name], "spec.template.spec")
		spec["volumes"] = append(lookup[[]any](spec, "volumes"), object{
			"name":                  "data",
			"persistentVolumeClaim": object{"claimName": "data"},
		})
		pod, err := json.Marshal(object{
			"apiVersion": "v1",
			"kind":       "Pod",
			"metadata":   object{"name": name},
			"spec":       spec,
		})
		require.NoError(t, err)
		out, _ = apply(strings.ReplaceAll(string(pod), `"runAsNonRoot":true`, `"runAsNonRoot":false`))
		require.Contains(t, out, "violates PodSecurity", "admission is enforced")
		out, err = apply(string(pod))
		require.NoError(t, err, out)
	}
	require.NoError(t, os.WriteFile(acceptedManifests, []byte(fields), 0o644))
}
