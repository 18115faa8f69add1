package broker

import (
	"fmt"
	"sync"
	"time"
)

// storeUsage caches the total size of all queues, for enforcing Config.StoreBytes.
type storeUsage struct {
	sync.Mutex
	at    time.Time
	bytes int64
	why   string // why the store is full; "" if it is not
}

// storageInterval is the maximum age of the cached store size.
const storageInterval = 50 * time.Millisecond

// checkLimit returns ErrFull if the total size of all queues has reached Config.StoreBytes.
func (st *storeUsage) checkLimit(b *Broker) error {
	if b.cfg.StoreBytes == 0 {
		return nil
	}
	st.Lock()
	defer st.Unlock()
	if now := b.cfg.Now(); now.Sub(st.at) >= storageInterval {
		st.at, st.bytes = now, 0
		for _, info := range b.cfg.Index.Queues() {
			st.bytes += int64(info.Bytes)
		}
	}
	if st.bytes < b.cfg.StoreBytes {
		st.why = ""
		return nil
	}
	st.why = fmt.Sprintf("the store is full (%d bytes in all queues, limit %d)", st.bytes, b.cfg.StoreBytes)
	return fmt.Errorf("%w: %s; consume messages or raise --store-limit", ErrFull, st.why)
}
