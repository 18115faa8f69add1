package servercmd

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
)

// With a blocked output, writes do not block. Excess lines are dropped and counted, and the log
// reports their number when the output resumes.
func TestLogWriterBlockedOutput(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	log, out, err := (&logFlags{level: "info", format: "json"}).newLogger(w)
	require.NoError(t, err)
	sent := 0
	for text := strings.Repeat("x", 1000); out.Dropped() < 10; sent++ {
		log.Info("line", "text", text)
	}
	read := make(chan string)
	go func() {
		b, err := io.ReadAll(r)
		read <- string(b)
		if err != nil {
			t.Error(err)
		}
	}()
	out.Close()
	<-out.done
	w.Close()
	text := <-read
	require.Contains(t, text, fmt.Sprintf(`"lines":%d`, out.Dropped()))
	require.Equal(t, sent, strings.Count(text, `"msg":"line"`)+int(out.Dropped()))
}

// fullDisk is a writer that fails like a full disk until room is set.
type fullDisk struct {
	room bool
	text strings.Builder
	next chan struct{} // receives a value after each write
}

func (f *fullDisk) Write(p []byte) (int, error) {
	defer func() { f.next <- struct{}{} }()
	if !f.room {
		return 0, errors.New("no space left on device")
	}
	return f.text.Write(p)
}

func TestLogWriterFullDisk(t *testing.T) {
	f := &fullDisk{next: make(chan struct{})}
	log, out, err := (&logFlags{level: "info", format: "text"}).newLogger(f)
	require.NoError(t, err)
	for range 3 {
		log.Info("lost")
		<-f.next
	}
	f.room = true
	log.Info("kept")
	<-f.next
	out.Close()
	require.EqualValues(t, 3, out.Dropped())
	require.NotContains(t, f.text.String(), "msg=lost")
	require.Contains(t, f.text.String(), "msg=kept\n")
	require.Contains(t, f.text.String(), "lines=3\n")
}

// Close returns even if the output is blocked.
func TestLogWriterCloseWithBlockedOutput(t *testing.T) {
	batontest.Long(t, "waits for the flush timeout")
	_, w := io.Pipe()
	log, out, err := (&logFlags{level: "info", format: "text"}).newLogger(w)
	require.NoError(t, err)
	log.Log(t.Context(), slog.LevelError, "nobody reads this")
	out.Close()
	began := time.Now()
	cli.PrintFinal(w, "nor this")
	require.GreaterOrEqual(t, time.Since(began), cli.FlushTimeout)
}
