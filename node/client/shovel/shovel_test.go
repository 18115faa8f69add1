package shovel

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
)

// modelCopy is a stored copy. Only serial tells apart the copies of one message.
type modelCopy struct {
	serial int
	id     string
}

// model is a source and a target that fail at random and check the contract at each acknowledgement.
type model struct {
	t   *testing.T
	rng *rand.Rand

	identifies   bool // the source has copy IDs
	deduplicates bool // the target stores each key once
	targetFails  bool // the target sometimes refuses a copy

	ready, unacked []modelCopy
	held           int         // messages that the source never delivers
	stored         map[int]int // number of stored duplicates, by serial
	keys           map[string]bool

	steps, crashAt int
}

var (
	errCrash   = errors.New("crash")
	errRefused = errors.New("refused")
)

func newModel(t *testing.T, seed uint64) *model {
	rng := rand.New(rand.NewPCG(seed, 0))
	m := &model{
		t:            t,
		rng:          rng,
		identifies:   rng.IntN(4) > 0,
		deduplicates: rng.IntN(4) > 0,
		targetFails:  rng.IntN(2) == 0,
		held:         rng.IntN(2),
		stored:       map[int]int{},
		keys:         map[string]bool{},
	}
	for serial := range 1 + rng.IntN(20) {
		m.ready = append(m.ready, modelCopy{serial, fmt.Sprint("ID-", rng.IntN(3))})
	}
	return m
}

// step marks a point at which the process can crash.
func (m *model) step() {
	m.steps++
	if m.steps == m.crashAt {
		panic(errCrash)
	}
}

func (m *model) disconnect() {
	m.ready = slices.Concat(m.unacked, m.ready)
	m.unacked = nil
}

func (m *model) Receive(context.Context, time.Duration) (batch []Copy[modelCopy], err error) {
	m.step()
	for n := 1 + m.rng.IntN(6); n > 0 && len(m.ready) > 0; n-- {
		c, copyID := m.ready[0], ""
		m.ready = m.ready[1:]
		m.unacked = append(m.unacked, c)
		if m.identifies {
			copyID = fmt.Sprint(c.serial)
		}
		batch = append(batch, Copy[modelCopy]{Key: batonKey(copyID, c.id), Queue: "q", Message: c})
		if m.rng.IntN(10) == 0 { // the batch can then contain a copy twice
			m.disconnect()
		}
		m.step()
	}
	return batch, nil
}

func (m *model) Ack(_ context.Context, copies []Copy[modelCopy]) (err error) {
	for _, c := range copies {
		m.step()
		require.Positive(m.t, m.stored[c.Message.serial], "copy %v is acknowledged before it is stored", c.Message)
		if m.rng.IntN(10) == 0 {
			m.disconnect()
		}
		if i := slices.Index(m.unacked, c.Message); i >= 0 {
			m.unacked = slices.Delete(m.unacked, i, i+1)
		} else {
			err = ErrAckInDoubt
		}
	}
	m.step()
	return err
}

func (m *model) Backlog(context.Context) (Backlog, error) {
	m.step()
	m.disconnect()
	if n := m.held + len(m.ready); n > 0 {
		return Backlog{Left: []adminapi.Backlog{{Place: "queue q", Messages: uint64(n)}}}, nil
	}
	return Backlog{}, nil
}

func (m *model) Store(_ context.Context, copies []Copy[modelCopy]) (confirmed int, err error) {
	for _, c := range copies {
		m.step()
		if m.targetFails && m.rng.IntN(15) == 0 {
			err = errRefused
			continue // later copies are stored, but not confirmed
		}
		if !m.deduplicates || !m.keys[c.Key] {
			m.stored[c.Message.serial]++
		}
		m.keys[c.Key] = true
		if err == nil {
			confirmed++
		}
	}
	m.step()
	return confirmed, err
}

// runProcess calls Run and turns a crash into an error.
func (m *model) runProcess(opts Options) (result Result, err error) {
	defer m.disconnect()
	defer func() {
		if p := recover(); p == errCrash {
			err = errCrash
		} else if p != nil {
			panic(p)
		}
	}()
	return Run(m.t.Context(), m, m, opts)
}

// For each random scenario, the shovel crashes at each step in turn and is restarted until it succeeds.
func TestCrashAtEachStepLosesNoCopy(t *testing.T) {
	first := batontest.Seed(t)
	runs := uint64(100 / batontest.Stride(5))
	for seed := first; seed != first+runs; seed++ {
		for crashAt, crashed := 1, true; crashed; crashAt++ {
			m := newModel(t, seed)
			m.crashAt = crashAt
			copies, restarts := len(m.ready), 0
			where := fmt.Sprintf("seed %d, crash at step %d", seed, crashAt)
			func() {
				defer func() {
					if t.Failed() {
						t.Log(where)
					}
				}()
				result, err := m.runProcess(Options{Idle: time.Second})
				for ; err != nil; restarts++ {
					require.True(t, errors.Is(err, errCrash) || errors.Is(err, errRefused), err)
					result, err = m.runProcess(Options{Idle: time.Second})
				}
				require.Empty(t, m.ready)
				require.Len(t, result.Backlog.Left, m.held, "held messages are reported")
				require.Len(t, m.stored, copies)
				if m.identifies && (m.deduplicates || restarts == 0) {
					for serial, n := range m.stored {
						require.Equal(t, 1, n, "copy %d is stored once", serial)
					}
				}
				if m.identifies && restarts == 0 {
					require.Equal(t, map[string]int{"q": copies}, result.ByQueue)
				}
			}()
			crashed = m.steps >= crashAt
		}
	}
}

func TestCountLimitsTransferredMessages(t *testing.T) {
	first := batontest.Seed(t)
	for seed := first; seed != first+1000; seed++ {
		m := newModel(t, seed)
		m.identifies, m.targetFails = true, false
		copies := len(m.ready)
		count := 1 + m.rng.IntN(copies)
		result, err := m.runProcess(Options{Count: count})
		require.NoError(t, err, "seed %d", seed)
		require.Equal(t, count, result.Stored, "seed %d", seed)
		require.Len(t, m.stored, count, "seed %d", seed)
		require.Len(t, m.ready, copies-count, "seed %d", seed)
		require.Empty(t, result.Backlog.Left, "seed %d", seed)
	}
}

// failingWriter accepts a number of writes.
type failingWriter struct{ accepts int }

func (w *failingWriter) Write(b []byte) (int, error) {
	w.accepts--
	if w.accepts < 0 {
		return 0, errors.New("no space left")
	}
	return len(b), nil
}

func TestWriterTargetConfirmsOnlyWrittenCopies(t *testing.T) {
	target := &WriterTarget[string]{
		Out:    &failingWriter{2},
		Format: func(s string) ([]byte, error) { return []byte(s), nil },
	}
	n, err := target.Store(t.Context(), make([]Copy[string], 5))
	require.Equal(t, 2, n)
	require.ErrorContains(t, err, "no space left")
}
