package throughput

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"baton/store/vfs"
)

const rawFileSize = 64 << 20 // size of the preallocated, circularly written file in bytes

// ServeRaw runs one helper process of [Raw], with the command and the arguments that Raw supplied.
// It returns when the parent closes the connection.
func ServeRaw(ctx context.Context, command, args []string) error {
	if len(args) != 3 {
		return errors.New("expected three arguments: a directory, an address and the number of followers")
	}
	dir, address := args[0], args[1]
	followers, err := strconv.Atoi(args[2])
	if err != nil || followers < 0 || followers > rawReplicas {
		return fmt.Errorf("invalid number of followers %q", args[2])
	}
	own, err := newRawLog(dir)
	if err != nil {
		return err
	}
	defer own.f.Close()
	n := &rawNode{own: own, done: make(chan error, followers+1)}
	for range followers {
		l, err := startRaw(ctx, command, dir, 0)
		if err != nil {
			return err
		}
		defer l.close()
		n.followers = append(n.followers, l)
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return fmt.Errorf("connect to the parent benchmark process: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return n.serve(conn)
}

// rawNode appends each batch to its own file and sends it to its followers.
type rawNode struct {
	own       *rawLog
	followers []*rawProcess

	done    chan error
	pending int
}

func (n *rawNode) serve(conn net.Conn) error {
	var length [4]byte
	var bufs [2][]byte // two buffers alternate, because the slowest replica may still read the previous batch
	for turn := 0; ; turn++ {
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return nil // the parent has ended the measurement
		}
		size := int(binary.LittleEndian.Uint32(length[:]))
		if size > rawFileSize {
			return fmt.Errorf("invalid batch size of %d bytes", size)
		}
		buf := bufs[turn%2]
		if cap(buf) < size {
			buf = make([]byte, size)
			bufs[turn%2] = buf
		}
		if _, err := io.ReadFull(conn, buf[:size]); err != nil {
			return nil
		}
		if err := n.append(buf[:size]); err != nil {
			return err
		}
		if _, err := conn.Write(length[:1]); err != nil {
			return nil
		}
	}
}

// append writes a batch to all replicas. It returns when all writes except one have completed,
// which simulates waiting for a quorum.
func (n *rawNode) append(b []byte) error {
	if len(n.followers) == 0 {
		return n.own.append(b)
	}
	for _, l := range n.followers {
		go func() { n.done <- l.append(b) }()
	}
	go func() { n.done <- n.own.append(b) }()
	n.pending += len(n.followers) + 1
	for ; n.pending > 1; n.pending-- {
		if err := <-n.done; err != nil {
			return err
		}
	}
	return nil
}

// rawLog is an unlinked, zero-filled file that is synced in the same way as the write-ahead log.
type rawLog struct {
	mu sync.Mutex // mu serializes appends
	f  vfs.File
	at int64
}

func newRawLog(dir string) (*rawLog, error) {
	name := filepath.Join(dir, "raw-"+strconv.Itoa(os.Getpid())+".log")
	f, err := vfs.OS{}.Create(name)
	if err != nil {
		return nil, fmt.Errorf("create the raw baseline file: %w", err)
	}
	err = os.Remove(name) // unlink now, so that the file disappears when the process exits
	zeros := make([]byte, 1<<20)
	for at := int64(0); at < rawFileSize && err == nil; at += int64(len(zeros)) {
		_, err = f.WriteAt(zeros, at)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("preallocate the raw baseline file in %s: %w", dir, err), f.Close())
	}
	return &rawLog{f: f}, nil
}

func (l *rawLog) append(b []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at+int64(len(b)) > rawFileSize {
		l.at = 0
	}
	if _, err := l.f.WriteAt(b, l.at); err != nil {
		return fmt.Errorf("write the raw baseline file: %w", err)
	}
	l.at += int64(len(b))
	if err := l.f.Sync(); err != nil {
		return fmt.Errorf("sync the raw baseline file: %w", err)
	}
	return nil
}
