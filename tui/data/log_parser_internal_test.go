package data

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseLog(t *testing.T) {
	for _, c := range []struct{ name, line, level, text string }{
		{
			"slog JSON format",
			`{"time":"2026-05-14T12:41:05.012Z","level":"WARN","msg":"leader suspected","node":"n2","error":"read 1->2 & closed","epoch":7}`,
			"WARN",
			"leader suspected  epoch=7 error=read 1->2 & closed",
		},
		{
			"node event omits attributes",
			`{"time":"2026-05-14T12:41:05.012Z","level":"INFO","msg":"sealed epoch 8","kind":"election.sealed","epoch":8}`,
			"INFO",
			"sealed epoch 8",
		},
		{
			"slog text format",
			`time=2026-05-14T12:41:05.012Z level=INFO msg="state recovered" data_dir=/tmp/zk why="a \"b\" c"`,
			"INFO",
			`state recovered  data_dir=/tmp/zk why=a "b" c`,
		},
		{
			"control characters in slog text format",
			`time=2026-05-14T12:41:05.012Z level=WARN msg=failed login="a\x1b[8mb\nc"`,
			"WARN",
			`failed  login=a\x1b[8mb c`,
		},
		{
			"control characters in slog JSON format",
			`{"time":"2026-05-14T12:41:05.012Z","level":"WARN","msg":"failed\u001b[5m","login":"a\u001b[8mb"}`,
			"WARN",
			`failed\x1b[5m  login=a\x1b[8mb`,
		},
		{
			"ZooKeeper format",
			"2026-05-14 12:41:05,012 [myid:1] - WARN  [QuorumPeer[myid=1](plain=0.0.0.0:2181):o.a.z.s.q.Learner@300] - Unexpected exception",
			"WARN",
			"Unexpected exception",
		},
		{
			"ZooKeeper format without a server ID",
			"2026-05-14 12:41:05,012 - INFO  [main:QuorumPeerConfig@177] - Reading configuration from: zoo.cfg",
			"INFO",
			"Reading configuration from: zoo.cfg",
		},
		{"unknown format", "listening on 127.0.0.1:61610", "", "listening on 127.0.0.1:61610"},
		{"truncated JSON", `{"time":"2026-05`, "", `{"time":"2026-05`},
		{"malformed slog text", `time=later msg="no end`, "", `time=later msg="no end`},
	} {
		l := LogLine{At: time.Unix(1, 0), Source: "n2", Text: c.line}
		parseLog(&l)
		require.Equal(t, []string{c.level, c.text}, []string{l.Level, l.Text}, c.name)
	}
}
