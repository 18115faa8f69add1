package tui

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tea "github.com/charmbracelet/bubbletea"
	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
	"baton/store/sysdep"
	"baton/tui/data"
	"baton/tui/operation"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/tui/style"
	"baton/tui/tuitest"
)

var longName = strings.Repeat("ap-southeast-2.billing.", 8) + "tenant-0000"

// manyQueues returns snapshot n of a healthy cluster with 5,000 queues, whose names have 200
// characters.
func manyQueues(n int) *data.Snapshot {
	s := tuitest.Healthy()
	s.Queues = make([]data.QueueRow, 0, 5000)
	s.At = s.At.Add(time.Duration(n) * 250 * time.Millisecond)
	for i := range 5000 {
		s.Queues = append(s.Queues, data.QueueRow{
			Queue: adminapi.Queue{
				Name:      longName + strconv.Itoa(100_000+i),
				Depth:     uint64((i*7919 + n) % 5000),
				Consumers: i % 5,
			},
			InRate:  float64(i % 300),
			OutRate: float64((i + n) % 300),
			Trend:   []float64{1, 2, 3, float64(n % 9)},
		})
	}
	s.Ledger.Sent += uint64(n * 75)
	s.Derive()
	return s
}

// BenchmarkFrame draws one frame of each screen after a new snapshot, with
// 5,000 queues.
func BenchmarkFrame(b *testing.B) {
	snaps := []*data.Snapshot{manyQueues(0), manyQueues(1), manyQueues(2), manyQueues(3)}
	for _, size := range [][2]int{{80, 24}, {140, 40}} {
		for _, s := range screens {
			b.Run(fmt.Sprintf("%s-%dx%d", s.Name, size[0], size[1]), func(b *testing.B) {
				m := startModelWith(screens, Config{
					Launched: true,
					Theme:    style.New(style.Colour, false, false),
				}, snaps[0], size[0], size[1])
				m.ctx.Show(s.Name)
				n, before := 0, sysdep.CPUTime()
				for ; b.Loop(); n++ {
					m.Update(snapshotMsg{snaps[n%len(snaps)], time.Time{}})
					_ = m.View()
				}
				b.ReportMetric(float64((sysdep.CPUTime()-before).Microseconds())/float64(n), "cpu-µs/op") // unaffected by other processes
			})
		}
	}
}

// BenchmarkKeyDuringAction measures the slowest answer to a key in each list of 10,000 rows, while all rows are marked and
// an action runs. Each key waits for a new snapshot and a new list. The requests run in the background, so they do not count.
func BenchmarkKeyDuringAction(b *testing.B) {
	cluster := newItemCluster()
	for i := range 10_000 {
		cluster.items = append(cluster.items, 10_000+i)
	}
	keys := []string{"*", "down", " ", "x", "esc", "s", "end", "/", "m", ".", "*", "1", "esc"}
	for _, r := range []route{
		{link: page.Link{Screen: page.QueueScreen}},
		{link: page.Link{Screen: page.QueueScreen, View: "dlq"}},
		{link: page.Link{Screen: page.QueueScreen, Item: "DLQ", Group: "item10000"}},
		{link: page.Link{Screen: page.ClientsScreen}},
		{link: page.Link{Screen: page.ClientsScreen, View: "login"}},
		{link: page.Link{Screen: page.BlocksScreen}},
		{link: page.Link{Screen: page.TopicsScreen}},
		{link: page.Link{Screen: page.SchedulesScreen}},
		{link: page.Link{Screen: page.TransactionsScreen}},
		{link: page.Link{Screen: "subscriptions"}},
		{link: page.Link{Screen: "audit"}},
	} {
		b.Run(r.String(), func(b *testing.B) {
			cfg := Config{Launched: true, Queues: cluster, Theme: style.New(style.Colour, false, false)}
			m := startModel(cfg, cluster.nextSnapshot(), 140, 40)
			m.ctx.Start(&operation.Plan{Title: "delete 10000 queues"}, nil) // the action does not end, because its command never runs
			request := m.ctx.Open(r.link)
			var slowest time.Duration
			for n := 0; b.Loop(); n++ {
				var list tea.Msg
				if request != nil {
					list = request()
				}
				snap := cluster.nextSnapshot()
				start := sysdep.CPUTime() // unaffected by other processes
				m.Update(list)
				_, request = m.Update(snapshotMsg{snap: snap})
				_ = m.View()
				if key := keys[n%len(keys)]; key != "esc" || m.filter != nil || m.ctx.Dialogs.Top() != nil {
					_, search := m.Update(pagetest.Key(key))
					if search != nil && m.filter != nil { // it has replaced the pending request
						request = search
					}
				}
				_ = m.View()
				slowest = max(slowest, sysdep.CPUTime()-start)
			}
			b.ReportMetric(textfmt.Millis(slowest), "max-cpu-ms")
		})
	}
}

// changingSource publishes four snapshots a second.
type changingSource struct{ fakeSource }

func (*changingSource) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	var made []*data.Snapshot // built in advance, outside the measurement
	for n := range 8 {
		made = append(made, manyQueues(n))
	}
	for n := 0; ; n++ {
		turn := 2 * (len(made) - 1)
		s := *made[min(n%turn, turn-n%turn)] // cycle back and forth so that no value jumps
		s.At = made[0].At.Add(time.Duration(n) * 250 * time.Millisecond)
		publish(&s)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// BenchmarkConsoleSecond measures one second of an idle console at 140x40 with 5,000 queues. It
// reports the bytes written to the terminal and the CPU time in percent of one core.
func BenchmarkConsoleSecond(b *testing.B) {
	control, tty, err := pty.Open()
	require.NoError(b, err)
	require.NoError(b, pty.Setsize(control, &pty.Winsize{Rows: 40, Cols: 140}))
	screenFile, err := os.OpenFile(tty.Name(), os.O_RDWR, 0)
	require.NoError(b, err)
	defer func() {
		control.Close()
		tty.Close()
		screenFile.Close()
	}()
	var written atomic.Int64
	go func() { // ends when the pty is closed
		_, _ = io.Copy(byteCounter{&written}, control)
	}()
	ctx, cancel := context.WithCancel(b.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, Config{
			Source:   &changingSource{},
			In:       tty,
			Out:      screenFile,
			Launched: true,
			Theme:    style.New(style.Colour, false, false),
		})
	}()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	<-tick.C // wait for the console to start
	bytes, cpu := written.Load(), sysdep.CPUTime()
	seconds := 0
	for b.Loop() {
		<-tick.C
		seconds++
	}
	spent := sysdep.CPUTime() - cpu
	b.ReportMetric(float64(written.Load()-bytes)/float64(seconds), "bytes/s")
	b.ReportMetric(100*spent.Seconds()/float64(seconds), "cpu%")
	cancel()
	<-ended
}

type byteCounter struct{ n *atomic.Int64 }

func (c byteCounter) Write(b []byte) (int, error) {
	c.n.Add(int64(len(b)))
	return len(b), nil
}
