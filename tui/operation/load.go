package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client/feed"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// A SavedFile is a file in the format of baton queue export, and the unescaped name of the queue that it belongs to.
type SavedFile struct{ Path, Queue string }

// command returns the command that loads the file.
func (f SavedFile) command() Command {
	return Command{
		name:     sendCommand,
		operands: []string{destination.QueueArgument(f.Queue)},
		flags:    []string{"--load", escape.ShellQuote(f.Path)},
	}
}

// A Loader sends exported messages to a queue, as [feed.Sender.Load] does. It returns the number of confirmed messages,
// and also passes that number to progress while it runs.
type Loader func(ctx context.Context, queue string, messages io.Reader, progress func(sent int)) (sent int, err error)

// Load returns the preview of sending the messages of a file to its queue. The preview checks every line.
func Load(f SavedFile, send Loader) Preview {
	return func(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
		info, err := os.Stat(f.Path)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file: enter the path of one saved file", f.Path)
		}
		l := load{SavedFile: f, send: send, checked: info}
		if l.total, err = l.count(ctx, report); err != nil {
			return nil, err
		}
		queues, err := admin.Queues(ctx)
		if err != nil {
			return nil, err
		}

		name := destination.DisplayQueue(f.Queue)
		text := []string{"The file is " + f.Path + ".", "The messages are added, also if the queue still has them."}
		if !slices.ContainsFunc(queues, func(q adminapi.Queue) bool { return q.Name == f.Queue }) {
			text[1] = "This creates the new queue " + name + "."
		}
		return &Plan{
			Title:         "load " + textfmt.Count(l.total, "message") + " into queue " + name,
			Text:          text,
			Command:       f.command(),
			Subject:       name,
			FollowsLeader: true,
			Run:           l.run,
		}, nil
	}
}

// A load is a file that a preview has checked.
type load struct {
	SavedFile
	send    Loader
	checked os.FileInfo
	total   int // number of messages
}

// errFileChanged means that a run would send other messages than its question has counted.
var errFileChanged = errors.New("the file has changed since it was checked")

// open opens the file. Error: errFileChanged.
func (l load) open() (*os.File, error) {
	file, err := os.Open(l.Path)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && (info.Size() != l.checked.Size() || !info.ModTime().Equal(l.checked.ModTime())) {
		err = errFileChanged
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// count returns the number of messages in the file. It fails if there is none, or if a line is invalid.
func (l load) count(ctx context.Context, report Report) (total int, err error) {
	file, err := l.open()
	if err != nil {
		return 0, err
	}
	defer file.Close()
	for line := range feed.Exported(file) {
		if line.Err != nil {
			return 0, fmt.Errorf("cannot load line %d of %s: %w", line.Number, l.Path, line.Err)
		}
		if ctx.Err() != nil {
			return 0, ctx.Err()
		}
		total++
		report(textfmt.Count(total, "message") + " read")
	}
	if total == 0 {
		return 0, fmt.Errorf("%s has no message", l.Path)
	}
	return total, nil
}

func (l load) run(ctx context.Context, _ *adminapi.Client, report Report) Result {
	of := func(sent int) string { return fmt.Sprintf("%d of %s", sent, textfmt.Count(l.total, "message")) }
	file, err := l.open()
	if err != nil {
		return Result{Summary: "loaded no messages", Left: []string{"Nothing was changed: " + err.Error() + "."}}
	}
	defer file.Close()
	sent, err := l.send(ctx, l.Queue, io.LimitReader(file, l.checked.Size()), func(sent int) { report(of(sent)) })

	place := " into queue " + destination.DisplayQueue(l.Queue) + " from " + l.Path
	if err != nil {
		left := []string{"The load stopped: " + err.Error() + "."}
		if sent > 0 {
			left = append(left, "Before you load the file again, remove the earlier lines.")
		}
		return Result{Summary: "loaded " + of(sent) + place, Left: left, Changed: true}
	}
	return Result{Summary: "loaded " + textfmt.Count(sent, "message") + place, Changed: true}
}
