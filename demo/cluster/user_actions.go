package cluster

import (
	"context"
	"slices"
	"syscall"

	"baton/demo/fault"
	"baton/demo/supervisor"
)

// userActionsMax is the number of actions that [Cluster.UserActions] returns.
const userActionsMax = 64

type byUserKey struct{}

// ByUser returns a context that marks a call of [Cluster.Do] or [Cluster.DoWatched] as the action of a
// user. A lesson can then tell that action from its own.
func ByUser(ctx context.Context) context.Context { return context.WithValue(ctx, byUserKey{}, true) }

// UserActions returns the latest actions of users, oldest first. An action of [Cluster.Do] is listed before
// it takes effect. The caller must not modify the result.
func (c *Cluster) UserActions() []fault.Action {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.userActions
}

// UserIsActing reports whether a user's call of [Cluster.Do] or [Cluster.DoWatched] is in progress.
func (c *Cluster) UserIsActing() bool { return c.usersActing.Load() > 0 }

// recordUserAction adds an action to [Cluster.UserActions].
func (c *Cluster) recordUserAction(verb, target string) {
	action := fault.Action{Seq: 1, Verb: verb, Target: target}
	if action.IsRepair() {
		action.Before = c.Defects()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.userActions)
	if n > 0 {
		action.Seq = c.userActions[n-1].Seq + 1
	}
	kept := c.userActions[max(0, n+1-userActionsMax):]
	c.userActions = append(slices.Clip(kept), action) // Clip leaves earlier results unchanged
}

// recordExternalStop records the exit of a process that another program has killed or stopped, such as
// baton node stop. It ignores a process that has failed.
func (c *Cluster) recordExternalStop(name string, exit *supervisor.Exit) {
	switch {
	case exit.Signal == syscall.SIGKILL:
		c.recordUserAction("kill", name)
	case exit.Code == 0:
		c.recordUserAction("stop", name)
	}
}
