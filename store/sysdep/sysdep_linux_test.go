package sysdep_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/sysdep"
)

func TestStopListeningFreesThePortWhileACopyIsOpen(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	inherited, err := ln.(*net.TCPListener).File() // the copy that a child holds between fork and exec
	require.NoError(t, err)
	defer inherited.Close()

	sysdep.StopListening(ln)

	ln, err = net.Listen("tcp", ln.Addr().String())
	require.NoError(t, err)
	ln.Close()
}
