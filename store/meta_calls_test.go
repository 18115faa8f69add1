package store_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// TestMetaFileOperationOrder checks that META is replaced atomically and durably before Seal returns.
func TestMetaFileOperationOrder(t *testing.T) {
	var mu sync.Mutex
	var calls []string
	mem := vfstest.NewMem()
	s := openStore(t, store.Config{
		Dir: "/data",
		FS: vfs.NewHook(mem, func(op vfs.Op) error {
			if op.Mutates() && (strings.Contains(op.Name, "META") || op.Name == "/data") {
				mu.Lock()
				defer mu.Unlock()
				calls = append(calls, string(op.Kind)+" "+op.Name)
			}
			return nil
		}),
	})
	mu.Lock()
	calls = nil
	mu.Unlock()
	require.NoError(t, s.Seal(7))
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, []string{
		"create /data/META.tmp", "write /data/META.tmp", "sync /data/META.tmp", "rename /data/META", "syncdir /data",
	}, calls)
}
