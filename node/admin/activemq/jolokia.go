package activemq

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/internal/panics"
)

const (
	bodyMax = 1 << 20 // maximum size of a POST body, in bytes

	// workBudget bounds the cost of one HTTP request, which may contain many Jolokia requests.
	// Examining an MBean costs 1, and returning one costs resultCost.
	workBudget = 5_000_000
	resultCost = 50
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
	Path      string `json:"path,omitempty"`
	MBean     string `json:"mbean,omitempty"`
	Attribute any    `json:"attribute,omitempty"` // a string, a []string, or nil for all attributes
	Type      string `json:"type"`
	Config    config `json:"-"`
}

type config struct {
	MaxDepth     int  `json:"maxDepth"` // 0 means unlimited
	IgnoreErrors bool `json:"ignoreErrors"`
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
	v := view{source: s, left: workBudget}
	var out any
	if r.Method == http.MethodPost {
		out = v.handlePost(r)
	} else {
		q, err := panics.Parse(parsePath, cmp.Or(r.PathValue("path"), r.URL.Query().Get("p")))
		out = v.respondTo(q, err, r)
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(out); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	kind := "text/plain"
	if r.URL.Query().Get("mimeType") == "application/json" {
		kind = "application/json"
	}
	w.Header().Set("Content-Type", kind+";charset=utf-8")
	w.Header().Set("Cache-Control", "no-cache")
	// Escape slashes as Jolokia does. In JSON they occur only inside strings.
	_, _ = w.Write(bytes.ReplaceAll(bytes.TrimSpace(b.Bytes()), []byte("/"), []byte(`\/`)))
}

// parsePath parses the path of a GET request. An exclamation mark escapes the next character.
func parsePath(path string) (request, error) {
	var parts []string
	part, escaped := "", false
	for _, c := range strings.Trim(path, "/") {
		switch {
		case !escaped && c == '!':
			escaped = true
			continue
		case !escaped && c == '/':
			parts, part = append(parts, part), ""
			continue
		}
		part, escaped = part+string(c), false
	}
	parts = append(parts, part)
	q := request{Type: strings.ToLower(parts[0])}
	parts = parts[1:]
	switch q.Type {
	case "":
		q.Type = "version"
	case "list":
		q.Path = strings.Join(parts, "/")
	case "read", "search":
		if len(parts) == 0 {
			return q, jolokiaError(http.StatusBadRequest, illegalArgument, "Invalid arguments in pathinfo /%s: the MBean name is missing", q.Type)
		}
		if q.MBean = parts[0]; len(parts) > 1 && q.Type == "read" {
			if names := strings.Split(parts[1], ","); len(names) > 1 {
				q.Attribute = names
			} else if parts[1] != "" {
				q.Attribute = parts[1]
			}
			q.Path = strings.Join(parts[2:], "/")
		}
	}
	return q, nil
}

// handlePost returns the response to a POST body, which holds one request or a list of requests.
func (v *view) handlePost(r *http.Request) any {
	type form struct {
		request
		Attribute json.RawMessage `json:"attribute"`
		Config    config          `json:"config"`
	}
	b, err := io.ReadAll(io.LimitReader(r.Body, bodyMax+1))
	if err == nil && len(b) > bodyMax {
		err = fmt.Errorf("the body exceeds %d bytes", bodyMax)
	}
	var forms []form
	list := bytes.HasPrefix(bytes.TrimSpace(b), []byte("["))
	if !list {
		b = append(append([]byte("["), b...), ']')
	}
	if err == nil {
		err = json.Unmarshal(b, &forms)
	}
	if err != nil || !list && len(forms) != 1 {
		return v.respondTo(request{}, jolokiaError(http.StatusBadRequest, illegalArgument, "Invalid JSON request (%v)", err), r)
	}
	out := make([]any, 0, len(forms))
	for _, f := range forms {
		q := f.request
		q.Type, q.Config = strings.ToLower(q.Type), f.Config
		q.Attribute, err = attributeOf(f.Attribute)
		out = append(out, v.respondTo(q, err, r))
	}
	if !list {
		return out[0]
	}
	return out
}

// attributeOf parses the attribute field of a request. It returns a string, a []string or nil.
func attributeOf(b json.RawMessage) (any, error) {
	var one *string
	if len(b) == 0 || json.Unmarshal(b, &one) == nil {
		if one == nil || *one == "" {
			return nil, nil
		}
		return *one, nil
	}
	var all []string
	if err := json.Unmarshal(b, &all); err != nil {
		return nil, jolokiaError(http.StatusBadRequest, illegalArgument, "attribute must be a name or a list of names")
	}
	if len(all) == 0 {
		return nil, nil
	}
	return all, nil
}

// respondTo executes a request and returns its response. If parsing the request failed, it returns
// that error as the response.
func (v *view) respondTo(q request, err error, r *http.Request) any {
	if depth, e := strconv.Atoi(r.URL.Query().Get("maxDepth")); e == nil {
		q.Config.MaxDepth = depth
	}
	q.Config.IgnoreErrors = q.Config.IgnoreErrors || r.URL.Query().Get("ignoreErrors") == "true"
	var value any
	known := err == nil
	if known {
		value, err = panics.Parse(v.executeRequest, &q) // recovery from a panic is safe, because the request changes no shared state
	}
	if err == nil {
		return response{Request: &q, Value: value, Timestamp: time.Now().Unix(), Status: http.StatusOK}
	}
	no := &errorResponse{}
	if !errors.As(err, &no) {
		no = jolokiaError(http.StatusBadRequest, illegalArgument, "%v", err).(*errorResponse)
	}
	if known && no.Status != http.StatusBadRequest {
		no.Request = &q
	}
	return no
}
