// Package stomptest supports tests of STOMP brokers. [Conn] is a bare connection. [Run] executes
// conformance scripts, which record the behaviour that clients of ActiveMQ rely on.
//
// In a script file, a line "== NAME" starts a test case. Every other line is one step. Its first
// word names a connection, which is opened on first use:
//
//	a > SEND; destination:/queue/$Q; receipt:1 | body    sends a frame
//	a < RECEIPT; receipt-id:1                            expects the next frame
//	a <* MESSAGE; !redelivered; message-id:$id | body    adjacent <* lines match in any order
//	a < end                                              expects the end of the connection
//	a < nothing                                          expects that no frame is pending
//	a connect 1.1; client-id:me                          sends CONNECT and expects CONNECTED
//	a raw SEND␊a:b␊␊␀                                    sends bytes
//	a close                                              closes the connection
//
// These rules apply:
//
//   - An expected header value of "*" matches any value. A "!" before the name requires the header
//     to be absent. Unlisted headers are ignored.
//   - An expected frame without " | " may have any body.
//   - A variable such as $id is bound to the first value that it matches. $Q is a name unique to
//     the test case.
//   - ␀, ␊ and ␍ stand for NUL, LF and CR.
//   - A line that starts with "activemq:" or "baton:" applies only to that broker.
//   - A line that starts with "default:" applies only to Baton without "like: activemq". A line that
//     starts with "like:" applies to Baton with that setting, and to ActiveMQ.
package stomptest
