// Package connector is what all protocols of clients have in common. It accepts the
// connections of a leader's clients, knows who they are, bounds what they may cost, and
// writes to them. A protocol reads and answers frames; it is a Handler for each
// connection. What is to be done with messages decides the broker.
//
// A connection has two goroutines. runConn is the reader's: it handles frames, and while
// earlier ones await their quorum it reads on, until the session's window is full.
// runWriter writes what others have put into the outbox: receipts from the proposer's
// goroutine, messages from the dispatchers, errors and answers from the reader. All that
// waits in the outbox when the writer comes round goes out in one write, or a few large
// ones.
//
// What is proposed is flushed whenever the next read could block, so the frames of one
// network read become one batch of the log and nothing waits for bytes that may never
// come.
//
// A message of mode auto is settled when the socket has taken it. The kernel is
// kept from taking much that it cannot send, so that little is lost with a client
// which does not read. When a consumer leaves, what is being written counts as
// taken, for the client may have read it; the rest is taken out of the outbox.
//
// Bounds: a client that sends too fast is not read from; one that reads too
// slowly gets no more messages, then is not read from either, and is cut when
// a write makes no progress for Limits.WriteTimeout.
//
// When the leadership ends all sockets close without a word: what was sent and not
// confirmed is in doubt, and the client finds out at the next leader.
package connector
