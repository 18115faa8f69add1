package local

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"baton/demo/control"
	"baton/tui/data"
)

// doTimeout is the timeout for one action.
const doTimeout = 20 * time.Second

// scriptedKey is the context key that marks an action from the control socket.
type scriptedKey struct{}

// Source is the subset of [data.Source] that a [Controller] uses.
type Source interface {
	Snapshot() *data.Snapshot
	// Do runs an action on a target.
	Do(ctx context.Context, action, target string) error
	// Can reports whether the cluster supports an action. If not, it also returns the reason.
	Can(action string) (ok bool, why string)
}

// Controller implements [control.Handler] with the same checks and forecasts as the console.
type Controller struct{ Source Source }

// State returns the health of the cluster and the possible targets.
func (c Controller) State() control.State {
	s := c.Source.Snapshot()
	return control.State{Cluster: s.Cluster, Health: s.Health.Label(), Leader: s.Leader, Targets: s.Targets()}
}

// Do validates the request and computes its forecast. It then runs the action, except in a dry run.
func (c Controller) Do(ctx context.Context, req control.Request) (control.Response, error) {
	verb, target, snap, err := resolveRequest(c.Source, req)
	if err != nil {
		return control.Response{}, err
	}
	response := control.Response{Action: verb.Name, Target: target, Forecast: verb.Warning(snap, target), Undo: verb.Undo}
	if req.DryRun {
		return response, nil
	}
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, scriptedKey{}, true), doTimeout)
	defer cancel()
	begun := time.Now()
	if err := c.Source.Do(ctx, verb.Name, target); err != nil {
		return response, err
	}
	response.Done = true
	response.DurationMS = time.Since(begun).Milliseconds()
	return response, nil
}

// resolveRequest looks up the action and the target of a request, and checks the preconditions.
func resolveRequest(src Source, r control.Request) (data.Verb, string, *data.Snapshot, error) {
	v, ok := data.VerbByName(r.Action)
	if !ok {
		return v, "", nil, fmt.Errorf("%w: unknown action %q (available: %s)",
			control.ErrInvalidRequest, r.Action, strings.Join(verbNames(), ", "))
	}
	if ok, why := src.Can(v.Name); !ok {
		return v, "", nil, fmt.Errorf("%w: %s: %s", control.ErrNotApplicable, v.Name, why)
	}
	s := src.Snapshot()
	target, err := resolveTarget(s, v, r.Target)
	if err != nil {
		return v, "", nil, err
	}
	applicable, why := v.Applicable(s, target)
	if !applicable && target != "" { // only heal has an empty target, which means all nodes
		return v, "", nil, fmt.Errorf("%w: %s %s: %s", control.ErrNotApplicable, v.Name, target, why)
	}
	return v, target, s, nil
}

// resolveTarget validates a target, and replaces "leader" and "follower" with node IDs.
func resolveTarget(s *data.Snapshot, v data.Verb, name string) (string, error) {
	if v.Scope == data.ScopeCluster {
		if name != "" && name != data.TargetAll {
			return "", fmt.Errorf("%w: %s applies to all nodes and takes no target", control.ErrInvalidRequest, v.Name)
		}
		return data.TargetAll, nil
	}
	if name == "" && v.Name != data.ActionHeal { // heal without a target applies to all nodes
		return "", fmt.Errorf("%w: %s requires a target (available: leader, follower, %s)",
			control.ErrInvalidRequest, v.Name, strings.Join(s.Targets(), ", "))
	}
	target, err := s.ResolveTarget(v, name)
	if invalid, ok := errors.AsType[data.InvalidTargetError](err); ok {
		return "", fmt.Errorf("%w: %w", control.ErrInvalidRequest, invalid)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w", control.ErrNotApplicable, err)
	}
	return target, nil
}

func verbNames() []string {
	var out []string
	for _, v := range data.Verbs() {
		out = append(out, v.Name)
	}
	return out
}
