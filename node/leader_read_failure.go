package node

import (
	"errors"
	"fmt"

	"baton/node/admin/adminapi"
	"baton/store/wal"
)

// cannotRead is told by the broker of what it cannot read in this node's index or
// log. Another node's log mends a damaged one, and another node leads if one is
// in sync. If none is, to resign would help nobody: all but what cannot be read
// goes on.
func (l *leadership) cannotRead(err error) {
	l.post(func(r *role) {
		if _, corrupt := errors.AsType[*wal.CorruptionError](err); corrupt {
			r.n.logs.setDamage(err.Error())
		}
		switch {
		case r.n.repairable(err):
			r.damage(err)
		case len(l.followers().InSync) > 0:
			r.Resign(err.Error())
		case r.n.repeats.allow(err.Error()):
			r.n.events.Add(adminapi.KindDamaged, uint64(l.epoch), fmt.Sprintf("%s goes on without what it cannot read, for no other node could lead: %v", r.n.cfg.ID, err))
		}
	})
}
