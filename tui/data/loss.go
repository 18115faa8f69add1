package data

// LossUnknown reports whether screens must not state Ledger.Lost. A loss is found only after the
// failover, so it is also unknown in the replay of one.
func (s *Snapshot) LossUnknown() bool { return s.ReplaysFailover() || s.Ledger.LossUnknown }

// ReplaysFailover reports whether s is part of the replay of a failover.
func (s *Snapshot) ReplaysFailover() bool { return s.Playback != nil && s.Playback.Failover }
