package sets

import (
	"context"
	"slices"
	"strings"

	"baton/node/adminapi"
)

// A Plan is the preview of a [Job].
type Plan struct {
	Outcomes QueueOutcomes // what the job would do
	Matches  []Match       // the first selected messages, at most adminapi.FirstMatchesMax; nil without a selection

	job Job
}

// A Match is a message that a question shows as an example of its selection. It has the first 60 bytes of its body.
type Match struct {
	Queue string `json:"queue"`
	adminapi.Message
}

// Preview returns the plan of the job, and changes nothing.
func (j Job) Preview(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
	const bodyBytes = 60
	list, err := j.Run(ctx, admin.Preview(), report)
	if err != nil {
		return nil, err
	}
	p := &Plan{Outcomes: list, job: j}
	for _, o := range list {
		refs := o.Item.First[:min(len(o.Item.First), adminapi.FirstMatchesMax-len(p.Matches))]
		if len(refs) == 0 {
			continue
		}
		page, err := admin.Browse(ctx, o.Item.Queue, adminapi.Browse{Refs: strings.Join(refs, ","), Body: bodyBytes})
		if err != nil {
			return nil, err
		}
		for _, m := range page.Messages {
			p.Matches = append(p.Matches, Match{Queue: o.Item.Queue, Message: m})
		}
	}
	return p, nil
}

// Run is like [Job.Run], but leaves the messages that have arrived since the preview. It also leaves the queues for which
// the preview has failed, even if their consumers have left since then, and repeats their errors.
func (p *Plan) Run(ctx context.Context, admin *adminapi.Client, report Report) (QueueOutcomes, error) {
	job := p.job
	job.Queues, job.Before = nil, nil
	var sent []int // indexes of job.Queues in all
	all := slices.Clone(p.Outcomes)
	for i, o := range p.Outcomes {
		r := o.Item
		all[i].Item = adminapi.QueueResult{Queue: r.Queue, Finished: o.State == Done}
		if o.State == Done && (job.Action == Delete || r.Done+r.Kept > 0) {
			sent = append(sent, i)
			job.Queues = append(job.Queues, r.Queue)
			job.Before = append(job.Before, adminapi.Bound{End: r.End, SchedulesDeleted: r.SchedulesDeleted})
		}
	}
	list, ended := job.Run(ctx, admin, report)
	if list == nil && ended != nil {
		return nil, ended
	}
	for i, o := range list {
		all[sent[i]] = o
	}
	return all, ended
}
