package zkclient

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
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
	// Err wraps the latest error of each server that the client has tried since it lost its
	// connection. It is nil while connected.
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
	tick := time.NewTicker(relogMin) // retries a message that the rate limit has suppressed
	defer tick.Stop()
	for c.ctx.Err() == nil {
		c.mu.Lock()
		s := c.mu.state
		changed := c.mu.changed
		c.mu.Unlock()
		l.logChange(time.Now(), s)
		select {
		case <-c.ctx.Done():
		case <-changed:
		case <-tick.C:
		}
	}
}

// The minimum time between two log lines of one outage doubles from relogMin to relogMax.
const (
	relogMin = time.Second
	relogMax = 30 * time.Second
)

// stateLogger logs the start and the end of each outage. In between, it logs only if the error has
// changed.
type stateLogger struct {
	log     *slog.Logger
	servers string
	last    State
	outage  bool // the start of an outage has been logged, but not its end

	cause    string // result of causeOf for the last logged error
	loggedAt time.Time
	pause    time.Duration // minimum time from loggedAt to the next line
}

var digits = regexp.MustCompile(`[0-9]+`)

// causeOf returns the message of err without its numbers. Local ports and times differ in each
// attempt, although the cause is the same.
func causeOf(err error) string { return digits.ReplaceAllString(fmt.Sprint(err), "") }

// logOutage logs the start of an outage, or a new error during the outage. l.pause is the minimum time
// between two messages about one outage. It doubles with each message, up to relogMax.
func (l *stateLogger) logOutage(now time.Time, s State) {
	pauseOver := now.Sub(l.loggedAt) >= l.pause
	failed := l.last.Connected || s.Err != nil // false while the first attempt is in progress
	switch {
	case !l.outage && failed:
		l.pause = relogMin
	case l.outage && pauseOver && causeOf(s.Err) != l.cause:
		l.pause = min(2*l.pause, relogMax)
	default:
		return
	}
	l.outage = true
	l.cause = causeOf(s.Err)
	l.loggedAt = now
	l.log.Warn("ZooKeeper server unreachable", "servers", l.servers, "error", s.Err)
}

// logChange logs how s differs from the previous state, and remembers s.
func (l *stateLogger) logChange(now time.Time, s State) {
	if !s.Connected {
		l.logOutage(now, s)
	}
	if s.Expiries != l.last.Expiries {
		l.log.Warn("ZooKeeper session expired", "expiries", s.Expiries)
	}
	connectionChanged := s.SessionID != l.last.SessionID || s.Server != l.last.Server
	switch {
	case s.Connected && l.outage:
		l.outage = false
		l.log.Info("ZooKeeper connection restored", "server", s.Server, "session", formatSessionID(s.SessionID))
	case s.Connected && connectionChanged:
		l.log.Debug("connected to ZooKeeper",
			"server", s.Server,
			"session", formatSessionID(s.SessionID),
			"session_timeout", s.SessionTimeout)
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
