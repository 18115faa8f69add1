package proposal

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// Memory limits the total size of uncommitted proposals.
type Memory struct {
	limit     int64
	semaphore *semaphore.Weighted
	used      atomic.Int64
	waiting   atomic.Int32
}

// exemptBytes is the size limit in bytes for proposals that are exempt from the memory limit. The
// exemption ensures that acks never block.
const exemptBytes = 16 << 10

// NewMemory returns a budget of the given size in bytes.
func NewMemory(limit int64) *Memory {
	return &Memory{limit: limit, semaphore: semaphore.NewWeighted(limit)}
}

// Usage returns the acquired bytes and the number of blocked calls.
func (m *Memory) Usage() (bytes int64, blocked int) { return m.used.Load(), int(m.waiting.Load()) }

// MustWait reports whether a session with `pending` uncommitted bytes must wait for them before it acquires
// n more. The exempt proposals of a session then stay within exemptBytes together.
func (m *Memory) MustWait(pending, n int) bool {
	full := m.waiting.Load() > 0 || m.used.Load()+int64(n) > m.limit
	isExempt := n <= exemptBytes
	return full && isExempt && pending+n > exemptBytes
}

// Acquire waits in FIFO order until n bytes are available, and returns the amount to release. A proposal
// larger than the limit takes the whole limit. A proposal of at most exemptBytes never waits. If it does not
// fit, Acquire returns 0.
func (m *Memory) Acquire(ctx context.Context, n int) (held int64, err error) {
	held = min(int64(n), m.limit)
	if !m.semaphore.TryAcquire(held) {
		if n <= exemptBytes {
			return 0, nil
		}
		m.waiting.Add(1)
		defer m.waiting.Add(-1)
		if err := m.semaphore.Acquire(ctx, held); err != nil {
			return 0, err
		}
	}
	m.used.Add(held)
	return held, nil
}

// Release returns the result of Acquire to the budget.
func (m *Memory) Release(held int64) {
	m.used.Add(-held)
	m.semaphore.Release(held)
}
