package wal_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/record/reuse"
	"baton/store/vfs"
	"baton/store/wal"
)

// rawFile measures the disk's limit with one write and one sync at a time, in a zeroed file of
// segment size.
type rawFile struct {
	f    vfs.File
	size int64
	off  int64
	buf  []byte
}

func newRawFile(b *testing.B, size int64) *rawFile {
	f, err := vfs.OS{}.Create(filepath.Join(b.TempDir(), "raw"))
	require.NoError(b, err)
	b.Cleanup(func() { f.Close() })
	zeros := make([]byte, 1<<20)
	for off := int64(0); off < size; off += int64(len(zeros)) {
		_, err := f.WriteAt(zeros, off)
		require.NoError(b, err)
	}
	require.NoError(b, f.Sync())
	return &rawFile{f: f, size: size}
}

// run writes groups of n bytes for a while and returns the time per group.
func (r *rawFile) run(b *testing.B, n int, atLeast time.Duration) time.Duration {
	for len(r.buf) < n {
		r.buf = append(r.buf, byte(len(r.buf)))
	}
	groups := 0
	began := time.Now()
	for time.Since(began) < atLeast {
		r.write(b, r.buf[:n])
		groups++
	}
	return time.Since(began) / time.Duration(groups)
}

func (r *rawFile) write(b *testing.B, p []byte) {
	if r.off+int64(len(p)) > r.size {
		r.off = 0
	}
	_, err := r.f.WriteAt(p, r.off)
	if err == nil {
		err = r.f.Sync()
	}
	if err != nil {
		b.Error(err)
	}
	r.off += int64(len(p))
}

// runWriters runs concurrent writers that pass 1 KiB batches to appendOne, which must block until
// the batch is durable.
func runWriters(b *testing.B, writers int, atLeast time.Duration, appendOne func(*record.Batch) error) (batches int64, took time.Duration) {
	body := make([]byte, 1024)
	e := record.Enqueue{Queue: "q", Message: record.Message{ID: "m", Body: body}}
	var n atomic.Int64
	var stop atomic.Bool
	began := time.Now()
	time.AfterFunc(atLeast, func() { stop.Store(true) })
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			for !stop.Load() {
				batch := reuse.NewBatch(1100)
				batch.Add(record.TypeEnqueue, e.AppendTo)
				if err := appendOne(batch); err != nil {
					b.Error(err)
					return
				}
				n.Add(1)
			}
		})
	}
	wg.Wait()
	return n.Load(), time.Since(began)
}

// appendFor runs writers that each wait for their batch to be flushed. As in a leader, one
// goroutine follows the flush position and wakes them.
func appendFor(b *testing.B, l *wal.Log, writers int, atLeast time.Duration) (batches int64, groups uint64, took time.Duration) {
	before := l.Metrics()
	ctx, cancel := context.WithCancel(context.Background())
	type proposal struct {
		end  record.Position
		done chan struct{}
	}
	var mu sync.Mutex // held during Append, so that the queue is in log order
	var queue []proposal
	flushed, unsubscribe := l.Subscribe(record.FlushChanged)
	defer unsubscribe()
	var wg sync.WaitGroup
	wg.Go(func() { trimContinuously(ctx, b, l) })
	wg.Go(func() {
		for {
			select {
			case <-flushed:
			case <-ctx.Done():
				return
			}
			flush := l.Positions().Flush
			mu.Lock()
			for len(queue) > 0 && queue[0].end <= flush {
				close(queue[0].done)
				queue = queue[1:]
			}
			mu.Unlock()
		}
	})
	batches, took = runWriters(b, writers, atLeast, func(batch *record.Batch) error {
		p := proposal{done: make(chan struct{})}
		mu.Lock()
		var err error
		p.end, err = l.Append(1, 0, batch)
		if err == nil {
			queue = append(queue, p)
		}
		mu.Unlock()
		if err == nil {
			<-p.done
		}
		return err
	})
	cancel()
	wg.Wait()
	return batches, l.Metrics().Flushes - before.Flushes, took
}

// trimContinuously trims written segments at once, so that they are recycled.
func trimContinuously(ctx context.Context, b *testing.B, l *wal.Log) {
	for freed := l.Bases()[0]; ; {
		if l.WaitFlushed(ctx, freed) != nil {
			return
		}
		if bases := l.Bases(); len(bases) > 1 {
			freed = bases[len(bases)-1]
			if err := l.TrimTo(freed); err != nil {
				b.Error(err)
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// rawGroups is a minimal group commit for comparison. Writers share one buffer, and one goroutine
// writes it, syncs it and wakes them.
type rawGroups struct {
	file *rawFile
	kick chan struct{}

	mu   sync.Mutex
	buf  []byte
	done chan struct{}
}

func (g *rawGroups) append(batch *record.Batch) error {
	crc := batch.BodyChecksum()
	g.mu.Lock()
	g.buf = append(g.buf, batch.Seal(1, record.Position(len(g.buf)), 0, time.Time{}, crc)...)
	done := g.done
	g.mu.Unlock()
	reuse.Put(batch.TakeMemory())
	select {
	case g.kick <- struct{}{}:
	default: // a wakeup is already pending
	}
	<-done
	return nil
}

func (g *rawGroups) runWrite(b *testing.B, stop <-chan struct{}) {
	var spare []byte
	for {
		select {
		case <-stop:
			return
		case <-g.kick:
		}
		g.mu.Lock()
		buf, done := g.buf, g.done
		g.buf = spare[:0]
		g.done = make(chan struct{})
		g.mu.Unlock()
		if len(buf) > 0 {
			g.file.write(b, buf)
		}
		spare = buf
		close(done)
	}
}

// rawFor is like appendFor, but uses rawGroups instead of the log.
func rawFor(b *testing.B, file *rawFile, writers int, atLeast time.Duration) (batches int64, took time.Duration) {
	g := &rawGroups{file: file, kick: make(chan struct{}, 1), done: make(chan struct{})}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { g.runWrite(b, stop) })
	batches, took = runWriters(b, writers, atLeast, g.append)
	close(stop)
	wg.Wait()
	return batches, took
}

// BenchmarkAppend measures writers that each wait until their 1 KiB batch is durable. It alternates
// with two baselines every 200 ms and reports median ratios, because the speed of a shared disk
// varies.
//
// %raw compares with the same writers on a minimal group commit (rawGroups). %disk compares with a
// plain loop of write and fdatasync, using the log's average group size.
func BenchmarkAppend(b *testing.B) {
	const turn = 200 * time.Millisecond
	for _, writers := range []int{1, 4, 16, 64} {
		b.Run(fmt.Sprintf("writers=%d", writers), func(b *testing.B) {
			l, _, err := wal.Open(wal.Config{Dir: b.TempDir()})
			require.NoError(b, err)
			defer l.Close()
			raw := newRawFile(b, 64<<20)
			one := newBatch("m", 1024).Len()
			fillSegments(b, l)
			var batches int64
			var groups uint64
			var took time.Duration
			var rawRates, toRaw, toDisk []float64
			before := l.Metrics()
			b.ResetTimer()
			for int(batches) < b.N {
				n, g, d := appendFor(b, l, writers, turn)
				batches += n
				groups += g
				took += d
				rate := float64(n) / d.Seconds()
				rawN, rawTook := rawFor(b, raw, writers, turn)
				rawRate := float64(rawN) / rawTook.Seconds()
				size := max(1, int(n)/max(1, int(g)))
				diskRate := float64(size) / raw.run(b, size*one, turn).Seconds()
				rawRates = append(rawRates, rawRate)
				toRaw = append(toRaw, 100*rate/rawRate)
				toDisk = append(toDisk, 100*rate/diskRate)
			}
			b.ReportMetric(float64(took.Nanoseconds())/float64(batches), "ns/op")
			b.ReportMetric(float64(batches)/took.Seconds(), "batches/s")
			b.ReportMetric(median(rawRates), "raw/s")
			b.ReportMetric(float64(batches)/float64(groups), "batches/sync")
			m := l.Metrics()
			b.ReportMetric(float64((m.FlushTotal-before.FlushTotal).Microseconds())/float64(groups), "us/sync")
			b.ReportMetric(float64(m.Groups-before.Groups)/float64(groups), "writes/sync")
			b.ReportMetric(median(toRaw), "%raw")
			b.ReportMetric(median(toDisk), "%disk")
		})
	}
}

// fillSegments writes enough data for the log to preallocate at its full rate.
func fillSegments(b *testing.B, l *wal.Log) {
	big := record.Enqueue{Queue: "q", Message: record.Message{ID: "m", Body: make([]byte, 1<<20)}}
	for l.Positions().Append < 160<<20 {
		batch := record.NewBatch(1<<20 + 100)
		batch.Add(record.TypeEnqueue, big.AppendTo)
		end, err := l.Append(1, 0, batch)
		require.NoError(b, err)
		require.NoError(b, l.WaitFlushed(context.Background(), end))
	}
}

func median(x []float64) float64 {
	slices.Sort(x)
	return x[len(x)/2]
}

// BenchmarkRead reads the log as a leader does for a lagging follower.
func BenchmarkRead(b *testing.B) {
	l, _, err := wal.Open(wal.Config{Dir: b.TempDir()})
	require.NoError(b, err)
	defer l.Close()
	var end record.Position
	for end < 128<<20 {
		end, err = l.Append(1, 0, newBatch("m", 1024))
		require.NoError(b, err)
	}
	require.NoError(b, l.WaitFlushed(context.Background(), end))
	at := record.Position(0)
	b.SetBytes(1 << 20)
	for b.Loop() {
		raw, err := l.Read(at, 1<<20)
		require.NoError(b, err)
		at += record.Position(len(raw))
		if raw == nil {
			at = 0
		}
	}
}
