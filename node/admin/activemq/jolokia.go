package activemq

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/panics"
)

const (
	bodyMax = 1 << 20 // maximum size of a POST body, in bytes

	// workBudget bounds the cost of one HTTP request, which may contain many Jolokia requests.
	// Examining an MBean costs 1, and returning one costs resultCost.
	workBudget = 5_000_000
	resultCost = 50

	// resultBudget bounds the memory for the results of one HTTP request, in bytes. A value counts as
	// valueBytes plus the length of its text.
	resultBudget = 64 << 20
	valueBytes   = 100

	requestsMax = 10_000 // maximum number of Jolokia requests in one HTTP request
	nameMax     = 8192   // maximum length of an MBean name or pattern, in bytes
	brokerMax   = 255    // maximum length of a requested broker name, in bytes
)

// Source supplies the node's statistics. All fields are required.
type Source struct {
	BrokerName    string
	Details       func() adminapi.Details
	Status        func() adminapi.Status
	Queues        func() []adminapi.Queue
	Subscriptions func() ([]adminapi.Subscription, error) // returns the durable subscriptions
}

// request is a Jolokia request. The response echoes it.
type request struct {
	Path      string `json:"path,omitempty"` // inner path, with Jolokia's escapes
	MBean     string `json:"mbean,omitempty"`
	Attribute any    `json:"attribute,omitempty"` // a string, a []string, or nil for all attributes
	Type      string `json:"type"`
	options   options
}

// options holds the processing parameters of a request. Other parameters are ignored.
type options struct {
	maxDepth     int // 0 means unlimited; applies only to list
	ignoreErrors bool
	canonical    bool // the keys of MBean names are sorted
}

// parseOptions parses the processing parameters. The config field of a POST request overrides the
// query. As in Jolokia, its values may be strings, numbers or booleans.
func parseOptions(query url.Values, config map[string]json.RawMessage) (o options, err error) {
	get := func(name, otherwise string) string {
		if value := strings.Trim(string(config[name]), `"`); value != "" && value != "null" {
			return value
		}
		return cmp.Or(query.Get(name), otherwise)
	}
	o.ignoreErrors = slices.Contains([]string{"true", "yes", "on", "1"}, get("ignoreErrors", "false"))
	o.canonical = strings.EqualFold(get("canonicalNaming", "true"), "true")
	o.maxDepth, err = strconv.Atoi(get("maxDepth", "0"))
	if err != nil {
		return o, jolokiaError(http.StatusBadRequest, "java.lang.NumberFormatException", "For input string: %q", get("maxDepth", ""))
	}
	return o, nil
}

// response is the result of a successful Jolokia request.
type response struct {
	Request   *request `json:"request,omitempty"`
	Value     any      `json:"value"`
	Timestamp int64    `json:"timestamp"` // Unix seconds
	Status    int      `json:"status"`
}

// errorResponse is the result of a failed Jolokia request.
type errorResponse struct {
	Request *request `json:"request,omitempty"`
	Type    string   `json:"error_type"`
	Text    string   `json:"error"`
	Status  int      `json:"status"`
}

func (r *errorResponse) Error() string { return r.Text }

// jolokiaError returns an errorResponse that names a Java exception class, because some tools check
// it.
func jolokiaError(status int, class, format string, args ...any) error {
	return &errorResponse{Type: class, Text: class + " : " + fmt.Sprintf(format, args...), Status: status}
}

const (
	illegalArgument = "java.lang.IllegalArgumentException"
	noInstance      = "javax.management.InstanceNotFoundException"
	noAttribute     = "javax.management.AttributeNotFoundException"
)

// Jolokia serves the Jolokia protocol. The route pattern must end in the wildcard {path...}, unless
// it has no subpath.
func (s Source) Jolokia(w http.ResponseWriter, r *http.Request) {
	v := view{source: s, query: r.URL.Query(), workLeft: workBudget, bytesLeft: resultBudget}
	var out any
	if r.Method == http.MethodPost {
		out = v.handlePost(r)
	} else {
		path := cmp.Or(r.PathValue("path"), v.query.Get("p"))
		req, parseErr := panics.Parse(parsePath, path)
		out = v.respondTo(req, parseErr, nil)
	}
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(out); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	contentType := "text/plain"
	if v.query.Get("mimeType") == "application/json" {
		contentType = "application/json"
	}
	w.Header().Set("Content-Type", contentType+";charset=utf-8")
	w.Header().Set("Cache-Control", "no-cache")
	// Escape slashes as Jolokia does. In JSON they occur only inside strings.
	_, _ = w.Write(bytes.ReplaceAll(bytes.TrimSpace(body.Bytes()), []byte("/"), []byte(`\/`)))
}

// splitPath splits a path at slashes, and ignores leading and trailing slashes. An exclamation mark
// escapes the next character.
func splitPath(path string) (parts []string) {
	var part strings.Builder
	escaped := false
	for _, c := range strings.TrimLeft(path, "/") {
		switch {
		case escaped:
			part.WriteRune(c)
			escaped = false
		case c == '!':
			escaped = true
		case c == '/':
			parts = append(parts, part.String())
			part.Reset()
		default:
			part.WriteRune(c)
		}
	}
	parts = append(parts, part.String())
	for len(parts) > 0 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}
	return parts
}

// joinPath reverses splitPath.
func joinPath(parts []string) string {
	escaped := make([]string, len(parts))
	for i, part := range parts {
		escaped[i] = escapePathPart(part)
	}
	return strings.Join(escaped, "/")
}

var escapePathPart = strings.NewReplacer("!", "!!", "/", "!/").Replace

// parsePath parses the path of a GET request: list[/PATH], search/MBEAN or read/MBEAN[/ATTRIBUTES[/PATH]].
// Of any other request, it returns only the type.
func parsePath(path string) (request, error) {
	parts := splitPath(path)
	if len(parts) == 0 {
		return request{Type: "version"}, nil
	}
	q := request{Type: strings.ToLower(parts[0])}
	parts = parts[1:]
	switch q.Type {
	case "list":
		q.Path = joinPath(parts)
	case "read", "search":
		if len(parts) == 0 {
			return q, jolokiaError(http.StatusBadRequest, illegalArgument,
				"Invalid arguments in pathinfo /%s: the MBean name is missing", q.Type)
		}
		q.MBean = parts[0]
		if len(parts) > 1 && q.Type == "read" {
			q.Attribute = splitAttributes(parts[1])
			q.Path = joinPath(parts[2:])
		}
	}
	return q, nil
}

// splitAttributes parses a comma-separated list of attributes. It returns a string, a []string or nil.
func splitAttributes(text string) any {
	if names := strings.Split(text, ","); len(names) > 1 {
		return names
	}
	if text == "" || text == "*" {
		return nil
	}
	return text
}

// handlePost returns the response to a POST body, which holds one request or a list of requests.
func (v *view) handlePost(r *http.Request) any {
	posted, isList, err := readPostedRequests(r.Body)
	if err != nil || (!isList && len(posted) != 1) {
		invalid := jolokiaError(http.StatusBadRequest, illegalArgument, "Invalid JSON request (%v)", err)
		return v.respondTo(request{}, invalid, nil)
	}

	responses := make([]any, 0, len(posted))
	for _, p := range posted {
		q := p.request
		q.Type = strings.ToLower(q.Type)
		q.Path = joinPath(splitPath(q.Path))
		q.Attribute, err = attributeOf(p.Attribute)
		responses = append(responses, v.respondTo(q, err, p.Config))
	}
	if !isList {
		return responses[0]
	}
	return responses
}

// postedRequest is one request in a POST body.
type postedRequest struct {
	request
	Attribute json.RawMessage            `json:"attribute"`
	Config    map[string]json.RawMessage `json:"config"`
}

// readPostedRequests decodes a POST body. isList is false if the body is not a JSON array.
func readPostedRequests(body io.Reader) (posted []postedRequest, isList bool, err error) {
	text, err := io.ReadAll(io.LimitReader(body, bodyMax+1))
	if err != nil {
		return nil, false, err
	}
	if len(text) > bodyMax {
		return nil, false, fmt.Errorf("the body exceeds %d bytes", bodyMax)
	}

	isList = bytes.HasPrefix(bytes.TrimSpace(text), []byte("["))
	if !isList {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	if err := checkRequestCount(text); err != nil {
		return nil, false, err
	}
	err = json.Unmarshal(text, &posted)
	return posted, isList, err
}

// checkRequestCount returns an error unless b is a JSON list of at most requestsMax values.
func checkRequestCount(b []byte) error {
	var requests []json.RawMessage
	err := json.Unmarshal(b, &requests)
	if err != nil {
		return err
	}
	if len(requests) > requestsMax {
		return fmt.Errorf("the request is too large; the limit is %d requests in one list", requestsMax)
	}
	return nil
}

// attributeOf parses the attribute field of a request. It returns a string, a []string or nil.
func attributeOf(b json.RawMessage) (any, error) {
	var text string
	isStringOrMissing := len(b) == 0 || json.Unmarshal(b, &text) == nil
	if isStringOrMissing {
		return splitAttributes(text), nil
	}
	var all []string
	if err := json.Unmarshal(b, &all); err != nil {
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "attribute must be a name or a list of names")
	}
	if len(all) == 0 || slices.Equal(all, []string{""}) {
		return nil, nil
	}
	return all, nil
}

// respondTo executes a request and returns its response. If parseErr is not nil, the request is
// invalid, and the response describes that error.
func (v *view) respondTo(req request, parseErr error, config map[string]json.RawMessage) any {
	if parseErr != nil {
		return errorResponseOf(parseErr)
	}
	var err error
	req.options, err = parseOptions(v.query, config)
	if err != nil {
		return errorResponseOf(err)
	}

	// Recovery from a panic is safe, because the request changes no shared state.
	value, err := panics.Parse(v.executeRequest, &req)
	// Both a result and an error echo the request. Jolokia echoes a single name without the list.
	names, isList := req.Attribute.([]string)
	if isList && len(names) == 1 {
		req.Attribute = names[0]
	}
	if err != nil {
		failure := errorResponseOf(err)
		if failure.Status != http.StatusBadRequest {
			failure.Request = &req
		}
		return failure
	}
	return response{Request: &req, Value: value, Timestamp: time.Now().Unix(), Status: http.StatusOK}
}

// errorResponseOf returns the response for an error. An error without a Jolokia status is a bad request.
func errorResponseOf(err error) *errorResponse {
	if failure, ok := errors.AsType[*errorResponse](err); ok {
		return failure
	}
	return jolokiaError(http.StatusBadRequest, illegalArgument, "%v", err).(*errorResponse)
}
