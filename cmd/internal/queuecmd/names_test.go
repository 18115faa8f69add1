package queuecmd

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker/destination"
)

func TestQueueArgument(t *testing.T) {
	for name, want := range map[string]string{
		"DLQ":   "DLQ",
		"-dead": "/queue/-dead",
		"a b":   "'a b'",
		"it's":  `'it'\''s'`,
		"a\x1b": `'a\x1b'`,
	} {
		require.Equal(t, want, destination.QueueArgument(name))
	}
}

func TestQuotedNameIsOneWordOfAShell(t *testing.T) {
	for name, want := range map[string]string{
		"a b": `"a b"`, `CORP\tom`: `"CORP\tom"`, `a"b`: `'a"b'`, "$HOME": `'$HOME'`, `a\`: `'a\'`,
	} {
		require.Equal(t, want, destination.QuoteQueue(name))
	}
}

// listedName returns the text in the first column of baton queue list.
func listedName(t *testing.T, name string) string {
	t.Helper()
	var out strings.Builder
	require.NoError(t, printQueues(&out, 0, []scheduledQueue{{Queue: adminapi.Queue{Name: name, Depth: 987}}}))
	_, row, _ := strings.Cut(out.String(), "\n")
	cell, _, _ := strings.Cut(row, "987")
	return strings.TrimSpace(cell)
}

func TestListedNames(t *testing.T) {
	for name, want := range map[string]string{
		"jobs":           "jobs",
		"a b/ä":          "a b/ä",
		`CORP\tom`:       `CORP\tom`,
		"durable:app:s":  "durable:app:s",
		"durable://a:s":  "durable://a:s",
		"durable:app:s ": "'durable:app:s '",
		"/queue/jobs":    "/queue//queue/jobs",
		"--yes":          "/queue/--yes",
		"jobs\u00a0":     `jobs\xc2\xa0`,
	} {
		require.Equal(t, want, listedName(t, name))
	}
}

// randomQueueName returns the name of a queue or a durable subscription that a client can create.
func randomQueueName(r *rand.Rand) string {
	pieces := []string{
		"jobs", "/queue/", "/topic/", "/temp-queue/", "queue://", "topic://", "http://", "durable:", "//", "/", ":", "%3A",
		",", "?", ".", "*", ">", "-", "~", " ", "\u00a0", "\u3000", "\u202e", "\u200d", `\`, `\u202e`, `\x5c`, "'", `"`, "ä",
	}
	text := func() string {
		var b strings.Builder
		for range 1 + r.IntN(4) {
			b.WriteString(pieces[r.IntN(len(pieces))])
		}
		return b.String()
	}
	if r.IntN(4) == 0 {
		return destination.Label(destination.Durable(text(), text(), 0))
	}
	for {
		list, err := destination.Parse("/queue/" + text())
		if err == nil {
			return list[0].Name
		}
	}
}

func TestCommandsReadAListedNameAsTheSameQueue(t *testing.T) {
	r := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for range 5000 {
		name := randomQueueName(r)
		argument := listedName(t, name)
		if strings.HasSuffix(name, " ") { // the shell removes the quotes
			require.Equal(t, destination.QueueArgument(name), argument)
			argument = strings.ReplaceAll(argument[1:len(argument)-1], `'\''`, "'")
		}
		require.False(t, strings.HasPrefix(argument, "-"), "%q is a flag", argument)
		parsed, err := parseQueue("QUEUE", argument)
		require.NoError(t, err, "queue %q", name)
		require.Equal(t, name, parsed)

		parsed, err = destination.ParseQueue(destination.FormatQueue(name)) // as in a request to the admin API
		require.NoError(t, err, "queue %q", name)
		require.Equal(t, name, parsed)
	}
}
