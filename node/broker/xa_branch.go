package broker

// A branch identifies an open XA transaction. A coordinator may use and end it through any
// connection of the same login. The transaction belongs to the session that began it, counts toward
// that session's limits, and ends with that session.
type branch struct{ login, name string }

// Join opens an XA transaction that all sessions of the same login can use and end. It does nothing
// if the transaction is already open. Errors: ErrTransaction, ErrClosed.
func (s *Session) Join(name, receipt string) error {
	if !s.IsOpen(name) {
		if err := s.open.beginTransaction(name, true); err != nil {
			return err
		}
	}
	return s.addOp(Op{OpBegin, receipt, true})
}

// IsOpen reports whether the named transaction is open and available to the session.
func (s *Session) IsOpen(name string) bool {
	table, t := s.open.lockOwner(name)
	table.Unlock()
	return t != nil
}

// lockOwner locks and returns the table that holds the named transaction, which may belong to
// another session. The transaction is nil if it is not open. The caller must unlock the table.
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

// removeLocked removes t from the table. The caller holds the table's lock.
func (o *openTransactions) removeLocked(t *transaction) {
	delete(o.byName, t.branch.name)
	o.s.b.xa.branches.CompareAndDelete(t.branch, o)
	t.timer.Stop()
}
