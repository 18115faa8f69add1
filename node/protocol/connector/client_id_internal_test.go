package connector

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyASilentHolderLosesItsClientID(t *testing.T) {
	silent := TCPState{Idle: time.Hour}
	for name, test := range map[string]struct {
		peer             TCPState
		unknown, leaving bool
		want             holderState
	}{
		"silent":            {peer: silent, want: holderUnreachable},
		"unanswered output": {peer: TCPState{Idle: time.Hour, Pending: true, Unanswered: 1}, want: holderUnreachable},
		"responding":        {want: holderAlive},
		"busy":              {peer: TCPState{Idle: time.Hour, Pending: true}, want: holderAlive},
		"closed":            {peer: TCPState{Idle: time.Hour, Closed: true}, want: holderAlive},
		"leaving":           {peer: silent, leaving: true, want: holderAlive},
		"unknown":           {peer: silent, unknown: true, want: holderAlive},
	} {
		c := &Conn{s: &Server{cfg: Config{
			HolderTimeout: time.Second,
			TCPState:      func(net.Conn) (TCPState, bool) { return test.peer, !test.unknown },
		}}}
		c.leaving.Store(test.leaving)
		state, decided := c.classifyHolder(&clientIDLease{Conn: c}, time.Second)
		require.True(t, decided, name)
		require.Equal(t, test.want, state, name)
	}
}
