package management

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
	"baton/store/record"
)

// ErrPage means that a page token for the list of scheduled messages is invalid.
var ErrPage = errors.New("not a valid page token: use the \"next\" value of the previous page")

// Schedules returns one page of scheduled messages in due order. Errors: ErrPage, and errors from
// the index and the log.
func (a *Admin) Schedules(o adminapi.ListSchedules) (page adminapi.SchedulePage, err error) {
	after, err := parsePageToken(o.After)
	if err != nil {
		return page, err
	}
	page.Schedules = []adminapi.Schedule{} // an empty page is [] in JSON
	last := after
	bytes := 0
	deadline := a.term.Now().Add(pageTime)
	bodyMax := a.bodyMax
	if o.Body == 0 {
		bodyMax = min(bodyMax, adminapi.BrowseBodyMax) // only the size is needed
	}

	var decodeErr error
	err = a.features.Scheduler.ForEach(after, func(d index.Due, s scheduler.Scheduled) bool {
		toQueue, _ := s.SendsTo(o.Queue)
		if o.Queue != "" && !toQueue {
			return true
		}
		late := len(page.Schedules) > 0 && a.term.Now().After(deadline)
		full := len(page.Schedules) == o.Limit || bytes > browseBytes
		if full || late {
			page.Next = fmt.Sprintf("%d-%d-%d", last.Deadline, last.QueueID, last.Sequence)
			return false
		}

		preview, err := decodeForBrowse(s.Message, o.Body, bodyMax)
		if err != nil {
			decodeErr = err
			return false
		}
		var body adminapi.Message
		setBodyPreview(&body, preview, o.Body)
		page.Schedules = append(page.Schedules, adminapi.Schedule{
			ID:          s.Message.ID,
			Destination: s.Plan.To,
			Next:        adminapi.UnixMilli(s.Next),
			Timestamp:   adminapi.UnixMilli(s.Message.Timestamp),
			Period:      s.Plan.Period,
			Repeat:      s.Plan.Repeat,
			Cron:        s.Plan.Cron,
			Zone:        s.Plan.Zone,
			Waiting:     a.features.Scheduler.WhyWaiting(&s),
			Skipped:     s.Skipped(a.term.Now()),
			BodySize:    preview.BodySize,
			Text:        body.Text,
			Body:        body.Body,
			Truncated:   body.Truncated,
		})
		last = d
		bytes += len(s.Plan.To) + len(body.Text) + len(body.Body)
		return true
	})
	return page, errors.Join(err, decodeErr)
}

func parsePageToken(text string) (d index.Due, err error) {
	if text == "" {
		return d, nil
	}
	var n [3]uint64
	parts := strings.Split(text, "-")
	if len(parts) != len(n) {
		return d, fmt.Errorf("%q is %w", text, ErrPage)
	}
	for i := range n {
		n[i], err = strconv.ParseUint(parts[i], 10, 63)
		if err != nil {
			return d, fmt.Errorf("%q is %w", text, ErrPage)
		}
	}
	return index.Due{QueueID: n[1], Entry: index.Entry{Deadline: int64(n[0]), Sequence: record.Sequence(n[2])}}, nil
}

// RemoveSchedules removes the selected scheduled messages, waits until the removal is applied, and
// returns their count. The removed messages are never sent, even after a failover. An error may
// leave the removal partly done. Errors: ErrClosed, and errors from the Proposer, ctx, the index
// and the log.
//
// A recurring message is stored again after each delivery, so the search has two passes. The first
// runs while deliveries continue. The second pauses deliveries and checks only the new entries.
func (a *Admin) RemoveSchedules(ctx context.Context, pick adminapi.ScheduleFilter) (removed int, err error) {
	return a.features.Scheduler.Remove(ctx, scheduler.Filter{
		ID:    pick.ID,
		Queue: pick.Queue,
		From:  pick.From,
		Until: pick.Until,
	})
}
