package shovel

import "time"

const (
	batchBytes  = 8 << 20              // a batch is complete when its messages reach this size
	batchLinger = 2 * time.Millisecond // a batch is also complete when no message arrives for this long
)

// collectBatch collects deliveries until the batch is full or none arrives within batchLinger.
func collectBatch[D any](first D, deliveries <-chan D, limit int, size func(D) int) []D {
	batch := []D{first}
	bytes := size(first)
	linger := time.NewTimer(batchLinger)
	defer linger.Stop()
	for len(batch) < limit && bytes < batchBytes {
		select {
		case d := <-deliveries:
			batch = append(batch, d)
			bytes += size(d)
			linger.Reset(batchLinger)
		case <-linger.C:
			return batch
		}
	}
	return batch
}

// afterOrNever is like [time.After], but its channel never receives if d is 0.
func afterOrNever(d time.Duration) <-chan time.Time {
	if d == 0 {
		return nil
	}
	return time.After(d)
}
