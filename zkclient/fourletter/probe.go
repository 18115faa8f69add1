// Package fourletter sends ZooKeeper's four-letter commands, such as "srvr" and "conf", and parses
// the answers.
package fourletter

import (
	"context"
	"io"
	"strings"
	"time"

	"baton/zkclient/resolver"
)

// Mode is a server's role, as reported by the "srvr" command.
type Mode string

const (
	ModeUnknown    Mode = ""           // the server does not answer
	ModeNoQuorum   Mode = "no quorum"  // the server answers but does not serve clients yet
	ModeStandalone Mode = "standalone" // the server is configured without peers
	ModeFollower   Mode = "follower"
	ModeLeader     Mode = "leader"
)

// Serves reports whether a server in this mode serves clients.
func (m Mode) Serves() bool { return m != ModeUnknown && m != ModeNoQuorum }

const (
	probeTimeout    = 150 * time.Millisecond
	answerMax       = 64 << 10
	notServingReply = "not currently serving requests"
)

// Send sends a four-letter command to a server and returns up to 64 KiB of the reply. The timeout
// covers the whole exchange.
func Send(ctx context.Context, address, word string, timeout time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := resolver.Dial(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) }) // a past deadline interrupts pending I/O
	defer stop()
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, answerMax))
	return string(answer), err
}

// QueryMode returns the mode of a server, or [ModeUnknown] if the server does not answer.
func QueryMode(ctx context.Context, address string) Mode {
	answer, err := Send(ctx, address, "srvr", probeTimeout)
	if err != nil {
		return ModeUnknown
	}
	return parseMode(answer)
}

func parseMode(srvr string) Mode {
	if strings.Contains(srvr, notServingReply) {
		return ModeNoQuorum
	}
	for line := range strings.Lines(srvr) {
		if mode, ok := strings.CutPrefix(line, "Mode: "); ok {
			return Mode(strings.TrimSpace(mode))
		}
	}
	return ModeUnknown
}
