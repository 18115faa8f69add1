package cluster_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/load"
)

func TestExerciseGradesActionsByEffect(t *testing.T) {
	c := launch(t, config(t, ""))
	leader(t, c)
	_, err := c.StartLoad(load.Config{Rate: 10})
	require.NoError(t, err)
	do := func(action string) error {
		verb, target, _ := strings.Cut(action, " ")
		return c.Do(testContext(t), verb, target)
	}
	for _, test := range []struct {
		hidden   string
		remedies []string
		wrong    []string
	}{
		{"kill n2", []string{"start n2", "start-all", "wipe n2"}, []string{"heal", "heal n2", "resume", "normal-load"}},
		{"cut n2", []string{"heal n2", "heal"}, []string{"heal n3", "start-all", "restart n2"}},
		{"cut-zookeeper n2", []string{"heal n2", "heal"}, []string{"heal n3", "wipe n2"}},
		{"fill-disk n2", []string{"heal n2", "heal", "wipe n2"}, []string{"heal n3", "restart n2"}},
		{"hang-disk n2", []string{"heal n2", "heal", "wipe n2"}, []string{"heal n3", "start-all"}},
		{"hold-consumers", []string{"normal-load", "stop-producers"}, []string{"heal", "slow-consumers"}},
	} {
		for _, remedy := range test.remedies {
			verb, target, _ := strings.Cut(test.hidden, " ")
			require.NoError(t, c.InjectHidden(testContext(t), verb, target))
			for _, action := range test.wrong {
				require.NoError(t, do(action))
			}
			require.False(t, c.Exercise().Repaired, test.hidden)
			require.NoError(t, do(remedy))
			require.True(t, c.Exercise().Repaired, "%s repairs %s", remedy, test.hidden)
			require.Equal(t, test.wrong, c.Exercise().Wrong, test.hidden)
		}
	}

	// An action that undoes the learner's own mistake is not a second mistake.
	require.NoError(t, c.InjectHidden(testContext(t), "cut-zookeeper", "n2"))
	var mistakes []string
	for mistake, undo := range map[string]string{
		"kill n3":        "start-all",
		"pause n3":       "resume",
		"delay n3":       "heal n3",
		"slow-disk n3":   "heal n3",
		"ignore-log n1":  "heal n1",
		"slow-consumers": "normal-load",
	} {
		require.NoError(t, do(mistake))
		require.NoError(t, do(undo))
		mistakes = append(mistakes, mistake)
	}
	require.Equal(t, mistakes, c.Exercise().Wrong)
	require.False(t, c.Exercise().Repaired)
}
