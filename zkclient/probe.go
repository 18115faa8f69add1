package zkclient

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

const (
	probeInterval       = 2 * time.Second // time between two pings
	probeTimeout        = 4 * time.Second // time limit for the connection and for each reply
	probeSessionTimeout = 10 * time.Second
	probeCloseTimeout   = 100 * time.Millisecond

	xidPing = -2
	opPing  = 11
	opClose = -11

	sessionPasswordLen = 16 // in bytes
)

// Probe holds a separate session at one resolved address, and calls onReply at least every 6 s while
// the server serves clients. It returns why the session has ended: the server has failed, is frozen
// or has left the quorum, or ctx has ended. It uses the client's dial function and passwords.
//
// Unlike a four-letter command, an open session needs no whitelist and adds nothing to the server's log.
func (c *Client) Probe(ctx context.Context, address string, onReply func()) error {
	dialCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := c.cfg.Dial(dialCtx, "tcp", address)
	if err != nil {
		return markTLSError(err)
	}
	defer conn.Close()
	// When ctx ends, allow a short time for closing the session, and then interrupt pending I/O.
	stop := context.AfterFunc(ctx, func() {
		time.AfterFunc(probeCloseTimeout, func() { conn.Close() })
	})
	defer stop()

	timeout, err := c.openProbeSession(conn)
	if err != nil {
		return err
	}
	return pingSession(ctx, conn, min(probeInterval, timeout/3), onReply)
}

// pingSession pings the server at the given interval until a ping fails or ctx ends. It calls onReply at the
// start and after each reply. When ctx ends, it closes the session.
func pingSession(ctx context.Context, conn net.Conn, interval time.Duration, onReply func()) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		onReply()
		select {
		case <-ctx.Done():
			const xid = 1
			_, _ = exchange(conn, requestFrame(xid, opClose)) // after an error, the session expires
			return ctx.Err()
		case <-tick.C:
		}
		_, err := exchange(conn, requestFrame(xidPing, opPing))
		if err != nil {
			return err
		}
	}
}

// openProbeSession opens a session and authenticates. It returns the granted session timeout.
func (c *Client) openProbeSession(conn net.Conn) (time.Duration, error) {
	reply, err := exchange(conn, connectFrame(probeSessionTimeout))
	if err != nil {
		return 0, err
	}
	h, err := parseHandshake(reply)
	if err != nil {
		return 0, err
	}
	if !h.hasSession() {
		return 0, ErrRefused
	}
	return h.timeout, c.checkAccess(conn)
}

// checkAccess sends the passwords and a ping on a connection that has just completed its handshake. It
// returns [ErrAuthRequired] if the server enforces another scheme. It leaves a deadline on conn.
func (c *Client) checkAccess(conn net.Conn) error {
	for _, password := range c.Passwords() {
		_, err := exchange(conn, authFrame("digest", password))
		if err != nil {
			return err
		}
	}
	reply, err := exchange(conn, requestFrame(xidPing, opPing))
	if err != nil {
		return err
	}
	if len(reply) < replyLenMin {
		return fmt.Errorf("%w: invalid frame length of %d bytes", ErrProtocol, len(reply))
	}
	const codeOffset = codeAt - lengthSize // reply has no length prefix
	code := int32(binary.BigEndian.Uint32(reply[codeOffset:]))
	if code == codeAuthRequired {
		return ErrAuthRequired
	}
	return nil
}

// exchange sends one frame and returns the body of the next frame, which must be short.
func exchange(conn net.Conn, request []byte) ([]byte, error) {
	err := conn.SetDeadline(time.Now().Add(probeTimeout))
	if err != nil {
		return nil, err
	}
	_, err = conn.Write(request)
	if err != nil {
		return nil, err
	}
	var size uint32
	err = binary.Read(conn, binary.BigEndian, &size)
	if err != nil {
		return nil, err
	}
	if size > handshakeLenMax {
		return nil, fmt.Errorf("%w: invalid frame length of %d bytes", ErrProtocol, size)
	}
	reply := make([]byte, size)
	_, err = io.ReadFull(conn, reply)
	return reply, err
}

// connectFrame encodes a ConnectRequest for a new session; see zookeeper.jute in Apache ZooKeeper.
func connectFrame(timeout time.Duration) []byte {
	b := binary.BigEndian.AppendUint32(nil, 0) // protocol version
	b = binary.BigEndian.AppendUint64(b, 0)    // last zxid
	b = binary.BigEndian.AppendUint32(b, uint32(timeout.Milliseconds()))
	b = binary.BigEndian.AppendUint64(b, 0) // session ID
	b = binary.BigEndian.AppendUint32(b, sessionPasswordLen)
	b = append(b, make([]byte, sessionPasswordLen)...)
	b = append(b, 0) // a read-only server must refuse the session
	size := binary.BigEndian.AppendUint32(nil, uint32(len(b)))
	return append(size, b...)
}

// requestFrame encodes a request that has no body.
func requestFrame(xid, op int32) []byte {
	b := binary.BigEndian.AppendUint32(nil, 8) // length of the xid and the opcode
	b = binary.BigEndian.AppendUint32(b, uint32(xid))
	return binary.BigEndian.AppendUint32(b, uint32(op))
}
