package batontest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"baton/store/sysdep"
)

// The reserved ports are below the kernel's ephemeral port range.
const (
	firstPort  = 12000
	blockSize  = 10 // ports per block
	portBlocks = 2000
)

// lockDir holds the lock files that all test binaries share. It is set at startup, because a test may change TMPDIR.
var lockDir = filepath.Join(os.TempDir(), fmt.Sprintf("baton-test-ports-%d", os.Getuid()))

// ReservePorts reserves n consecutive free ports until the test ends, and returns the first one.
// A reserved port is not used by another test, by another test binary, or as an ephemeral port. A test can
// therefore stop a server and start it again at the same address.
//
// Ports are reserved in blocks, with one file lock per block. The kernel releases the locks when the
// process exits.
func ReservePorts(t testing.TB, n int) int {
	t.Helper()
	blockCount := (n + blockSize - 1) / blockSize
	randomStart := rand.IntN(portBlocks)
	for i := range portBlocks {
		firstBlock := (randomStart + i) % portBlocks
		if firstBlock+blockCount > portBlocks {
			continue
		}
		release, err := lockBlocks(firstBlock, blockCount)
		if err != nil {
			t.Fatalf("reserve ports: %v", err)
		}
		if release != nil {
			t.Cleanup(release)
			return firstPort + blockSize*firstBlock
		}
	}
	t.Fatalf("found no %d free ports from %d to %d", n, firstPort, firstPort+blockSize*portBlocks)
	return 0
}

// ReserveAddress reserves a free port until the test ends, and returns its loopback address.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	return Loopback(ReservePorts(t, 1))
}

// Loopback returns the address 127.0.0.1:port.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// lockBlocks locks n consecutive blocks. It returns a nil function if any of them is in use.
func lockBlocks(first, n int) (release func(), err error) {
	var locks []*os.File
	release = func() {
		for _, f := range locks {
			f.Close()
		}
	}
	for block := first; block < first+n; block++ {
		f, err := lockBlock(block)
		if err != nil {
			release()
			return nil, err
		}
		if f == nil { // another test holds the lock
			release()
			return nil, nil
		}
		locks = append(locks, f)
		if !isBlockFree(block) {
			release()
			return nil, nil
		}
	}
	return release, nil
}

// lockBlock locks one block. It returns a nil file if another test holds the lock.
func lockBlock(block int) (*os.File, error) {
	if err := os.MkdirAll(lockDir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(lockDir, strconv.Itoa(firstPort+blockSize*block)), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := sysdep.TryLock(f); err != nil {
		f.Close()
		if errors.Is(err, sysdep.ErrLocked) {
			return nil, nil
		}
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return f, nil
}

// isBlockFree reports whether every port of a block refuses connections. Programs other than tests
// do not take the locks.
//
// The check must not listen on the ports. A process that another test starts meanwhile would hold a copy
// of the listener until its exec, and the port would still be in use after the check.
func isBlockFree(block int) bool {
	start := firstPort + blockSize*block
	for p := start; p < start+blockSize; p++ {
		conn, err := net.DialTimeout("tcp", Loopback(p), time.Second)
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, sysdep.ECONNREFUSED) {
			return false
		}
	}
	return true
}
