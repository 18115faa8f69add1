package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// ExportExt is the file name extension of saved messages.
const ExportExt = "jsonl"

// A FileCreator stores the output of fill in a new file for a queue, and returns its path without the extension. It
// leaves no file if fill fails.
type FileCreator func(queue string, fill func(io.Writer) error) (base string, err error)

// Export returns the plan that saves messages for baton send --load, in one file for each queue that has any. It has no
// question. An interrupted export of a queue leaves no file.
func Export(m Messages, create FileCreator) *Plan {
	return &Plan{
		Title: "save messages from " + nameOrCount(mapped(m.Queues, destination.DisplayQueue), "queue"),
		Run: func(ctx context.Context, admin *adminapi.Client, report Report) Result {
			e := export{Messages: m, admin: admin, report: report}
			return e.run(ctx, create)
		},
	}
}

// An export is the state of a running export.
type export struct {
	Messages
	admin   *adminapi.Client
	report  Report
	written int // number of messages, including those of a file that is not complete
	unsaved Unsaved
}

// errNoMessage prevents an empty file.
var errNoMessage = errors.New("there is no message to save")

func (e *export) run(ctx context.Context, create FileCreator) Result {
	r := Result{Summary: "saved no messages"}
	set, err := e.resolve(ctx, e.admin, e.report)
	if err == nil && set.Before != nil {
		r.End = set.Before[0].End
	} else if err == nil && len(e.Queues) == 1 {
		r.End, err = sets.FindEnd(ctx, e.admin, e.Queues[0])
	}
	var saved adminapi.Progress
	var files, next int
	for err == nil && next < len(e.Queues) {
		queue := e.Queues[next]
		var p adminapi.Progress
		var base string
		base, err = create(queue, func(out io.Writer) (err error) {
			p, err = e.write(ctx, queue, set.Refs, r.End, out)
			return err
		})
		if err == nil {
			files++
			saved.Done += p.Done
			r.Summary = e.describeFile(queue, base, saved.Done, files)
			r.offer(SavedFile{Path: base + "." + ExportExt, Queue: queue})
		} else if !errors.Is(err, errNoMessage) && adminapi.CodeOf(err) != adminapi.CodeNoQueue {
			break
		}
		saved.Kept += p.Kept
		saved.Reason = cmp.Or(p.Reason, saved.Reason)
		err = nil
		next++
	}

	r.Left, r.Unsaved = describeEnd(ctx, err), e.unsaved
	if err != nil {
		r.Left = append(r.Left, "Not saved: "+countAndName(mapped(e.Queues[next:], destination.DisplayQueue), "queue")+".")
	}
	if omitted := saved.NotExported(); omitted != nil {
		r.Left = append(r.Left, omitted.Error()+".")
	}
	if files == 0 {
		r.End = nil
	}
	return r
}

// write writes the selected messages of a queue to out. Error: errNoMessage.
func (e *export) write(ctx context.Context, queue string, refs, end []string, out io.Writer) (sum adminapi.Progress, err error) {
	var skipped []string
	skip := func(entry adminapi.ExportEntry) { skipped = append(skipped, entry.Skipped) }
	parts := [][]string{nil}
	if refs != nil {
		parts = slices.Collect(slices.Chunk(refs, sets.RefsMax))
	}
	for _, part := range parts {
		selection := adminapi.NewSelection(part, e.Filter)
		if selection != nil { // a bound alone is no selection, so the file of a whole queue can also have later messages
			selection = selection.WithBefore(end)
		}
		p, err := e.admin.WriteExport(ctx, queue, selection, lineCounter{out, e}, skip)
		if err != nil {
			return sum, err
		}
		sum.Done += p.Done
		sum.Kept += p.Kept
		sum.Reason = cmp.Or(p.Reason, sum.Reason)
	}
	if skipped != nil {
		if end, err = sets.FindEnd(ctx, e.admin, queue); err != nil {
			return sum, err
		}
		e.unsaved = append(e.unsaved, omission{queue, skipped, end})
	}
	if sum.Done == 0 {
		return sum, errNoMessage
	}
	return sum, nil
}

// describeFile returns the summary of the export after a file is complete.
func (e *export) describeFile(queue, base string, messages uint64, files int) string {
	count := textfmt.Count(messages, "message")
	if len(e.Queues) > 1 {
		return fmt.Sprintf("saved %s in %s: %s", textfmt.Count(files, "file"), filepath.Dir(base), count)
	}
	return fmt.Sprintf("saved %s (%s): %s%s from queue %s", base, ExportExt, count, e.condition(), destination.DisplayQueue(queue))
}

// A lineCounter reports each write as one message of an export.
type lineCounter struct {
	out    io.Writer
	export *export
}

func (c lineCounter) Write(line []byte) (int, error) {
	c.export.written++
	c.export.report(textfmt.Count(c.export.written, "message"))
	return c.out.Write(line)
}
