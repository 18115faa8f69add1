package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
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

// A Loader sends exported messages to a queue, whose name is not escaped.
type Loader interface {
	// CheckLoad logs in, and returns what the leader says about a load into the queue. It changes nothing.
	CheckLoad(ctx context.Context, queue string) (client.Peer, error)
	// Load is like [feed.Sender.Load]. It passes the number of confirmed messages to progress.
	Load(ctx context.Context, queue string, messages io.Reader, progress func(sent int)) (feed.Loaded, error)
}

// checkTimeout limits [Loader.CheckLoad].
const checkTimeout = 5 * time.Second

var errSubscription = errors.New("no client can send to a durable subscription, so only a queue can take the messages")

// checkTarget returns the leader's description of itself, or the reason why a load into the queue would fail.
func checkTarget(ctx context.Context, loader Loader, queue string) (client.Peer, error) {
	if destination.QueueNamed(queue).IsSubscription() {
		return client.Peer{}, errSubscription
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	peer, err := loader.CheckLoad(ctx, queue)
	if err == nil && peer.SendDenial != "" {
		err = errors.New(peer.SendDenial)
	}
	return peer, err
}

// offer makes a file the first one that the result of an export offers to load. It keeps the file of a subscription only
// while there is no other.
func (r *Result) offer(f SavedFile) {
	isSubscription := func(f SavedFile) bool { return destination.QueueNamed(f.Queue).IsSubscription() }
	if len(r.Saved) > 0 && isSubscription(f) {
		return
	}
	r.Saved = slices.Insert(slices.DeleteFunc(r.Saved, isSubscription), 0, f)
	r.Reverse = f.command()
	r.Reverse.more = len(r.Saved) - 1
}

// CheckLoad returns r. If the load that r offers would fail, the result has the reason instead of the offer.
func (r Result) CheckLoad(ctx context.Context, loader Loader) Result {
	if len(r.Saved) == 0 {
		return r
	}
	peer, err := checkTarget(context.WithoutCancel(ctx), loader, r.Saved[0].Queue) // a canceled export keeps its complete files
	if err == nil && peer.RestoreDenial != "" {
		err = errors.New(peer.RestoreDenial)
	}
	if err != nil {
		r.Saved, r.Reverse = nil, Command{}
		r.Notes = append(slices.Clip(r.Notes), "This console cannot put the messages back: "+err.Error()+".")
	}
	return r
}

// Load returns the preview of sending the messages of a file to its queue. The preview checks every line, and the permissions.
func Load(f SavedFile, loader Loader) Preview {
	return func(ctx context.Context, admin *adminapi.Client, report Report) (*Plan, error) {
		info, err := os.Stat(f.Path)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file: enter the path of one saved file", f.Path)
		}
		peer, err := checkTarget(ctx, loader, f.Queue)
		if err != nil {
			return nil, err
		}
		l := &load{SavedFile: f, loader: loader, checked: info}
		switch err := l.count(ctx, peer.BrokerID, report); {
		case err != nil:
			return nil, err
		case l.returning > 0 && !peer.Restores:
			return nil, client.ErrNoRestore
		case l.returning > 0 && peer.RestoreDenial != "":
			return nil, errors.New(peer.RestoreDenial)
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
		text = append(text, l.describeRoutes(), "Their expiry times are dropped. An expiry policy of the queue applies anew.")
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
	loader    Loader
	checked   os.FileInfo
	total     int // number of messages
	returning int // the part of total that was exported from this queue of this cluster
}

// describeRoutes returns the sentences of the question on the routes of the queue.
func (l *load) describeRoutes() string {
	switch l.returning {
	case 0:
		return "They are ordinary sends, so any routes of the queue apply."
	case l.total:
		return "They return to their original queue, and bypass its routes."
	}
	return fmt.Sprintf("Those that return to their original queue bypass its routes: %d of %d. The routes apply to the others.",
		l.returning, l.total)
}

// errFileChanged means that a run would send other messages than its question has counted.
var errFileChanged = errors.New("the file has changed since it was checked")

// open opens the file. Error: errFileChanged.
func (l *load) open() (*os.File, error) {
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

// count counts the messages in the file for a load into the given cluster. It fails if there is none, or if a line is invalid.
func (l *load) count(ctx context.Context, cluster string, report Report) error {
	file, err := l.open()
	if err != nil {
		return err
	}
	defer file.Close()
	to := destination.QueueNamed(l.Queue).String()
	for line := range feed.Exported(file) {
		if line.Err != nil {
			return fmt.Errorf("cannot load line %d of %s: %w", line.Number, l.Path, line.Err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		l.total++
		if line.ReturnsTo(cluster, to) {
			l.returning++
		}
		report(textfmt.Count(l.total, "message") + " read")
	}
	if l.total == 0 {
		return fmt.Errorf("%s has no message", l.Path)
	}
	return nil
}

func (l *load) run(ctx context.Context, _ *adminapi.Client, report Report) Result {
	of := func(sent int) string { return fmt.Sprintf("%d of %s", sent, textfmt.Count(l.total, "message")) }
	file, err := l.open()
	if err != nil {
		return Result{Summary: "loaded no messages", Left: []string{"Nothing was changed: " + err.Error() + "."}}
	}
	defer file.Close()
	loaded, err := l.loader.Load(ctx, l.Queue, io.LimitReader(file, l.checked.Size()), func(sent int) { report(of(sent)) })

	place := " into queue " + destination.DisplayQueue(l.Queue) + " from " + l.Path
	r := Result{Summary: "loaded " + textfmt.Count(loaded.Sent, "message") + place, Changed: true}
	if loaded.Restored > 0 {
		r.Notes = []string{loaded.DescribeRestored()}
	}
	if ordinary := loaded.Sent - loaded.Restored; ordinary > 0 {
		r.Notes = append(r.Notes, "Any routes of the queue applied to "+textfmt.Count(ordinary, "message")+".")
	}
	if err != nil {
		r.Summary, r.Left = "loaded "+of(loaded.Sent)+place, []string{"The load stopped: " + err.Error() + "."}
		if loaded.Sent > 0 {
			r.Left = append(r.Left, "Before you load the file again, remove the earlier lines.")
		}
	}
	return r
}
