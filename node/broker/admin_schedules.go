package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"baton/node/admin/adminapi"
	"baton/store/record"
)

// ErrPage means that a text is not where a page of the schedule begins.
var ErrPage = errors.New("no place in the schedule: use next of the page before")

// Schedules returns a page of the schedule, the next one first. Errors: ErrPage,
// those of index and log.
func (a *Admin) Schedules(o adminapi.ListSchedules) (page adminapi.SchedulePage, err error) {
	after, err := parsePlace(o.After)
	if err != nil {
		return page, err
	}
	last, bytes := after, 0
	err = a.b.scheduler.forEach(after, func(d Due, s Scheduled) bool {
		if is, _ := s.sendsTo(o.Queue); o.Queue != "" && !is {
			return true
		}
		if len(page.Schedules) == o.Limit || bytes > browseBytes {
			page.Next = fmt.Sprintf("%d-%d-%d", last.Deadline, last.QueueID, last.Sequence)
			return false
		}
		var body adminapi.Message
		show(&body, s.Message.Body, o.Body)
		page.Schedules = append(page.Schedules, adminapi.Schedule{
			ID: s.Message.ID, Destination: s.Plan.To, Next: s.Next, Timestamp: s.Message.Timestamp, Period: s.Plan.Period, Repeat: s.Plan.Repeat, Cron: s.Plan.Cron, Zone: s.Plan.Zone,
			BodySize: len(s.Message.Body), Text: body.Text, Body: body.Body, Cut: body.Cut,
		})
		last, bytes = d, bytes+len(body.Text)+len(body.Body)
		return true
	})
	return page, err
}

// parsePlace reads Next of a page.
func parsePlace(text string) (d Due, err error) {
	if text == "" {
		return d, nil
	}
	var n [3]uint64
	parts := strings.Split(text, "-")
	for i := range n {
		if len(parts) != len(n) {
			return d, fmt.Errorf("%q is %w", text, ErrPage)
		}
		if n[i], err = strconv.ParseUint(parts[i], 10, 63); err != nil {
			return d, fmt.Errorf("%q is %w", text, ErrPage)
		}
	}
	return Due{QueueID: n[1], Entry: Entry{Deadline: int64(n[0]), Sequence: record.Sequence(n[2])}}, nil
}

// RemoveSchedules removes those messages from the schedule that are picked, and
// returns how many when that is committed and applied. None of them is sent
// afterwards, by this leader or another. Errors: those of a Proposer, of ctx,
// ErrClosed, those of index and log; then some may be gone and others not.
//
// A message that repeats is another one after each time, so it is looked for
// twice: slowly, while the schedule goes on, and then among those that came since,
// while nothing is sent.
func (a *Admin) RemoveSchedules(ctx context.Context, pick adminapi.PickSchedules) (removed int, err error) {
	return a.b.scheduler.remove(ctx, picked{PickSchedules: pick})
}
