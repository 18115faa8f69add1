package cluster_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/load"
)

func TestInjectedFaultsAreListedUntilTheyAreRepaired(t *testing.T) {
	batontest.Long(t, "starts a cluster")
	c := launch(t, config(t, ""))
	leader(t, c)
	_, err := c.StartLoad(load.Config{Rate: 10})
	require.NoError(t, err)
	require.NoError(t, c.InjectHidden(testContext(t), "cut-zookeeper", "n1"))
	for _, step := range []struct{ action, want string }{
		{"delay n3", "delay n3"},
		{"delay n3", "delay n3"},
		{"slow-disk", "delay n3, slow-disk"},
		{"heal n3", "slow-disk"},
		{"pause n2", "slow-disk, pause n2"},
		{"heal", "pause n2"},
		{"kill n2", "kill n2"},
		{"hold-consumers", "kill n2, hold-consumers"},
		{"start-all", "hold-consumers"},
		{"stop-producers", "stop-producers"},
		{"normal-load", ""},
	} {
		verb, target, _ := strings.Cut(step.action, " ")
		require.NoError(t, c.Do(testContext(t), verb, target))
		var listed []string
		for _, f := range c.Injected() {
			listed = append(listed, strings.TrimSpace(f.Name+" "+f.Node))
		}
		require.Equal(t, step.want, strings.Join(listed, ", "), "after %s", step.action)
	}
}
