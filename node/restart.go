package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/node/admin/adminapi"
)

// ErrRestart is the result of [Node.Run] after a clean stop that an operator has requested as a
// restart. The caller must start a new process.
var ErrRestart = errors.New("the node has stopped for a restart")

// Process is the operating system process of a node that can be restarted.
type Process interface {
	// Check returns an error if a new process would not start. It is called concurrently.
	Check(ctx context.Context) error
	// Kill replaces the process at once with a new one, which waits for the delay before it starts.
	Kill(delay time.Duration)
}

// restarter implements [admin.Restarter].
type restarter struct{ n *Node }

func (r restarter) Check(ctx context.Context) error {
	n := r.n
	switch {
	case n.cfg.Process == nil:
		return fmt.Errorf("%s runs inside another program and cannot restart itself", n.cfg.ID)
	case n.isStopping():
		return fmt.Errorf("%s is already stopping", n.cfg.ID)
	}
	if err := n.cfg.Process.Check(ctx); err != nil {
		return fmt.Errorf("%s keeps running, because it would not start again: %w", n.cfg.ID, err)
	}
	return nil
}

func (r restarter) Restart() { r.n.beginStop() }

func (r restarter) Kill(delay time.Duration, announce func()) {
	n := r.n
	if n.exiting.Load() { // a node that was told to stop must not return
		return
	}
	n.events.Add(adminapi.KindStopping, 0, fmt.Sprintf("node killed for a drill; it starts again in %v", delay), "reason", adminapi.CauseKill, "delay", delay.String()).
		Warn("node killed for a drill")
	n.announceExit()
	n.audit.Close()
	announce()
	n.cfg.Process.Kill(delay)
}

// stopCause returns why a node that is stopping gracefully does so. A stop overrides a restart.
func (n *Node) stopCause() string {
	if n.exiting.Load() {
		return adminapi.CauseStop
	}
	return adminapi.CauseRestart
}
