package adminapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Schedule is a message that is sent later, once or again and again. Times are
// Unix milliseconds.
type Schedule struct {
	// ID is that of the message which asked for it. Those that are sent have it in
	// their header scheduledJobId.
	ID          string `json:"id"`
	Destination string `json:"destination"`
	Next        int64  `json:"next"`      // when it is sent
	Timestamp   int64  `json:"timestamp"` // of the producer
	Period      int64  `json:"period_ms,omitempty"`
	Repeat      int64  `json:"repeat,omitempty"` // how often after the next time, -1 for ever
	Cron        string `json:"cron,omitempty"`
	Zone        string `json:"time_zone,omitempty"` // of Cron
	BodySize    int    `json:"body_size"`
	// Text, Body and Cut are as those of a Message.
	Text string `json:"text,omitempty"`
	Body []byte `json:"body,omitempty"`
	Cut  bool   `json:"cut,omitempty"`
}

// Again says in a few words when it is sent after the next time, "-" for never.
func (s Schedule) Again() string {
	every := (time.Duration(s.Period) * time.Millisecond).String()
	cron := strings.TrimSpace(fmt.Sprintf("%q %s", s.Cron, s.Zone))
	switch {
	case s.Cron != "" && s.Repeat != 0:
		return "a series at each " + cron
	case s.Cron != "":
		return "at each " + cron
	case s.Repeat < 0:
		return "every " + every
	case s.Repeat > 0:
		return fmt.Sprintf("%d more, every %s", s.Repeat, every)
	}
	return "-"
}

// SchedulePage is a part of the schedule, the next one first. Next is where the
// next page begins, "" if this is the last.
type SchedulePage struct {
	Schedules []Schedule `json:"schedules"`
	Next      string     `json:"next,omitempty"`
}

// ListSchedules says which part of the schedule is wanted.
type ListSchedules struct {
	Queue string // only what is sent to this queue, "" = all
	After string // Next of the page before, "" = from the start
	Limit int    // schedules, 0 = BrowseLimit
	Body  int    // bytes of each body, 0 = none; others need the token
}

// PickSchedules says which schedules are to be removed: those that fit all that
// is given.
type PickSchedules struct {
	ID          string
	Queue       string // those that are sent to this queue and nowhere else
	From, Until int64  // those whose next time is in between, Unix milliseconds; 0 = any
	All         bool   // must be set if nothing else is
}

// Valid says whether it names some, or all.
func (p PickSchedules) Valid() bool {
	all := p.All
	p.All = false
	return all == (p == PickSchedules{})
}

// Schedules asks the leader for a part of the schedule.
func (c *Client) Schedules(ctx context.Context, l ListSchedules) (SchedulePage, error) {
	q := url.Values{}
	set(q, "queue", l.Queue)
	set(q, "after", l.After)
	setNumber(q, "limit", int64(l.Limit))
	setNumber(q, "body", int64(l.Body))
	var p SchedulePage
	return p, c.call(ctx, http.MethodGet, "/v1/schedules", q, &p)
}

// RemoveSchedules asks the leader to remove schedules, and returns how many are
// gone: none of them is sent any more.
func (c *Client) RemoveSchedules(ctx context.Context, p PickSchedules) (removed int, err error) {
	q := url.Values{}
	set(q, "id", p.ID)
	set(q, "queue", p.Queue)
	setNumber(q, "from", p.From)
	setNumber(q, "until", p.Until)
	if p.All {
		q.Set("all", "true")
	}
	var out Removed
	err = c.call(ctx, http.MethodDelete, "/v1/schedules", q, &out)
	return out.Removed, err
}

// Removed is the answer to a removal.
type Removed struct {
	Removed int `json:"removed"`
}

func set(q url.Values, name, value string) {
	if value != "" {
		q.Set(name, value)
	}
}

func setNumber(q url.Values, name string, value int64) {
	if value != 0 {
		q.Set(name, strconv.FormatInt(value, 10))
	}
}
