package client

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// maxConcurrentDials limits how many clients in this process dial one address at a time. Thousands
// of refused connections would overload a host and delay the election. They would also delay the
// first successful connection to the new leader.
const maxConcurrentDials = 16

// maxSlotHold limits how long a client holds a dial slot after it has stopped dialing.
const maxSlotHold = 100 * time.Millisecond

// dialLimiters holds a FIFO semaphore for each address that has been dialed.
var dialLimiters sync.Map // maps an address to its *semaphore.Weighted

// acquireDialSlot waits for permission to dial an address. The caller must call the returned
// release function, which is idempotent.
func acquireDialSlot(ctx context.Context, address string) (release func(), err error) {
	entry, _ := dialLimiters.LoadOrStore(address, semaphore.NewWeighted(maxConcurrentDials))
	limiter := entry.(*semaphore.Weighted)
	if err := limiter.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { limiter.Release(1) }), nil
}
