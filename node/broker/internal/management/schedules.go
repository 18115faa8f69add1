package management

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/jms"
	"baton/store/index"
	"baton/store/record"
)

// ErrPage means that a page token for the list of scheduled messages is invalid.
var ErrPage = errors.New("not a valid page token: use the \"next\" value of the previous page")

// Schedules returns one page of scheduled messages in due order. Errors: ErrPage, ErrDestination for a
// wildcard, and errors from the index and the log.
func (a *Admin) Schedules(o adminapi.ListSchedules) (page adminapi.SchedulePage, err error) {
	after, err := parsePageToken(o.After)
	if err != nil {
		return page, err
	}
	if destination.IsPattern(o.Queue) && !destination.QueueNamed(o.Queue).IsSubscription() {
		if err := a.router.CheckQueue(o.Queue); err != nil {
			return page, err
		}
	}
	page.Schedules = make([]adminapi.Schedule, 0, min(o.Limit, adminapi.BrowseLimitMax)) // an empty page is [] in JSON
	last := after
	pageBytes := 0
	deadline := a.term.Now().Add(pageTime)
	bodyMax := a.bodyMax
	if o.Body == 0 {
		bodyMax = min(bodyMax, adminapi.BrowseBodyMax) // only the size is needed
	}

	var decodeErr error
	ctx, cancel := context.WithTimeout(context.Background(), pageTime)
	defer cancel()
	err = a.features.Scheduler.ForEachIn(ctx, scheduler.Including(o.Queue), after, func(due index.Due, s scheduler.Scheduled) bool {
		timedOut := len(page.Schedules) > 0 && a.term.Now().After(deadline)
		full := len(page.Schedules) == o.Limit || pageBytes > browseBytes
		if full || timedOut {
			page.Next = formatPageToken(last)
			return false
		}

		preview, err := decodeForBrowse(s.Message, o.Body, bodyMax)
		if err != nil {
			decodeErr = err
			return false
		}
		row := a.describeSchedule(&s, preview, o.Body)
		page.Schedules = append(page.Schedules, row)
		last = due
		pageBytes += len(s.Plan.To) + len(row.Text) + len(row.Binary)
		return true
	})
	if errors.Is(err, context.DeadlineExceeded) { // a new leader is still reading the messages
		page.Next, err = formatPageToken(last), nil
	}
	if err == nil && o.After == "" && page.Next != "" {
		page.Totals, err = a.scheduleTotals(ctx, o.Queue)
	}
	return page, errors.Join(err, decodeErr)
}

// describeSchedule returns the row of a scheduled message, with at most bodyLimit bytes of its body.
func (a *Admin) describeSchedule(s *scheduler.Scheduled, preview jms.Preview, bodyLimit int) adminapi.Schedule {
	var body adminapi.Message
	setBodyPreview(&body, preview, bodyLimit)
	return adminapi.Schedule{
		ID:          s.Message.ID,
		Destination: s.Plan.To,
		Next:        adminapi.UnixMilli(s.Next),
		Timestamp:   adminapi.UnixMilli(s.Message.Timestamp),
		Period:      s.Plan.Period,
		Repeat:      s.Plan.Repeat,
		Cron:        s.Plan.CronAsSent(),
		Zone:        s.Plan.Zone,
		Waiting:     a.features.Scheduler.WhyWaiting(s),
		Skipped:     s.Skipped(a.term.Now()),
		BodySize:    preview.BodySize,
		Text:        body.Text,
		Binary:      body.Binary,
		Truncated:   body.Truncated,
	}
}

// parsePageToken parses a token of the form DEADLINE-QUEUEID-SEQUENCE. An empty token selects the first
// page. Error: ErrPage.
func parsePageToken(text string) (due index.Due, err error) {
	if text == "" {
		return due, nil
	}
	var numbers [3]uint64
	parts := strings.Split(text, "-")
	if len(parts) != len(numbers) {
		return due, fmt.Errorf("%q is %w", text, ErrPage)
	}
	for i := range numbers {
		const bitSize = 63 // the deadline must fit into an int64
		numbers[i], err = strconv.ParseUint(parts[i], 10, bitSize)
		if err != nil {
			return due, fmt.Errorf("%q is %w", text, ErrPage)
		}
	}
	due.Deadline = int64(numbers[0])
	due.QueueID = numbers[1]
	due.Sequence = record.Sequence(numbers[2])
	return due, nil
}

// RemoveSchedules removes the selected scheduled messages, waits until the removal is applied, and
// returns their count. The removed messages are never sent, even after a failover. An error may
// leave the removal partly done. Errors: ErrDestination, ErrClosed, and errors from the Proposer, ctx,
// the index and the log.
//
// A recurring message is stored again after each delivery, so the search has two passes. The first
// runs while deliveries continue. The second pauses deliveries and checks only the new entries.
func (a *Admin) RemoveSchedules(ctx context.Context, filter adminapi.ScheduleFilter) (removed int, err error) {
	if filter.Queue != "" {
		if err := a.router.CheckQueue(filter.Queue); err != nil {
			return 0, err
		}
	}
	selection := scheduler.Filter{
		ID:    filter.ID,
		Queue: filter.Queue,
		From:  filter.From,
		Until: filter.Until,
	}
	if a.dryRun {
		return a.features.Scheduler.Count(selection)
	}
	return a.features.Scheduler.Remove(ctx, selection)
}

// RemoveScheduleSet is like [Admin.RemoveSchedules] for the messages that have one of the IDs. It returns the number of
// removed messages for each ID that had any, also after an error. It has no preview.
func (a *Admin) RemoveScheduleSet(ctx context.Context, ids []string) (removed map[string]int, err error) {
	return a.features.Scheduler.RemoveIDs(ctx, ids)
}
