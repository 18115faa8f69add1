package connector

import (
	"errors"
	"fmt"
	"net"
	"time"
	"unicode"

	"baton/node/auth/certs"
	"baton/node/listener"
)

// signatures lists the first bytes that the clients of each protocol send. In a pattern, '?' matches any
// byte, and letters match in either case.
var signatures = []struct{ protocol, pattern string }{
	{listener.STOMP.Spec().Title, "CONNECT\n"},
	{listener.STOMP.Spec().Title, "CONNECT\r\n"},
	{listener.STOMP.Spec().Title, "STOMP\n"},
	{listener.STOMP.Spec().Title, "STOMP\r\n"},
	// WireFormatInfo: the frame size, the command type and the magic bytes.
	{listener.OpenWire.Spec().Title, "\x00???\x01ActiveMQ"},
	// The protocol header of AMQP 0-9-1 (section 4.2.2) and AMQP 1.0 (section 2.2).
	{"AMQP", "AMQP"},
	// The CONNECT packet of MQTT 3.1.1 and 5 (section 3.1): the type, a length of 1 to 3 bytes and the name.
	{"MQTT", "\x10?\x00\x04MQTT"},
	{"MQTT", "\x10??\x00\x04MQTT"},
	{"MQTT", "\x10???\x00\x04MQTT"},
	// MQTT 3.1 has another name.
	{"MQTT", "\x10?\x00\x06MQIsdp"},
	{"MQTT", "\x10??\x00\x06MQIsdp"},
	{"MQTT", "\x10???\x00\x06MQIsdp"},
}

// greeting holds the first bytes of a client, without leading white space.
type greeting struct {
	bytes  [16]byte // longer than any signature
	length int
}

// add appends input, and ignores the bytes that do not fit.
func (g *greeting) add(input []byte) {
	for g.length == 0 && len(input) > 0 && isWhiteSpace(input[0]) {
		input = input[1:]
	}
	g.length += copy(g.bytes[g.length:], input)
}

func isWhiteSpace(b byte) bool { return b == '\n' || b == '\r' || b == ' ' || b == '\t' }

// detectProtocol returns the protocol whose signature starts the greeting, or "". It does not consider the
// protocol named by except. incomplete reports whether only more input can decide the result.
func (g *greeting) detectProtocol(except string) (protocol string, incomplete bool) {
	for _, s := range signatures {
		if s.protocol == except || !g.agreesWith(s.pattern) {
			continue
		}
		if g.length >= len(s.pattern) {
			return s.protocol, false
		}
		incomplete = true
	}
	return "", incomplete
}

// agreesWith reports whether the greeting and a pattern match up to the end of the shorter one.
func (g *greeting) agreesWith(pattern string) bool {
	for i := range min(g.length, len(pattern)) {
		if pattern[i] != '?' && unicode.ToUpper(rune(pattern[i])) != unicode.ToUpper(rune(g.bytes[i])) {
			return false
		}
	}
	return true
}

// inspectGreeting examines the next input of a client, and logs a client of another protocol. It logs
// before the connection ends, because the decoder may wait for the rest of a frame until the login times out.
func (c *Conn) inspectGreeting(input []byte) {
	c.greeting.add(input)
	protocol, incomplete := c.greeting.detectProtocol(c.listener.ID().Spec().Title)
	c.greetingInspected = !incomplete
	if protocol != "" {
		c.reportWrongPort(protocol, c.s.wrongPortRemedy(protocol))
	}
}

// inspectHTTPRequest logs a WebSocket client at a port that never serves WebSocket.
func (c *Conn) inspectHTTPRequest(request []byte) {
	if !c.listener.ID().Spec().WebSocket && webSocketUpgrade.Match(request) {
		c.reportWrongPort("WebSocket", c.s.wrongPortRemedy(listener.STOMP.Spec().Title))
	}
}

// reportWrongPort marks the connection as one at the wrong port, and logs it at a limited rate.
func (c *Conn) reportWrongPort(protocol, remedy string) {
	c.wrongPort.Store(true)
	attrs, mayLog := c.s.wrongPortLog.Allow(time.Now())
	if mayLog {
		attrs = append(attrs, "remote", c.Host, "protocol", protocol, "port", c.listener.ID().String(), "remedy", remedy)
		c.s.cfg.Logger.Warn("client uses the wrong protocol for this port", attrs...)
	}
}

// greetingTimeout is how long the server waits for the rest of a signature after the decoder has failed.
const greetingTimeout = time.Second

// finishGreeting inspects the input that the decoder has not read. err is the result of [Handler.ServeClient].
// finishGreeting waits only if the input so far is the start of another protocol's signature.
func (c *Conn) finishGreeting(err error) {
	refused, isRefused := errors.AsType[*certs.HandshakeError](err)
	if isRefused {
		c.inspectGreeting(refused.Plaintext)
		c.inspectHTTPRequest(refused.Plaintext)
		return
	}
	decoderFailed := err != nil && c.receivedData
	if c.greetingInspected || !decoderFailed || c.webSocket != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(greetingTimeout))
	input := make([]byte, 512)
	for !c.greetingInspected {
		n, err := c.nc.Read(input)
		c.inspectGreeting(input[:n])
		if err != nil {
			return
		}
	}
}

// wrongPortRemedy tells an operator where the clients of a protocol can connect.
func (s *Server) wrongPortRemedy(protocol string) string {
	for _, l := range s.listeners {
		if l.ID().Spec().Title == protocol {
			_, port, _ := net.SplitHostPort(l.Addr().String()) // a TCP address always has a port
			return fmt.Sprintf("connect the client to the %s port %s", protocol, port)
		}
	}
	for _, id := range listener.All() {
		if id.Spec().Title == protocol {
			return fmt.Sprintf("%s is disabled on this node; set %s to an address, and connect the client to it", protocol, id.ListenKey())
		}
	}
	return fmt.Sprintf("Baton does not support %s; use a STOMP or OpenWire client", protocol)
}
