// Package audit records administrative changes in the node's log, in memory and in files.
// Recording never waits for the disk.
//
// The changes that operators make are retained separately from all other entries, so that a client
// cannot displace them. Each of the two files holds one [adminapi.AuditEntry] per line, in JSON. When a
// file is full, it is renamed with the suffix ".1", which replaces the previous such file.
package audit

import (
	"cmp"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
)

const closeTimeout = time.Second

// Log is the audit log of one node. It is safe for concurrent use. A nil Log discards all entries.
type Log struct {
	node      string
	log       *slog.Logger
	operators *stream
	clients   *stream
	end       chan struct{}
	endOnce   sync.Once
}

// Open loads the existing entries from the files audit.jsonl and audit-clients.jsonl in dir, and
// appends new ones to them. File errors are only logged, because they must not stop the node. The
// caller must call [Log.Close].
func Open(dir, node string, log *slog.Logger) *Log {
	l := &Log{
		node: node,
		log:  cmp.Or(log, slog.New(slog.DiscardHandler)),
		end:  make(chan struct{}),
	}
	l.operators = openStream(filepath.Join(dir, "audit.jsonl"), l.log, l.end)
	l.clients = openStream(filepath.Join(dir, "audit-clients.jsonl"), l.log, l.end)
	return l
}

// AddOperator records an authorized request of an operator with the current time.
func (l *Log) AddOperator(entry adminapi.AuditEntry) {
	if l != nil {
		l.add(l.operators, entry)
	}
}

// AddClient records an entry that a user without the operate role can cause, such as a client's change
// or a denied request. Additional key-value pairs appear only in the node's log.
func (l *Log) AddClient(entry adminapi.AuditEntry, more ...any) {
	if l != nil {
		l.add(l.clients, entry, more...)
	}
}

func (l *Log) add(to *stream, entry adminapi.AuditEntry, more ...any) {
	l.LogOnly(entry, more...)
	entry.At = time.Now().UTC()
	entry.Node = l.node
	to.add(entry)
}

// LogOnly writes an entry only to the node's log. Use it for unauthenticated callers, which could
// otherwise flood the audit log.
func (l *Log) LogOnly(entry adminapi.AuditEntry, more ...any) {
	if l == nil {
		return
	}
	args := []any{"action", entry.Action, "user", entry.User, "remote", entry.Remote, "details", entry.Details}
	if entry.Messages != nil {
		args = append(args, "messages", *entry.Messages)
	}
	args = append(args, "outcome", entry.Outcome)
	args = append(args, more...)
	l.log.Info("audit", args...)
}

// List returns the most recent entries of operators and of clients, oldest first.
func (l *Log) List() []adminapi.AuditEntry {
	list := []adminapi.AuditEntry{}
	if l == nil {
		return list
	}
	list = l.operators.appendEntries(list)
	list = l.clients.appendEntries(list)
	slices.SortStableFunc(list, func(a, b adminapi.AuditEntry) int { return a.At.Compare(b.At) })
	return list
}

// Close writes the queued entries. It waits at most one second, and may be called repeatedly.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.endOnce.Do(func() { close(l.end) })
	timeout := time.After(closeTimeout)
	for _, s := range []*stream{l.operators, l.clients} {
		select {
		case <-s.done:
		case <-timeout:
			return
		}
	}
}
