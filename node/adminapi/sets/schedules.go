package sets

import (
	"context"
	"fmt"

	"baton/node/adminapi"
)

// DeleteSchedules deletes the scheduled messages that each filter selects, and returns their number. A filter with an unknown
// ID is [Gone]. Only a filter with an ID excludes later arrivals. If admin is a result of [adminapi.Client.Preview], the
// call only counts. The error is the one that has ended the action early.
func DeleteSchedules(
	ctx context.Context, admin *adminapi.Client, filters []adminapi.ScheduleFilter, report func(adminapi.SetProgress),
) (deleted int, list Outcomes[adminapi.ScheduleFilter], ended error) {
	list, ended = each(ctx, filters, report, func(f adminapi.ScheduleFilter) error {
		n, err := admin.RemoveSchedules(ctx, f)
		deleted += n
		if err == nil && n == 0 && f.ID != "" {
			return missingSchedule(f.ID)
		}
		return err
	})
	return deleted, list, ended
}

func missingSchedule(id string) error {
	return adminapi.WithCode(adminapi.CodeNotFound,
		fmt.Errorf("schedule %q does not exist; it may have been delivered or deleted (see: baton schedule list)", id))
}

// DeleteScheduleIDs is like [DeleteSchedules] with one filter for each of the distinct IDs, but deletes many of them per
// request. It has no preview.
func DeleteScheduleIDs(
	ctx context.Context, admin *adminapi.Client, ids []string, report func(adminapi.SetProgress),
) (list Outcomes[adminapi.ScheduleFilter], ended error) {
	if len(ids) == 1 { // the audit entry of this request has the whole ID
		_, list, ended = DeleteSchedules(ctx, admin, []adminapi.ScheduleFilter{{ID: ids[0]}}, report)
		return list, ended
	}
	missing := map[string]bool{}
	completed := 0
	parts, ended := each(ctx, splitIDs(ids), nil, func(part []string) error {
		result, err := admin.RemoveScheduleSet(ctx, adminapi.ScheduleSet{IDs: part})
		for _, id := range result.Missing {
			missing[id] = true
		}
		completed += len(part)
		if err == nil && report != nil {
			report(adminapi.SetProgress{Items: completed})
		}
		return err
	})
	for _, part := range parts {
		for _, id := range part.Item {
			o := Outcome[adminapi.ScheduleFilter]{adminapi.ScheduleFilter{ID: id}, part.State, part.Err}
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
