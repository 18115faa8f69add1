package sets

import (
	"context"
	"strings"

	"baton/node/adminapi"
)

// A Plan is the preview of a [Job].
type Plan struct {
	Results Results // what the job would do
	Matches []Match // the first selected messages, at most adminapi.FirstMatchesMax; nil without a selection

	job Job
}

// A Match is a message that a question shows as an example of its selection. It has the first 60 bytes of its body.
type Match struct {
	Queue string `json:"queue"`
	adminapi.Message
}

// Preview returns the plan of the job, and changes nothing.
func (j Job) Preview(ctx context.Context, admin *adminapi.Client, report func(adminapi.SetProgress)) (p *Plan, err error) {
	p = &Plan{job: j}
	p.Results, err = j.Run(ctx, admin.Preview(), report)
	if err != nil {
		return nil, err
	}
	if err := p.fetchMatches(ctx, admin); err != nil {
		return nil, err
	}
	return p, nil
}

// includes reports whether the run must send a request for a queue. A queue that the preview has excluded must stay, even
// if its consumers have left since then.
func (p *Plan) includes(preview adminapi.QueueResult) bool {
	return preview.Error == nil && (p.job.Action == Delete || preview.Done+preview.Kept > 0)
}

// fetchMatches sets p.Matches.
func (p *Plan) fetchMatches(ctx context.Context, admin *adminapi.Client) error {
	const bodyBytes = 60
	for _, r := range p.Results {
		refs := r.First[:min(len(r.First), adminapi.FirstMatchesMax-len(p.Matches))]
		if len(refs) == 0 {
			continue
		}
		page, err := admin.Browse(ctx, r.Queue, adminapi.Browse{Refs: strings.Join(refs, ","), Body: bodyBytes})
		if err != nil {
			return err
		}
		for _, m := range page.Messages {
			p.Matches = append(p.Matches, Match{Queue: r.Queue, Message: m})
		}
	}
	return nil
}

// Run is like [Job.Run], but leaves the messages that have arrived since the preview. It also leaves the queues for which
// the preview has failed, and repeats their errors.
func (p *Plan) Run(ctx context.Context, admin *adminapi.Client, report func(adminapi.SetProgress)) (Results, error) {
	job := p.job
	job.Queues, job.Before = nil, nil
	var sent []int // indexes of job.Queues in results
	results := make(Results, len(p.Results))
	for i, r := range p.Results {
		results[i].Queue = r.Queue
		if !p.includes(r) {
			results[i].Error, results[i].Finished = r.Error, r.Error == nil
			continue
		}
		sent = append(sent, i)
		job.Queues = append(job.Queues, r.Queue)
		job.Before = append(job.Before, adminapi.Bound{End: r.End, SchedulesDeleted: r.SchedulesDeleted})
	}
	list, err := job.Run(ctx, admin, report)
	if list == nil && err != nil {
		return nil, err
	}
	for i, r := range list {
		results[sent[i]] = r
	}
	return results, err
}
