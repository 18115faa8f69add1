package clustercmd

import (
	"regexp"
	"slices"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/admin/problem"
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
	// aboutInput matches the log messages whose errors and reasons can quote input.
	aboutInput = regexp.MustCompile(`client|consumer|subscriber|message|selector|transaction|users file|admin request`)
	// aboutFailedLogin matches the log messages whose user name may be a mistyped password.
	aboutFailedLogin = regexp.MustCompile(`authentication failed|login.*refused|refused.*login`)
	// aboutListener matches the exceptions to aboutInput, which concern the client ports.
	aboutListener = regexp.MustCompile(`accept`)
	// safeParameter matches the query parameters of the admin API that cannot quote a message.
	safeParameter = regexp.MustCompile(`(^|[ &])(after|all|body|force|from|id|join|keep-out-ms|leave|limit|node|queue|to|until)=`)
)

// redactLogLine replaces the values of a log line that can quote a message or a secret.
func redactLogLine(line string) string {
	message := ""
	return logField.ReplaceAllStringFunc(line, func(field string) string {
		m := logField.FindStringSubmatch(field)
		key, value := m[1]+m[3], m[2]+m[4]
		text := strings.Trim(value, `"`)
		if key == "msg" {
			message = text
		}
		if isSensitiveField(message, key, text) {
			return strings.TrimSuffix(field, value) + `"` + redacted + `"`
		}
		return field
	})
}

func isSensitiveField(message, key, value string) bool {
	switch key {
	case "selector", "cause", "panic", "message", "job":
		return true
	case "error", "reason":
		return aboutInput.MatchString(message) && !aboutListener.MatchString(message)
	case "user":
		return aboutFailedLogin.MatchString(message)
	case "outcome":
		return value != adminapi.OutcomeDone
	case "target": // an audited request, including its query
		return strings.Contains(safeParameter.ReplaceAllString(value, ""), "=")
	}
	return strings.Contains(value, "selector=")
}

// redactStatus changes the status and the data that it points to.
func redactStatus(s *adminapi.Status) {
	if h := s.History; h != nil {
		for i, x := range h.Symptoms {
			if x.Detail != "" && slices.Contains([]problem.Kind{problem.DeadLettering, problem.TopicDropping}, problem.Kind(x.Kind)) {
				h.Symptoms[i].Detail = redacted
			}
		}
	}
	if h := s.Halt; h != nil {
		for i := range h.Contents {
			h.Contents[i].Detail = ""
		}
	}
	if u := s.Users; u != nil && u.Problem != "" {
		u.Problem = redacted
	}
}

func redactEvent(e adminapi.Event) adminapi.Event {
	if summary, _, hasError := strings.Cut(e.Text, ": "); e.Kind == adminapi.KindUsers && e.Fields["digest"] == "" && hasError {
		e.Text = summary + ": " + redacted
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
