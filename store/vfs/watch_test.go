package vfs_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// Oldest keeps returning a blocked call while later calls start and finish.
func TestWatchReturnsOldestCall(t *testing.T) {
	gates := map[string]chan struct{}{"a": make(chan struct{}), "b": make(chan struct{}), "c": make(chan struct{})}
	began := make(chan struct{})
	w := vfs.NewWatch(vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
		if gate := gates[op.Name]; gate != nil && op.Kind == vfs.OpCreate {
			began <- struct{}{}
			<-gate
		}
		return nil
	}))
	require.Zero(t, w.Oldest())
	ended := map[string]chan struct{}{}
	for _, name := range []string{"a", "b", "c"} {
		done := make(chan struct{})
		ended[name] = done
		go func() {
			defer close(done)
			if f, err := w.Create(name); err != nil || f.Close() != nil {
				t.Error("create failed")
			}
		}()
		<-began
	}
	end := func(name string) {
		close(gates[name])
		<-ended[name]
	}
	require.Equal(t, vfs.Call{Op: vfs.Op{Kind: vfs.OpCreate, Name: "a"}, Number: 1}, w.Oldest())
	end("b")
	require.Equal(t, "a", w.Oldest().Name)
	end("a")
	require.Equal(t, vfs.Call{Op: vfs.Op{Kind: vfs.OpCreate, Name: "c"}, Number: 3}, w.Oldest())
	end("c")
	require.Zero(t, w.Oldest())
}

func TestWatchFromManyGoroutines(t *testing.T) {
	w := vfs.NewWatch(vfstest.NewMem())
	var wg sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "d"} {
		wg.Go(func() {
			for range 200 {
				if err := vfs.WriteFile(w, name, []byte(name)); err != nil {
					t.Error(err)
				}
				w.Oldest()
			}
		})
	}
	wg.Wait()
	require.Zero(t, w.Oldest())
}

func BenchmarkWatch(b *testing.B) {
	w := vfs.NewWatch(vfstest.NewMem())
	for b.Loop() {
		if _, err := w.Stat("."); err != nil {
			b.Fatal(err)
		}
	}
}
