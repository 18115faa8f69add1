// Package audit records administrative changes in the node's log, in memory and in a file.
// Recording never waits for the disk.
//
// The file holds one [adminapi.AuditEntry] per line, in JSON. When it is full, it is renamed with the
// suffix ".1", which replaces the previous such file.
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
	maxEntries   = 1000    // entries kept in memory
	fileMax      = 1 << 20 // bytes per file
	maxQueued    = 1000    // entries queued for the file
	closeTimeout = time.Second
)

// Log is the audit log of one node. It is safe for concurrent use. A nil Log discards all entries.
type Log struct {
	node, path string
	log        *slog.Logger
	lines      chan []byte // encoded entries that runWrite has not written yet
	end, done  chan struct{}
	endOnce    sync.Once

	mu   sync.Mutex
	list []adminapi.AuditEntry // most recent entries, oldest first
}

// Open loads the existing entries from path and appends new ones to it. File errors are only
// logged, because they must not stop the node. The caller must call [Log.Close].
func Open(path, node string, log *slog.Logger) *Log {
	l := &Log{node: node, path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler)),
		lines: make(chan []byte, maxQueued), end: make(chan struct{}), done: make(chan struct{})}
	for _, p := range []string{rotatedPath(path), path} {
		text, err := os.ReadFile(p)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.log.Warn("cannot read the audit log file", "error", err)
		}
		for line := range bytes.Lines(text) {
			var c adminapi.AuditEntry
			if json.Unmarshal(line, &c) == nil { // skip a line that a crash left incomplete
				l.addToList(c)
			}
		}
		if p == path && len(text) > 0 && !bytes.HasSuffix(text, []byte{'\n'}) {
			l.lines <- []byte{'\n'}
		}
	}
	go l.runWrite()
	return l
}

func rotatedPath(path string) string { return path + ".1" }

func (l *Log) addToList(c adminapi.AuditEntry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.list = append(l.list, c); len(l.list) > maxEntries {
		l.list = slices.Delete(l.list, 0, len(l.list)-maxEntries)
	}
}

// Add records an entry with the current time. Additional key-value pairs appear only in the node's
// log.
func (l *Log) Add(c adminapi.AuditEntry, more ...any) {
	if l == nil {
		return
	}
	l.LogOnly(c, more...)
	c.At, c.Node = time.Now().UTC(), l.node
	l.addToList(c)
	line, err := json.Marshal(c)
	if err != nil {
		panic(err) // an entry contains only strings and numbers
	}
	select {
	case l.lines <- append(line, '\n'):
	default:
		l.log.Warn("audit entry not written to the file because the disk is too slow", "file", l.path)
	}
}

// LogOnly writes an entry only to the node's log. Use it for unauthenticated callers, which could
// otherwise flood the audit log.
func (l *Log) LogOnly(c adminapi.AuditEntry, more ...any) {
	if l == nil {
		return
	}
	args := []any{"operation", c.Verb, "user", c.User, "remote", c.Remote, "target", c.What}
	if c.Messages != nil {
		args = append(args, "messages", *c.Messages)
	}
	l.log.Info("audit", append(append(args, "outcome", c.Outcome), more...)...)
}

// List returns the most recent entries, oldest first.
func (l *Log) List() []adminapi.AuditEntry {
	if l == nil {
		return []adminapi.AuditEntry{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]adminapi.AuditEntry{}, l.list...)
}

// Close writes the queued entries. It waits at most one second, and may be called repeatedly.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.endOnce.Do(func() { close(l.end) })
	select {
	case <-l.done:
	case <-time.After(closeTimeout):
	}
}

// runWrite writes queued entries to the file. After Close, it drains the queue and returns.
func (l *Log) runWrite() {
	defer close(l.done)
	var f *os.File
	defer func() { f.Close() }() // os.File.Close accepts a nil file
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
		if f, err = l.appendLine(f, line); err != nil {
			l.log.Warn("cannot write the audit log file", "error", err)
		}
	}
}

// appendLine appends a line to the audit file, which it opens or rotates if necessary. It returns
// the open file for the next call.
func (l *Log) appendLine(f *os.File, line []byte) (*os.File, error) {
	if st, err := os.Stat(l.path); err == nil && st.Size()+int64(len(line)) > fileMax {
		if err := os.Rename(l.path, rotatedPath(l.path)); err != nil {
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
