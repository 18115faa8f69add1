package tui

// mailbox is a channel that holds only the newest value. Its put method never blocks, and must not
// be called concurrently.
type mailbox[T any] chan T

func newMailbox[T any]() mailbox[T] { return make(mailbox[T], 1) }

func (b mailbox[T]) put(v T) {
	select {
	case <-b:
	default:
	}
	b <- v
}
