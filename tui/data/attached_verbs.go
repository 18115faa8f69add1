package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/node/adminapi"
)

// ActionRollingRestart is the action that restarts all nodes of an attached cluster.
const ActionRollingRestart = "rolling-restart"

// roles lists the roles of the admin API that can read a status, least privileged first.
var roles = []string{"view", "operate", "admin"}

// remote implements an action through the admin API.
type remote struct {
	role    string // least privileged role that may run the action
	command string // equivalent command line, with TARGET as a placeholder
	do      func(ctx context.Context, c adminapi.Cluster, leader, target string) error
}

// AttachedVerbs returns the actions on an attached cluster, in menu order. A killed node stays down
// for the given delay.
func AttachedVerbs(killDelay time.Duration) []Verb {
	fromDemoVerb := func(name, help, note string, r remote) Verb {
		v, _ := fault.FindVerb(name)
		v.Help = help
		v.Note = note
		v.Undo = ""
		return Verb{Verb: v, remote: &r}
	}

	killHelp := fmt.Sprintf("drill: crash, then start again after %v", killDelay)
	killNote := fmt.Sprintf("The node ends without any clean-up, and starts again after %v.", killDelay)
	kill := fromDemoVerb(ActionKill, killHelp, killNote, remote{
		role:    "admin",
		command: fmt.Sprintf("baton node kill TARGET --delay %v", killDelay),
		do: func(ctx context.Context, c adminapi.Cluster, _, target string) error {
			_, err := c.Kill(ctx, target, killDelay)
			return err
		},
	})
	stop := fromDemoVerb("stop", "shut down cleanly; the node stays down", adminapi.StopNotice, remote{
		role:    "admin",
		command: "baton node stop TARGET",
		do: func(ctx context.Context, c adminapi.Cluster, _, target string) error {
			_, err := c.Stop(ctx, target)
			return err
		},
	})
	const restartNote = "The node checks its configuration first, and keeps running if it would not start."
	restart := fromDemoVerb("restart", "shut down cleanly, then start again", restartNote, remote{
		role:    "admin",
		command: "baton node restart TARGET",
		do: func(ctx context.Context, c adminapi.Cluster, _, target string) error {
			_, err := c.Restart(ctx, target)
			return err
		},
	})
	transferLeader := fromDemoVerb("transfer", "transfer leadership without losing messages", "", remote{
		role:    "operate",
		command: "baton cluster transfer-leader --to TARGET",
		do:      transfer,
	})
	return []Verb{kill, stop, restart, rollingRestartVerb(), transferLeader}
}

// rollingRestartVerb returns the action that restarts all nodes of an attached cluster.
func rollingRestartVerb() Verb {
	return Verb{
		Verb: fault.Verb{
			Name:    ActionRollingRestart,
			Key:     "A",
			Help:    "restart all nodes, one at a time",
			Scope:   ScopeCluster,
			Confirm: true,
			Note:    "The rolling restart waits for each node, and stops if a node does not return or catch up.",
		},
		remote: &remote{
			role:    "admin",
			command: "baton cluster restart",
			do: func(ctx context.Context, c adminapi.Cluster, _, _ string) error {
				_, _, err := c.RestartAll(ctx)
				return err
			},
		},
	}
}

// transfer asks the leader to transfer its leadership to the target.
func transfer(ctx context.Context, c adminapi.Cluster, leader, target string) error {
	if leader == "" {
		return fault.ErrNoLeader
	}
	if target == leader {
		target = "" // let the leader choose its successor
	}
	client := &adminapi.Client{Address: c.Nodes[leader], HTTP: c.HTTP}
	_, err := client.Transfer(ctx, target)
	return err
}

// Request returns the action argument of [Source.Do]. For a kill on an attached cluster, it includes
// the delay, as in "kill 10s".
func (v Verb) Request(killDelay time.Duration) string {
	if v.remote != nil && v.Name == ActionKill {
		return v.Name + " " + killDelay.String()
	}
	return v.Name
}

// findAttachedVerb is the inverse of [Verb.Request]. A kill without a delay has the default delay.
func findAttachedVerb(action string) (Verb, bool) {
	name, text, _ := strings.Cut(action, " ")
	delay, err := time.ParseDuration(text)
	if err != nil {
		delay = adminapi.DefaultKillDelay
	}
	for _, v := range AttachedVerbs(delay) {
		if v.Name == name {
			return v, true
		}
	}
	return Verb{}, false
}

// MissingRole returns why the console's credentials do not allow an action that needs a role, or ""
// if they do. It also returns "" until a node has reported the role of the console.
func (s *Snapshot) MissingRole(need string) string {
	if s.Launched {
		return ""
	}
	neededRank := slices.Index(roles, need)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		rank := slices.Index(roles, n.Status.CallerRole)
		if n.Fresh == Fresh && rank >= 0 && rank < neededRank {
			return fmt.Sprintf("your role is %s, and this needs the role %s", roles[rank], need)
		}
	}
	return ""
}

// checkAttached returns the error with which an attached cluster would refuse the action, or nil.
func (v Verb) checkAttached(s *Snapshot, target string) error {
	if why := s.MissingRole(v.remote.role); why != "" {
		return errors.New(why)
	}
	availability := adminapi.AvailabilityOf(s.nodeReports())
	n := s.NodeByID(target)
	switch {
	case v.Scope == ScopeCluster:
		return availability.CheckRollingRestart()
	case n != nil && n.Startup != nil:
		return errors.New(target + " " + adminapi.ReasonStarting)
	case n == nil || n.Fresh != Fresh:
		return errors.New(target + " does not respond")
	case n.Status.Stopping:
		return errors.New(target + " " + adminapi.ReasonStopping)
	case v.Effect == fault.EffectTransfer:
		return availability.CheckTransfer()
	default:
		return availability.CheckStop(target)
	}
}

// nodeReports returns one report per node. Only a fresh status is included.
func (s *Snapshot) nodeReports() []adminapi.NodeReport {
	var reports []adminapi.NodeReport
	for i := range s.Nodes {
		r := adminapi.NodeReport{Node: s.Nodes[i].ID, Startup: s.Nodes[i].Startup}
		if s.Nodes[i].Fresh == Fresh {
			r.Status = &s.Nodes[i].Status
		}
		reports = append(reports, r)
	}
	return reports
}
