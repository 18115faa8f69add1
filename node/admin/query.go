package admin

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// queryParameters lists the query parameters of the routes under /v1, by pattern. A route that is not
// listed has none.
var queryParameters = map[string][]string{
	"GET /v1/record-times":            {"position"},
	"GET /v1/events":                  {"after"},
	"GET /v1/queues":                  {"current"},
	"GET /v1/clients":                 {"queue"},
	"GET /v1/clients/changes":         {"after"},
	"GET /v1/schedules":               {"queue", "after", "limit", "body"},
	logRoute:                          {"after"},
	"GET /v1/queues/{queue}/messages": {"refs", "group", "origin", "selector", "text", "after", "limit", "body"},
	"DELETE /v1/clients/{id}":         {"keep_out_ms"},
	"DELETE /v1/schedules":            {"all", "id", "queue", "from", "until", "dry_run"},
	"POST /v1/transfer":               {"to", "force"},
	"POST /v1/election/requested":     {"epoch"},
	"POST /v1/faults/requested":       {"until"},
	"POST /v1/members":                {"join", "leave", "force"},
	revokeRoute:                       {"force"},
	"POST /v1/identity/claims":        {"by"},
	"POST /v1/stop-reservations":      {"node", "force"},
	"POST /v1/shutdown":               {"force"},
	"POST /v1/restart":                {"dry_run", "force"},
	"POST /v1/kill":                   {"delay", "force"},

	"POST /v1/queues/{queue}/purge":            {"dry_run"},
	"POST /v1/queues/{queue}/move":             {"dry_run"},
	"DELETE /v1/queues/{queue}":                {"dry_run"},
	"POST /v1/queue-sets/purge":                {"dry_run"},
	"POST /v1/queue-sets/delete":               {"dry_run"},
	"DELETE /v1/subscriptions/{client}/{name}": {"generation", "dry_run"},
	"POST /v1/transactions/{id}/commit":        {"dry_run"},
	"POST /v1/transactions/{id}/rollback":      {"dry_run"},
}

var (
	booleanParameters    = []string{"all", "current", "dry_run", "force"}
	repeatableParameters = []string{"join", "leave"}
)

// routesWithBody lists the routes under /v1 that read a request body, by pattern.
var routesWithBody = []string{
	"POST /v1/queue-sets/delete",
	"POST /v1/queue-sets/purge",
	"POST /v1/queues/{queue}/export",
	"POST /v1/queues/{queue}/messages",
	"POST /v1/queues/{queue}/move",
	"POST /v1/queues/{queue}/purge",
	"POST /v1/recovery",
	"POST /v1/recovery/preview",
	"POST /v1/schedule-sets/delete",
	"POST /v1/skip",
	revokeRoute,
}

// requireValidParameters wraps a route's handler to refuse the parameters that the handler would ignore,
// in the query or in an unexpected body. Otherwise a misspelled filter would delete more than the caller
// intended. Routes outside /v1 accept any parameters, because monitoring tools add their own.
func requireValidParameters(rt route) http.HandlerFunc {
	if !strings.Contains(rt.pattern, " /v1/") {
		return rt.handler
	}
	takesBody := slices.Contains(routesWithBody, rt.pattern)
	return func(w http.ResponseWriter, r *http.Request) {
		if err := checkQuery(r.URL.RawQuery, queryParameters[rt.pattern]); err != nil {
			badRequest(w, "%v", err)
			return
		}
		if !takesBody && !isEmptyBody(r.Body) {
			badRequest(w, "this endpoint takes no request body: pass its parameters in the URL")
			return
		}
		rt.handler(w, r)
	}
}

// isEmptyBody reads the start of a request body, and reports whether the body is blank or "{}". Some HTTP
// clients send the latter with every POST request.
func isEmptyBody(body io.Reader) bool {
	const limit = 16 // bytes
	start, err := io.ReadAll(io.LimitReader(body, limit))
	if err != nil || len(start) == limit {
		return false
	}
	text := strings.TrimSpace(string(start))
	return text == "" || text == "{}"
}

// checkQuery returns an error for a malformed query, an unknown, repeated or empty parameter, or an invalid boolean.
func checkQuery(rawQuery string, known []string) error {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return fmt.Errorf("invalid query: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		values := query[name]
		isBoolean := values[0] == "true" || values[0] == "false"
		switch {
		case len(known) == 0:
			return fmt.Errorf("unknown parameter %q: this endpoint takes no parameters", name)
		case !slices.Contains(known, name):
			return fmt.Errorf("unknown parameter %q: use %s", name, strings.Join(known, ", "))
		case len(values) > 1 && !slices.Contains(repeatableParameters, name):
			return fmt.Errorf("the parameter %s cannot be repeated", name)
		case slices.Contains(booleanParameters, name) && !isBoolean:
			return fmt.Errorf("the parameter %s must be true or false", name)
		case slices.ContainsFunc(values, isBlank): // an empty filter would match everything
			return fmt.Errorf("the parameter %s is empty: set a value, or omit the parameter", name)
		}
	}
	return nil
}

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }
