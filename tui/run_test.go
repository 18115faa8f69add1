//go:build unix

package tui

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/charmbracelet/x/term"
	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/cmd/batontest"
	"baton/tui/data"
	"baton/tui/style"
	"baton/tui/tuitest"
)

// testTerminal is a pty whose output is collected by a goroutine.
type testTerminal struct {
	control, tty, screen *os.File // screen is a second handle of tty, used as stdout
	mu                   sync.Mutex
	out                  bytes.Buffer
}

func openTerminal(t *testing.T, reading bool) *testTerminal {
	control, tty, err := pty.Open()
	require.NoError(t, err)
	require.NoError(t, pty.Setsize(control, &pty.Winsize{Rows: 24, Cols: 80}))
	screen, err := os.OpenFile(tty.Name(), os.O_RDWR, 0)
	require.NoError(t, err)
	tm := &testTerminal{control: control, tty: tty, screen: screen}
	if reading {
		go func() { // ends when the pty is closed
			buf := make([]byte, 4096)
			for {
				n, err := control.Read(buf)
				tm.mu.Lock()
				tm.out.Write(buf[:n])
				tm.mu.Unlock()
				if err != nil {
					return
				}
			}
		}()
	}
	t.Cleanup(func() {
		control.Close()
		if reading { // a stalled program still uses these files
			tty.Close()
			screen.Close()
		}
	})
	return tm
}

func (tm *testTerminal) received(s string) bool {
	tm.mu.Lock()
	defer tm.mu.Unlock()
	return bytes.Contains(tm.out.Bytes(), []byte(s))
}

// oneShotSource publishes one snapshot and waits.
type oneShotSource struct {
	fakeSource
	panics  bool
	started chan struct{}
}

func (s *oneShotSource) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	snap := tuitest.Attached()
	snap.Derive()
	publish(snap)
	close(s.started)
	if s.panics {
		panic("source broke")
	}
	<-ctx.Done()
	return ctx.Err()
}

func TestRunRestoresTerminal(t *testing.T) {
	cases := []struct {
		name string
		end  func(t *testing.T, tm *testTerminal, cancel func())
		want error
		code int
		make func(*oneShotSource)
	}{
		{
			name: "the user quits",
			end: func(t *testing.T, tm *testTerminal, _ func()) {
				_, err := tm.control.WriteString("q")
				require.NoError(t, err)
			},
		},
		{name: "the context is canceled", end: func(_ *testing.T, _ *testTerminal, cancel func()) { cancel() }},
		{name: "SIGTERM", end: signalSelf(syscall.SIGTERM), want: &SignalError{syscall.SIGTERM}, code: 143},
		{name: "SIGHUP", end: signalSelf(syscall.SIGHUP), want: &SignalError{syscall.SIGHUP}, code: 129},
		{name: "SIGINT", end: signalSelf(syscall.SIGINT), want: &SignalError{syscall.SIGINT}, code: 130},
		{
			name: "the source panics",
			make: func(s *oneShotSource) { s.panics = true },
			want: ErrCrashed,
			code: 1,
			end:  func(*testing.T, *testTerminal, func()) {},
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			tm := openTerminal(t, true)
			before, err := term.GetState(tm.tty.Fd())
			require.NoError(t, err)
			src := &oneShotSource{started: make(chan struct{})}
			if c.make != nil {
				c.make(src)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ended := make(chan error, 1)
			go func() {
				ended <- Run(ctx, Config{
					Source: src,
					In:     tm.tty,
					Out:    tm.screen,
					Theme:  style.New(style.Colour, false, false),
				})
			}()
			<-src.started
			if !src.panics {
				require.Eventually(t, func() bool { return tm.received("prod-eu") }, waitLimit, 5*time.Millisecond)
				require.True(t, tm.received("\x1b[?2026h"), "frames are marked")
			}
			c.end(t, tm, cancel)
			err = <-ended
			require.Equal(t, c.code, ExitCode(err), "%v", err)
			if _, ok := errors.AsType[*SignalError](c.want); ok {
				require.Equal(t, c.want, err)
			} else if c.want != nil {
				require.ErrorIs(t, err, c.want)
			} else {
				require.NoError(t, err)
			}
			after, err := term.GetState(tm.tty.Fd())
			require.NoError(t, err)
			after.Lflag &^= unix.PENDIN // macOS sets this status bit when canonical mode returns
			require.Equal(t, before, after, "the terminal's modes are back")
			if !src.panics { // the panic may precede the switch to the alternate screen
				require.Eventually(t, func() bool {
					return tm.received("\x1b[?1049l") && tm.received("\x1b[?25h")
				}, waitLimit, time.Millisecond, "screen and cursor are back")
			}
		})
	}
}

func signalSelf(s syscall.Signal) func(*testing.T, *testTerminal, func()) {
	return func(t *testing.T, _ *testTerminal, _ func()) { require.NoError(t, syscall.Kill(os.Getpid(), s)) }
}

func TestRunReturnsOnStalledTerminal(t *testing.T) {
	batontest.Long(t, "draws frames until the buffer of a terminal is full")
	tm := openTerminal(t, false)
	src := &floodSource{}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- Run(ctx, Config{
			Source: src,
			In:     tm.tty,
			Out:    tm.screen,
			Grace:  200 * time.Millisecond,
			Theme:  style.New(style.Colour, false, false),
		})
	}()
	require.Eventually(t, func() bool { return src.count() > 100 }, waitLimit, time.Millisecond)
	cancel()
	select {
	case err := <-ended:
		if err != nil { // the kernel's buffer may have held all frames
			require.ErrorIs(t, err, ErrStalled)
		}
	case <-time.After(waitLimit):
		t.Fatal("Run hangs on a terminal that takes nothing")
	}
}

// floodSource publishes a different screen every few milliseconds.
type floodSource struct {
	fakeSource
	mu sync.Mutex
	n  int
}

func (f *floodSource) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.n
}

func (f *floodSource) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		f.mu.Lock()
		f.n++
		n := f.n
		f.mu.Unlock()
		states := tuitest.States()
		s := states[n%4].Snap
		s.Cluster = fmt.Sprint(n)
		publish(s)
	}
}

func TestRunNeedsATerminal(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer w.Close()
	err = Run(t.Context(), Config{Source: &fakeSource{}, In: r, Out: w})
	require.ErrorIs(t, err, ErrNoTerminal)
	require.Equal(t, 2, ExitCode(err))
	require.ErrorIs(t, Run(t.Context(), Config{}), ErrConfig)
}
