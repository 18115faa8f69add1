package zkclient

import "time"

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
	last, said := State{}, time.Time{}
	for c.ctx.Err() == nil {
		c.mu.Lock()
		s, changed := c.mu.state, c.mu.changed
		c.mu.Unlock()
		c.logStateChange(last, s, &said)
		last = s
		select {
		case <-c.ctx.Done():
		case <-changed:
		}
	}
}

// unreachableInterval is the minimum time between two log lines about failed connection attempts,
// which can occur several times a second.
const unreachableInterval = 10 * time.Second

func (c *Client) logStateChange(last, s State, said *time.Time) {
	if s.Expiries != last.Expiries {
		c.log.Warn("ZooKeeper session lost, its ephemeral nodes are gone", "expiries", s.Expiries)
	}
	switch {
	case s.Connected && (!last.Connected || s.SessionID != last.SessionID || s.Server != last.Server):
		c.log.Debug("connected to ZooKeeper", "server", s.Server, "session", formatSessionID(s.SessionID), "session_timeout", s.SessionTimeout)
	case !s.Connected && last.Connected:
		c.log.Warn("disconnected from ZooKeeper", "session", formatSessionID(s.SessionID), "error", s.Err)
	case !s.Connected && s.Err != nil && time.Since(*said) > unreachableInterval:
		*said = time.Now()
		c.log.Info("ZooKeeper cannot be reached", "servers", c.cfg.serverList(), "error", s.Err)
	}
}
