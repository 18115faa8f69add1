package repl

import "net"

// SetVoter sets the voting incarnation of a node after its registration. An unknown node is added.
// An empty incarnation makes the node a learner.
func (l *Leader) SetVoter(node, incarnation string) {
	l.mu.Lock()
	l.addPeer(node).SetVoter(incarnation)
	l.mu.Unlock()
	trySignal(l.kick)
}

// Done returns a channel that is closed when the follower has ended or was stopped.
func (f *Follower) Done() <-chan struct{} { return f.done }

// Done returns a channel that is closed when leadership ends. Err returns the cause.
func (l *Leader) Done() <-chan struct{} { return l.ctx.Done() }

// Addr returns the address on which the server listens.
func (s *Server) Addr() net.Addr { return s.cfg.Listener.Addr() }
