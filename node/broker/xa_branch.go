package broker

// branch names an open transaction of a coordinator. A coordinator knows the broker, not its
// connections: it lets several of them work in one transaction, and ends that by any. The
// transaction is in the table of the session that has begun it, counts there, and ends with it.
type branch struct{ login, name string }

// Join opens a transaction that all sessions of the same login can work in and end, unless
// one of them has it open. Errors: ErrTransaction, ErrClosed.
func (s *Session) Join(name, receipt string) error {
	if !s.IsOpen(name) {
		if err := s.open.begin(name, true); err != nil {
			return err
		}
	}
	return s.added(Op{OpBegin, receipt, true})
}

// IsOpen says whether the session can work in a transaction, and end it.
func (s *Session) IsOpen(name string) bool {
	table, t := s.open.lockOwner(name)
	table.Unlock()
	return t != nil
}

// lockOwner returns an open transaction, nil if there is none, and its table, which the
// caller unlocks.
func (o *openTransactions) lockOwner(name string) (*openTransactions, *transaction) {
	table := o
	if table.Lock(); table.byName[name] == nil {
		if other, is := o.s.b.xa.branches.Load(branch{o.s.login, name}); is {
			table.Unlock()
			table = other.(*openTransactions)
			table.Lock()
		}
	}
	return table, table.byName[name]
}

// remove takes a transaction out of a table that is locked.
func (o *openTransactions) remove(t *transaction) {
	delete(o.byName, t.branch.name)
	o.s.b.xa.branches.CompareAndDelete(t.branch, o)
	t.timer.Stop()
}
