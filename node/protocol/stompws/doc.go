// Package stompws carries STOMP over WebSocket (RFC 6455) on a connection that the caller owns.
//
// The library github.com/coder/websocket performs the handshake and parses all input. It never
// touches the socket. The caller supplies the reader and the writer, so the caller's timeouts and
// memory limits also apply to WebSocket clients.
//
// Output does not pass through the library, which would need one blocking write for each message.
// Instead, [WrapFrame] adds the WebSocket header to a STOMP frame in the caller's output buffer.
package stompws
