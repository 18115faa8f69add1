package main_test

import (
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/cmd/longtest"
	"baton/demo/cluster"
)

// launchWithWatchdog launches a cluster and connects to its leader without heartbeats.
func launchWithWatchdog(t *testing.T) (c *cluster.Cluster, leader, address string, held *raw, dog procfs.Proc) {
	longtest.Skip(t, "freezes a leader")
	if _, err := unix.PidfdGetfd(-1, 0, 0); err != unix.EBADF {
		t.Skipf("pidfd_getfd: %v", err)
	}
	c = launch(t, shortElectionTimeout)
	leader = leaderOf(t, c)
	address = c.StompAddresses()[slices.Index(c.NodeNames(), leader)]
	dog = watchdogOf(t, c, leader, 0) // the watchdog starts before any client connects
	return c, leader, address, dialRaw(t, address), dog
}

// watchdogOf waits for the leader's watchdog process. It ignores the process with the ID not.
func watchdogOf(t *testing.T, c *cluster.Cluster, leader string, not int) (dog procfs.Proc) {
	await(t, "the watchdog is running", func() bool {
		all, _ := procfs.AllProcs()
		return slices.ContainsFunc(all, func(p procfs.Proc) bool {
			dog = p
			if s, _ := p.Stat(); p.PID == not || s.PPID != processOf(c, leader).PID || s.Comm != "baton-watchdog" {
				return false
			}
			files, _ := p.FileDescriptorTargets()
			return slices.Contains(files, "anon_inode:[pidfd]")
		})
	})
	return dog
}

func TestWatchdogDisconnectsClientsOfPausedLeader(t *testing.T) {
	c, old, address, reader, dog := launchWithWatchdog(t)
	require.NoError(t, unix.Kill(dog.PID, unix.SIGQUIT)) // simulates a panic
	dog = watchdogOf(t, c, old, dog.PID)
	writer := dialRaw(t, address)
	require.NoError(t, c.Do(t.Context(), "pause", old))

	err := writer.Socket.SetWriteDeadline(time.Now().Add(time.Minute))
	for err == nil { // send until backpressure blocks the connection
		_, err = writer.Socket.Write([]byte(writer.send("orders", "lost")))
	}
	require.ErrorIs(t, err, syscall.ECONNRESET)
	require.NotContains(t, reader.rest(t), "ERROR")
	_, err = net.Dial("tcp", address)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)

	require.NoError(t, unix.Kill(processOf(c, old).PID, unix.SIGKILL))
	await(t, "the watchdog ends with its node", func() bool {
		s, err := dog.Stat()
		return err != nil || s.State == "Z"
	})
}

// The leader must resume if the watchdog mistakes an unrelated broker on a member's port for a new
// leader.
func TestLeaderResumesAfterWatchdogFalsePositive(t *testing.T) {
	c, leader, address, held, _ := launchWithWatchdog(t)
	others := slices.DeleteFunc(slices.Clone(c.NodeNames()), func(n string) bool { return n == leader })
	require.NoError(t, c.Do(t.Context(), "kill", others[0]))
	require.NoError(t, c.Do(t.Context(), "kill", others[1])) // prevents an election
	stranger, err := net.Listen("tcp", c.StompAddresses()[slices.Index(c.NodeNames(), others[0])])
	require.NoError(t, err)
	defer stranger.Close()
	go func() {
		for conn, err := stranger.Accept(); err == nil; conn, err = stranger.Accept() {
			defer conn.Close()
			conn.Write([]byte("ERROR\n\n\x00"))
		}
	}()
	require.NoError(t, c.Do(t.Context(), "pause", leader))
	held.rest(t)
	require.NoError(t, c.Resume(leader))
	await(t, "it listens again", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	dialRaw(t, address)
}
