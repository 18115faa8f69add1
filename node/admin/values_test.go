package admin_test

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/node/admin"
)

// TestEmptyZeroAndNegativeValues walks over every query parameter and over the fields of the request bodies.
// The test of the same name in cmd/internal/rootcmd walks over the flags and the configuration keys.
func TestEmptyZeroAndNegativeValues(t *testing.T) {
	// For these parameters, 0 and -1 are ordinary text: a name, a cursor or a search term.
	text := []string{"queue", "id", "selector", "text", "origin", "to", "join", "leave", "node"}
	textCursors := []string{"GET /v1/schedules", "GET /v1/queues/{queue}/messages"}
	// The reference states what 0 means for these parameters.
	definesZero := []string{"after", "body", "delay", "keep_out_ms", "position"}

	for pattern, names := range admin.QueryParameters {
		for _, name := range names {
			values := []string{"", " "}
			isText := slices.Contains(text, name) || name == "after" && slices.Contains(textCursors, pattern)
			if !isText {
				values = append(values, "-1", "-1s")
			}
			if !isText && !slices.Contains(definesZero, name) {
				values = append(values, "0")
			}
			for _, value := range values {
				request := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(pattern, "1") + "?" + name + "=" + url.QueryEscape(value)
				expectRefusal(t, request, "", name)
			}
		}
	}

	for request, fields := range map[string]string{
		"POST /v1/queues/q/messages": "headers priority expires non_persistent dedup_id",
		"POST /v1/queues/q/move":     "to refs all group origin selector text before",
		"POST /v1/queues/q/purge":    "refs group origin selector text before",
		"POST /v1/queue-sets/purge":  "queues pattern group origin selector text",
		"POST /v1/skip":              "position epoch checksum",
		"POST /v1/revocations":       "name kind serial cluster dry_run",
	} {
		for name := range strings.FieldsSeq(fields) {
			for _, value := range []string{"null", `""`, `" "`, "-1"} {
				expectRefusal(t, request, `{"`+name+`":`+value+"}", "the field "+name)
			}
		}
	}
}

// expectRefusal checks that a request fails with the status 400 and an error that contains want.
func expectRefusal(t *testing.T, request, body, want string) {
	t.Helper()
	status, response, operator := sendRaw(t, request, body)
	assert.Equal(t, http.StatusBadRequest, status, "%s %s", request, body)
	assert.Contains(t, response, want, "%s %s", request, body)
	assert.NotRegexp(t, `Go |adminapi|int\d|json:`, response)
	assert.Zero(t, *operator, "%s %s", request, body)
}

func TestScheduleFilterNeedsMilliseconds(t *testing.T) {
	for _, query := range []string{"from=1800000000", "until=1800000000000000", "queue=q&until=0"} {
		expectRefusal(t, "DELETE /v1/schedules?"+query, "", "in milliseconds")
	}
}

func TestPublishRefusesFieldsWithoutEffect(t *testing.T) {
	for body, want := range map[string]string{
		`{"headers":[null]}`:                                        "a header has no name",
		`{"headers":[{"name":"","value":"a"}]}`:                     "a header has no name",
		`{"headers":[{"name":"AMQ_SCHEDULED_DELAY","value":"10"}]}`: "cannot schedule",
		`{"expires":"1969-12-31T00:00:00Z"}`:                        "after the start of 1970",
		`{"expires":"1970-01-01T00:00:00Z"}`:                        "after the start of 1970",
		`{"expires":"tomorrow"}`:                                    "RFC 3339",
		`{"headers":{"a":"b"}}`:                                     "the field headers needs a list",
		`{"headers":[1]}`:                                           "the field headers needs an object",
		`{"headers":[{},{"name":1}]}`:                               "the field name needs a string",
		`{"body_base64":1}`:                                         "the field body_base64 needs a string",
		`{"body_base64":"!"}`:                                       "not valid base64",
		`{"body":1}`:                                                "the field body needs a string",
		`[]`:                                                        "expected a JSON object",
		`null`:                                                      "expected a JSON object",
	} {
		expectRefusal(t, "POST /v1/queues/q/messages", body, want)
	}
}
