package sets

import (
	"cmp"
	"context"

	"baton/node/adminapi"
)

// move implements [Job.Run] with one request for each queue.
func (j Job) move(ctx context.Context, admin *adminapi.Client, report Report) (results []adminapi.QueueResult, ended error) {
	var completed adminapi.SetProgress
	with := func(p adminapi.Progress) adminapi.SetProgress {
		sum := adminapi.SetProgress{Items: len(results), Messages: completed.Messages + p.Done, Total: completed.Total + p.Total}
		report.send(sum)
		return sum
	}
	for i, queue := range j.Queues {
		ended = cmp.Or(ended, context.Cause(ctx))
		if ended != nil {
			results = append(results, adminapi.NotAttempted(queue))
			continue
		}
		selection := adminapi.NewSelection(j.Refs, j.Filter)
		if j.Before != nil {
			selection = selection.WithBefore(j.Before[i].End)
		}
		p, err := admin.MoveMessages(ctx, queue, adminapi.NewMove(j.To, selection), func(p adminapi.Progress) { with(p) })
		r := adminapi.QueueResult{Queue: queue, Progress: p}
		if err != nil {
			r.Error = adminapi.WithCode(cmp.Or(adminapi.CodeOf(err), adminapi.CodeFailed), err).(*adminapi.Error)
		}
		if r.EndsSet() {
			ended = r.Error
		}
		results = append(results, r)
		completed = with(p)
	}
	return results, ended
}
