package ledger

// Retained returns the number of messages for which the ledger keeps an entry in memory.
func (l *Ledger) Retained() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for _, p := range l.producers {
		n += len(p.entries) + len(p.incomplete)
	}
	return n
}
