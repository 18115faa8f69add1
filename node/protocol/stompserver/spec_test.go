package stompserver_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stomp"
)

// The specification allows a receipt for every client frame except CONNECT.
func TestEveryFrameCanRequestReceipt(t *testing.T) {
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		memnet.Run(t, version, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			c := dial(t, address, version)
			ask := func(command string, headers ...string) {
				t.Helper()
				c.frame(command, append(headers, "receipt:"+command)...)
				c.wantReceipt(command)
			}
			ask("SEND", "destination:/queue/q")
			ask("BEGIN", "transaction:t")
			ask("SEND", "destination:/queue/q", "transaction:t")
			ask("ABORT", "transaction:t")
			ask("BEGIN", "transaction:t")
			ask("SEND", "destination:/queue/q", "transaction:t")
			ask("COMMIT", "transaction:t")
			require.Equal(t, 2, log.Depth("q"))
			ask("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:client-individual")
			names := func(f *stomp.Frame) []string {
				if version == "1.2" {
					return []string{"id:" + f.Get("ack")}
				}
				return []string{"subscription:1", "message-id:" + f.Get("message-id")}
			}
			got := c.wantBodies("", "")
			ask("ACK", names(got[0])...)
			if version != "1.0" {
				c.frame("NACK", append(names(got[1]), "receipt:NACK")...)
				c.wantBoth("NACK")
			}
			ask("UNSUBSCRIBE", "id:1")
			ask("DISCONNECT")
			c.wantClosed()
			require.Equal(t, 1, log.Depth("q"))
		})
	}
}

// An ERROR has a one-line message and identifies the refused frame. The connection stays open.
func TestErrorFrame(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dial(t, address, "1.2")
		c.frame("SEND", "destination:/nowhere", `receipt:r\c1`)
		f := c.wantError("the prefix must be /queue/")
		require.Equal(t, "r:1", f.Get("receipt-id"))
		require.Equal(t, f.Get("message"), string(f.Body))
		require.Equal(t, "text/plain", f.Get("content-type"))
		require.Empty(t, f.Get("content-length"), "with both headers, stompit reports the error to no handler")
		c.frame("SEND", "destination:/nowhere")
		_, named := c.wantError("the prefix must be /queue/").Lookup("receipt-id")
		require.False(t, named)
		c.publish("q", "1")

		// A fatal ERROR also identifies the frame.
		c.frame("MESSAGE", "receipt:r")
		require.Equal(t, "r", c.wantError("unknown STOMP command").Get("receipt-id"))
		c.wantClosed()

		// A failed version negotiation lists the supported versions.
		old := dialRaw(t, address)
		old.frame("CONNECT", "accept-version:0.9,3.0")
		require.Equal(t, "1.0,1.1,1.2", old.wantError("no common protocol version").Get("version"))
		old.wantClosed()
	})
}

// The headers of CONNECT and CONNECTED are never escaped.
func TestConnectedIsNotEscaped(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), func(c *config) { c.ServerName = "baton" })
		c := dialRaw(t, address)
		c.frame("CONNECT", "accept-version:1.2", "host:x", `request-id:a\cb:c\\`)
		f := c.want("CONNECTED")
		require.Equal(t, `a\cb:c\\`, f.Get("response-id"))
		require.Equal(t, "baton", f.Get("server"))
		other := dialRaw(t, address)
		other.frame("CONNECT", "accept-version:1.2")
		require.NotEqual(t, f.Get("session"), other.want("CONNECTED").Get("session"))
	})
}

// Line ends and NUL bytes between frames are ignored.
func TestBytesBetweenFramesAreIgnored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dialRaw(t, address)
		c.raw("\n\r\n\nCONNECT\r\naccept-version:1.2\r\n\r\n\x00\n\n\r\n")
		c.want("CONNECTED")
		c.Decoder.Configure(stomp.V12, stomp.Limits{})
		c.raw("\nSEND\r\ndestination:/queue/q\r\nreceipt:1\r\n\r\na\r\n\x00\n\n\nSEND\ndestination:/queue/q\nreceipt:2\n\nb\x00")
		c.wantReceipt("1")
		c.wantReceipt("2")
		c.subscribe("q", "auto")
		c.wantBodies("a\r\n", "b")
		c.raw("\n\x00\x00SEND\ndestination:/queue/q\n\nc\x00\x00")
		c.wantBodies("c")
	})
}

// Four-byte UTF-8 characters are preserved.
func TestFourByteCharacters(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		for _, version := range []string{"1.0", "1.1", "1.2"} {
			c := dial(t, address, version)
			c.frame("SUBSCRIBE", "id:1", "destination:/queue/𝄞."+version, "receipt:s")
			c.wantReceipt("s")
			c.raw("SEND\ndestination:/queue/𝄞." + version + "\n𐍈:😀\n\n🂡\x00")
			f := c.wantBodies("🂡")[0]
			require.Equal(t, "😀", f.Get("𐍈"))
			require.Equal(t, "/queue/𝄞."+version, f.Get("destination"))
			c.frame("DISCONNECT")
			c.wantClosed()
		}
	})
}

// Each limit rejects a frame before it is complete, and the ERROR names the limit.
func TestFrameLimits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.Limits = stomp.Limits{Command: 64, HeaderLine: 128, Headers: 10, HeaderBytes: 1024, Body: 4096}
		})
		bystander := dial(t, address, "1.2")
		for in, want := range map[string]string{
			strings.Repeat("S", 100):                                                     "command line length in bytes is 64",
			"SEND\na:" + strings.Repeat("b", 200):                                        "header line length in bytes is 128",
			"SEND\n" + strings.Repeat("a:b\n", 11):                                       "number of headers is 10",
			"SEND\n" + strings.Repeat("a:"+strings.Repeat("b", 120)+"\n", 9):             "total header size in bytes is 1024",
			"SEND\ndestination:/queue/q\n\n" + strings.Repeat("x", 5000):                 "body size in bytes is 4096",
			"SEND\ndestination:/queue/q\ncontent-length:4097\n\n":                        "body size in bytes is 4096",
			"SEND\ndestination:/queue/q\ncontent-length:4294967296\n\n":                  "body size in bytes is 4096",
			"SEND\ndestination:/queue/q\ncontent-length:99999999999999999999999999\n\nx": "not a number",
		} {
			c := dial(t, address, "1.2")
			c.raw(in) // the input contains no complete frame
			c.wantError(want)
			c.wantClosed()
		}
		bystander.publish("q", "1")
	})
}

// Some clients copy all headers of a message into the ACK. The server therefore uses content-length
// only in SEND.
func TestContentLengthIsIgnoredOutsideSend(t *testing.T) {
	for _, version := range []string{"1.0", "1.1", "1.2"} {
		memnet.Run(t, version, func(t *testing.T) {
			log := brokertest.NewLog()
			_, address := startServer(t, log)
			c := dialRaw(t, address)
			c.connect(version, "content-length:5")
			c.frame("SUBSCRIBE", "id:1", "destination:/queue/q", "ack:client", "content-length:999999999", "receipt:s")
			c.wantReceipt("s")
			c.raw("SEND\ndestination:/queue/q\ncontent-length:13\n\nhello, world!\x00")
			headers := []string{"receipt:a"}
			for _, h := range c.wantBodies("hello, world!")[0].Headers {
				if h.Name == "ack" {
					h.Name = "id"
				}
				headers = append(headers, h.Name+":"+h.Value)
			}
			require.Contains(t, headers, "content-length:13")
			c.frame("ACK", headers...)
			c.wantReceipt("a")
			require.Zero(t, log.Depth("q"))
			c.raw("UNSUBSCRIBE\nid:1\ncontent-length:1\nreceipt:u\n\na body that means nothing\x00") // the body ends at the NUL
			c.wantReceipt("u")
		})
	}
}

// Some clients consider a frame complete only after the line end that follows it.
func TestLineEndFollowsEachFrame(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dialRaw(t, address)
		c.raw("CONNECT\n\n\x00SUBSCRIBE\ndestination:/queue/q\nreceipt:s\n\n\x00" +
			"SEND\ndestination:/queue/q\ncontent-length:3\n\na\x00b\x00SEND\ndestination:/queue/q\n\ntext\x00ACK\n\n\x00")
		var in []byte
		for strings.Count(string(in), "\x00\n") < 5 {
			b := make([]byte, 1)
			_, err := io.ReadFull(c.Socket, b)
			require.NoError(t, err, "%q", in)
			in = append(in, b...)
		}
		c.frame("DISCONNECT", "receipt:d")
		rest, err := io.ReadAll(c.Socket)
		require.NoError(t, err)
		frames := strings.SplitAfter(string(in)+string(rest), "\x00\n")
		require.Empty(t, frames[len(frames)-1], "nothing follows the last line end")
		var commands []string
		for _, f := range frames[:len(frames)-1] {
			command, _, _ := strings.Cut(f, "\n")
			commands = append(commands, command)
		}
		require.ElementsMatch(t, []string{"CONNECTED", "RECEIPT", "MESSAGE", "MESSAGE", "ERROR", "RECEIPT"}, commands)
	})
}

// A client learns the version from CONNECTED, so it cannot decode escapes in an earlier frame.
func TestErrorBeforeConnectedIsNotEscaped(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		dial(t, address, "1.2", "client-id:a:b")
		c := dialRaw(t, address)
		c.frame("CONNECT", "accept-version:1.2", "client-id:a:b")
		c.Decoder.Configure(stomp.V10, stomp.Limits{})
		c.wantError("client ID a:b is already connected")
	})
}
