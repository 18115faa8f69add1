package zktest_test

import (
	"regexp"
	"strings"

	"baton/zkclient/fourletter"

	"github.com/stretchr/testify/require"
)

var (
	hexNumber = regexp.MustCompile(`0x[0-9a-f]+`)
	number    = regexp.MustCompile(`\d+(\.\d+)?`)
	date      = regexp.MustCompile(`(Mon|Tue|Wed|Thu|Fri|Sat|Sun) [A-Z][a-z][a-z] \d\d \d\d:\d\d:\d\d [A-Z]+ \d{4}`)
	version   = regexp.MustCompile(`3\.8\.0-\S+, built on \d{4}-\d\d-\d\d \d\d:\d\d UTC`)
)

// shape replaces the parts of a text that differ between runs.
func shape(text string) string {
	text = version.ReplaceAllString(text, "VERSION")
	text = date.ReplaceAllString(text, "DATE")
	text = hexNumber.ReplaceAllString(text, "HEX")
	return number.ReplaceAllString(text, "N")
}

// scriptWords compares the format of the replies to four-letter commands. It compares only the keys
// that the embedded server reports.
func scriptWords(x *transcript) {
	ask := func(word string) string {
		answer, err := fourletter.Send(x.t.Context(), x.addr, word, patience)
		require.NoError(x.t, err, word)
		return answer
	}
	for _, word := range []string{"ruok", "isro", "srvr"} {
		x.logf("%s: %q", word, shape(ask(word)))
	}
	for _, key := range []string{
		"zk_version", "zk_server_state", "zk_uptime", "zk_packets_received", "zk_packets_sent", "zk_min_latency", "zk_avg_latency",
		"zk_max_latency", "zk_num_alive_connections", "zk_connection_drop_count", "zk_outstanding_requests", "zk_global_sessions",
		"zk_stale_sessions_expired", "zk_znode_count", "zk_ephemerals_count", "zk_watch_count", "zk_approximate_data_size",
	} {
		x.logf("mntr: %s", keyLine(x, ask("mntr"), key+"\t"))
	}
	unknown := x.dial("an unknown word")
	unknown.sendRaw([]byte("what"))
	unknown.ended()
}

func keyLine(x *transcript, text, key string) string {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, key) {
			return shape(strings.TrimSuffix(line, "\n"))
		}
	}
	require.Fail(x.t, "no such key", key)
	return ""
}
