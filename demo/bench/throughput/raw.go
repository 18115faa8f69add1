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

const (
	rawReplicas = 3
	rawFrame    = 16 // minimum log overhead per message in bytes
)

// Raw measures the highest message rate that the disk and network of this machine allow for three
// nodes. It reproduces only the network hops and disk syncs of the quorum_disk policy.
//
// The calling process sends one batch at a time over loopback to a leader process. The leader
// forwards the batch to two follower processes. Each of the three writes it to a preallocated file
// and calls fdatasync. The leader responds when two of them have finished. A batch holds one
// message of the given size per writer.
//
// The command must start a process that calls [ServeRaw]. Raw appends three arguments: the
// directory for the file, the address to connect to, and the number of followers. All processes
// have exited when Raw returns.
func Raw(ctx context.Context, command []string, dir string, size, writers int, d time.Duration) (float64, error) {
	batch := make([]byte, writers*(size+rawFrame))
	if len(batch) > rawFileSize {
		return 0, fmt.Errorf("%d messages of %d bytes exceed the maximum batch size of the raw baseline", writers, size)
	}
	leader, err := startRaw(ctx, command, dir, rawReplicas-1)
	if err != nil {
		return 0, err
	}
	defer leader.close()
	if err := leader.append(batch); err != nil { // this warm-up write waits until all processes are connected
		return 0, err
	}
	began, batches := time.Now(), 0
	for ctx.Err() == nil && time.Since(began) < d {
		if err := leader.append(batch); err != nil {
			return 0, err
		}
		batches++
	}
	return float64(batches*writers) / time.Since(began).Seconds(), ctx.Err()
}

// rawStartTimeout limits the time that a helper process may take to fill its file and connect.
const rawStartTimeout = 30 * time.Second

// rawProcess is a helper process that appends the batches it receives, one at a time. A request is
// a 4-byte little-endian length followed by the batch. The response is one byte.
type rawProcess struct {
	mu     sync.Mutex // mu serializes appends
	conn   net.Conn
	cmd    *exec.Cmd
	stderr *bytes.Buffer // error output of the process; must not be read until the process has exited
	exited chan struct{}
}

// startRaw starts a helper process and waits until it has connected.
func startRaw(ctx context.Context, command []string, dir string, followers int) (*rawProcess, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listen for raw baseline processes: %w", err)
	}
	defer ln.Close()
	args := append(command[1:len(command):len(command)], dir, ln.Addr().String(), strconv.Itoa(followers))
	l := &rawProcess{cmd: exec.Command(command[0], args...), stderr: new(bytes.Buffer), exited: make(chan struct{})}
	l.cmd.Stderr = l.stderr
	if err := l.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start a raw baseline process: %w", err)
	}
	accepting, done := context.WithTimeout(ctx, rawStartTimeout)
	go func() {
		_ = l.cmd.Wait() // stderr explains a failure better than the exit code
		done()
		close(l.exited)
	}()
	stop := context.AfterFunc(accepting, func() { ln.Close() })
	defer stop()
	if l.conn, err = ln.Accept(); err != nil {
		_ = l.cmd.Process.Kill()
		<-l.exited
		return nil, errors.Join(fmt.Errorf("a raw baseline process did not connect within %v", rawStartTimeout), l.stderrError())
	}
	return l, nil
}

func (l *rawProcess) stderrError() error {
	if s := strings.TrimSpace(l.stderr.String()); s != "" {
		return errors.New(s)
	}
	return nil
}

func (l *rawProcess) append(b []byte) error {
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
		return errors.Join(fmt.Errorf("send a request to a raw baseline process: %w", err), l.stderrError())
	}
	return nil
}

// close closes the connection, which makes the process exit, and waits for the exit.
func (l *rawProcess) close() {
	l.conn.Close()
	<-l.exited
}
