package wal_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// callTrace records the mutating disk calls. It omits the preallocator's calls, whose timing
// varies.
type callTrace struct {
	mu    sync.Mutex
	lines []string
}

func (tr *callTrace) before(op vfs.Op) error {
	name := filepath.Base(op.Name)
	if !op.Mutates() {
		return nil
	}
	if strings.HasPrefix(name, "spare-") {
		name = "spare" // a segment keeps the name under which it was opened as a spare
		if op.Kind == vfs.OpCreate || op.Kind == vfs.OpRemove {
			return nil
		}
	}
	preallocation := op.Length != 776 && op.Length != 16 && op.Length != 1024 && op.Offset != 4096
	if op.Kind == vfs.OpWrite && preallocation && (op.Offset > 0 || name == "spare" && op.Length > 4096) && !strings.HasPrefix(name, "1-") {
		return nil
	}
	line := fmt.Sprintf("%s %s", op.Kind, name)
	if op.Kind == vfs.OpWrite {
		line += fmt.Sprintf(" at %d, %d bytes", op.Offset, op.Length)
	}
	if op.Kind == vfs.OpTruncate {
		line += fmt.Sprintf(" to %d", op.Length)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.lines = append(tr.lines, line)
	return nil
}

func (tr *callTrace) mark(what string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.lines = append(tr.lines, "# "+what)
}

// TestFileOperationOrder compares the log's disk calls with a golden file, because recovery relies on
// their order. BATON_GOLDEN=write updates the file.
func TestFileOperationOrder(t *testing.T) {
	tr := &callTrace{}
	mem := vfstest.NewMem()
	require.NoError(t, vfs.MkdirAll(mem, "/data"))
	tr.mark("create")
	l, _, err := wal.Open(wal.Config{Dir: "/data", FS: vfs.NewHook(mem, tr.before), SegmentSize: 8 << 10})
	require.NoError(t, err)
	add := func() record.Position {
		end, err := l.Append(1, 0, newBatch("m", 700))
		require.NoError(t, err)
		require.NoError(t, l.WaitFlushed(context.Background(), end))
		return end
	}
	tr.mark("append")
	first := add()
	for l.Positions().Append+776 <= 8<<10 {
		add()
	}
	tr.mark("roll")
	add()
	tr.mark("truncate to the first segment")
	require.NoError(t, l.TruncateTo(first))
	tr.mark("append")
	add()
	tr.mark("close")
	require.NoError(t, l.Close())

	// Collapse repeated lines, because consecutive appends may share a sync.
	var lines []string
	for _, line := range tr.lines {
		if n := len(lines); n > 0 && lines[n-1] == line {
			continue
		}
		lines = append(lines, line)
	}
	got := strings.Join(lines, "\n") + "\n"
	path := filepath.Join("testdata", "calls.txt")
	if os.Getenv("BATON_GOLDEN") == "write" {
		require.NoError(t, os.MkdirAll("testdata", 0o750))
		require.NoError(t, os.WriteFile(path, []byte(got), 0o640))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got)
}
