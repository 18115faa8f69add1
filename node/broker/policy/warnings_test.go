package policy_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnreachableRuleProducesWarning(t *testing.T) {
	for rules, want := range map[string]string{ // the first rule is on line 2
		"/queue/a.> /queue/b /queue/a.b":     "line 4: the rule for /queue/a.b never applies, because the rule on line 2 matches first",
		"/queue/a.> /queue/a":                "the rule on line 2",
		"/queue/*.> /queue/>":                "the rule on line 2",
		"/topic/*.b /topic/a.b":              "the rule on line 2",
		"/queue/a.*.> /queue/a /queue/a.>":   "line 4: the rule for /queue/a.> never applies, because the rules on lines 2, 3 match first",
		"/queue/a.b /queue/a.* /queue/a.>":   "",
		"/queue/a /queue/a.* /queue/a.>":     "",
		"/queue/a.*.> /queue/a.>":            "",
		"/queue/a.b /queue/a.c /queue/a.*":   "",
		"/queue/> /topic/a":                  "",
		"/queue/* /queue/*.*.*.> /queue/a.>": "",
	} {
		table, err := parse(t, "destinations:\n  - match: "+strings.ReplaceAll(rules, " ", "\n  - match: "))
		require.NoError(t, err)
		if want == "" {
			require.Empty(t, table.Warnings(), rules)
			continue
		}
		require.Len(t, table.Warnings(), 1, rules)
		require.Contains(t, table.Warnings()[0], want)
	}
}

func TestUnknownPlaceholderProducesWarning(t *testing.T) {
	table, err := parse(t, `destinations: [{match: /queue/a, dead-letter: {queue: "DLQ.{queue}"}}]`)
	require.NoError(t, err)
	require.Contains(t, table.Warnings()[0], "line 1: {queue} is not a placeholder")
}

func TestDeadLetterQueueWithPrefixProducesWarning(t *testing.T) {
	table, err := parse(t, `destinations: [{match: /queue/a, dead-letter: {queue: "/queue/DLQ.{name}"}}]`)
	require.NoError(t, err)
	require.Equal(t, []string{`line 1: /queue/ is part of the dead-letter queue's name: use "DLQ.{name}"`}, table.Warnings())
}
