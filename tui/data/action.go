package data

import (
	"context"
	"fmt"

	"baton/node/admin/adminapi"
	"baton/tui/component"
)

// Can says whether an action is possible on this cluster at all, and if not, why.
func (s *Source) Can(action string) (ok bool, why string) {
	if s.cfg.Local == nil {
		if v, known := VerbByName(action); known && v.Remote.Do != nil {
			return true, ""
		}
		return false, "attached: the process is not ours"
	}
	return s.cfg.Local.Supports(action)
}

// Do performs an action on a node and enters it in the timeline. It may block
// until ctx ends.
func (s *Source) Do(ctx context.Context, action, node string) error {
	if ok, why := s.Can(action); !ok {
		return fmt.Errorf("%w: %s %s: %s", ErrUnsupported, action, node, why)
	}
	var err error
	if s.cfg.Local != nil {
		err = s.cfg.Local.Do(ctx, action, node)
	} else {
		s.noteAction(action, node)
		err = s.ask(ctx, action, node)
	}
	if err != nil {
		err = fmt.Errorf("%s %s: %w", action, node, err)
		s.Note(KindConsole, node, "failed: "+err.Error())
	}
	return err
}

func (s *Source) noteAction(action, node string) {
	leader := s.Snapshot().Leader
	e := adminapi.Event{At: s.cfg.Now(), Node: component.Clean(node), Kind: KindConsole, Text: component.Clean("you: " + action + " " + node)}
	if v, ok := VerbByName(action); ok {
		if twin := v.Command(s.cfg.CLI, node, leader); twin != "" {
			e.Fields = map[string]string{FieldCommand: twin}
		}
	}
	s.addNote(e)
}

func (s *Source) addNote(e adminapi.Event) {
	s.mu.Lock()
	s.mu.events.add(e)
	s.mu.Unlock()
	s.poke()
}

// KindConsole marks events that the console added itself.
const KindConsole = "console.action"

// Fields of events of KindConsole.
const (
	FieldCommand = "cli"   // the command that does the same from another terminal
	FieldPlan    = "fault" // the flag by which a headless run does it again
)

// ask uses the admin listener, the only way into a cluster of somebody else.
func (s *Source) ask(ctx context.Context, action, node string) error {
	v, _ := VerbByName(action) // Can has found it
	return v.Remote.Do(ctx, s.clientOf, s.Snapshot().Leader, node)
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
