package throughput

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"time"
)

// rawStartTimeout limits the time that a helper process may take to fill its file and connect.
const rawStart = 30 * time.Second

// rawProcess is a helper process that appends the batches it receives, one at a time. A request is
// a 4-byte little-endian length followed by the batch. The response is one byte.
type rawLink struct {
	mu   sync.Mutex // serializes appends
	conn net.Conn
	cmd  *exec.Cmd
	said *bytes.Buffer // read only after the process has exited
	end  chan struct{}
}

// startRaw starts a helper process and waits until it has connected.
func startRaw(ctx context.Context, command []string, dir string, followers int) (*rawLink, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listen for the raw limit: %w", err)
	}
	defer ln.Close()
	args := append(command[1:len(command):len(command)], dir, ln.Addr().String(), strconv.Itoa(followers))
	l := &rawLink{cmd: exec.Command(command[0], args...), said: new(bytes.Buffer), end: make(chan struct{})}
	l.cmd.Stderr = l.said
	if err := l.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a process for the raw limit: %w", err)
	}
	accepting, done := context.WithTimeout(ctx, rawStart)
	go func() {
		_ = l.cmd.Wait() // stderr explains a failure better than the exit code
		done()
		close(l.end)
	}()
	stop := context.AfterFunc(accepting, func() { ln.Close() })
	defer stop()
	if l.conn, err = ln.Accept(); err != nil {
		_ = l.cmd.Process.Kill()
		<-l.end
		return nil, errors.Join(fmt.Errorf("a process for the raw limit did not connect within %v", rawStart), l.complaint())
	}
	return l, nil
}

func (l *rawLink) complaint() error {
	if s := strings.TrimSpace(l.said.String()); s != "" {
		return errors.New(s)
	}
	return nil
}

func (l *rawLink) append(b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(len(b)))
	buffers := net.Buffers{length[:], b}
	_, err := buffers.WriteTo(l.conn)
	if err == nil {
		_, err = io.ReadFull(l.conn, length[:1])
	}
	if err != nil {
		l.close()
		return errors.Join(fmt.Errorf("ask a process for the raw limit: %w", err), l.complaint())
	}
	return nil
}

// close closes the connection, which makes the process exit, and waits for the exit.
func (l *rawLink) close() {
	l.conn.Close()
	<-l.end
}
