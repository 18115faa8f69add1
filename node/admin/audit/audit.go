// Package audit keeps who changed what: as lines of the node's log, in memory for those who
// ask, and in a file that outlives the process. Nobody who changes something waits for it.
//
// The file has one JSON object a line, as adminapi.Change. When it is full it takes the
// place of the one before it, whose name ends with .1.
package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"baton/node/admin/adminapi"
)

const (
	kept     = 1000    // changes in memory
	fileMax  = 1 << 20 // bytes of one file
	waitMost = 1000    // changes that wait for the disk
	patience = time.Second
)

// Log is the audit of one node. A nil Log keeps nothing.
type Log struct {
	node, path string
	log        *slog.Logger
	lines      chan []byte // for runWrite
	end, done  chan struct{}

	mu   sync.Mutex
	list []adminapi.Change // the newest, oldest first
}

// Open reads what earlier processes left in a file, and goes on there. A file that cannot be
// read or written is no reason not to serve: the log says so. The caller closes it.
func Open(path, node string, log *slog.Logger) *Log {
	l := &Log{node: node, path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler)),
		lines: make(chan []byte, waitMost), end: make(chan struct{}), done: make(chan struct{})}
	for _, p := range []string{earlier(path), path} {
		text, err := os.ReadFile(p)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.log.Warn("earlier changes are not known", "err", err)
		}
		for line := range bytes.Lines(text) {
			var c adminapi.Change
			if json.Unmarshal(line, &c) == nil { // else the process ended while it wrote
				l.keep(c)
			}
		}
		if p == path && len(text) > 0 && !bytes.HasSuffix(text, []byte{'\n'}) {
			l.lines <- []byte{'\n'}
		}
	}
	go l.runWrite()
	return l
}

func earlier(path string) string { return path + ".1" }

func (l *Log) keep(c adminapi.Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.list = append(l.list, c); len(l.list) > kept {
		l.list = slices.Delete(l.list, 0, len(l.list)-kept)
	}
}

// Add notes a change that was made now. more are fields for the line in the log alone.
func (l *Log) Add(c adminapi.Change, more ...any) {
	if l == nil {
		return
	}
	l.Tell(c, more...)
	c.At, c.Node = time.Now().UTC(), l.node
	l.keep(c)
	line, err := json.Marshal(c)
	if err != nil {
		panic(err) // it has nothing but texts and numbers
	}
	select {
	case l.lines <- append(line, '\n'):
	default:
		l.log.Warn("a change is missing in the file of changes: its disk is too slow", "file", l.path)
	}
}

// Tell writes the line of a change to the node's log and keeps it nowhere else: for those
// that anybody can cause as often as he likes.
func (l *Log) Tell(c adminapi.Change, more ...any) {
	if l == nil {
		return
	}
	args := []any{"user", c.User, "remote", c.Remote, "what", c.What}
	if c.Messages != nil {
		args = append(args, "messages", *c.Messages)
	}
	l.log.Info("audit: "+c.Verb, append(append(args, "outcome", c.Outcome), more...)...)
}

// List returns the newest changes, oldest first.
func (l *Log) List() []adminapi.Change {
	if l == nil {
		return []adminapi.Change{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]adminapi.Change{}, l.list...)
}

// Close writes what waits, for a second at most.
func (l *Log) Close() {
	if l == nil {
		return
	}
	close(l.end)
	select {
	case <-l.done:
	case <-time.After(patience):
	}
}

// runWrite is the only one that waits for the disk.
func (l *Log) runWrite() {
	defer close(l.done)
	var f *os.File
	defer func() { f.Close() }() // nil says that it is none
	for {
		var line []byte
		select {
		case line = <-l.lines:
		default:
			select {
			case line = <-l.lines:
			case <-l.end:
				return
			}
		}
		var err error
		if f, err = l.write(f, line); err != nil {
			l.log.Warn("a change is missing in the file of changes", "err", err)
		}
	}
}

// write adds a line to the file, which it opens at the first one, and when it is full.
func (l *Log) write(f *os.File, line []byte) (*os.File, error) {
	if st, err := os.Stat(l.path); err == nil && st.Size()+int64(len(line)) > fileMax {
		if err := os.Rename(l.path, earlier(l.path)); err != nil {
			return f, err
		}
		f.Close()
		f = nil
	}
	if f == nil {
		var err error
		if f, err = os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
			return nil, err
		}
	}
	_, err := f.Write(line)
	return f, err
}
