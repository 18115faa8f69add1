package clustercmd

import (
	"regexp"
	"strings"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/health"
)

// This file removes the text from a support bundle that can quote a message or a secret. Nodes never
// report bodies, headers or credentials as such. However, a consumer's rejection reason can quote a
// body, a selector or a search text quotes a message, a parser error quotes its input, and a user
// can type a password into the login field.

const redacted = "[redacted]"

var (
	// logField matches a field of a text or JSON log line. The last value of a truncated line has no
	// closing quote.
	logField = regexp.MustCompile(`([\w.-]+)=("(?:[^"\\]|\\.)*"?|\S*)|"([\w.-]+)":("(?:[^"\\]|\\.)*"?|[^,}]*)`)
	// safeParameter matches the query parameters of the admin API that cannot quote a message.
	safeParameter = regexp.MustCompile(`(^|[ &])(after|all|body|force|from|id|join|keep_out_ms|leave|limit|node|queue|to|until)=`)
)

// redactLogLine replaces the values of a log line that can quote a message or a secret.
func redactLogLine(line string) string {
	return logField.ReplaceAllStringFunc(line, func(field string) string {
		m := logField.FindStringSubmatch(field)
		// Only one of the two alternatives of logField matches, so the groups of the other are empty.
		textKey, textValue := m[1], m[2]
		jsonKey, jsonValue := m[3], m[4]
		key := textKey + jsonKey
		value := textValue + jsonValue
		if isSensitiveField(key, strings.Trim(value, `"`)) {
			return strings.TrimSuffix(field, value) + `"` + redacted + `"`
		}
		return field
	})
}

// isSensitiveField reports whether a log field can quote a message or a secret. A log call puts an
// error that can quote input in the field "cause", and an unverified user name in the field "login".
func isSensitiveField(key, value string) bool {
	switch key {
	case "selector", "cause", "login", "panic", "message", "job":
		return true
	case "outcome":
		return value != adminapi.OutcomeDone
	case "details": // an audited request, including its query
		withoutSafeParameters := safeParameter.ReplaceAllString(value, "")
		return strings.Contains(withoutSafeParameters, "=")
	}
	return strings.Contains(value, "selector=")
}

// redactStatus removes the text that can quote a message or a secret. It also modifies the data that s
// points to.
func redactStatus(s *adminapi.Status) {
	for i, symptom := range s.History.Symptoms {
		kind := health.Kind(symptom.Kind)
		sensitive := kind == health.DeadLettering || kind == health.TopicDropping
		if sensitive && symptom.Details != "" {
			s.History.Symptoms[i].Details = redacted
		}
	}
	if h := s.Halt; h != nil {
		for i := range h.Contents {
			h.Contents[i].Details = ""
		}
	}
	if u := s.Users; u != nil && u.Problem != "" {
		u.Problem = redacted
	}
	if file := s.ConfigFile; file != nil && file.Problem != "" {
		file.Problem = redacted
	}
}

// redactEpisodes removes the causes that can contain the text that redactStatus removes.
func redactEpisodes(list []history.Episode) {
	for i, e := range list {
		switch e.Kind {
		case health.DeadLettering, health.TopicDropping, health.Configuration:
			list[i].Cause = redacted
			list[i].LastCause = ""
		}
	}
}

// redactEvent removes the error text from the event of a failed reload of the users file or of the
// configuration file.
func redactEvent(e adminapi.Event) adminapi.Event {
	if e.Kind == adminapi.KindUsers && e.Fields["digest"] == "" { // only a successful reload has a digest
		e.Text = "cannot reload the users file: " + redacted
	}
	if e.Kind == adminapi.KindConfigInvalid {
		e.Text = "cannot reload the configuration file: " + redacted
	}
	return e
}

func redactSelectors(list []adminapi.Connection) {
	for _, c := range list {
		for i := range c.Consumers {
			if c.Consumers[i].Selector != "" {
				c.Consumers[i].Selector = redacted
			}
		}
	}
}
