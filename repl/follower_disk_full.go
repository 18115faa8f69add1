package repl

import (
	"errors"
	"fmt"
	"time"

	"baton/store/record"
)

// diskFullRetry is the interval at which a follower retries an append on a full disk.
const diskFullRetry = 100 * time.Millisecond

// appendRaw appends batches, and retries while the disk is full. The link stays up and keeps
// sending acks, and the leader commits without this node.
func (l *link) appendRaw(b []byte) (record.Position, error) {
	f := l.f
	for told := false; ; told = true {
		end, err := f.cfg.Log.AppendRaw(b)
		if err == nil {
			if told {
				f.cfg.Logger.Info("disk space available; replication resumed", keyPosition, end)
			}
			return end, nil
		}
		if record.IsDecodeError(err) && f.cfg.Log.Err() == nil {
			return 0, l.invalidBatch(l.end, err)
		}
		if !errors.Is(err, ErrFull) {
			return 0, logFailure(fmt.Sprintf("cannot append at position %d", l.end), err)
		}
		if !told {
			f.cfg.Logger.Warn("disk full; replication paused", keyPosition, l.end, keyError, err)
		}
		select {
		case <-time.After(diskFullRetry):
		case <-f.ctx.Done():
			return 0, ErrStopped
		}
		if sealed := f.cfg.Sealed(); sealed > f.cfg.Epoch {
			return 0, fencedBy(sealed, "this node has sealed epoch %d", sealed)
		}
		if err := l.failure(); err != nil {
			return 0, err
		}
	}
}
