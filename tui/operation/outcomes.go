package operation

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/textfmt"
)

// A tally describes the outcomes of an action.
type tally[T any] struct {
	list sets.Outcomes[T]
	noun string
	name func(T) string
}

// tallyOf returns the tally of a list whose items have a noun and names.
func tallyOf[T any](list sets.Outcomes[T], noun string, name func(T) string) tally[T] {
	return tally[T]{list, noun, name}
}

// describe returns a sentence with the label and the targets that have a state, or nil if there are none.
func (t tally[T]) describe(label string, state sets.State) []string {
	first := slices.IndexFunc(t.list, func(o sets.Outcome[T]) bool { return o.State == state })
	if first < 0 {
		return nil
	}
	text := label + " " + countAndName(mapped(t.list.Items(state), t.name), t.noun)
	if state == sets.Failed {
		text += ": " + t.list[first].Err.Error()
	}
	return []string{text + "."}
}

// skipped returns the sentences of a question about the targets that a preview has excluded.
func (t tally[T]) skipped() []string {
	return append(t.describe("This skips", sets.Failed), t.describe("Already gone:", sets.Gone)...)
}

// result returns the result of a run. verb is in the past tense, and ended is the error that has ended the run early.
func (t tally[T]) result(ctx context.Context, verb string, ended error) Result {
	names := mapped(t.list.Items(sets.Done), t.name)
	done := countAndName(names, t.noun)
	if len(names) < len(t.list) {
		done = fmt.Sprintf("%d of %s%s", len(names), textfmt.Count(len(t.list), t.noun), firstNames(names))
	} else if len(names) == 1 {
		done = nameOrCount(names, t.noun)
	}
	if gone := t.list.Count(sets.Gone); gone > 0 {
		done += fmt.Sprintf("; %d already gone", gone)
	}
	return Result{
		Summary: verb + " " + done,
		Left: slices.Concat(describeEnd(ctx, ended), t.describe("Failed:", sets.Failed),
			t.describe("Outcome unknown:", sets.InDoubt), t.describe("Not attempted:", sets.NotAttempted)),
		Changed: t.list.Count(sets.Done, sets.InDoubt) > 0,
	}
}

// describeEnd returns the sentence about the error that has ended a run early, or nil if ended is nil.
func describeEnd(ctx context.Context, ended error) []string {
	if ended == nil {
		return nil
	}
	return []string{fmt.Sprintf("The action ended early: %v.", cmp.Or(context.Cause(ctx), ended))}
}

// countItems returns the function that reports the completed items of an action.
func (report Report) countItems(total int, noun string) sets.Report {
	return func(p adminapi.SetProgress) { report(fmt.Sprintf("%d of %s", p.Items, textfmt.Count(total, noun))) }
}
