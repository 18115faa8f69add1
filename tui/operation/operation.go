// Package operation describes the console's actions on sets of queues, messages, schedules, durable subscriptions and
// clients. Package sets performs them, as it does for the commands. This package adds the question, the equivalent
// command, the progress and the result as text. It draws nothing, and its texts are not sanitized.
//
// A [Preview] changes nothing, and returns a [Plan]. The run of that plan touches only what the preview has seen.
package operation

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

// A Report receives the progress of a preview or a run, such as "120 of 500 queues".
type Report func(progress string)

// A Preview asks the leader what an action would do. It returns an error if the action would do nothing.
type Preview func(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error)

// A Plan is an action whose targets are fixed.
type Plan struct {
	Title   string   // starts with the verb, such as "delete 3 queues"
	Text    []string // the first targets and the consequences; each element starts a line
	Command Command  // the equivalent command, or the first of several
	Subject string   // what the user types to confirm on an attached cluster
	// FollowsLeader is true if the run continues on the next leader. Any other run ends early if the leader fails.
	FollowsLeader bool
	// Run performs the action. It ends early if ctx ends.
	Run func(ctx context.Context, admin *adminapi.Client, report Report) Result

	deletes Messages // the messages that the run deletes, for [Unsaved.Warn]
	refs    []string // the references of those messages, or nil if deletes needs none
}

// A Result says what a run has done.
type Result struct {
	Summary string      // what was done, such as "deleted 2 of 3 queues"
	Left    []string    // what was not done, and why; empty if the run is complete
	Notes   []string    // what else the user must read
	Changed bool        // the run has changed the cluster, or may have
	Reverse Command     // the command that loads the first of Saved; zero if there is none
	Saved   []SavedFile // the files of an export that can be loaded into their queues
	Unsaved Unsaved     // the selected messages that an export cannot represent
	End     []string    // the bound of the messages of a single queue; see [Messages.End]
	// Recheck, if not nil, asks a leader about the targets whose outcome is unknown. It changes nothing, and returns a
	// sentence that says what remains.
	Recheck func(ctx context.Context, admin *adminapi.Client) (string, error)
}

// String returns the result on one line.
func (r Result) String() string {
	text := r.Summary
	if len(r.Left) > 0 {
		text = "incomplete: " + text
	}
	if rest := slices.Concat(r.Left, r.Notes); len(rest) > 0 {
		text += ". " + strings.Join(rest, " ")
	}
	return text
}

// A Command is a command line of baton. Its operands and flags are quoted for the shell.
type Command struct {
	name     string // such as "queue purge"
	operands []string
	flags    []string
	more     int // number of further commands of this form that the action needs
}

const sendCommand = "send"

// maxOperands limits the operands that a command shows. More do not fit into a question.
const maxOperands = 200

// IsSend reports whether the command is baton send, which takes no admin token.
func (c Command) IsSend() bool { return c.name == sendCommand }

// Line returns the command with the flags that select the cluster, or "" for the zero value.
func (c Command) Line(clusterFlags string) string {
	if c.name == "" {
		return ""
	}
	operands := c.operands
	if len(operands) > maxOperands {
		operands = append(operands[:maxOperands:maxOperands], "...")
	}
	flags := c.flags
	if clusterFlags != "" {
		flags = append(slices.Clip(flags), clusterFlags)
	}
	words := slices.Concat(operands, flags)
	if slices.ContainsFunc(operands, func(s string) bool { return strings.HasPrefix(strings.TrimPrefix(s, "'"), "-") }) {
		words = slices.Concat(flags, []string{"--"}, operands)
	}
	line := "baton " + c.name + " " + strings.Join(words, " ")
	if c.more > 0 {
		line += "  # and " + textfmt.Count(c.more, "similar command")
	}
	return line
}

// maxExamples is the number of targets that a question lists.
const maxExamples = adminapi.FirstMatchesMax

// examples returns one line for each of the first items, and one that counts the others.
func examples[T any](items []T, describe func(T) string) (lines []string) {
	for _, item := range items[:min(len(items), maxExamples)] {
		lines = append(lines, "- "+describe(item))
	}
	return withRest(lines, uint64(len(items)))
}

// withRest appends a line that counts the targets that lines omits.
func withRest(lines []string, total uint64) []string {
	if shown := uint64(len(lines)); shown > 0 && total > shown {
		lines = append(lines, fmt.Sprintf("- and %d more", total-shown))
	}
	return lines
}

// countAndName counts items and names the first ones, as in "5 queues (a, b, c, ...)".
func countAndName(names []string, noun string) string {
	return textfmt.Count(len(names), noun) + firstNames(names)
}

// firstNames returns the first names in parentheses, after a space. It returns "" if there are none.
func firstNames(names []string) string {
	const maxNames = 3
	if len(names) == 0 {
		return ""
	}
	if len(names) > maxNames {
		names = append(names[:maxNames:maxNames], "...")
	}
	return " (" + strings.Join(names, ", ") + ")"
}

// nameOrCount names a single item with its noun, and counts several items.
func nameOrCount(names []string, noun string) string {
	if len(names) == 1 {
		return noun + " " + names[0]
	}
	return textfmt.Count(len(names), noun)
}

// subjectOf returns the [Plan.Subject] for a list of targets: the name of a single one, or else their number.
func subjectOf(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	return fmt.Sprint(len(names))
}

// mapped returns the result of f for each item.
func mapped[T, U any](items []T, f func(T) U) []U {
	list := make([]U, len(items))
	for i, item := range items {
		list[i] = f(item)
	}
	return list
}
