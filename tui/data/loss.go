package data

import "baton/tui/component"

// LossUnknown reports whether screens must not state Ledger.Lost. A loss is found only after the
// failover, so it is also unknown in the replay of one.
func (s *Snapshot) LossUnknown() bool {
	return s.ReplaysFailover() || (s.Ledger.LossUnknown && s.Ledger.Lost == 0)
}

// LostText returns Lost with grouped digits. A plus sign follows if more messages may be lost.
func (l Ledger) LostText() string {
	if l.LossUnknown {
		return component.Grouped(l.Lost) + "+"
	}
	return component.Grouped(l.Lost)
}

// ReplaysFailover reports whether s is part of the replay of a failover.
func (s *Snapshot) ReplaysFailover() bool { return s.Playback != nil && s.Playback.Failover }
