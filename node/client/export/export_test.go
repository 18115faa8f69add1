package export

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseOmitsHeadersThatCouldSuppressTheMessage(t *testing.T) {
	m, err := Parse([]byte(`{"id":"ID:a","destination":"/queue/a","redelivered":true,"body_type":"bytes","body":"x","headers":{
		"message-id":"ID:a","destination":"/queue/a","redelivered":"true","JMSXDeliveryCount":"7","expires":"1","ack":"1",
		"baton-dedup-id":"a","baton-sent-dedup-id":"a","baton-jms-0":"AAAA","transaction":"t","content-length":"9",
		"AMQ_SCHEDULED_DELAY":"60000","AMQ_SCHEDULED_REPEAT":"3","scheduledJobId":"j","color":"red"},
		"property_types":{"AMQ_SCHEDULED_REPEAT":"int"}}`))
	require.NoError(t, err)
	require.Equal(t, Message{Headers: map[string]string{"color": "red"}, Body: []byte("x"), Destination: "/queue/a"}, m)
}

func TestParseRejectsInvalidLines(t *testing.T) {
	for line, reason := range map[string]string{
		`hello`:                              "not an exported message",
		`[{"body":"x"}]`:                     "not a JSON object",
		`null`:                               "either body or body_base64",
		`{"error":"no broker is available"}`: `unknown field "error"`,
		`{"body":"x"}{"body":"y"}`:           "after top-level value",
		`{"body":"x","body":"y"}`:            `"body" is repeated`,
		`{"body":"x","body_base64":"eA=="}`:  "either body or body_base64",
		`{"body_base64":"e"}`:                "body_base64 is invalid",
		"{\"body\":\"\xff\"}":                "invalid UTF-8",
		`{"body":{"a":1}}`:                   "body cannot hold a JSON object",
		`{"body":"x","body_type":"map"}`:     "must be text, bytes",
		`{"body":"x","body_type":"none"}`:    "the body is not empty",

		`{"body":"","headers":{"a/b":1}}`:                                 "headers cannot hold a JSON number",
		`{"body":"","property_types":{"\u001b":[]}}`:                      "property_types cannot hold a JSON array",
		`{"body":"","headers":{"":"x"}}`:                                  "has no name",
		`{"body":"","headers":{"a":"\u0000"}}`:                            "contains NUL",
		`{"body":"","headers":{"baton-property-type":"x"}}`:               "needs an entry in property_types",
		`{"body":"","property_types":{"n":"int"}}`:                        "not in headers",
		`{"body":"","headers":{"n":"128"},"property_types":{"n":"byte"}}`: `of the type "byte"`,
		`{"body":"","headers":{"n":"1"},"property_types":{"n":"number"}}`: `of the type "number"`,
	} {
		_, err := Parse([]byte(line))
		require.ErrorContains(t, err, reason, line)
	}
}

func TestParseRejectsEveryTruncation(t *testing.T) {
	const line = `{"id":"ID:a","redelivered":false,"headers":{"n":"1"},"property_types":{"n":"int"},"body":"a\"}\u00fc"}`
	_, err := Parse([]byte(line))
	require.NoError(t, err)
	for end := 1; end < len(line); end++ {
		_, err := Parse([]byte(line[:end]))
		require.ErrorContains(t, err, "the line is truncated", line[:end])
	}
}
