package pagetest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/tui/page"
)

// RecordAction implements [page.Queues].
func (s *Queues) RecordAction(description string, _ bool) { s.Actions = append(s.Actions, description) }

// Leader implements [page.Queues]. The client reaches a fake admin API in memory, which adds each change to Calls.
func (s *Queues) Leader() (*adminapi.Client, error) {
	return &adminapi.Client{Address: "leader", HTTP: &http.Client{Transport: leader{s}}}, s.Err
}

// leader is the fake admin API. It changes no list.
type leader struct{ *Queues }

// RoundTrip implements [http.RoundTripper].
func (l leader) RoundTrip(r *http.Request) (*http.Response, error) {
	if l.Intercept != nil {
		if err := l.Intercept(r); err != nil {
			return nil, err
		}
	}
	var body struct {
		adminapi.Move
		Queues []string
		IDs    []string
		Before json.RawMessage // has two formats
	}
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&body) // an empty body selects all messages
	}
	w := httptest.NewRecorder()
	if id, ok := strings.CutPrefix(r.URL.Path, "/v1/clients/"); ok && !l.hasClient(r.Context(), id) {
		w.WriteHeader(http.StatusNotFound)
		err := json.NewEncoder(w).Encode(adminapi.Error{Code: adminapi.CodeNotFound, Message: "no such client"})
		return w.Result(), err
	}
	for _, line := range l.respond(r, append(body.Queues, body.IDs...), body.Move) {
		if err := json.NewEncoder(w).Encode(line); err != nil {
			return nil, err
		}
	}
	return w.Result(), nil
}

func (l leader) hasClient(ctx context.Context, id string) bool {
	list, _ := cmp.Or[page.Queues](l.Lists, l.Queues).Connections(ctx, "")
	return slices.ContainsFunc(list, func(c adminapi.Connection) bool { return fmt.Sprint(c.ID) == id })
}

// respond returns the lines of the response to a request. items holds the queues or the IDs of a set.
func (l leader) respond(r *http.Request, items []string, m adminapi.Move) (lines []any) {
	query := r.URL.Query()
	record := func(format string, args ...any) {
		if !query.Has("dry_run") {
			l.Calls = append(l.Calls, fmt.Sprintf(format, args...))
		}
	}
	lists := cmp.Or[page.Queues](l.Lists, l.Queues)
	progress := adminapi.Progress{Done: uint64(cmp.Or(len(m.Refs), 1203)), First: m.Refs, End: []string{"4-2000000@1"}, Finished: true}
	path := append(strings.Split(strings.TrimPrefix(r.URL.Path, "/v1/"), "/"), "", "")
	switch resource, name, verb := path[0], path[1], path[2]; {
	case resource == "queue-sets":
		for _, queue := range items {
			record("%s %s %v%s", name, queue, m.Refs, m.Text)
			lines = append(lines, adminapi.QueueResult{Queue: queue, Progress: progress})
		}
	case resource == "schedule-sets":
		for _, id := range items {
			record("delete schedules?id=%s", url.QueryEscape(id))
		}
		lines = []any{adminapi.ScheduleSetResult{Deleted: len(items)}}
	case resource == "queues" && name == "":
		lines = []any{[]adminapi.Queue{{Name: "orders"}, {Name: "payments"}}}
	case resource == "queues" && verb == "messages":
		p, _ := lists.Browse(r.Context(), name, adminapi.Browse{Limit: adminapi.BrowseLimitMax})
		p.Next = ""
		p.Messages = slices.DeleteFunc(p.Messages, func(m adminapi.Message) bool {
			return query.Has("refs") && !slices.Contains(strings.Split(query.Get("refs"), ","), m.Ref)
		})
		lines = []any{p}
	case resource == "queues" && verb == "export":
		if m.Refs == nil {
			m.Refs = []string{"all"}
		}
		for _, ref := range m.Refs {
			lines = append(lines, map[string]string{"message": ref})
		}
		lines = append(lines, adminapi.ExportEntry{Result: &progress})
	case resource == "queues":
		record("%s %s %v to=%q", verb, name, m.Refs, m.To)
		lines = []any{progress}
	case resource == "subscriptions" && name == "":
		lines = []any{l.Subscriptions}
	case resource == "clients":
		ms, _ := strconv.Atoi(query.Get("keep_out_ms"))
		record("disconnect %s for %s", name, time.Duration(ms)*time.Millisecond)
	case r.Method == http.MethodGet:
		lines = []any{nil} // decodes as the zero value of any response
	default:
		record("delete %s", strings.TrimPrefix(r.URL.RequestURI(), "/v1/"))
		lines = []any{adminapi.Deleted{Deleted: 1}}
	}
	return lines
}
