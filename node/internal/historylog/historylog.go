// Package historylog records the last 24 hours of a node, and keeps the record in one file. Package history has the rules.
//
// Sampling and saving have separate goroutines, and no other component waits for them. A full or hung disk therefore
// costs only history.
package historylog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/broker/destination"
	"baton/node/internal/gzipjson"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/space"
	"baton/store/vfs"
)

const (
	fileName = "history.json.gz"
	// fileBytesMax keeps the file and its replacement below 1 MiB together.
	fileBytesMax = 500 << 10
	textBytesMax = 4 << 20
	// A larger file is saved less often, so that the saves write about saveRate bytes per second.
	saveRate        = 4 << 10
	minSaveInterval = 5 * time.Second
	// The depths are read for each sample, or less often if there are many queues.
	queuesPerSample     = 1000
	samplesPerDepthsMax = 5
)

// Config configures a [Log]. All fields are required. The functions must not wait for the disk.
type Config struct {
	Status func() adminapi.Status
	Queues func() []index.QueueInfo
	Space  func() space.State
	FS     vfs.FS
	Dir    string
	Logger *slog.Logger
}

// Log holds the record of a node. It is safe for concurrent use.
type Log struct {
	cfg Config
	// loaded is closed when the file has been read.
	loaded chan struct{}

	mu       sync.Mutex
	recorder *history.Recorder
	sampled  bool // the recorder has a sample of this process
}

// New returns a Log. It records nothing until both RunFile and RunSamples run.
func New(cfg Config) *Log { return &Log{cfg: cfg, loaded: make(chan struct{})} }

// Record returns the record. It has no samples until this process has added one.
func (l *Log) Record() history.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.sampled {
		return history.Record{Version: history.Version}
	}
	return l.recorder.Record()
}

// RunSamples takes the samples until ctx ends. It does no I/O.
func (l *Log) RunSamples(ctx context.Context) {
	select {
	case <-l.loaded:
	case <-ctx.Done():
		return
	}
	var previous time.Time
	untilDepths := 0 // samples until the next reading of the depths
	for running := true; running; untilDepths-- {
		var depths map[string]uint64
		if untilDepths == 0 {
			depths = depthsOf(l.cfg.Queues())
			untilDepths = min(1+len(depths)/queuesPerSample, samplesPerDepthsMax)
		}
		status := l.cfg.Status()
		l.mu.Lock()
		if depths != nil {
			l.recorder.ObserveDepths(depths)
		}
		l.recorder.Observe(&status, status.Now.Sub(previous))
		l.sampled = true
		l.mu.Unlock()
		previous = status.Now
		running = sleep.UntilTick(ctx, history.SampleInterval)
	}
}

// depthsOf returns the depth of each queue, summed over its priority levels, under the name that the admin API lists.
func depthsOf(levels []index.QueueInfo) map[string]uint64 {
	depths := make(map[string]uint64, len(levels))
	for i := range levels {
		name, _ := destination.SplitLevel(levels[i].Name)
		if destination.Consumable(name) {
			depths[destination.Label(name)] += levels[i].Depth
		}
	}
	return depths
}

// RunFile loads the record of earlier processes, and then saves the record until ctx ends. It saves once more before it
// returns. It only logs I/O errors, and blocks for as long as the disk does.
func (l *Log) RunFile(ctx context.Context) {
	path := filepath.Join(l.cfg.Dir, fileName)
	earlier, err := gzipjson.Read[history.Record](l.cfg.FS, path, textBytesMax)
	if err == nil && earlier.Version != history.Version {
		err = fmt.Errorf("unsupported version %d (supported: %d)", earlier.Version, history.Version)
		earlier = history.Record{}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.cfg.Logger.Warn("cannot read the history; starting a new one", "file", path, "error", err)
	}
	l.recorder = history.NewRecorder(earlier)
	close(l.loaded)

	var encoder gzipjson.Encoder
	size := 0
	failing := false
	for running := true; running; {
		interval := time.Duration(size/saveRate) * time.Second
		running = sleep.UntilTick(ctx, min(max(interval, minSaveInterval), history.UnsavedMax))
		size, err = l.save(path, &encoder)
		if err != nil && !failing {
			l.cfg.Logger.Warn("cannot save the history", "file", path, "error", err)
		}
		failing = err != nil
	}
}

// save replaces the file, and returns the size of the content in bytes. It shrinks a record that exceeds the limits.
func (l *Log) save(path string, encoder *gzipjson.Encoder) (size int, err error) {
	if disk := l.cfg.Space(); disk.Exhausted || disk.ToReclaim() > 0 {
		return 0, errors.New("the store needs the remaining disk space")
	}
	for {
		record := l.Record()
		if len(record.Samples) == 0 {
			return 0, nil
		}
		content, textBytes, err := encoder.Encode(record)
		switch {
		case err != nil:
			return 0, err
		case len(content) <= fileBytesMax && textBytes <= textBytesMax:
			err = vfs.WriteFile(l.cfg.FS, path, content)
			if err != nil {
				_ = l.cfg.FS.Remove(path + vfs.TempSuffix) // it exists only after a failed rename
			}
			return len(content), err
		case !l.shrink():
			return len(content), fmt.Errorf("the record has %d bytes (limit %d)", len(content), fileBytesMax)
		}
	}
}

func (l *Log) shrink() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recorder.Shrink()
}
