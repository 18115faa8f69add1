package node

import (
	"baton/node/admin/adminapi"
	"baton/node/sleep"
)

// letGo ends at once what clients and followers have of this leadership, and
// waits for nothing. The role loop does the rest, when the disk lets it.
func (l *leadership) letGo(why string) {
	if !l.gone.CompareAndSwap(nil, &why) {
		return
	}
	l.cancel()
	l.cutOff()
	l.leader.End(errSteppedDown)
	l.n.events.Add(adminapi.KindResigned, uint64(l.epoch), why)
	l.post(func(r *role) {
		r.StandBack(why)
		r.StepDown(why)
	})
}

// cutOff closes the connections of clients and their port.
func (l *leadership) cutOff() {
	if _, s := l.service(); s != nil {
		s.Abort("this node does not serve any more")
	}
}

// closeDoor lets clients go until openDoor, and goes on leading: if nobody else
// was elected meanwhile, this node serves again as soon as it hears a quorum,
// whether ZooKeeper is there or not.
func (l *leadership) closeDoor(why string) {
	if l.away.CompareAndSwap(nil, &why) {
		l.n.events.Add(adminapi.KindNoQuorum, uint64(l.epoch), why)
	}
	l.cutOff() // each time: it may have been about to open
}

func (l *leadership) openDoor() {
	if l.away.Swap(nil) != nil {
		sleep.Wake(l.back)
	}
}

// awaitDoor returns when clients may come.
func (l *leadership) awaitDoor() error {
	for l.away.Load() != nil {
		select {
		case <-l.back:
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
	}
	return l.ctx.Err()
}
