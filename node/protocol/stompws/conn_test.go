package stompws_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/protocol/stompws"
)

const handshake = "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
	"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n\r\n"

// maskedHello is the text message "Hello" from RFC 6455, section 5.7.
const maskedHello = "\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"

func TestTruncatedMessageYieldsNoMaskedBytes(t *testing.T) {
	for n := range len(maskedHello) {
		c, err := stompws.Accept(strings.NewReader(handshake+maskedHello+maskedHello[:n]), io.Discard, stompws.Origins{})
		require.NoError(t, err)
		payload, err := io.ReadAll(c)
		require.NoError(t, err)
		require.Equal(t, "Hello", string(payload))
		c.Release()
	}
}

// FuzzInput checks that no input causes a panic or an endless loop, or grows while it is parsed.
func FuzzInput(f *testing.F) {
	for _, frames := range []string{
		maskedHello,
		"\x89\x80mask\x88\x80mask",
		"\x01\x80mask\x80\x81maskx",
		"\x82\xff\xff\xff\xff\xff\xff\xff\xff\xffmask",
	} {
		f.Add([]byte(handshake + frames))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		c, err := stompws.Accept(bytes.NewReader(input), io.Discard, stompws.Origins{})
		if err != nil {
			return
		}
		defer c.Release()
		n, _ := io.Copy(io.Discard, c)
		require.Less(t, int(n), len(input))
	})
}
