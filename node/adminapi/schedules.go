package adminapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/destination"
)

// Schedule is a scheduled message, which may be recurring.
type Schedule struct {
	// ID is the ID of the message that created the schedule. Each delivery carries it in the
	// scheduledJobId header.
	ID          string    `json:"id"`
	Destination string    `json:"destination"`
	Next        UnixMilli `json:"next"`      // time of the next delivery
	Timestamp   UnixMilli `json:"timestamp"` // producer's timestamp
	Period      int64     `json:"period_ms,omitempty"`
	Repeat      int64     `json:"repeat,omitempty"` // repetitions after the next delivery; -1 means unlimited
	Cron        string    `json:"cron,omitempty"`
	Zone        string    `json:"time_zone,omitempty"` // time zone of Cron
	// Waiting explains why a message that is due has not been sent. It is normally empty.
	Waiting string `json:"waiting,omitempty"`
	// Skipped is the number of occurrences that a recurring message has missed. They are never sent, and do not
	// count toward Repeat.
	Skipped  int64 `json:"skipped,omitempty"`
	BodySize int   `json:"body_size"`
	// Text, Binary and Truncated have the same meaning as in [Message].
	Text      string `json:"body,omitempty"`
	Binary    []byte `json:"body_base64,omitempty"`
	Truncated bool   `json:"truncated,omitempty"`
}

// Recurrence describes the recurrence in a few words. It returns "-" for a single delivery.
func (s Schedule) Recurrence() string {
	if s.Cron == "" && s.Repeat == 0 {
		return "-"
	}
	every := (time.Duration(s.Period) * time.Millisecond).String()
	cron := strings.TrimSpace(fmt.Sprintf("%q %s", s.Cron, s.Zone))
	switch {
	case s.Cron != "" && s.Repeat != 0:
		return "series on cron " + cron
	case s.Cron != "":
		return "cron " + cron
	case s.Repeat < 0: // unlimited
		return "every " + every
	}
	return fmt.Sprintf("%d more, every %s", s.Repeat, every)
}

// SchedulePage is a page of scheduled messages, sorted by next delivery. Next is the cursor of the
// next page, or empty on the last page. A page that is not the last can be empty.
type SchedulePage struct {
	Schedules []Schedule `json:"schedules"`
	Next      string     `json:"next,omitempty"`
	// Totals counts the messages of all pages. Only the first of several pages has it.
	Totals *ScheduleTotals `json:"totals,omitempty"`
}

// ScheduleTotals counts scheduled messages by destination.
type ScheduleTotals struct {
	Destinations []ScheduleTotal `json:"destinations"` // sorted by next delivery
	// Incomplete is true if messages are missing from the counts. A new leader may still be reading
	// them, or there are too many.
	Incomplete bool `json:"incomplete,omitempty"`
}

// ScheduleTotal counts scheduled messages that have the same [Schedule.Destination].
type ScheduleTotal struct {
	Destination string    `json:"destination"`
	Count       uint64    `json:"count"`
	Next        UnixMilli `json:"next"` // time of the earliest delivery
}

// Counts returns the totals of a listing whose first page is p. A destination can appear more than once.
func (p SchedulePage) Counts() ScheduleTotals {
	if p.Totals != nil {
		return *p.Totals
	}
	totals := ScheduleTotals{Incomplete: p.Next != ""}
	for _, s := range p.Schedules {
		totals.Destinations = append(totals.Destinations, ScheduleTotal{s.Destination, 1, s.Next})
	}
	return totals
}

// ListSchedules selects a page of scheduled messages.
type ListSchedules struct {
	Queue string // destination queue; empty means all
	After string // Next cursor of the previous page; empty for the first page
	Limit int    // entries per page; 0 means BrowseLimit
	Body  int    // bytes to return of each body; more than 0 requires the operate role
}

// ScheduleFilter selects scheduled messages to delete. A message must match all fields that are set.
type ScheduleFilter struct {
	ID          string
	Queue       string // matches messages whose only destination is this queue
	From, Until int64  // range of the next delivery, in Unix milliseconds; 0 means unbounded
	All         bool   // selects all messages; cannot be combined with other fields
}

// Valid reports whether the filter sets either All alone or at least one other field.
func (p ScheduleFilter) Valid() bool {
	hasOtherFields := p != ScheduleFilter{All: p.All}
	return p.All != hasOtherFields
}

// Schedules returns one page of scheduled messages from the leader.
func (c *Client) Schedules(ctx context.Context, options ListSchedules) (SchedulePage, error) {
	q := url.Values{}
	setString(q, "queue", destination.FormatQueue(options.Queue))
	setString(q, "after", options.After)
	setNumber(q, "limit", int64(options.Limit))
	setNumber(q, "body", int64(options.Body))
	var page SchedulePage
	err := c.callJSON(ctx, http.MethodGet, "/v1/schedules", q, &page)
	return page, err
}

// RemoveSchedules deletes scheduled messages and returns their number. None of them is delivered
// afterwards.
func (c *Client) RemoveSchedules(ctx context.Context, filter ScheduleFilter) (removed int, err error) {
	q := url.Values{}
	setString(q, "id", filter.ID)
	setString(q, "queue", destination.FormatQueue(filter.Queue))
	setNumber(q, "from", filter.From)
	setNumber(q, "until", filter.Until)
	if filter.All {
		q.Set("all", "true")
	}
	var out Deleted
	err = c.callJSON(ctx, http.MethodDelete, "/v1/schedules", q, &out)
	return out.Deleted, err
}

// Deleted is the response to DELETE /v1/schedules.
type Deleted struct {
	Deleted int `json:"deleted"`
}

// ScheduleSetMax is the maximum number of IDs in a [ScheduleSet].
const ScheduleSetMax = 1000

// A ScheduleSet is the request to delete the scheduled messages that have one of several distinct IDs.
type ScheduleSet struct {
	IDs []string `json:"ids"`
}

// A ScheduleSetResult is the response to a [ScheduleSet].
type ScheduleSetResult struct {
	Deleted int      `json:"deleted"` // number of scheduled messages
	Missing []string `json:"missing"` // the IDs that no scheduled message had, in the order of the request
}

// RemoveScheduleSet is like [Client.RemoveSchedules] for a set, whose JSON must not exceed [MoveMax]. It has no preview.
func (c *Client) RemoveScheduleSet(ctx context.Context, set ScheduleSet) (result ScheduleSetResult, err error) {
	resp, err := c.sendJSON(ctx, http.MethodPost, "/v1/schedule-sets/delete", nil, set)
	if err != nil {
		return result, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize)).Decode(&result); err != nil {
		return result, fmt.Errorf("invalid response from node at %s: %w", c.Address, err)
	}
	return result, nil
}

// setString sets a query parameter, unless the value is empty.
func setString(q url.Values, name, value string) {
	if value != "" {
		q.Set(name, value)
	}
}

// setNumber sets a query parameter, unless the value is 0.
func setNumber(q url.Values, name string, value int64) {
	if value != 0 {
		q.Set(name, strconv.FormatInt(value, 10))
	}
}
