package textfmt_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"baton/node/pkg/textfmt"
)

func TestPlainError(t *testing.T) {
	failed := func(op string, err error) error {
		return &net.OpError{Op: op, Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2), Port: 61611}, Err: err}
	}
	refused := failed("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED))
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, dialTimeout := new(net.Dialer).DialContext(expired, "tcp", "127.0.0.1:1")

	for _, c := range []struct {
		err  error
		want string
	}{
		{refused, "connection refused"},
		{failed("listen", os.NewSyscallError("bind", syscall.EADDRINUSE)), "cannot listen on 127.0.0.2:61611: address already in use"},
		{dialTimeout, "timed out"},
		{&url.Error{Op: "Get", URL: "http://n2/", Err: refused}, "connection refused"},
		{fmt.Errorf("stop n2: %w", context.DeadlineExceeded), "stop n2: timed out"},
		{failed("read", os.ErrDeadlineExceeded), "timed out"},
		{fmt.Errorf("timed out waiting for n2: %w", failed("read", os.ErrDeadlineExceeded)), "timed out waiting for n2"},
		{failed("write", os.NewSyscallError("write", syscall.EPIPE)), "connection closed"},
		{
			failed("dial", &net.DNSError{Name: "mq2", Err: "no such host", Server: "10.0.0.1:53", IsNotFound: true}),
			"DNS lookup of mq2: no such host",
		},
		{
			failed("dial", &net.DNSError{Name: "mq2", Err: "read udp: i/o timeout", IsTimeout: true}),
			"DNS lookup of mq2: no answer from a name server",
		},
		{fmt.Errorf("browse GEOFF: %w", io.EOF), "browse GEOFF: connection closed"},
		{fmt.Errorf("n1: %w; n2: %w", refused, refused), "n1: connection refused; n2: connection refused"},
		{fmt.Errorf("purge: %w", textfmt.PlainError(refused)), "purge: connection refused"},
		{errors.New("no such queue"), "no such queue"},
	} {
		got := textfmt.PlainError(c.err)
		assert.EqualError(t, got, c.want)
		assert.ErrorIs(t, got, c.err)
	}
	assert.NoError(t, textfmt.PlainError(nil))
}
