package client

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// places are how many clients of this process try an address at a time. Thousands of
// them would keep a machine busy with connections that are refused, so that nobody could
// be elected there; and when somebody serves again, the first would be served as late as
// the last.
const places = 16

// vacantMax is for how long a place stays empty when its client was refused and has gone.
const vacantMax = 100 * time.Millisecond

// doors are the places at each address that was ever tried, first come first served.
var doors sync.Map // address: *semaphore.Weighted

// enter waits for a place at an address. Whoever has one calls leave; again does nothing.
func enter(ctx context.Context, address string) (leave func(), err error) {
	at, _ := doors.LoadOrStore(address, semaphore.NewWeighted(places))
	door := at.(*semaphore.Weighted)
	if err := door.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { door.Release(1) }), nil
}
