package operation

import (
	"context"
	"fmt"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
)

// Unsaved lists messages that the export format cannot represent, and that exports have therefore omitted. Its methods do
// not modify it.
type Unsaved []omission

// An omission holds what one export has omitted from one queue.
type omission struct {
	queue string
	refs  []string
	end   []string // tells the messages from those of a later queue with the same name; see [sets.FindEnd]
}

// With returns the messages of u and of a later export, each one once.
func (u Unsaved) With(later Unsaved) Unsaved {
	var all Unsaved
	for _, o := range u {
		if i := slices.IndexFunc(later, func(l omission) bool { return l.queue == o.queue }); i >= 0 {
			repeated := setOf(later[i].refs)
			o.refs = slices.DeleteFunc(slices.Clone(o.refs), func(ref string) bool { return repeated[ref] })
		}
		if len(o.refs) > 0 {
			all = append(all, o)
		}
	}
	return append(all, later...)
}

// Warn returns a preview whose question begins with the number of unsaved messages that its plan deletes, if there are any.
func (u Unsaved) Warn(preview Preview) Preview {
	return func(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
		plan, err := preview(ctx, admin, report)
		if err != nil {
			return nil, err
		}
		var count uint64
		for _, o := range u {
			n, err := o.countDeleted(ctx, admin, plan)
			if err != nil {
				return nil, err
			}
			count += n
		}
		if count > 0 {
			text := fmt.Sprintf("Messages that are not in the file: %d. The export format cannot represent them.", count)
			plan.Text = slices.Insert(plan.Text, 0, text)
		}
		return plan, nil
	}
}

// countDeleted returns the number of the omitted messages that a plan would delete.
func (o omission) countDeleted(ctx context.Context, admin *adminapi.Client, plan *Plan) (uint64, error) {
	if !slices.Contains(plan.deletes.Queues, o.queue) {
		return 0, nil
	}
	selected, end := setOf(plan.refs), plan.deletes.End
	refs := slices.DeleteFunc(slices.Clone(o.refs), func(text string) bool {
		ref, _ := adminapi.ParseRef(text) // the leader has written the text
		m := adminapi.Message{Priority: ref.Priority, Sequence: ref.Sequence}
		return plan.refs != nil && !selected[text] || end != nil && !m.Precedes(end)
	})
	if len(refs) == 0 {
		return 0, nil
	}
	job := sets.Job{Action: sets.Purge, Queues: []string{o.queue}, Refs: refs, Filter: plan.deletes.Filter}
	job.Before = []adminapi.Bound{{End: o.end}}
	list, err := job.Run(ctx, admin.Preview(), nil)
	if err == nil && list[0].State != sets.Gone {
		err = list[0].Err
	}
	return sets.Sum(list).Done, err
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, element := range list {
		set[element] = true
	}
	return set
}
