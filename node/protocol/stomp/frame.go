package stomp

import (
	"bytes"
	"slices"
)

// Frame commands.
const (
	CmdConnect     = "CONNECT"
	CmdStomp       = "STOMP"
	CmdSend        = "SEND"
	CmdSubscribe   = "SUBSCRIBE"
	CmdUnsubscribe = "UNSUBSCRIBE"
	CmdAck         = "ACK"
	CmdNack        = "NACK"
	CmdBegin       = "BEGIN"
	CmdCommit      = "COMMIT"
	CmdAbort       = "ABORT"
	CmdDisconnect  = "DISCONNECT"
	CmdConnected   = "CONNECTED"
	CmdMessage     = "MESSAGE"
	CmdReceipt     = "RECEIPT"
	CmdError       = "ERROR"
)

// Header is an unescaped frame header.
type Header struct{ Name, Value string }

// HeaderEpoch in CONNECTED is the epoch of the leader, in decimal. It is an extension of Baton. Of two
// nodes that accept connections, the one with the lower epoch is a stale leader.
const HeaderEpoch = "baton-epoch"

// Frame is a STOMP frame. Headers keeps the wire order and includes repeated headers.
type Frame struct {
	Command string
	Headers []Header
	Body    []byte
}

// Get returns the first value of a header, or "" if the header is absent.
func (f *Frame) Get(name string) string {
	v, _ := f.Lookup(name)
	return v
}

// Lookup returns the first value of a header and reports whether the header is present.
func (f *Frame) Lookup(name string) (string, bool) {
	for i := range f.Headers {
		if f.Headers[i].Name == name {
			return f.Headers[i].Value, true
		}
	}
	return "", false
}

// Set replaces all values of a header with one value.
func (f *Frame) Set(name, value string) {
	others := slices.DeleteFunc(f.Headers, func(h Header) bool { return h.Name == name })
	f.Headers = append(others, Header{name, value})
}

// Clone returns a copy of f that remains valid after the next call of [Decoder.Next].
func (f *Frame) Clone() *Frame {
	return &Frame{Command: f.Command, Headers: slices.Clone(f.Headers), Body: bytes.Clone(f.Body)}
}

// hasBody reports whether the specification allows a body for the command. For other commands
// content-length is ignored, because some clients copy it from a MESSAGE into their ACK.
func hasBody(command string) bool {
	return command == CmdSend || command == CmdMessage || command == CmdError
}

// isConnectCommand reports whether a command belongs to the handshake, whose headers are never
// escaped.
func isConnectCommand(command string) bool {
	return command == CmdConnect || command == CmdConnected || command == CmdStomp
}

// commandName converts line to a string. It does not allocate for the most frequent commands.
func commandName(line []byte) string {
	switch string(line) {
	case CmdSend:
		return CmdSend
	case CmdAck:
		return CmdAck
	case CmdMessage:
		return CmdMessage
	case CmdReceipt:
		return CmdReceipt
	case CmdNack:
		return CmdNack
	}
	return string(line)
}
