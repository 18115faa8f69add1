package sets

import (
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
func (j Job) runInParts(ctx context.Context, admin *adminapi.Client, report Report) (_ QueueOutcomes, ended error) {
	var parts QueueOutcomes
	total := uint64(len(j.Refs))
	for refs := range slices.Chunk(j.Refs, RefsMax) {
		j.Refs = refs
		var list QueueOutcomes
		list, ended = j.Run(ctx, admin, func(p adminapi.SetProgress) {
			report.send(adminapi.SetProgress{Messages: Sum(parts).Done + p.Messages, Total: total})
		})
		if list == nil {
			list = QueueOutcomes{{State: stateOf(ended), Err: ended}}
		}
		parts = append(parts, list[0])
		if ended != nil || list[0].Err != nil {
			break
		}
	}
	first, o := parts[0].Item, parts[len(parts)-1]
	o.Item = Sum(parts)
	o.Item.Queue, o.Item.Total, o.Item.Finished = j.Queues[0], total, o.State == Done
	o.Item.End, o.Item.First = first.End, first.First // a later bound would include later arrivals
	return QueueOutcomes{o}, ended
}
