package serve

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	"baton/node/pkg/sleep"
)

// inputMax is the maximum size of a session's unread input, in bytes.
const inputMax = 1 << 20

var errInputFull = errors.New("the client sent more input than the console has read")

// inputBuffer holds the input of a session until a console reads it. Input must not wait in the SSH
// library, which allocates memory for each packet, however small. It is safe for concurrent use.
type inputBuffer struct {
	written chan struct{} // signals a call of Write; capacity 1

	mu     sync.Mutex
	unread bytes.Buffer
}

// Write implements [io.Writer]. It never blocks. Error: errInputFull.
func (in *inputBuffer) Write(b []byte) (int, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.unread.Len()+len(b) > inputMax {
		return 0, errInputFull
	}
	sleep.Wake(in.written) // the reader needs in.mu, so it sees the following write
	return in.unread.Write(b)
}

// take moves unread input to b, and returns the number of bytes.
func (in *inputBuffer) take(b []byte) int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return copy(b, in.unread.Next(len(b)))
}

// consoleInput reads a session's input until ctx is done. A console that has ended therefore cannot
// consume the keys of the session's next console.
type consoleInput struct {
	ctx    context.Context
	buffer *inputBuffer
}

// Read implements [io.Reader]. It blocks until there is input, and returns [io.EOF] when the context is done.
func (in consoleInput) Read(b []byte) (int, error) {
	for in.ctx.Err() == nil {
		n := in.buffer.take(b)
		if n > 0 {
			return n, nil
		}
		select {
		case <-in.buffer.written:
		case <-in.ctx.Done():
		}
	}
	return 0, io.EOF
}
