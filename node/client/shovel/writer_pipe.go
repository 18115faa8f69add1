package shovel

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"baton/store/sysdep"
)

const (
	// The time between two checks of a pipe doubles from pipePauseMin to pipePauseMax.
	pipePauseMin = 100 * time.Microsecond
	pipePauseMax = 20 * time.Millisecond
	// pipeWriteMax limits one write in bytes, because the bytes of a blocked write cannot be counted.
	pipeWriteMax = 64 << 10
	// pipeStall is the time without a read after which the user gets a warning.
	pipeStall = 10 * time.Second
)

var pipeStallWarning = fmt.Sprintf("the pipe's reader has read nothing for %v. The command waits, because it acknowledges "+
	"only what was read. To read the output after the command's exit, redirect it to a file.", pipeStall)

// A pipeBatch writes one batch to a pipe, and counts the copies that the reader has taken. It is safe for concurrent use.
type pipeBatch struct {
	pipe *os.File

	mu      sync.Mutex
	written int   // bytes
	ends    []int // value of written after each complete copy
}

// Write writes one copy.
func (p *pipeBatch) Write(b []byte) (total int, err error) {
	for {
		n, err := p.pipe.Write(b[total:min(len(b), total+pipeWriteMax)])
		total += n
		p.mu.Lock()
		p.written += n
		if total == len(b) {
			p.ends = append(p.ends, p.written)
		}
		p.mu.Unlock()
		if err != nil || total == len(b) {
			return total, err
		}
	}
}

// pipeProgress describes what the reader has taken of a batch. The numbers are lower bounds while a write is in progress,
// and if the pipe has other writers.
type pipeProgress struct {
	bytes, copies int
	isEmpty       bool
	hasReader     bool
}

func (p *pipeBatch) measure() (pipeProgress, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	unread, hasReader, err := sysdep.PipeState(p.pipe)
	if err != nil {
		return pipeProgress{}, err
	}
	bytes := p.written - unread
	copies, _ := slices.BinarySearch(p.ends, bytes+1)
	return pipeProgress{bytes: bytes, copies: copies, isEmpty: unread == 0, hasReader: hasReader}, nil
}

// storeInPipe writes the copies, and waits until the pipe is empty or has no reader. It returns the number of copies that
// were read, also if ctx ends.
func (t *WriterTarget[M]) storeInPipe(ctx context.Context, pipe *os.File, copies []Copy[M]) (int, error) {
	batch := &pipeBatch{pipe: pipe}
	writing := make(chan error, 1) // nil after the last write
	go func(done chan<- error) {
		_, err := t.writeCopies(batch, copies)
		done <- err
	}(writing)

	// The warning has its own goroutine, because it can block on the same pipe.
	stall := time.AfterFunc(pipeStall, t.warnOfStall)
	defer stall.Stop()

	var writeErr error
	taken := 0
	for pause := pipePauseMax; ; pause = min(2*pause, pipePauseMax) {
		select {
		case writeErr = <-writing:
			writing = nil
			pause = pipePauseMin / 2
		case <-time.After(pause):
		case <-ctx.Done():
		}
		progress, err := batch.measure()
		if progress.bytes > taken {
			taken = progress.bytes
			stall.Reset(pipeStall)
		}
		switch {
		case err != nil:
			return 0, err
		case progress.copies == len(copies):
			return progress.copies, nil
		case writing == nil && progress.isEmpty:
			return progress.copies, writeErr
		case writing == nil && !progress.hasReader:
			return progress.copies, fmt.Errorf("the reader has closed the output: %w", syscall.EPIPE)
		case ctx.Err() != nil:
			return progress.copies, fmt.Errorf("the output is blocked, and its reader may still take the message: %w", ctx.Err())
		}
	}
}

func (t *WriterTarget[M]) warnOfStall() {
	if t.Warn != nil && !t.warned.Swap(true) {
		t.Warn(pipeStallWarning)
	}
}
