package ensemble

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFindReportsMissingFiles(t *testing.T) {
	dir := t.TempDir()
	java := filepath.Join(dir, "bin", "java")
	require.NoError(t, os.MkdirAll(filepath.Dir(java), 0o700))
	require.NoError(t, os.WriteFile(java, nil, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, zookeeperJar), nil, 0o600))
	_, err := findInstallation(dir, dir)
	require.ErrorIs(t, err, ErrNotInstalled)
	require.ErrorContains(t, err, filepath.Join(dir, loggingJar)+" missing; on Debian run: apt-get install zookeeper libslf4j-java")
	require.NotContains(t, err.Error(), zookeeperJar)
	require.NotContains(t, err.Error(), "Java runtime")

	t.Setenv("PATH", t.TempDir())
	_, err = findInstallation(dir, "")
	require.ErrorContains(t, err, "a Java runtime")

	require.NoError(t, os.WriteFile(filepath.Join(dir, loggingJar), nil, 0o600))
	found, err := findInstallation(dir, dir)
	require.NoError(t, err)
	require.Equal(t, Installation{
		Java:      java,
		ClassPath: []string{filepath.Join(dir, zookeeperJar), filepath.Join(dir, loggingJar)},
	}, found)
}

// The ports of an ensemble do not collide with those of demo nodes at the same base.
func TestPortsDoNotCollide(t *testing.T) {
	taken := map[int]string{}
	for i := range 9 {
		for _, p := range []int{1, 3, 9} {
			taken[100+10*i+p] = "node"
		}
	}
	for _, p := range PortsOf(100, serversMax) {
		require.Empty(t, taken[p.Number], p)
		taken[p.Number] = p.Use
	}
	require.Equal(t, []Port{{100, "client port of ZooKeeper server 1"}}, PortsOf(100, 1))
}

func TestPortIsNotReportedInUseAfterAnotherListenError(t *testing.T) {
	// Listen fails for this port on every machine, unlike for a privileged port.
	err := Config{BasePort: 70000, Servers: 1}.checkPorts()
	require.ErrorContains(t, err, "cannot listen on port 70000")
	require.NotErrorIs(t, err, ErrPortTaken)
	require.NotContains(t, err.Error(), "process")
}
