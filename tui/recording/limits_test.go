package recording_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/tuitest"
)

const keyFrame = `{"key":true}` + "\n"

// craft writes a recording that consists of a header and the given lines, and returns its path.
func craft(t *testing.T, lines string) string {
	var file bytes.Buffer
	zip, err := gzip.NewWriterLevel(&file, gzip.BestCompression) // the ratio of the default level depends on the Go release
	require.NoError(t, err)
	fmt.Fprintln(zip, `{"format":"baton recording","version":9}`)
	fmt.Fprint(zip, lines)
	require.NoError(t, zip.Close())
	path := filepath.Join(t.TempDir(), "crafted.recording")
	require.NoError(t, os.WriteFile(path, file.Bytes(), 0o600))
	return path
}

// repeatNumbered concatenates n copies of a text, in which # stands for the number of the copy.
func repeatNumbered(text string, n int) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)))
	}
	return b.String()
}

// list returns a JSON array with n copies of an element.
func list(element string, n int) string {
	return "[" + strings.Repeat(element+",", n-1) + element + "]"
}

func frameWithParts(parts string) string { return `{"key":true,"parts":{` + parts + "}}\n" }

// allocatedBy returns the bytes that the process allocates while f runs. The test must not be parallel.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestCraftedRecordingsAreRefused(t *testing.T) {
	batontest.Long(t, "compresses and reads more than 140 MiB")
	padding := strings.Repeat(" ", 1<<20)
	for name, lines := range map[string]string{
		"many events":       `{"key":true,"events":` + list("{}", 200_000) + "}\n",
		"many numbers":      `{"key":true,"logs":` + list("0", 200_000) + "}\n",
		"many queues":       frameWithParts(`"queues":` + list("{}", 20_000)),
		"many failovers":    frameWithParts(`"failovers":` + list("{}", 2000)),
		"nested lists":      frameWithParts(`"lesson":{"Earlier":` + list(`{"Steps":`+list("{}", 500)+"}", 500) + "}"),
		"many nodes":        frameWithParts(repeatNumbered(`"node/#":{"ID":"#"},`, 1000) + `"tree":{}`),
		"accumulated nodes": keyFrame + repeatNumbered(`{"parts":{"node/#":{"ID":"#"}}}`+"\n", 1000),
		"accumulated bytes": keyFrame + repeatNumbered(`{"parts":{"#":"`+padding+`"}}`+"\n", 40),
		"many frames":       strings.Repeat(keyFrame, 500_000),
		"white space":       strings.Repeat(padding+keyFrame, 100),
	} {
		t.Run(name, func(t *testing.T) {
			r, err := recording.Read(craft(t, lines))
			if err == nil {
				_, err = r.Last()
			}
			require.ErrorIs(t, err, recording.ErrTooBig)
		})
	}
}

func TestNodeWithoutIDIsRefused(t *testing.T) {
	r, err := recording.Read(craft(t, frameWithParts(`"node/n1":{}`)))
	require.NoError(t, err)
	_, err = r.Last()
	require.ErrorIs(t, err, recording.ErrFormat)
}

func TestSeekDoesNotDecodeLargePartsForEveryFrame(t *testing.T) {
	tree := `"tree":{"Path":"` + strings.Repeat("x", 4<<20) + `"}`
	r, err := recording.Read(craft(t, frameWithParts(tree)+strings.Repeat("{}\n", 480)))
	require.NoError(t, err)
	allocated := allocatedBy(func() { _, err = r.Last() })
	require.NoError(t, err)
	require.Less(t, allocated, uint64(256<<20))
}

func TestPlaybackDoesNotLoadAllFramesOfOneInstant(t *testing.T) {
	first := `{"key":true,"events":` + list("{}", 2000) + "}\n"
	r, err := recording.Read(craft(t, first+strings.Repeat(`{"t":1,"events":[{}]}`+"\n", 1000)))
	require.NoError(t, err)
	playback := recording.NewPlayback(r)
	playback.SetSpeed(0.1)
	allocated := allocatedBy(func() { _, err = playback.Current() })
	require.NoError(t, err)
	require.Less(t, allocated, uint64(32<<20))
}

// The writer and the reader must agree on the limits.
func TestLargestWrittenFrameIsReadable(t *testing.T) {
	batontest.Long(t, "writes a frame of the largest size")
	s := tuitest.Healthy()
	s.Queues = make([]data.QueueRow, 20_000)
	for i := range s.Queues {
		s.Queues[i].Name = fmt.Sprint(i)
	}
	s.Events = make([]adminapi.Event, 100_000)
	s.EventsTotal = uint64(len(s.Events))
	path := filepath.Join(t.TempDir(), "run.recording")
	write(t, path, []*data.Snapshot{s})
	r, err := recording.Read(path)
	require.NoError(t, err)
	last, err := r.Last()
	require.NoError(t, err)
	require.Greater(t, len(last.Queues), 10_000)
	require.NotEmpty(t, last.Events)
}
