package sets

import (
	"cmp"
	"context"
	"slices"

	"baton/node/adminapi"
)

// RefsMax is the number of references in one request. That many never exceed [adminapi.MoveMax].
const RefsMax = 50_000

// FindEnd returns the bound between the present messages of a queue and later ones. No message of a queue that is deleted
// and created again precedes it. FindEnd needs the role operate, and reads no message.
func FindEnd(ctx context.Context, admin *adminapi.Client, queue string) ([]string, error) {
	p, err := admin.Preview().Remove(ctx, queue, []string{adminapi.Ref{}.String()}, nil)
	return p.End, err
}

// runInParts implements [Job.Run] for one queue with more than RefsMax references.
func (j Job) runInParts(ctx context.Context, admin *adminapi.Client, report func(adminapi.SetProgress)) (Results, error) {
	sum := adminapi.QueueResult{Queue: j.Queues[0], Progress: adminapi.Progress{Total: uint64(len(j.Refs))}}
	reportSum := func(p adminapi.SetProgress) {
		if report != nil {
			report(adminapi.SetProgress{Messages: sum.Done + p.Messages, Total: sum.Total})
		}
	}
	for refs := range slices.Chunk(j.Refs, RefsMax) {
		part := j
		part.Refs = refs
		results, err := part.Run(ctx, admin, reportSum)
		if results == nil {
			sum.Error = errorOf(err)
			return Results{sum}, err
		}
		r := results[0]
		sum.Done += r.Done
		sum.Kept += r.Kept
		sum.Unacked += r.Unacked
		sum.Reason = cmp.Or(r.Reason, sum.Reason)
		sum.Error = r.Error
		if sum.End == nil {
			sum.End, sum.First = r.End, r.First
		}
		if err != nil || r.Error != nil {
			return Results{sum}, err
		}
	}
	sum.Finished = true
	return Results{sum}, nil
}

// errorOf returns err in the form of a result.
func errorOf(err error) *adminapi.Error {
	return &adminapi.Error{Code: cmp.Or(adminapi.CodeOf(err), adminapi.CodeFailed), Message: err.Error()}
}
