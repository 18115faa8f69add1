package servicelog

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/gzipjson"
	"baton/node/pkg/sleep"
	"baton/store/vfs"
)

const (
	// fileName holds the periods as a JSON array. The gzip format keeps the writes small, and has a checksum.
	fileName     = "service.json.gz"
	fileBytesMax = 1 << 20
	// saveInterval is the time between two saves of a period that lasts. It limits the error in the time of
	// a power failure.
	saveInterval = 2 * time.Second
	// checkInterval limits the delay until the start or the end of a period is saved.
	checkInterval = 500 * time.Millisecond
)

// Run loads the periods of earlier processes, and then saves the periods until ctx ends. It saves the end of
// a period before it returns. It only logs I/O errors, and blocks for as long as the disk does.
func (l *Log) Run(ctx context.Context) {
	path := filepath.Join(l.cfg.Dir, fileName)
	earlier, err := gzipjson.Read[[]adminapi.ServicePeriod](l.cfg.FS, path, fileBytesMax)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.cfg.Logger.Warn("cannot read the outage history", "file", path, "error", err)
	}
	l.addEarlier(earlier)

	var encoder gzipjson.Encoder
	var saved adminapi.ServicePeriod
	failing := false
	for running := true; running; {
		running = sleep.UntilTick(ctx, checkInterval)
		newest, _ := l.Summary()
		changed := newest.Compare(saved) != 0 || newest.Cause != saved.Cause
		isDue := newest.Length-saved.Length > saveInterval-checkInterval/2
		if !changed && !isDue {
			continue
		}
		content, _, err := encoder.Encode(l.Periods())
		if err == nil {
			err = vfs.WriteFile(l.cfg.FS, path, content)
		}
		if err == nil {
			saved = newest
		} else if !failing {
			l.cfg.Logger.Warn("cannot save the outage history", "file", path, "error", err)
		}
		failing = err != nil
	}
}

// addEarlier inserts the periods of earlier processes before those of this process.
func (l *Log) addEarlier(earlier []adminapi.ServicePeriod) {
	if len(earlier) == 0 {
		return
	}
	earlier[len(earlier)-1].Restarted = true
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.periods {
		earlier = appendPeriod(earlier, p)
	}
	l.periods = earlier
}
