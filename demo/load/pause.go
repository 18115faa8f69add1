package load

// PauseConsumers pauses or resumes all consumers. While they are paused, messages accumulate in the
// queues, except for those already prefetched.
func (l *Load) PauseConsumers(held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if held == (l.resumed != nil) {
		return
	}
	if held {
		l.resumed = make(chan struct{})
		return
	}
	close(l.resumed)
	l.resumed = nil
}

// waitWhilePaused blocks while the consumers are paused. It returns false if the load is closed
// first.
func (l *Load) waitWhilePaused() bool {
	l.mu.Lock()
	gate := l.resumed
	l.mu.Unlock()
	if gate == nil {
		return true
	}
	select {
	case <-gate:
		return true
	case <-l.ctx.Done():
		return false
	}
}
