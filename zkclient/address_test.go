package zkclient_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/zkclient"
)

func TestParseServers(t *testing.T) {
	for in, want := range map[string]struct {
		servers []string
		root    string
	}{
		"":                             {nil, ""},
		"zk1":                          {[]string{"zk1:2181"}, ""},
		"zk1:2182, zk2":                {[]string{"zk1:2182", "zk2:2181"}, ""},
		"zk1:1,zk2:65535,zk3:3/a/b":    {[]string{"zk1:1", "zk2:65535", "zk3:3"}, "/a/b"},
		"10.0.0.1:2181/":               {[]string{"10.0.0.1:2181"}, ""},
		"::1,[::2],[::3]:2183/brokers": {[]string{"[::1]:2181", "[::2]:2181", "[::3]:2183"}, "/brokers"},
	} {
		servers, root, err := zkclient.ParseServers(in)
		require.NoError(t, err, in)
		require.Equal(t, want.servers, servers, in)
		require.Equal(t, want.root, root, in)
	}
	for in, says := range map[string]string{
		"127.0.0.1:99999":   `"127.0.0.1:99999" must have a port between 1 and 65535`,
		"zk1:2181,zk2:0":    `"zk2:0" must have a port`,
		"zk1:":              `"zk1:" must have a port`,
		"zk1:client":        `"zk1:client" must have a port`,
		":2181":             `":2181" must have the form host:port`,
		"zk1:2181:3":        `must have the form host:port`,
		"z k:2181":          `must have the form host:port`,
		"10.0.0.256":        `"10.0.0.256" is not a valid host name or IP address`,
		"zk1;zk2:2181":      `is not a valid host name`,
		"zk1..example":      `is not a valid host name`,
		"/brokers":          `contains no server address`,
		"zk1/a,zk2/a":       `contains a comma`,
		"zk1:2181//a":       `is not a valid ZooKeeper path`,
		"zk1:2181/a/":       `is not a valid ZooKeeper path`,
		"zk1:2181/a/../b":   `is not a valid ZooKeeper path`,
		"zk1:2181/a,zk2:21": `write the path once`,
	} {
		_, _, err := zkclient.ParseServers(in)
		require.ErrorContains(t, err, says, in)
	}
}

func TestResolve(t *testing.T) {
	require.NoError(t, zkclient.Resolve(t.Context(), []string{"name with spaces:1", "[::1]"}))
	err := zkclient.Resolve(t.Context(), []string{batontest.UnresolvableHost + ":2181"})
	require.ErrorContains(t, err, "cannot resolve any ZooKeeper server (lookup "+batontest.UnresolvableHost)
}
