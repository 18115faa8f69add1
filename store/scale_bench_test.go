//go:build unix

package store_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
)

// deepQueue is an index with one queue, "q", that holds the sequences from head to next.
type deepQueue struct {
	feeder
	head, next record.Sequence
	heap       int64 // heap growth in bytes after the queue was filled
	built      timing
	opened     timing
}

// timing is the CPU time and wall time of an operation.
type timing struct{ cpu, wall time.Duration }

func (s *timing) add(o timing) { s.cpu, s.wall = s.cpu+o.cpu, s.wall+o.wall }

// measure times a function. It counts the CPU time of the whole process, to include background
// compactions.
func measure(do func()) timing {
	cpu := processorTime(syscall.RUSAGE_SELF)
	began := time.Now()
	do()
	return timing{processorTime(syscall.RUSAGE_SELF) - cpu, time.Since(began)}
}

// measureRead times a function. It counts only the calling thread, to exclude compactions from
// earlier writes.
func measureRead(do func()) timing {
	const thread = 1 // RUSAGE_THREAD, which package syscall lacks
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpu := processorTime(thread)
	began := time.Now()
	do()
	return timing{processorTime(thread) - cpu, time.Since(began)}
}

// processorTime returns the CPU time of the process or the calling thread, or 0 if it is
// unavailable.
func processorTime(who int) time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(who, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// waitForIdle waits until background compactions have finished, so that they do not affect the next
// measurement.
func waitForIdle() {
	const tick = 50 * time.Millisecond
	every := time.NewTicker(tick)
	defer every.Stop()
	for quiet, before := 0, processorTime(syscall.RUSAGE_SELF); quiet < 4; {
		<-every.C
		now := processorTime(syscall.RUSAGE_SELF)
		quiet++
		if now-before > tick/10 {
			quiet = 0
		}
		before = now
	}
}

// buildDeep fills a queue to the given depth and reopens the index.
func buildDeep(tb testing.TB, depth int) *deepQueue {
	dir := tb.TempDir()
	before := heapNow()
	ix, err := index.Open(vfs.OS{}, dir)
	require.NoError(tb, err)
	d := &deepQueue{feeder: feeder{ix: ix}, head: 1, next: record.Sequence(depth + 1)}
	d.built = measure(func() { d.enqueue(tb, "q", depth) })
	d.heap = int64(heapNow()) - int64(before)
	require.NoError(tb, ix.Close())
	d.opened = measure(func() { d.ix, err = index.Open(vfs.OS{}, dir) })
	require.NoError(tb, err)
	tb.Cleanup(func() { require.NoError(tb, d.ix.Close()) })
	return d
}

// cycleAtHead enqueues n messages and acknowledges the n oldest.
func (d *deepQueue) cycleAtHead(tb testing.TB, n int) (enqueue, ack timing) {
	enqueue = measure(func() { d.enqueue(tb, "q", n) })
	ack = measure(func() { d.ack(tb, "q", d.head, n) })
	d.head, d.next = d.head+record.Sequence(n), d.next+record.Sequence(n)
	return enqueue, ack
}

// cycleAtTail enqueues n messages and acknowledges the same messages.
func (d *deepQueue) cycleAtTail(tb testing.TB, n int) (enqueue, ack timing) {
	enqueue = measure(func() { d.enqueue(tb, "q", n) })
	ack = measure(func() { d.ack(tb, "q", d.next, n) })
	d.next += record.Sequence(n)
	return enqueue, ack
}

// scan reads the first 1000 messages, 100 at a time.
func (d *deepQueue) scan(tb testing.TB) {
	for from := record.Sequence(0); from < d.head+1000; {
		entries, err := d.ix.Scan("q", from, 100)
		require.NoError(tb, err)
		require.Len(tb, entries, 100)
		if from == 0 {
			require.Equal(tb, d.head, entries[0].Sequence, "the head")
		}
		from = entries[99].Sequence + 1
	}
}

// ratios reports the cost per message, and its ratio to the same benchmark at the previous depth.
type ratios struct {
	before map[string]float64
	deep   bool
}

func (r ratios) report(b *testing.B, what string, s timing) {
	n := float64(1000 * b.N)
	cpu := float64(s.cpu.Nanoseconds()) / n
	b.ReportMetric(0, "ns/op") // suppress the default metric, which would be per 1000 messages
	b.ReportMetric(cpu, what+"-cpu-ns")
	b.ReportMetric(float64(s.wall.Nanoseconds())/n, what+"-ns")
	key := filepath.Base(b.Name()) + what
	if !r.deep {
		r.before[key] = cpu
	} else if was := r.before[key]; was > 0 {
		b.ReportMetric(cpu/was, what+"-x-shallow")
	}
}

// BenchmarkDeep compares the cost per message in a shallow and a deep queue ("x-shallow"). Each
// operation enqueues and acknowledges 1000 messages at the head or the tail, or reads 1000 at the
// head. "all" includes the deferred compactions. BATON_DEEP sets the depth of the deep queue, such
// as 10000000.
func BenchmarkDeep(b *testing.B) {
	depths := []int{10_000, 1_000_000}
	if s := os.Getenv("BATON_DEEP"); s != "" {
		n, err := strconv.Atoi(s)
		require.NoError(b, err)
		depths[1] = n
	}
	r := ratios{before: map[string]float64{}}
	for i, depth := range depths {
		r.deep = i > 0
		b.Run(fmt.Sprintf("depth=%d", depth), func(b *testing.B) { benchmarkDepth(b, depth, r) })
	}
}

func benchmarkDepth(b *testing.B, depth int, r ratios) {
	d := buildDeep(b, depth)
	b.Run("build", func(b *testing.B) { // runs once, regardless of b.N
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(depth)/d.built.wall.Seconds(), "messages/s")
		b.ReportMetric(float64(d.built.cpu.Nanoseconds())/float64(depth), "build-cpu-ns")
		b.ReportMetric(float64(d.heap)/(1<<20), "heap-MiB")
		b.ReportMetric(d.opened.wall.Seconds()*1e3, "open-ms")
		b.ReportMetric(d.opened.cpu.Seconds()*1e3, "open-cpu-ms")
	})
	ends := func(name string, step func(testing.TB, int) (enqueue, ack timing)) {
		b.Run(name, func(b *testing.B) {
			waitForIdle()
			var in, out timing
			for range b.N {
				enqueue, ack := step(b, 1000)
				in.add(enqueue)
				out.add(ack)
			}
			q, _ := d.ix.Queue("q")
			require.EqualValues(b, depth, q.Depth)
			r.report(b, "enqueue", in)
			r.report(b, "ack", out)
			// Include the deferred compactions in the total.
			in.add(out)
			in.add(measure(waitForIdle))
			r.report(b, "all", in)
		})
	}
	b.Run("scan", func(b *testing.B) {
		waitForIdle()
		var all timing
		for range b.N {
			all.add(measureRead(func() { d.scan(b) }))
		}
		r.report(b, "scan", all)
	})
	ends("head", d.cycleAtHead)
	ends("tail", d.cycleAtTail) // run last, because it leaves gaps in the sequences
}
