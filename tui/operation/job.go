package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Purge returns the preview of the deletion of messages. The question includes the notes.
func Purge(m Messages, notes ...string) Preview {
	verb := "purge"
	if m.isSubset() {
		verb = "delete"
	}
	return job{Messages: m, action: sets.Purge, command: "queue purge", verb: verb, past: verb + "d", notes: notes}.preview
}

// DeleteQueues returns the preview of the deletion of queues with their messages. The names are not escaped.
func DeleteQueues(queues []string) Preview {
	return job{Messages: Messages{Queues: queues}, action: sets.Delete, command: "queue delete", verb: "delete", past: "deleted"}.preview
}

// Move returns the preview of a move to a queue, whose name is not escaped.
func Move(m Messages, to string) Preview {
	return job{Messages: m, action: sets.Move, to: to, command: "queue move", verb: "move", past: "moved"}.preview
}

// Retry returns the preview of a move of dead letters to their origins.
func Retry(m Messages) Preview {
	notes := []string{"Fix the cause first, or the messages are dead-lettered again."}
	return job{Messages: m, action: sets.Move, command: "queue retry", verb: "retry", past: "retried", notes: notes}.preview
}

// A job adds the texts to a [sets.Job].
type job struct {
	Messages
	action     sets.Action
	to         string // name of the target queue, or ""
	pattern    string // wildcard that matches exactly the queues, or ""
	command    string
	verb, past string
	notes      []string
}

// preview implements [Preview].
func (j job) preview(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
	set, err := j.resolve(ctx, admin, report)
	if err != nil {
		return nil, err
	}
	var existing []adminapi.Queue
	if j.action == sets.Move || len(j.Queues) > 1 {
		if existing, err = admin.CurrentQueues(ctx); err != nil {
			return nil, err
		}
	}
	if j.action != sets.Move {
		j.pattern = findPattern(j.Queues, existing)
		set.Pattern = j.pattern
	}
	request := sets.Job{Action: j.action, QueueSet: set, To: destination.FormatQueue(j.to)}
	plan, err := request.Preview(ctx, admin, j.countProgress(report, 0))
	if err != nil {
		return nil, err
	}
	changes := slices.DeleteFunc(slices.Clone(plan.Outcomes), func(o sets.Outcome[adminapi.QueueResult]) bool {
		return o.State != sets.Done || j.action != sets.Delete && o.Item.Done == 0
	})
	affected, sum := changes.Items(sets.Done), sets.Sum(changes)
	if len(affected) == 0 {
		return nil, j.explainNoEffect(plan.Outcomes)
	}

	question := j.question(plan, affected, sum)
	if j.action == sets.Move {
		text, err := j.describeTargets(ctx, admin, report, affected, existing)
		if err != nil {
			return nil, err
		}
		question.Text = append(question.Text, text...)
	}
	question.Text = append(question.Text, j.notes...)
	if j.action != sets.Move {
		question.deletes, question.refs = j.Messages, set.Refs
		question.deletes.Queues = mapped(affected, func(r adminapi.QueueResult) string { return r.Queue })
	}
	question.Run = func(ctx context.Context, admin *adminapi.Client, report Report) Result {
		list, err := plan.Run(ctx, admin, j.countProgress(report, sum.Done))
		return j.result(ctx, plan, list, err)
	}
	return question, nil
}

// findPattern returns a wildcard that matches the given queues and no other existing one, or "" if it finds none.
func findPattern(queues []string, existing []adminapi.Queue) string {
	if len(queues) < 2 {
		return ""
	}
	first, last := slices.Min(queues), slices.Max(queues)
	prefix := first[:strings.LastIndex(first, ".")+1]
	for !strings.HasPrefix(last, prefix) {
		prefix = prefix[:strings.LastIndex(prefix[:len(prefix)-1], ".")+1]
	}
	pattern := prefix + ">"
	selected := setOf(queues)
	isOmitted := func(name string) bool { return !sets.MatchesPattern(pattern, name) }
	isExtra := func(q adminapi.Queue) bool { return !selected[q.Name] && sets.MatchesPattern(pattern, q.Name) }
	if prefix == "" || slices.ContainsFunc(queues, isOmitted) || slices.ContainsFunc(existing, isExtra) {
		return ""
	}
	return pattern
}

// countProgress returns the function that reports the progress. total is the expected number of messages, or 0.
func (j job) countProgress(report Report, total uint64) sets.Report {
	return func(p adminapi.SetProgress) {
		text := textfmt.Count(p.Messages, "message")
		if total > 0 {
			text = fmt.Sprintf("%d of %s", p.Messages, textfmt.Count(total, "message"))
		}
		if len(j.Queues) > 1 {
			text = fmt.Sprintf("%d of %d queues, %s", p.Items, len(j.Queues), text)
		}
		report(text)
	}
}

// explainNoEffect returns the reason why the job would change nothing.
func (j job) explainNoEffect(preview sets.QueueOutcomes) error {
	for _, o := range preview {
		switch {
		case o.Err != nil:
			return fmt.Errorf("%s: %w", nameOf(o.Item), o.Err)
		case o.Item.Kept > 0:
			return errors.New(strings.Join(describeKept(preview), " "))
		}
	}
	return errors.New("there is no message to " + j.verb)
}

// question returns the plan without its Run. affected holds the results of the queues that the job would change, and sum
// their counts.
func (j job) question(plan *sets.Plan, affected []adminapi.QueueResult, sum adminapi.QueueResult) *Plan {
	names := mapped(affected, nameOf)
	p := &Plan{
		Title:   fmt.Sprintf("%s %s from %s%s", j.verb, textfmt.Count(sum.Done, "message"), nameOrCount(names, "queue"), j.target()),
		Command: j.commandFor(affected),
		Subject: subjectOf(names),
	}
	switch {
	case j.Groups != nil:
		p.Text = examples(j.Groups, describeGroup)
	case j.isSubset():
		p.Text = withRest(mapped(plan.Matches, describeMatch), sum.Done)
	default:
		p.Text = examples(affected, func(r adminapi.QueueResult) string { return nameOf(r) + ": " + sets.DescribeContents(r) })
	}
	if j.action == sets.Delete {
		p.Title = "delete " + nameOrCount(names, "queue") + " with " + sets.DescribeContents(sum)
	}
	later := "Messages that arrive from now on are kept."
	if j.End != nil {
		later = "Messages that have arrived since the first action on these marks are kept."
	}
	if j.action != sets.Move {
		later = "Deletion is permanent. " + later
	}
	p.Text = slices.Concat(p.Text, tallyOf(plan.Outcomes, "queue", nameOf).skipped(), describeKept(plan.Outcomes), []string{later})
	return p
}

// target returns the end of a title that names the target of a move, or "".
func (j job) target() string {
	if j.to == "" {
		return ""
	}
	return " to " + destination.DisplayQueue(j.to)
}

// commandFor returns the command that changes the affected queues.
func (j job) commandFor(affected []adminapi.QueueResult) Command {
	c := Command{
		name:     j.command,
		operands: mapped(affected, func(r adminapi.QueueResult) string { return destination.QueueArgument(r.Queue) }),
		flags:    j.flags(),
		more:     max(0, len(j.Groups)-1),
	}
	switch {
	case j.End != nil: // no flag omits the later messages
		return Command{}
	case j.Groups != nil && j.Groups[0].Key == j.Groups[0].ID: // no flag selects dlq.OtherGroup
		return Command{}
	case j.pattern != "":
		c.operands, c.flags = nil, []string{"--pattern", destination.QueueArgument(j.pattern)}
	case j.action == sets.Move: // the command takes one queue
		c.more += len(c.operands) - 1
		c.operands = c.operands[:1]
	}
	if j.to != "" {
		c.flags = append(c.flags, "--to", destination.QueueArgument(j.to))
	}
	return c
}

// describeTargets returns the sentences that name the origins of a retry, and the queues that a move would create.
func (j job) describeTargets(
	ctx context.Context, admin *adminapi.Client, report Report, affected []adminapi.QueueResult, existing []adminapi.Queue,
) (text []string, err error) {
	targets := []string{j.to}
	if j.to == "" {
		targets, err = j.origins(ctx, admin, report, mapped(affected, func(r adminapi.QueueResult) string { return r.Queue }))
		text = []string{"The messages return to " + countAndName(mapped(targets, destination.DisplayQueue), "queue") + "."}
	}
	exists := setOf(mapped(existing, func(q adminapi.Queue) string { return q.Name }))
	created := slices.DeleteFunc(targets, func(name string) bool { return exists[name] || destination.QueueNamed(name).IsSubscription() })
	if len(created) > 0 {
		text = append(text, "This creates "+countAndName(mapped(created, destination.DisplayQueue), "new queue")+".")
	}
	return text, err
}

func nameOf(r adminapi.QueueResult) string { return destination.DisplayQueue(r.Queue) }

// describeKept returns the sentences on the selected messages that a job leaves, or nil if there are none.
func describeKept(list sets.QueueOutcomes) []string {
	switch sum := sets.Sum(list).Progress; {
	case sum.Unacked > 0:
		return []string{sets.DescribeKept(sum) + " To include them, pause the queue and disconnect its consumers."}
	case sum.Kept > 0:
		return []string{sets.DescribeKept(sum)}
	}
	return nil
}

// result describes the run of a plan.
func (j job) result(ctx context.Context, plan *sets.Plan, list sets.QueueOutcomes, ended error) Result {
	if list == nil {
		list = mapped(j.Queues, func(queue string) sets.Outcome[adminapi.QueueResult] {
			return sets.Outcome[adminapi.QueueResult]{Item: adminapi.QueueResult{Queue: queue}, State: sets.NotAttempted}
		})
	}
	r := tallyOf(list, "queue", nameOf).result(ctx, j.past, ended)
	sum, inDoubt := sets.Sum(list), list.Count(sets.InDoubt) > 0
	r.Changed = sum.Done > 0 || inDoubt || r.Changed && j.action == sets.Delete
	r.Left = append(r.Left, describeKept(list)...)
	count := sets.DescribeContents(sum)
	if planned := sets.Sum(plan.Outcomes).Done; sum.Done < planned && j.action != sets.Delete {
		count = fmt.Sprintf("%d of %s", sum.Done, textfmt.Count(planned, "message"))
	}
	if inDoubt {
		count = "at least " + count
		r.Recheck = j.recheck(plan)
	}
	if j.action == sets.Delete {
		r.Summary += "; " + count + " removed"
	} else {
		queues := mapped(j.Queues, destination.DisplayQueue)
		from := countAndName(queues, "queue")
		if len(queues) == 1 {
			from, r.End = nameOrCount(queues, "queue"), plan.Outcomes[0].Item.End
		}
		r.Summary = j.past + " " + count + j.condition() + " from " + from + j.target()
	}
	if j.pattern != "" {
		r.Summary += "; pattern " + escape.Name(j.pattern)
	}
	return r
}

// recheck returns the value of [Result.Recheck]. It previews the plan again.
func (j job) recheck(plan *sets.Plan) func(context.Context, *adminapi.Client) (string, error) {
	return func(ctx context.Context, admin *adminapi.Client) (string, error) {
		list, err := plan.Run(ctx, admin.Preview(), nil)
		if err != nil {
			return "", err
		}
		if j.action != sets.Delete {
			sum, before := sets.Sum(list), sets.Sum(plan.Outcomes)
			selected := textfmt.Count(before.Done+before.Unacked, "selected message")
			return fmt.Sprintf("Still in place: %d of the %s.", sum.Done+sum.Unacked, selected), nil
		}
		left := mapped(list.Items(sets.Done, sets.Failed), nameOf)
		if len(left) == 0 {
			return "All selected queues are gone.", nil
		}
		text := fmt.Sprintf("Gone: %s. Still there: %s", textfmt.Count(list.Count(sets.Gone), "queue"), countAndName(left, "queue"))
		if list.Count(sets.Failed) == 0 { // a refused preview counts no messages
			text += " with " + sets.DescribeContents(sets.Sum(list))
		}
		return text + ".", nil
	}
}
