package queuecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// A setJob asks the question of a purge, a deletion or a move, and prints its results.
type setJob struct {
	sets.Job
	flags *selectionFlags
}

// hasOneName reports whether the user has named a single queue. The texts then omit the lists and sums of queues.
func (j setJob) hasOneName() bool { return len(j.Queues) == 1 && j.Pattern == "" }

// verb returns what has happened to a queue if the job has succeeded.
func (j setJob) verb() string {
	return map[sets.Action]string{sets.Purge: "purged", sets.Delete: "deleted", sets.Move: "moved"}[j.Action]
}

// errNoQuestion ends a confirmation whose preview has failed for every queue.
var errNoQuestion = errors.New("there is nothing to confirm")

// run asks for confirmation, performs the job, and passes the results to finish.
func (j setJob) run(
	cmd *cobra.Command, admin *adminapi.Client,
	describe func(*sets.Plan) cli.Effect, finish func(*cobra.Command, *adminapi.Client, sets.QueueOutcomes, error) error,
) error {
	var plan *sets.Plan
	ok, err := cli.Confirm(cmd, func() (effect cli.Effect, err error) {
		show, erase := j.showProgress(cmd, "checked")
		defer erase()
		plan, err = j.Preview(cmd.Context(), admin, show)
		switch {
		case err != nil:
			return effect, err
		case j.Action == sets.Move && plan.Outcomes[0].Err != nil:
			return effect, plan.Outcomes[0].Err
		case len(j.Queues) > 0 && plan.Outcomes.Count(sets.Done) == 0 && !cli.DryRun(cmd):
			return effect, errNoQuestion
		}
		return describe(plan), j.checkMatches(plan.Outcomes)
	})
	switch {
	case err == errNoQuestion: // the run only repeats the errors
	case err != nil:
		return err
	case !ok && (countFailures(plan.Outcomes) > 0 || j.isPartial(sets.Sum(plan.Outcomes).Progress)):
		return cli.Exit(cli.ExitFailure, nil) // the effect explains the failure
	case !ok:
		return nil
	}

	perform := j.Run
	if plan != nil {
		perform = plan.Run
	}
	show, erase := j.showProgress(cmd, j.verb())
	results, err := perform(cmd.Context(), admin, show)
	erase()
	if err == nil && plan == nil {
		if err := j.checkMatches(results); err != nil {
			return err
		}
	}
	if results == nil && err != nil {
		return err
	}
	return finish(cmd, admin, results, explainInterruption(err))
}

// clearLine is the terminal output that erases a progress line.
const clearLine = "\r\x1b[K"

// showProgress returns a function that shows a count on standard error, if that is a terminal, and a function that erases
// it. label follows the count, as in "purged".
func (j setJob) showProgress(cmd *cobra.Command, label string) (show sets.Report, erase func()) {
	w := cmd.ErrOrStderr()
	if !cli.IsTerminal(w) {
		return nil, func() {}
	}
	show = func(p adminapi.SetProgress) {
		if j.hasOneName() {
			fmt.Fprintf(w, "%s%d of %d %s", clearLine, p.Messages, p.Total, label)
		} else {
			fmt.Fprintf(w, "%s%d of %d queues %s", clearLine, p.Items, len(j.Queues), label)
		}
	}
	return show, func() { fmt.Fprint(w, clearLine) }
}

// checkMatches is like [selectionFlags.checkMatches] for all queues together.
func (j setJob) checkMatches(results sets.QueueOutcomes) error {
	sum := sets.Sum(results)
	switch {
	case countFailures(results) > 0:
		return nil
	case j.hasOneName():
		return j.flags.checkMatches(j.Queues[0], sum.Done+sum.Kept)
	case needsMatch(j.Filter) && sum.Done+sum.Kept == 0:
		return errors.New("no dead letter in these queues matches --group or --origin (see: baton queue dead-letters QUEUE)")
	}
	return nil
}

// isPartial reports whether the job leaves a selected message that it should have handled.
func (j setJob) isPartial(p adminapi.Progress) bool {
	return p.Kept > p.Unacked || (p.Kept > 0 && j.Action == sets.Move)
}

// printable returns the results in their printed form.
func (j setJob) printable(results sets.QueueOutcomes) []bulkResult {
	list := make([]bulkResult, len(results))
	for i, o := range results {
		list[i] = bulkResult{QueueResult: o.Item, err: o.Err}
		if o.Err != nil {
			list[i].Failure, list[i].Code = o.Err.Error(), cmp.Or(adminapi.CodeOf(o.Err), adminapi.CodeFailed)
		} else if j.isPartial(o.Item.Progress) {
			list[i].Failure, list[i].Code = o.Item.Reason, adminapi.CodeFailed
		}
	}
	return list
}

// finish prints the results and the advice on remaining messages. It returns the error of the command. ended is the error
// that has ended the job early.
func (j setJob) finish(cmd *cobra.Command, admin *adminapi.Client, results sets.QueueOutcomes, ended error) error {
	list := j.printable(results)
	printErr := cli.PrintList(cmd, list, func(w io.Writer, _ []bulkResult) error { return j.print(w, results) })
	if j.hasOneName() {
		return cmp.Or(list[0].finish(cmd, admin, j.verb(), ended), printErr)
	}
	if sets.Sum(results).Unacked > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "To see how to remove the unacknowledged messages of a queue, purge only that queue.")
	}
	if failed := countFailures(results); ended == nil && failed > 0 {
		return fmt.Errorf("the command failed for %d of %s", failed, textfmt.Count(len(results), "queue"))
	}
	return cmp.Or(ended, printErr)
}

// print writes one line for each queue, and their sum. The queues for which the job has failed are last.
func (j setJob) print(w io.Writer, results sets.QueueOutcomes) error {
	if j.hasOneName() {
		return printProgress(w, results[0])
	}
	for _, r := range results.Items(sets.Done) {
		text := describeResult(r, "purged")
		if j.Action == sets.Delete {
			text = "deleted with " + sets.DescribeContents(r)
		}
		fmt.Fprintf(w, "%s: %s\n", destination.QuoteQueue(r.Queue), escape.Text(text))
	}
	io.WriteString(w, describeFailures(results))
	messages := textfmt.Count(sets.Sum(results).Done, "message")
	if results.Count(sets.InDoubt) > 0 {
		messages = "at least " + messages
	}
	_, err := fmt.Fprintf(w, "%d of %s %s, %s removed\n",
		results.Count(sets.Done), textfmt.Count(len(results), "queue"), j.verb(), messages)
	return err
}

// printProgress writes the counts of a single queue, unless it has failed without any progress.
func printProgress(w io.Writer, o sets.Outcome[adminapi.QueueResult]) error {
	if o.State != sets.Done && o.Item.Done == 0 && !o.Item.Finished {
		return nil
	}
	text := describeResult(o.Item, "purged")
	if o.State == sets.InDoubt {
		text = "at least " + text
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

// countFailures returns the number of queues that have an error.
func countFailures(results sets.QueueOutcomes) int { return len(results) - results.Count(sets.Done) }

// describe returns the effect of a plan: the first matches, the queues that would fail, the count, and what would remain.
func (j setJob) describe(plan *sets.Plan) cli.Effect {
	sum := sets.Sum(plan.Outcomes)
	queues := listQueues(plan.Outcomes.Items(sets.Done))
	var left string
	if j.hasOneName() && countFailures(plan.Outcomes) == 0 {
		queues = destination.QuoteQueue(j.Queues[0])
		if j.Action == sets.Delete {
			queues = "the queue " + queues
		}
		left = describeRest(plan.Outcomes[0].Item.Progress)
	} else if sum.Unacked > 0 {
		left = fmt.Sprintf(" It leaves %s.", textfmt.Count(sum.Unacked, "unacknowledged message"))
	}
	if failed := countFailures(plan.Outcomes); failed > 0 {
		left += fmt.Sprintf(" It skips the %s above.", textfmt.Count(failed, "queue"))
	}

	text := fmt.Sprintf("This permanently deletes %s from %s.", textfmt.Count(sum.Done, "message"), queues)
	if j.Action == sets.Delete {
		text = fmt.Sprintf("This permanently deletes %s with %s.", queues, sets.DescribeContents(sum))
	}
	matches := escapeMatches(plan.Matches)
	effect := cli.Effect{
		Text:    describeMatches(matches) + describeFailures(plan.Outcomes) + text + left,
		Details: map[string]any{"queues": j.printable(plan.Outcomes), "matches": matches},
	}
	return effect.WithMessageCount(sum.Done)
}

// listQueues counts queues, and names the first ones.
func listQueues(results []adminapi.QueueResult) string {
	const namesMax = 10
	var names []string
	for _, r := range results[:min(len(results), namesMax)] {
		names = append(names, destination.QuoteQueue(r.Queue))
	}
	text := textfmt.Count(len(results), "queue")
	if more := len(results) - len(names); more > 0 {
		text += fmt.Sprintf(" (%s and %d more)", strings.Join(names, ", "), more)
	} else if names != nil {
		text += " (" + strings.Join(names, ", ") + ")"
	}
	return text
}

// describeFailures returns one line for each queue that has an error.
func describeFailures(results sets.QueueOutcomes) string {
	var b strings.Builder
	for _, o := range results {
		r := o.Item
		if o.Err == nil {
			continue
		}
		fmt.Fprintf(&b, "%s: %s", destination.QuoteQueue(r.Queue), escape.Text(o.Err.Error()))
		if r.Done > 0 || r.SchedulesDeleted > 0 {
			fmt.Fprintf(&b, " (after the removal of %s)", sets.DescribeContents(r))
		}
		b.WriteByte('\n')
	}
	return b.String()
}
