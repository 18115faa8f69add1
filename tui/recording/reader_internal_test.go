package recording

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

func TestLongRecordingKeepsNewestFrames(t *testing.T) {
	const frames, memory = 6000, 2 << 20
	var file bytes.Buffer
	zip := gzip.NewWriter(&file)
	fmt.Fprintln(zip, `{"format":"baton recording","version":9}`)
	for i := range frames {
		const frame = `{"t":%d,"key":%t,"parts":{"counts":{"Seq":%[1]d}},"events":[{"seq":%[1]d}],"logs":[{"Seq":%[1]d,"Text":%[3]q}]}`
		fmt.Fprintf(zip, frame+"\n", i, i%keyFrameInterval == 0, strings.Repeat("x", 1000))
	}
	require.NoError(t, zip.Close())
	r, err := decodeRecording(&file, memory)
	require.NoError(t, err)
	require.True(t, r.Header.Rotated)
	require.Less(t, r.Len(), frames/2)
	require.Len(t, r.Events(), r.Len())
	for _, i := range []int{r.Len() - 1, 0} {
		s, err := r.Snapshot(i)
		require.NoError(t, err)
		want := uint64(frames - r.Len() + i)
		require.Equal(t, []uint64{want, want, want}, []uint64{s.Seq, s.Events[len(s.Events)-1].Seq, s.Logs[len(s.Logs)-1].Seq})
	}
}

func TestAllFieldsOfEventsCountTowardMemory(t *testing.T) {
	batontest.Long(t, "compresses and decodes 12 MB")
	const memory = 2 << 20
	long := strings.Repeat("x", 4000)
	var file bytes.Buffer
	zip := gzip.NewWriter(&file)
	fmt.Fprintln(zip, `{"format":"baton recording","version":9}`)
	for range 1000 {
		fmt.Fprintf(zip, `{"key":true,"events":[{"node":%q,"fields":{"a":%[1]q}}],"logs":[{"Source":%[1]q}]}`+"\n", long)
	}
	require.NoError(t, zip.Close())
	r, err := decodeRecording(&file, memory)
	require.NoError(t, err)
	require.Less(t, r.Len()*3*len(long), 2*memory)
}
