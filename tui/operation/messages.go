package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Messages selects queues, or some messages of one queue.
type Messages struct {
	Queues []string // distinct names, which are not escaped

	// The remaining fields require exactly one queue. At most one of Listed, Groups and Filter may be set.

	// Listed holds messages whose IDs are escaped with [escape.Text].
	Listed []adminapi.Message
	Groups []*dlq.Group // selects the present members of these groups
	Filter adminapi.Filter
	End    []string // the [Result.End] of an earlier action; excludes the messages that have arrived since then
}

// errGone means that an action has no target any more.
var errGone = errors.New("the selected messages are no longer in the queue")

// resolve returns the request for the messages. A reference can denote another message after its queue was deleted and
// created again. resolve therefore fixes the bound of the queue first, and then finds the references.
func (m Messages) resolve(ctx context.Context, admin *adminapi.Client, report Report) (set adminapi.QueueSet, err error) {
	set = adminapi.QueueSet{Queues: m.Queues, Filter: m.Filter}
	end := m.End
	if m.Listed != nil || m.Groups != nil {
		if end, err = sets.FindEnd(ctx, admin, m.Queues[0]); err != nil {
			return set, err
		}
		if set.Refs, err = m.findRefs(ctx, admin, report); err != nil {
			return set, err
		}
		if len(set.Refs) == 0 {
			return set, errGone
		}
	}
	if end != nil {
		set.Before = []adminapi.Bound{{End: end}}
	}
	return set, nil
}

// findRefs returns the references of the messages of m.Listed or m.Groups that are in the queue now.
func (m Messages) findRefs(ctx context.Context, admin *adminapi.Client, report Report) (refs []string, err error) {
	if m.Groups != nil {
		groups, err := dlq.Summarize(ctx, &scanner{admin: admin, report: report}, m.Queues[0], dlq.Filter{})
		selected := setOf(mapped(m.Groups, func(g *dlq.Group) string { return g.Key }))
		for _, g := range groups {
			if selected[g.Key] {
				refs = append(refs, g.Refs()...)
			}
		}
		return refs, err
	}
	present, err := m.Present(ctx, admin)
	return mapped(present, func(listed adminapi.Message) string { return listed.Ref }), err
}

// Present returns the messages of m.Listed that are in the queue now.
func (m Messages) Present(ctx context.Context, admin *adminapi.Client) (present []adminapi.Message, err error) {
	for part := range slices.Chunk(m.Listed, adminapi.BrowseRefsMax) {
		request := adminapi.Browse{Refs: Messages{Listed: part}.listedRefs(), Limit: len(part), Body: -1}
		for {
			page, err := admin.Browse(ctx, m.Queues[0], request)
			if err != nil {
				return nil, err
			}
			for _, found := range page.Messages {
				i := slices.IndexFunc(part, func(listed adminapi.Message) bool {
					return listed.Ref == found.Ref && listed.ID == escape.Text(found.ID) && listed.Timestamp == found.Timestamp
				})
				if i >= 0 {
					present = append(present, part[i])
				}
			}
			if page.Next == "" || page.Next == request.After {
				break
			}
			request.After = page.Next
		}
	}
	return present, nil
}

func (m Messages) listedRefs() string {
	return strings.Join(mapped(m.Listed, func(listed adminapi.Message) string { return listed.Ref }), ",")
}

// A scanner is a [dlq.Browser] that reads only a selection, and reports its progress.
type scanner struct {
	admin  *adminapi.Client
	report Report
	refs   string
	filter adminapi.Filter
	read   int // number of messages
}

// Browse implements [dlq.Browser].
func (s *scanner) Browse(ctx context.Context, queue string, b adminapi.Browse) (adminapi.Page, error) {
	b.Refs, b.Filter = s.refs, s.filter
	page, err := s.admin.Browse(ctx, queue, b)
	s.read += len(page.Messages)
	s.report(textfmt.Count(s.read, "message") + " read")
	return page, err
}

// origins returns the queues to which a retry returns the messages.
func (m Messages) origins(ctx context.Context, admin *adminapi.Client, report Report, queues []string) (names []string, err error) {
	groups := m.Groups
	if groups == nil {
		from := &scanner{admin: admin, report: report, filter: m.Filter}
		parts := [][]adminapi.Message{nil} // no references select all messages
		if m.Listed != nil {
			parts = slices.Collect(slices.Chunk(m.Listed, adminapi.BrowseRefsMax))
		}
		for _, queue := range queues {
			for _, part := range parts {
				from.refs = Messages{Listed: part}.listedRefs()
				found, err := dlq.Summarize(ctx, from, queue, dlq.Filter{})
				if err != nil {
					return nil, err
				}
				groups = append(groups, found...)
			}
		}
	}
	for _, g := range groups {
		if name, err := destination.ParseQueue(g.Origin); err == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// isSubset reports whether m selects only some messages of its queue.
func (m Messages) isSubset() bool {
	return m.Listed != nil || m.Groups != nil || m.Filter != adminapi.Filter{}
}

// flags returns the flags that select the messages on the command line. For several groups, they select the first.
func (m Messages) flags() (flags []string) {
	add := func(name, value string) {
		if value != "" {
			flags = append(flags, name, escape.ShellQuote(value))
		}
	}
	add("--message", m.listedRefs())
	if m.Groups != nil {
		add("--group", m.Groups[0].ID)
	}
	add("--group", m.Filter.Group)
	add("--selector", m.Filter.Selector)
	add("--text", m.Filter.Text)
	return flags
}

// condition describes the selection for a result, such as " with --group 5c1e09ab". It returns "" for whole queues.
func (m Messages) condition() string {
	switch {
	case len(m.Groups) > 1:
		return " in " + countAndName(mapped(m.Groups, func(g *dlq.Group) string { return g.ID }), "group")
	case len(m.Listed) > maxExamples || !m.isSubset():
		return ""
	}
	return " with " + strings.Join(m.flags(), " ")
}

// describeGroup returns the line of a question for a group.
func describeGroup(g *dlq.Group) string {
	return fmt.Sprintf("group %s from %s: %s", g.ID, destination.Display(g.Origin), shorten(g.Reason, 120))
}

// describeMatch returns the line of a question for a message.
func describeMatch(m sets.Match) string {
	body := shorten(m.Text, 36)
	if m.Text == "" && m.BodySize > 0 {
		body = "<binary, " + textfmt.Count(m.BodySize, "byte") + ">"
	}
	return fmt.Sprintf("- %s (%s): %s", m.Ref, shorten(m.ID, 60), body)
}

// shorten returns at most n characters of text, and three dots if there are more.
func shorten(text string, n int) string {
	if short := fmt.Sprintf("%.*s", n, text); len(short) < len(text) {
		return short + "..."
	}
	return text
}
