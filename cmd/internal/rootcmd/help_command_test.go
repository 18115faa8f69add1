package rootcmd

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/baton/docs"
	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
)

func runHelp(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := NewTree()
	root.SetOut(&out)
	root.SetErr(&out)
	_, resolved := resolve(root, append([]string{"help"}, args...))
	require.Equal(t, wantCode, execute(context.Background(), root, resolved), "%v: %s", args, &out)
	return out.String()
}

func TestHelpPrintsEveryListedTopic(t *testing.T) {
	listed := regexp.MustCompile(`(?m)^  (\S+)`).FindAllStringSubmatch(runHelp(t, cli.ExitOK, "topics"), -1)
	pages := docs.Pages()
	require.NotEmpty(t, pages)
	require.Len(t, listed, len(pages))
	for i, p := range pages {
		assert.Equal(t, p.Text, runHelp(t, cli.ExitOK, listed[i][1]), p.Path)
		assert.Equal(t, p.Text, runHelp(t, cli.ExitOK, "../"+p.Path), p.Path)
	}
}

func TestHelpDistinguishesCommandsAndTopics(t *testing.T) {
	assert.Contains(t, runHelp(t, cli.ExitOK, "client"), "Usage:\n  baton client")
	assert.Regexp(t, `^# `, runHelp(t, cli.ExitOK, "clients"))
	assert.Contains(t, runHelp(t, cli.ExitOK), "baton help topics")
}

func TestHelpPrintsTheSectionOfEveryGlossaryTerm(t *testing.T) {
	glossary := runHelp(t, cli.ExitOK, "glossary")
	entries := regexp.MustCompile(`(?m)^- \[([^\]]+)\]`).FindAllStringSubmatch(glossary, -1)
	require.NotEmpty(t, entries)
	for _, entry := range batontest.Sample(entries, 5) {
		term, ok := docs.Define(entry[1])
		require.True(t, ok, entry[1])
		assert.True(t, strings.HasPrefix(term.Definition, entry[1]+":"), "%s: %s", entry[1], term.Definition)
	}
	out := runHelp(t, cli.ExitOK, "rolling upgrades")
	assert.Regexp(t, `(?s)^Rolling upgrade: .*From "baton help maintenance":\n\n## Rolling upgrade\n\nNodes`, out)
	assert.NotContains(t, out, "## Membership changes")
	assert.Contains(t, runHelp(t, cli.ExitOK, "WAL"), "## Write-ahead log")
	assert.Contains(t, runHelp(t, cli.ExitOK, "flow", "control"), "## Flow control")
	assert.Contains(t, runHelp(t, cli.ExitOK, "in", "sync"), "## Replication and quorum")
}

func TestHelpListsTheBestSections(t *testing.T) {
	out := runHelp(t, cli.ExitOK, "disk", "full")
	assert.Equal(t, out, runHelp(t, cli.ExitOK, " disk  full"))
	assert.Contains(t, out, "1. A disk is full (Troubleshooting)\n   A full disk loses no confirmed message.")
	lines := strings.Split(out, "\n")
	assert.LessOrEqual(t, len(lines), 24)
	for _, line := range lines {
		assert.LessOrEqual(t, len(line), helpWidth, line)
	}
	command := regexp.MustCompile(`\$ baton help (.*)`).FindStringSubmatch(out)
	assert.Regexp(t, `^### A disk is full\n`, runHelp(t, cli.ExitOK, command[1]))
}

func TestHelpSearchesWordsThatBeginWithACommand(t *testing.T) {
	for _, query := range []string{"queue full", "node does not start", "send hangs", "cluster size"} {
		assert.Regexp(t, `^Best sections`, runHelp(t, cli.ExitOK, strings.Fields(query)...))
	}
	assert.Contains(t, runHelp(t, cli.ExitOK, "queue purge"), "Usage:\n  baton queue purge")
}

func TestHelpWithoutAResultGivesAdvice(t *testing.T) {
	for _, query := range []string{"nonsense", "make coffee", "queue zzz", "?!", "\xff"} {
		out := runHelp(t, cli.ExitUsage, strings.Fields(query)...)
		assert.Contains(t, out, "baton help topics")
		assert.NotContains(t, out, "unknown command")
	}
	assert.Contains(t, runHelp(t, cli.ExitUsage, "statsu"), "Did you mean baton status?")
}
