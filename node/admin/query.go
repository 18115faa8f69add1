package admin

import (
	"fmt"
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
	"GET /v1/clients":                 {"queue"},
	"GET /v1/clients/changes":         {"after"},
	"GET /v1/schedules":               {"queue", "after", "limit", "body"},
	logRoute:                          {"after"},
	"GET /v1/queues/{queue}/messages": {"selector", "text", "after", "limit", "body"},
	"DELETE /v1/clients/{id}":         {"keep_out_ms"},
	"DELETE /v1/schedules":            {"all", "id", "queue", "from", "until"},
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
}

var (
	booleanParameters    = []string{"all", "dry_run", "force"}
	repeatableParameters = []string{"join", "leave"}
)

// requireValidQuery wraps a route's handler to refuse a query of which the handler would ignore a part.
// Otherwise a misspelled filter would delete more than the caller intended. Routes outside /v1 accept
// any query, because monitoring tools add their own parameters.
func requireValidQuery(rt route) http.HandlerFunc {
	if !strings.Contains(rt.pattern, " /v1/") {
		return rt.handler
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if err := checkQuery(r.URL.RawQuery, queryParameters[rt.pattern]); err != nil {
			badRequest(w, "%v", err)
			return
		}
		rt.handler(w, r)
	}
}

// checkQuery returns an error for a malformed query, an unknown or repeated parameter, or an invalid boolean.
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
		}
	}
	return nil
}
