// Package diskfault simulates a failing disk inside a running node: a full disk, slow syncs, hung
// writes and power loss. Another process selects the faults by writing a control file.
//
// Package corruption, in contrast, damages the files of a node from outside.
package diskfault

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"baton/node/sleep"
	"baton/store/vfs"
)

// Faults is what a node reads of how bad its disk is, in the file of --disk-drill.
type Faults struct {
	Full        bool   `json:"full,omitempty"`          // writes fail: no space is left
	Hangs       bool   `json:"hangs,omitempty"`         // writes and syncs do not return
	SyncDelayMS int64  `json:"sync_delay_ms,omitempty"` // every sync takes so much longer
	PowerLoss   string `json:"power_loss,omitempty"`    // when another text stands here than at the start, the power is lost
}

// FS is the operating system's file system, made full or slow, or standing
// still, while a file says so, and ended as by a loss of power: how a cluster takes a bad disk
// can be tried on one that is good.
type FS struct {
	*Losable
	full      atomic.Bool
	room      atomic.Int64 // bytes that were removed since it is full, and not written again
	hangs     atomic.Bool
	delay     atomic.Int64
	powerLoss string // of the file at the start
}

// drillEvery is how often the file is looked at. Several nodes that are to lose
// their power together do so within about as much.
const drillEvery = 20 * time.Millisecond

// Start watches the file until ctx ends.
func Start(ctx context.Context, file string, logger *slog.Logger) *FS {
	d := &FS{}
	d.Losable = NewLosable(vfs.NewHook(vfs.OS{}, d.before))
	logger.Warn("disk drill: this node's disk fails when a file says so", "file", file)
	d.powerLoss = d.read(file, logger).PowerLoss
	go d.runWatch(ctx, file, logger)
	return d
}

func (d *FS) runWatch(ctx context.Context, file string, logger *slog.Logger) {
	for sleep.For(ctx, drillEvery) {
		if p := d.read(file, logger).PowerLoss; p != "" && p != d.powerLoss {
			d.losePower(logger)
		}
	}
}

// losePower takes what was not synced from the disk and ends the process, with
// no goodbye.
func (d *FS) losePower(logger *slog.Logger) {
	logger.Warn("disk drill: the power is lost, and with it what was not synced")
	d.hangs.Store(false)
	if err := d.PowerOff(); err != nil {
		logger.Error("disk drill: not all that was not synced is lost", "err", err)
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // a process may always signal itself
}

// read looks at the file. One that is not there, or cannot be read, says nothing:
// the disk is as good as it is.
func (d *FS) read(file string, logger *slog.Logger) Faults {
	var f Faults
	if b, err := os.ReadFile(file); err == nil {
		if err := json.Unmarshal(b, &f); err != nil {
			f = Faults{}
		}
	}
	f.SyncDelayMS = max(0, min(f.SyncDelayMS, time.Minute.Milliseconds()))
	full, hangs, delay := d.full.Swap(f.Full), d.hangs.Swap(f.Hangs), d.delay.Swap(f.SyncDelayMS)
	if full != f.Full {
		d.room.Store(0)
	}
	if full != f.Full || hangs != f.Hangs || delay != f.SyncDelayMS {
		logger.Warn("disk drill", "full", f.Full, "hangs", f.Hangs, "sync_delay_ms", f.SyncDelayMS)
	}
	return f
}

func (d *FS) before(op vfs.Op) error {
	for d.hangs.Load() && op.Changes() {
		time.Sleep(drillEvery)
	}
	switch {
	case op.Kind == vfs.OpSync && d.delay.Load() > 0:
		time.Sleep(time.Duration(d.delay.Load()) * time.Millisecond)
	case d.full.Load():
		return d.whileFull(op)
	}
	return nil
}

// whileFull lets a node live on what it gives up, such as its reserve. Every write
// needs room, also one over what is there: a real disk refuses such a node its
// next segment, and who watches a drill would have to wait for that.
func (d *FS) whileFull(op vfs.Op) error {
	switch op.Kind {
	case vfs.OpRemove:
		if info, err := (vfs.OS{}).Stat(op.Name); err == nil {
			d.room.Add(info.Size)
		}
	case vfs.OpCreate, vfs.OpWrite:
		if d.room.Add(-op.Length) <= 0 {
			d.room.Add(op.Length)
			return vfs.ErrFull
		}
	}
	return nil
}

// Free is what the disk can still take.
func (d *FS) Free(dir string) (int64, bool) {
	if d.full.Load() {
		return max(0, d.room.Load()), true
	}
	return vfs.Free(d.Unwrap(), dir)
}
