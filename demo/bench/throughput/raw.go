package throughput

import (
	"context"
	"fmt"
	"time"
)

const (
	rawReplicas = 3
	rawFrame    = 16 // minimum log overhead per message in bytes
)

// Raw measures the I/O limit of a three-node cluster on this machine, in messages per second. It
// reproduces only the network hops and disk syncs of the quorum_disk policy.
//
// The calling process sends one batch at a time over loopback to a leader process. The leader
// forwards the batch to two follower processes. Each of the three writes it to a preallocated file
// and calls fdatasync. The leader responds when two of them have finished. A batch holds writers
// messages of size bytes each.
//
// command must start a process that calls [ServeRaw]. Raw appends three arguments: the directory
// for the file, the address to connect to, and the number of followers. All processes have exited
// when Raw returns.
func Raw(ctx context.Context, command []string, dir string, size, writers int, d time.Duration) (float64, error) {
	batch := make([]byte, writers*(size+rawFrame))
	if len(batch) > rawFileSize {
		return 0, fmt.Errorf("%d messages of %d bytes exceed the maximum batch size of the raw baseline", writers, size)
	}
	leader, err := startRaw(ctx, command, dir, rawReplicas-1)
	if err != nil {
		return 0, err
	}
	defer leader.close()
	if err := leader.append(batch); err != nil { // warm-up; all processes are connected after it
		return 0, err
	}
	began, batches := time.Now(), 0
	for ctx.Err() == nil && time.Since(began) < d {
		if err := leader.append(batch); err != nil {
			return 0, err
		}
		batches++
	}
	return float64(batches*writers) / time.Since(began).Seconds(), ctx.Err()
}
