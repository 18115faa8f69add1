package sets

import (
	"cmp"
	"context"
	"slices"

	"baton/node/adminapi"
)

// A State says what an action has done to one item.
type State int

// States of an [Outcome].
const (
	NotAttempted State = iota // the action has ended before this item
	Done                      // the action has succeeded
	Gone                      // the item does not exist
	Failed                    // the leader has reported an error
	InDoubt                   // the action may or may not have taken effect
)

// An Outcome is the result of an action for one item.
type Outcome[T any] struct {
	Item  T
	State State
	Err   error // nil if the state is Done
}

// Outcomes holds one outcome for each item of an action, in their order.
type Outcomes[T any] []Outcome[T]

// Items returns the items that have one of the states.
func (list Outcomes[T]) Items(states ...State) (items []T) {
	for _, o := range list {
		if slices.Contains(states, o.State) {
			items = append(items, o.Item)
		}
	}
	return items
}

// Count returns the number of items that have one of the states.
func (list Outcomes[T]) Count(states ...State) int { return len(list.Items(states...)) }

// IsInDoubt reports whether a request that has failed with err may have taken effect.
func IsInDoubt(err error) bool {
	code := adminapi.CodeOf(err)
	return code == adminapi.CodeInDoubt || code == adminapi.CodeNoQuorum || code == adminapi.CodeUnreachable
}

// stateOf returns the state of an item whose request has returned err.
func stateOf(err error) State {
	switch code := adminapi.CodeOf(err); {
	case err == nil:
		return Done
	case code == adminapi.CodeNotFound, code == adminapi.CodeNoQueue:
		return Gone
	case IsInDoubt(err), code == "": // an error without a code comes from an unreadable response
		return InDoubt
	}
	return Failed
}

// A Report receives the progress of an action on the caller's goroutine. It may be nil.
type Report func(adminapi.SetProgress)

func (report Report) send(p adminapi.SetProgress) {
	if report != nil {
		report(p)
	}
}

// itemsPerCall is the number of completed items after which each allows one more concurrent call. A failure therefore
// leaves only a small part of any set in doubt.
const itemsPerCall = 8

// each calls do for the items in their order, and waits for all calls that it has started. Up to limit calls run at a time, so
// that their commits share a flush. It continues after an item that is gone or in use. Any other error ends the action, and
// is returned.
func each[T any](ctx context.Context, items []T, limit int, report Report, do func(T) error) (list Outcomes[T], ended error) {
	list = make(Outcomes[T], len(items))
	endings := make(chan error, limit) // one for each completed call
	started, completed := 0, 0
	for {
		for started < len(items) && started-completed < min(1+completed/itemsPerCall, limit) {
			ended = cmp.Or(ended, context.Cause(ctx))
			if ended != nil {
				break
			}
			o := &list[started]
			o.Item = items[started]
			go func() { endings <- o.record(do(o.Item)) }()
			started++
		}
		if completed == started {
			break
		}
		ended = cmp.Or(ended, <-endings)
		completed++
		report.send(adminapi.SetProgress{Items: completed})
	}
	for i := started; i < len(items); i++ {
		list[i] = Outcome[T]{items[i], NotAttempted, ended}
	}
	return list, ended
}

// record sets the outcome from the error of its request. It returns that error if it ends the action.
func (o *Outcome[T]) record(err error) (ended error) {
	o.State, o.Err = stateOf(err), err
	if o.State == Gone || adminapi.CodeOf(err) == adminapi.CodeInUse {
		return nil
	}
	return err
}
