package data

import (
	"cmp"
	"time"

	"baton/node/sleep"
	"baton/node/textfmt"
	"context"
	"errors"
	"fmt"

	"baton/demo/fault"
	"baton/node/admin/adminapi"
	"baton/tui/component"
)

// Can reports whether the cluster supports an action. If not, it also returns the reason.
func (s *Source) Can(action string) (ok bool, why string) {
	if s.cfg.Local == nil {
		if v, known := VerbByName(action); known && v.Remote.Do != nil {
			return true, ""
		}
		return false, "available only in a demo cluster"
	}
	return s.cfg.Local.Supports(action)
}

// Do performs an action on a node and adds it to the event list. It may block until ctx is done. It
// returns [ErrUnsupported] if the cluster does not support the action.
func (s *Source) Do(ctx context.Context, action, node string) error {
	if ok, why := s.Can(action); !ok {
		return fmt.Errorf("%w: %s %s: %s", ErrUnsupported, action, node, why)
	}
	var err error
	if s.cfg.Local != nil {
		err = s.cfg.Local.Do(ctx, action, node)
	} else {
		s.logAction(action, node)
		err = s.doRemote(ctx, action, node)
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w", action, node, textfmt.PlainError(err))
		s.AddEvent(node, "failed: "+err.Error())
	}
	return err
}

func (s *Source) logAction(action, node string) {
	leader := s.Snapshot().Leader
	e := NewActionEvent(s.cfg.Now(), node, action+" "+node)
	if v, ok := VerbByName(action); ok {
		if command := v.Command(s.cfg.CLI, node, leader); command != "" {
			e.Fields[FieldCommand] = command
		}
	}
	s.appendEvent(e)
}

// NewActionEvent returns the event for an action of the user, such as "kill n1". The node is empty if
// the action has no single target.
func NewActionEvent(at time.Time, node, description string) adminapi.Event {
	description = component.Clean(description)
	return adminapi.Event{At: at, Node: component.Clean(node), Kind: KindConsole, Text: "you: " + description,
		Fields: map[string]string{FieldAction: description}}
}

// ShortText returns the text of an event. For an action of the user, it returns only the description.
func ShortText(e adminapi.Event) string { return cmp.Or(e.Fields[FieldAction], e.Text) }

func (s *Source) appendEvent(e adminapi.Event) {
	s.mu.Lock()
	s.mu.events.add(e)
	s.mu.Unlock()
	sleep.Wake(s.wake)
}

// KindConsole is the kind of the events that record user actions.
const KindConsole = "console.action"

// Field names of [KindConsole] events.
const (
	FieldAction  = "action" // description of the action
	FieldVerb    = "verb"   // name of the fault; set only in a demo
	FieldCommand = "cli"    // equivalent command line
	FieldPlan    = "fault"  // --fault flag that repeats the action in a headless demo
)

// doRemote performs an action through the admin API of an attached cluster.
func (s *Source) doRemote(ctx context.Context, action, node string) error {
	v, _ := VerbByName(action) // Source.Can has validated the action
	snap := s.Snapshot()
	err := v.checkQuorum(snap, node)
	if err == nil {
		err = v.Remote.Do(ctx, s.clientOf, snap.Leader, node)
	}
	if _, refused := errors.AsType[adminapi.QuorumRiskError](err); refused {
		return fmt.Errorf("%w; to proceed anyway, run: %s --force", err, v.Command(s.cfg.CLI, node, snap.Leader))
	}
	return err
}

// checkQuorum returns an error if an attached cluster would lose quorum through the action.
func (v Verb) checkQuorum(s *Snapshot, target string) error {
	var reports []adminapi.NodeReport
	for i := range s.Nodes {
		r := adminapi.NodeReport{Node: s.Nodes[i].ID}
		if s.Nodes[i].Fresh == Fresh {
			r.Status = &s.Nodes[i].Status
		}
		reports = append(reports, r)
	}
	if v.Effect == fault.EffectTransfer {
		return adminapi.AvailabilityOf(reports).CheckTransfer()
	}
	return adminapi.AvailabilityOf(reports).CheckStop(target)
}

func (s *Source) clientOf(node string) *adminapi.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	var best *poller
	for _, p := range s.mu.pollers {
		if p.id == node && (best == nil || p.seenAt.After(best.seenAt)) {
			best = p
		}
	}
	if best == nil {
		return &adminapi.Client{HTTP: s.cfg.HTTP}
	}
	c := best.client
	return &c
}
