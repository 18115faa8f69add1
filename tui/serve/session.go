package serve

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/ssh"
	gossh "golang.org/x/crypto/ssh"

	"baton/node/sleep"
	"baton/tui"
	"baton/tui/component"
)

// User identifies the person behind an SSH session.
type User struct {
	Login string // SSH user name in lower case
	Name  string // SSH user name, sanitized and truncated for display; never empty
	Key   string // fingerprint of the public key; "" if the server does not authenticate
}

// nameMax is the maximum length of a displayed name, in characters.
const nameMax = 16

func userOf(sess ssh.Session) User {
	name := []rune(component.Clean(sess.User()))
	u := User{Login: strings.ToLower(sess.User()), Name: cmp.Or(string(name[:min(len(name), nameMax)]), "guest")}
	if key := sess.PublicKey(); key != nil {
		u.Key = gossh.FingerprintSHA256(key)
	}
	return u
}

// Seats gives each user a separate cluster.
type Seats interface {
	// Join returns the user's writable console. The server calls leave when the console ends. Calling
	// disconnect ends the console and shows the cause to the user; it does not block.
	Join(user User, disconnect func(cause error)) (c tui.Config, leave func(), err error)
	// Handout returns the report of the user's cluster.
	Handout(user User) (string, error)
}

// ErrRejoin is the disconnect cause that keeps the session open, and calls [Seats.Join] again.
var ErrRejoin = errors.New("the cluster was replaced")

// keepAliveMisses is the number of keep-alive intervals that a client may take to respond.
const keepAliveMisses = 3

// runKeepAlive sends keep-alive requests until ctx is done. It closes the connection if the client
// does not respond, for example because a laptop is suspended.
func runKeepAlive(ctx context.Context, conn gossh.Conn, interval time.Duration) {
	for sleep.For(ctx, interval) {
		timeout := time.AfterFunc(keepAliveMisses*interval, func() { conn.Close() })
		_, _, _ = conn.SendRequest("keepalive@openssh.com", true, nil) // a refusal is also a response
		timeout.Stop()
	}
}

// readInput returns a channel with the input of a session. It calls cancel when a read fails. This
// detects dropped connections, and clients that close the session but not the connection.
func readInput(ctx context.Context, sess io.Reader, cancel func()) <-chan []byte {
	chunks := make(chan []byte)
	go func() { // exits when the session is closed
		defer cancel()
		for buf := make([]byte, 32<<10); ; { // large, because the console limits the rate of its reads
			n, err := sess.Read(buf)
			if err != nil {
				return
			}
			select {
			case chunks <- slices.Clone(buf[:n]):
			case <-ctx.Done():
				return
			}
		}
	}()
	return chunks
}

// consoleInput reads a session's input until ctx is done. A console that has ended therefore cannot
// consume the keys of the session's next console.
type consoleInput struct {
	ctx    context.Context
	chunks <-chan []byte
	rest   []byte
}

// Read implements [io.Reader].
func (in *consoleInput) Read(b []byte) (int, error) {
	if len(in.rest) == 0 {
		select {
		case in.rest = <-in.chunks:
		case <-in.ctx.Done():
			return 0, io.EOF
		}
	}
	n := copy(b, in.rest)
	in.rest = in.rest[n:]
	return n, nil
}
