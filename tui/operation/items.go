package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// SetPaused returns the plan that pauses or resumes queues, whose names are not escaped.
func SetPaused(queues []string, paused bool) *Plan {
	verb, effect := "resume", "Consumers receive the waiting messages."
	if paused {
		verb, effect = "pause", "Consumers receive no messages until you resume. Producers can still send, so the backlog grows."
	}
	names := mapped(queues, destination.DisplayQueue)
	return &Plan{
		Title:   verb + " " + nameOrCount(names, "queue"),
		Text:    append(examples(queues, destination.DisplayQueue), effect),
		Command: Command{name: "queue " + verb, operands: []string{destination.QueueArgument(queues[0])}, more: len(queues) - 1},
		Subject: subjectOf(names),
		Run: func(ctx context.Context, admin *adminapi.Client, report Report) Result {
			list, err := sets.SetPaused(ctx, admin, queues, paused, report.countItems(len(queues), "queue"))
			return tallyOf(list, "queue", destination.DisplayQueue).result(ctx, verb+"d", err)
		},
	}
}

// DeleteSchedules returns the preview of the deletion of the scheduled messages that find returns. Their IDs are escaped
// with [escape.Argument].
func DeleteSchedules(find func(context.Context, Report) ([]adminapi.Schedule, error)) Preview {
	const noun = "scheduled message"
	return func(ctx context.Context, _ *adminapi.Client, report Report) (*Plan, error) {
		schedules, err := find(ctx, report)
		if err != nil {
			return nil, err
		}
		if len(schedules) == 0 {
			return nil, errors.New("no scheduled message matches")
		}
		ids := mapped(schedules, func(s adminapi.Schedule) string { return s.ID })
		text := examples(schedules, func(s adminapi.Schedule) string {
			if s.Recurrence() == "-" {
				return s.ID + " for " + s.Destination
			}
			return fmt.Sprintf("%s for %s (%s)", s.ID, s.Destination, s.Recurrence())
		})
		return &Plan{
			Title:   "delete " + nameOrCount(ids, noun),
			Text:    append(text, "This cancels all remaining deliveries to all their destinations. Deletion is permanent."),
			Command: Command{name: "schedule delete", operands: []string{escape.ShellQuote(ids[0])}, more: len(ids) - 1},
			Subject: subjectOf(ids),
			Run: func(ctx context.Context, admin *adminapi.Client, report Report) Result {
				list, err := sets.DeleteScheduleIDs(ctx, admin, mapped(ids, escape.ParseName), report.countItems(len(ids), noun))
				return tallyOf(list, noun, escape.Argument).result(ctx, "deleted", err)
			},
		}, nil
	}
}

// Unsubscribe returns the preview of the deletion of durable subscriptions.
func Unsubscribe(subscriptions []sets.SubscriptionName) Preview {
	const noun = "subscription"
	name := func(s sets.Subscription) string { return escape.Name(s.ClientID) + ":" + escape.Name(s.Name) }
	argument := func(text string) string { return escape.ShellQuote(escape.Argument(text)) }
	return func(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
		preview, err := sets.PreviewUnsubscribe(ctx, admin, subscriptions, report.countItems(len(subscriptions), noun))
		if err != nil {
			return nil, err
		}
		targets := preview.Items(sets.Done)
		if len(targets) == 0 {
			return nil, fmt.Errorf("%s: %w", name(preview[0].Item), preview[0].Err)
		}
		var messages uint64
		var deletes Messages
		for _, s := range targets {
			if s.Listed != nil {
				messages += s.Listed.Depth
				deletes.Queues = append(deletes.Queues, s.Listed.Queue)
			}
		}
		text := examples(targets, func(s sets.Subscription) string {
			if s.Listed != nil {
				return name(s) + ": " + textfmt.Count(s.Listed.Depth, "message")
			}
			return escape.Name(s.Name) + ": these consumer queues keep their messages"
		})
		names := mapped(targets, name)
		const effect = "Deletion is permanent. It includes the messages that a subscription receives until then."
		return &Plan{
			Title: "delete " + nameOrCount(names, noun) + " with " + textfmt.Count(messages, "message"),
			Text:  slices.Concat(text, tallyOf(preview, noun, name).skipped(), []string{effect}),
			Command: Command{
				name:     "subscription delete",
				operands: []string{argument(targets[0].ClientID), argument(targets[0].Name)},
				more:     len(targets) - 1,
			},
			Subject: subjectOf(names),
			deletes: deletes,
			Run: func(ctx context.Context, admin *adminapi.Client, report Report) Result {
				list, err := sets.Unsubscribe(ctx, admin, targets, report.countItems(len(targets), noun))
				return tallyOf(list, noun, name).result(ctx, "deleted", err)
			},
		}, nil
	}
}
