package operation

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/escape"
)

func TestCommandQuotesTheTextOfUsers(t *testing.T) {
	const selector = "name = 'a  b' OR x = '$(id)'"
	j := job{Messages: Messages{Filter: adminapi.Filter{Selector: selector}}, action: sets.Move, command: "queue move", to: "a;b"}
	require.Equal(t, "baton queue move /queue/--yes --selector "+escape.ShellQuote(selector)+" --to 'a;b' --cluster c",
		j.commandFor([]adminapi.QueueResult{{Queue: "--yes"}}).Line("--cluster c"))
	c := Command{name: "subscription delete", operands: []string{"-", "--yes"}}
	require.Equal(t, "baton subscription delete --cluster c -- - --yes", c.Line("--cluster c"))
}

func TestPatternMatchesExactlyTheTargets(t *testing.T) {
	existing := mapped(strings.Fields("s.a.1 s.a.2 s.b.1 t.1 t.2 t.3 u v"), func(name string) adminapi.Queue {
		return adminapi.Queue{Name: name}
	})
	for targets, want := range map[string]string{
		"s.a.1 s.a.2":       "s.a.>",
		"s.b.1 s.a.1 s.a.2": "s.>",
		"t.1 t.2":           "",
		"s.b.1 t.1":         "",
		"u v":               "",
	} {
		require.Equal(t, want, findPattern(strings.Fields(targets), existing), targets)
	}
}

func TestExportReportsWhatTheFilesHold(t *testing.T) {
	responses := map[string]string{
		"whole":   `{"message":{}} {"result":{"done":1}}`,
		"partial": `{"message":{}} {"result":{"done":1,"kept":1,"reason":"map"}}`,
		"empty":   `{"result":{}}`,
		"broken":  `{"message":{}}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if queue, ok := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, "/v1/queues/"), "/export"); ok {
			for line := range strings.FieldsSeq(responses[queue]) { // a node ends each entry with a line feed
				io.WriteString(w, line+"\n")
			}
		} else {
			io.WriteString(w, `{"finished":true}`)
		}
	}))
	defer server.Close()
	create := func(queue string, fill func(io.Writer) error) (string, error) { return queue, fill(new(bytes.Buffer)) }
	for queues, want := range map[string]string{
		"whole":                `^saved whole \(jsonl\): 1 message from queue whole$`,
		"partial":              `^incomplete: saved partial .*1 message not exported: map`,
		"empty":                `^saved no messages$`,
		"broken":               `^incomplete: saved no messages.*Not saved: 1 queue`,
		"empty whole partial":  `^incomplete: saved 2 files in .: 2 messages`,
		"whole broken partial": `^incomplete: saved 1 file .*Not saved: 2 queues \(broken, partial\)`,
	} {
		admin := &adminapi.Client{Address: server.Listener.Addr().String()}
		result := Export(Messages{Queues: strings.Fields(queues)}, create).Run(t.Context(), admin, func(string) {})
		require.Regexp(t, want, result.String())
	}
}
