package management

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"baton/node/adminapi"
	"baton/node/broker/internal/scheduler"
	"baton/store/index"
)

// totalsBytesMax limits the size of the totals in a response.
const totalsBytesMax = 16 << 20

// scheduleTotals counts the scheduled messages of a queue, or all if queue is "". The result is incomplete if ctx ends
// while a new leader reads the messages.
func (a *Admin) scheduleTotals(ctx context.Context, queue string) (*adminapi.ScheduleTotals, error) {
	list, complete, err := a.features.Scheduler.Totals(ctx, scheduler.Including(queue))
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(x, y scheduler.Total) int { return cmp.Or(cmp.Compare(x.Next, y.Next), cmp.Compare(x.To, y.To)) })
	totals := &adminapi.ScheduleTotals{Destinations: []adminapi.ScheduleTotal{}, Incomplete: !complete}
	size := 0
	for _, t := range list {
		const rowBytes = 80 // estimate for the JSON of a row without its name
		if size += rowBytes + len(t.To); size > totalsBytesMax {
			totals.Incomplete = true
			break
		}
		row := adminapi.ScheduleTotal{Destination: t.To, Count: t.Count, Next: adminapi.UnixMilli(t.Next)}
		totals.Destinations = append(totals.Destinations, row)
	}
	return totals, nil
}

// formatPageToken reverses parsePageToken.
func formatPageToken(d index.Due) string {
	return fmt.Sprintf("%d-%d-%d", d.Deadline, d.QueueID, d.Sequence)
}
