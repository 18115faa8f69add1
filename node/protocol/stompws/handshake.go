package stompws

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"

	"github.com/coder/websocket"
)

// handshakeMax is the maximum size of the HTTP request, in bytes. It leaves room for cookies.
const handshakeMax = 32 << 10

// subprotocols lists the supported subprotocols, the preferred one first. The CONNECT frame
// negotiates the STOMP version regardless of the subprotocol.
var subprotocols = []string{"v12.stomp", "v11.stomp", "v10.stomp", "stomp"}

// A Refusal is the reason why an HTTP request is rejected.
type Refusal struct {
	Status int // HTTP status code
	Reason string
	header http.Header // additional response headers; may be nil
}

func (r *Refusal) Error() string { return r.Reason }

// Response returns the complete HTTP response, which has the reason as its body.
func (r *Refusal) Response() []byte {
	header := http.Header{"Content-Type": {"text/plain; charset=utf-8"}, "X-Content-Type-Options": {"nosniff"}}
	maps.Copy(header, r.header)
	header.Set("Connection", "close")
	header.Set("Content-Length", fmt.Sprint(len(r.Reason)+len("\n")))
	return append(encodeResponseHead(r.Status, header), r.Reason+"\n"...)
}

func encodeResponseHead(status int, header http.Header) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	_ = header.Write(&b) // writing to a buffer cannot fail
	return append(b.Bytes(), "\r\n"...)
}

// Accept reads a WebSocket handshake for any path from r, and writes the response to w. Later
// writes to w are complete pong frames; they occur only during [Conn.Read].
//
// Accept returns an error of r or w, or a [*Refusal]. The caller sends the response for a refusal.
// After a success, the caller must call [Conn.Release].
func Accept(r io.Reader, w io.Writer, origins Origins) (*Conn, error) {
	t := &transport{r: r, w: w}
	req, buffered, err := readUpgradeRequest(t)
	if err != nil {
		return nil, err
	}
	origin := strings.Join(req.Header.Values("Origin"), ",")
	if !origins.Allows(origin, req.Host) {
		return nil, &Refusal{
			Status: http.StatusForbidden,
			Reason: fmt.Sprintf("the origin %.200q is not allowed; to allow it, add it to the setting websocket-origins on every node",
				origin),
		}
	}
	return upgradeConn(t, req, buffered, w)
}

// readUpgradeRequest reads an HTTP request of at most handshakeMax bytes that has an Upgrade header. The
// returned reader holds any bytes that were read beyond the request. It returns an error of t or a
// *Refusal.
func readUpgradeRequest(t *transport) (*http.Request, *bufio.Reader, error) {
	limited := &io.LimitedReader{R: t, N: handshakeMax}
	buffered := bufio.NewReader(limited)
	req, err := http.ReadRequest(buffered)
	reachedLimit := limited.N == 0
	switch {
	case t.err != nil:
		return nil, nil, t.err
	case err != nil && reachedLimit:
		return nil, nil, &Refusal{
			Status: http.StatusRequestHeaderFieldsTooLarge,
			Reason: fmt.Sprintf("the WebSocket handshake is larger than %d bytes; send fewer headers or cookies", handshakeMax),
		}
	case err != nil:
		return nil, nil, &Refusal{
			Status: http.StatusBadRequest,
			Reason: "the WebSocket handshake is not a valid HTTP request",
		}
	case req.Header.Get("Upgrade") == "":
		return nil, nil, &Refusal{
			Status: http.StatusBadRequest,
			Reason: "the request has no Upgrade header; " +
				"this port accepts STOMP over TCP or WebSocket, and the admin port serves the HTTP API",
		}
	}
	return req, buffered, nil
}

// upgradeConn passes a request with an allowed origin to the WebSocket library, and writes the response
// to w. It returns a *Refusal if the library rejects the request.
func upgradeConn(t *transport, req *http.Request, buffered *bufio.Reader, w io.Writer) (*Conn, error) {
	resp := &responseRecorder{header: http.Header{}, transport: t, input: buffered}
	// InsecureSkipVerify disables only the library's origin check, which permits DNS rebinding.
	ws, err := websocket.Accept(resp, req, &websocket.AcceptOptions{
		Subprotocols:       subprotocols,
		InsecureSkipVerify: true,
	})
	if err != nil {
		return nil, &Refusal{
			Status: resp.status,
			Reason: fmt.Sprintf("%.200s", strings.TrimSpace(resp.body.String())),
			header: resp.header,
		}
	}

	ws.SetReadLimit(-1) // messages are streamed to the STOMP decoder, which enforces the size limits
	c := &Conn{ws: ws, transport: t}
	if _, err := w.Write(encodeResponseHead(resp.status, resp.header)); err != nil {
		c.Release()
		return nil, err
	}
	return c, nil
}

// responseRecorder is the [http.ResponseWriter] and [http.Hijacker] that the library requires.
type responseRecorder struct {
	status    int
	header    http.Header
	body      bytes.Buffer
	transport *transport
	input     *bufio.Reader
}

func (r *responseRecorder) Header() http.Header         { return r.header }
func (r *responseRecorder) WriteHeader(status int)      { r.status = status }
func (r *responseRecorder) Write(b []byte) (int, error) { return r.body.Write(b) }

func (r *responseRecorder) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return r.transport, bufio.NewReadWriter(r.input, bufio.NewWriterSize(r.transport, controlFrameMax)), nil
}
