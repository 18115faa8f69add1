package historylog_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/internal/gzipjson"
	"baton/node/internal/historylog"
	"baton/store/index"
	"baton/store/space"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

const file = "history.json.gz"

// node is a single leader that stores ten messages per second, and whose consumer stalls for ten minutes of each hour.
type node struct {
	*historylog.Log
	diskFull atomic.Bool
	warnings bytes.Buffer
	stop     func()
}

func status() adminapi.Status {
	now := time.Now()
	s := adminapi.Status{Node: "n1", ClusterID: "c", Now: now, Epoch: 1, Role: adminapi.RoleLeader, State: adminapi.StateServing}
	s.Quorum = adminapi.Quorum{Replicas: 1, Size: 1, InSync: 1, OK: true}
	s.ZooKeeper.Connected = true
	s.Counters.Enqueued = uint64(10 * now.Unix())
	if stall := now.Truncate(time.Hour).Add(10 * time.Minute); !now.Before(stall) && now.Sub(stall) < 10*time.Minute {
		s.History.Symptoms = []adminapi.Symptom{{Kind: string(health.ConsumerStalled), Name: "orders", Since: stall}}
	}
	return s
}

func start(t *testing.T, fsys vfs.FS, queues func() []index.QueueInfo) *node {
	n := &node{}
	n.Log = historylog.New(historylog.Config{
		Status: status,
		Queues: queues,
		Space: func() space.State {
			if n.diskFull.Load() {
				return space.State{Segment: 16 << 20, Log: 1 << 30, Free: 100 << 20} // more than the headroom, but less than twice
			}
			return space.State{}
		},
		FS:     fsys,
		Dir:    ".",
		Logger: slog.New(slog.NewTextHandler(&n.warnings, nil)),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var loops sync.WaitGroup
	loops.Go(func() { n.RunFile(ctx) })
	loops.Go(func() { n.RunSamples(ctx) })
	n.stop = func() {
		cancel()
		loops.Wait()
	}
	t.Cleanup(n.stop)
	synctest.Wait()
	return n
}

func twoLevels() []index.QueueInfo {
	return []index.QueueInfo{{Name: "orders", Depth: 3}, {Name: destination.Level("orders", 9), Depth: 4}, {Name: destination.Schedule}}
}

// advance lets time pass, and waits for the sample and the save that are due at its end.
func advance(d time.Duration) {
	synctest.Sleep(d)
}

// runWithoutSaves lets time pass on a full disk, which is also much faster.
func (n *node) runWithoutSaves(d time.Duration) {
	n.diskFull.Store(true)
	advance(d)
	n.diskFull.Store(false)
}

func TestRecordOfMoreThanADay(t *testing.T) {
	batontest.Long(t, "takes 100,000 samples")
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		n := start(t, disk, twoLevels)
		n.runWithoutSaves(20*time.Hour + 15*time.Minute)
		n.stop()
		stopped := time.Now()
		advance(2 * time.Minute)
		n = start(t, disk, twoLevels)
		n.runWithoutSaves(7*time.Hour + 15*time.Minute)
		n.stop()
		advance(time.Second)

		past := history.Merge([]history.Record{start(t, disk, twoLevels).Record()}, nil, time.Now())
		record := n.Record()
		require.WithinDuration(t, time.Now().Add(-24*time.Hour), time.UnixMilli(record.Samples[0].From), 10*time.Minute)
		for _, s := range past.Samples {
			require.Equal(t, 10*s.SendsMS, 1000*s.Sends)
			require.Equal(t, []history.QueueSample{{Name: "orders", Depth: 7, Low: 7}}, s.Queues)
		}
		for _, s := range record.Samples.After(time.Now().Add(-50 * time.Minute).UnixMilli()) {
			require.Less(t, s.To-s.From, int64(16_000))
		}
		require.Len(t, past.Gaps, 1)
		require.WithinDuration(t, stopped, time.UnixMilli(past.Gaps[0].From), time.Second)

		var durations []string
		for _, e := range record.Episodes {
			if text := e.DurationText(time.Now()); text != "10m00s" {
				durations = append(durations, text)
			}
		}
		require.Len(t, record.Episodes, 25, "one for each hour, and a second one after the restart")
		require.Equal(t, []string{"at least 5m00s"}, durations)
	})
}

func TestShortDiskGetsNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		n := start(t, disk, twoLevels)
		n.runWithoutSaves(time.Minute)
		_, err := disk.Stat(file)
		require.ErrorIs(t, err, os.ErrNotExist)
		advance(5 * time.Second)
		_, err = disk.Stat(file)
		require.NoError(t, err)
		n.stop()
		require.Equal(t, 1, strings.Count(n.warnings.String(), "cannot save the history"))
	})
}

func TestHungDiskDoesNotStopTheSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewFaults(vfstest.NewMem())
		n := start(t, disk, twoLevels)
		disk.Set(vfstest.Rule{Before: func(vfs.Op) { <-t.Context().Done() }})
		advance(time.Minute)
		require.Equal(t, 1, disk.Hits())
		require.Equal(t, time.Now().UnixMilli(), n.Record().Samples.End())
	})
}

func TestUnusableFileIsReplaced(t *testing.T) {
	encode := func(version int, node, cluster string) []byte {
		r := history.Record{Version: version, Node: node, ClusterID: cluster}
		r.Samples = history.History{{From: time.Date(1999, 12, 31, 23, 0, 0, 0, time.UTC).UnixMilli()}} // an hour before synctest starts
		r.Samples[0].To = r.Samples[0].From
		content, _, err := new(gzipjson.Encoder).Encode(r)
		require.NoError(t, err)
		return content
	}
	valid := encode(history.Version, "n1", "c")
	for name, content := range map[string][]byte{
		"valid":           valid,
		"empty":           nil,
		"truncated":       valid[:len(valid)-5],
		"too large":       encode(history.Version, strings.Repeat("n", 5<<20), "c"),
		"later version":   encode(history.Version+1, "n1", "c"),
		"another node":    encode(history.Version, "n2", "c"),
		"another cluster": encode(history.Version, "n1", "d"),
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfstest.NewMem()
			require.NoError(t, vfs.WriteFile(disk, file, content))
			start(t, disk, twoLevels).stop()
			saved, err := gzipjson.Read[history.Record](disk, file, 1<<20)
			require.NoError(t, err, name)
			require.Equal(t, time.Now().UnixMilli(), saved.Samples.End(), name)
			require.Equal(t, name == "valid", len(saved.Samples) == 2, name)
		})
	}
}

func TestFailedSaveLeavesNoTemporaryFile(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir(file, 0o700))
	synctest.Test(t, func(t *testing.T) {
		n := start(t, vfs.OS{}, twoLevels)
		n.stop()
		require.Contains(t, n.warnings.String(), "cannot save the history")
		require.NoFileExists(t, file+vfs.TempSuffix)
	})
}

func TestFileIsCapped(t *testing.T) {
	everNewNames := func() (queues []index.QueueInfo) {
		for i := range 30 {
			name := make([]byte, 500)
			_, _ = rand.Read(name)
			queues = append(queues, index.QueueInfo{Name: fmt.Sprintf("%x", name), Depth: uint64(i)})
		}
		return queues
	}
	synctest.Test(t, func(t *testing.T) {
		disk := vfstest.NewMem()
		n := start(t, disk, everNewNames)
		n.runWithoutSaves(time.Minute)
		n.stop()
		saved, err := gzipjson.Read[history.Record](disk, file, 8<<20)
		require.NoError(t, err)
		require.EqualValues(t, 29, saved.Samples[0].Queues[0].Depth, "the deepest queue remains")
		require.Less(t, len(vfstest.Content(t, disk, file)), 512<<10)
	})
}

// A node of a real cluster wrote the file. It is never regenerated; a new format needs a further file.
func TestFrozenFileOfVersion1(t *testing.T) {
	content, err := os.ReadFile("testdata/version-1.json.gz")
	require.NoError(t, err)
	text, err := gzip.NewReader(bytes.NewReader(content))
	require.NoError(t, err)
	want, err := io.ReadAll(text)
	require.NoError(t, err)

	record, err := gzipjson.Read[history.Record](vfs.OS{}, "testdata/version-1.json.gz", 1<<20)
	require.NoError(t, err)
	require.Equal(t, history.Version, record.Version)
	got, err := json.Marshal(record)
	require.NoError(t, err)
	require.JSONEq(t, string(want), string(got))

	activities := map[history.Activity]bool{}
	for _, s := range history.NewRecorder(record).Record().Samples {
		activities[s.Node("n1").Activity] = true
		activities[s.Node("n2").Activity] = true
	}
	for _, a := range []history.Activity{history.Serving, history.Following, history.Electing, history.Silent, history.Down} {
		require.True(t, activities[a], "the number of activity %d has changed", a)
	}
}
