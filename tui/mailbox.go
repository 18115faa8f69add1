package tui

// mailbox is a channel that holds only the newest value. Its put method never blocks, and must not
// be called concurrently.
type mailbox[T any] chan T

func newMailbox[T any]() mailbox[T] { return make(mailbox[T], 1) }

// put stores v. It first discards a value that has not been received.
func (b mailbox[T]) put(v T) {
	select {
	case <-b:
	default:
	}
	b <- v
}
