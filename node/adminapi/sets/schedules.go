package sets

import (
	"context"
	"fmt"

	"baton/node/adminapi"
)

// DeleteSchedules deletes the scheduled messages that a filter selects, and returns their number. It fails for an unknown ID.
// Only a filter with an ID excludes later arrivals. If admin is a result of [adminapi.Client.Preview], the call only counts.
func DeleteSchedules(ctx context.Context, admin *adminapi.Client, filter adminapi.ScheduleFilter) (int, error) {
	n, err := admin.RemoveSchedules(ctx, filter)
	if err == nil && n == 0 && filter.ID != "" {
		return 0, missingSchedule(filter.ID)
	}
	return n, err
}

func missingSchedule(id string) error {
	return adminapi.WithCode(adminapi.CodeNotFound,
		fmt.Errorf("schedule %q does not exist; it may have been delivered or deleted (see: baton schedule list)", id))
}

// DeleteScheduleIDs deletes the scheduled messages with the distinct IDs, many of them per request. It has no preview. The
// error is the one that has ended the action early.
func DeleteScheduleIDs(ctx context.Context, admin *adminapi.Client, ids []string, report Report) (list Outcomes[string], ended error) {
	missing := map[string]bool{}
	completed := 0
	parts, ended := each(ctx, splitIDs(ids), 1, nil, func(part []string) error {
		if len(ids) == 1 { // the audit entry of this request has the whole ID
			_, err := DeleteSchedules(ctx, admin, adminapi.ScheduleFilter{ID: ids[0]})
			return err
		}
		result, err := admin.RemoveScheduleSet(ctx, adminapi.ScheduleSet{IDs: part})
		for _, id := range result.Missing {
			missing[id] = true
		}
		if err == nil {
			completed += len(part)
			report.send(adminapi.SetProgress{Items: completed})
		}
		return err
	})
	for _, part := range parts {
		for _, id := range part.Item {
			o := Outcome[string]{id, part.State, part.Err}
			if o.State == Done && missing[id] {
				o.State, o.Err = Gone, missingSchedule(id)
			}
			list = append(list, o)
		}
	}
	return list, ended
}

// splitIDs divides IDs into parts that each fit into one [adminapi.ScheduleSet].
func splitIDs(ids []string) (parts [][]string) {
	const partBytes = adminapi.MoveMax / 8 // JSON needs up to six bytes for each byte
	size := 0
	for _, id := range ids {
		last := len(parts) - 1
		if last < 0 || len(parts[last]) == adminapi.ScheduleSetMax || size+len(id) > partBytes {
			parts = append(parts, nil)
			last++
			size = 0
		}
		parts[last] = append(parts[last], id)
		size += len(id)
	}
	return parts
}
