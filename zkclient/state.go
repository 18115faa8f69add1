package zkclient

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// State is a snapshot of a client's connection state.
type State struct {
	// Connected is true while a session is connected to a server.
	Connected bool
	// SessionID identifies the current session. It is kept during a disconnect, and is 0 if there
	// is no session.
	SessionID int64
	// Sessions counts the opened sessions. Expiries counts the lost sessions.
	Sessions, Expiries uint64
	// SessionTimeout is the timeout that the server granted. It is 0 before the first session.
	SessionTimeout time.Duration
	// Server is the address of the connected server. It is empty while disconnected.
	Server string
	// Err is the error of the last connection attempt. It is nil while connected.
	Err error
}

// State returns the current connection state.
func (c *Client) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.state
}

// changeLocked replaces the state and wakes all waiters. The caller must hold c.mu.
func (c *Client) changeLocked(s State) {
	c.mu.state = s
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
}

// runStateLogger logs state changes in its own goroutine, so that a slow logger cannot block
// go-zookeeper. It may skip intermediate states, but always logs the latest one.
func (c *Client) runStateLogger() {
	l := stateLogger{log: c.log, servers: c.cfg.serverList()}
	for c.ctx.Err() == nil {
		c.mu.Lock()
		s, changed := c.mu.state, c.mu.changed
		c.mu.Unlock()
		l.logChange(s)
		select {
		case <-c.ctx.Done():
		case <-changed:
		}
	}
}

// stateLogger logs the start and the end of each outage once, however many connection attempts fail
// in between.
type stateLogger struct {
	log     *slog.Logger
	servers string
	last    State
	outage  bool // the start of an outage has been logged, but not its end
}

func (l *stateLogger) logChange(s State) {
	if !s.Connected && !l.outage && (l.last.Connected || s.Err != nil) {
		l.outage = true
		l.log.Warn("ZooKeeper server unreachable", "servers", l.servers, "error", s.Err)
	}
	if s.Expiries != l.last.Expiries {
		l.log.Warn("ZooKeeper session expired", "expiries", s.Expiries)
	}
	switch {
	case s.Connected && l.outage:
		l.outage = false
		l.log.Info("ZooKeeper connection restored", "server", s.Server, "session", formatSessionID(s.SessionID))
	case s.Connected && (s.SessionID != l.last.SessionID || s.Server != l.last.Server):
		l.log.Debug("connected to ZooKeeper", "server", s.Server, "session", formatSessionID(s.SessionID), "session_timeout", s.SessionTimeout)
	}
	l.last = s
}

// libraryLog passes the log lines of go-zookeeper to slog at debug level.
type libraryLog struct{ *slog.Logger }

func (l libraryLog) Printf(format string, args ...any) {
	if l.Enabled(context.Background(), slog.LevelDebug) {
		l.Debug("ZooKeeper library message", "text", fmt.Sprintf(format, args...))
	}
}
