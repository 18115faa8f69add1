package broker

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// proposalMemory limits the total size of uncommitted proposals.
type proposalMemory struct {
	limit     int64
	semaphore *semaphore.Weighted
	used      atomic.Int64
	waiting   atomic.Int32
}

// proposalFree is the size in bytes up to which a proposal never waits for memory, so that acks
// always proceed.
const proposalFree = 16 << 10

func (m *proposalMemory) init(most int64) { m.limit, m.semaphore = most, semaphore.NewWeighted(most) }

// acquireBytes waits in FIFO order until n bytes are available, and returns the amount to release.
// A proposal larger than the limit takes the whole limit.
func (m *proposalMemory) acquireBytes(ctx context.Context, n int) (held int64, err error) {
	held = min(int64(n), m.limit)
	if !m.semaphore.TryAcquire(held) {
		if n <= proposalFree {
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

func (m *proposalMemory) releaseBytes(held int64) {
	m.used.Add(-held)
	m.semaphore.Release(held)
}
