package rootcmd

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/baton/docs"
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

func TestHelpPrintsTheSectionsAboutATerm(t *testing.T) {
	for _, term := range []string{
		"high availability", "split brain", "partition", "fencing", "write-ahead", "fsync", "retention",
		"compaction", "backpressure", "deduplication", "unacknowledged", "authentication", "authorization",
		"permission", "mutual TLS", "rotation", "rolling", "recover", "troubleshoot", "health check",
	} {
		assert.Regexp(t, `(?im)^#+ .*`+term, runHelp(t, cli.ExitOK, strings.Fields(term)...))
	}
	out := runHelp(t, cli.ExitOK, "rolling upgrade")
	assert.Regexp(t, `^From "baton help maintenance":\n\n## Rolling upgrade\n\nNodes`, out)
	assert.NotContains(t, out, "## Membership changes")
	assert.Contains(t, runHelp(t, cli.ExitOK, "ZooKeeper loss"), "### ZooKeeper data is lost")
}

func TestUnknownTopicIsUsageError(t *testing.T) {
	for _, line := range []string{"nonsense", "concepts extra", "../docs.go"} {
		assert.Contains(t, runHelp(t, cli.ExitUsage, strings.Fields(line)...), "baton help topics")
	}
}
