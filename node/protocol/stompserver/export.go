package stompserver

import (
	"bytes"
	"io"

	"baton/node/broker"
	"baton/node/broker/jms"
	"baton/node/protocol/stomp"
)

// ExportFrame returns the MESSAGE frame that a subscription with [stomp.HeaderExport] would receive for a delivery. The
// delivery needs a destination, but no subscription and no position. bodyMax limits a decompressed body, in bytes.
func ExportFrame(d *broker.Delivery, bodyMax int) (*stomp.Frame, error) {
	c := consumer{
		version:       stomp.V11, // has no ack header
		prefix:        stomp.AppendCommand(nil, stomp.CmdMessage),
		aliases:       &tempAliases{},
		shovel:        true,
		markTransient: true,
		export:        true,
		plain:         jms.PlainOptions{BodyMax: bodyMax},
	}
	const sizeHint = 1 << 10
	b, body := c.appendMessage(make([]byte, 0, sizeHint), d)
	size := len(b) + len(body.Bytes)
	limits := stomp.Limits{HeaderLine: size, Headers: size, HeaderBytes: size, Body: size}
	encoded := io.MultiReader(bytes.NewReader(b[:body.At]), bytes.NewReader(body.Bytes), bytes.NewReader(b[body.At:]))
	decoder := stomp.NewDecoder(encoded, limits)
	decoder.Configure(c.version, limits)
	return decoder.Next()
}
