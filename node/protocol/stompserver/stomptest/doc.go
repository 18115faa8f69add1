// Package stomptest holds what clients that were written for ActiveMQ count on,
// as conversations that a test can have with any broker.
//
// A file of cases is text. A line "== NAME" begins a case; each other line is
// one step on one connection, named by its first word:
//
//	a > SEND; destination:/queue/$Q; receipt:1 | body    sends a frame
//	a < RECEIPT; receipt-id:1                            expects the next one
//	a <* MESSAGE; !redelivered; message-id:$id | body    the same, in any order with the <* lines beside it
//	a < end                                              expects the end of the connection
//	a < nothing                                          expects that no frame is on its way
//	a connect 1.1; client-id:me                          connects, and expects to be
//	a raw SEND␊a:b␊␊␀                                    sends bytes
//	a close                                              ends the connection
//
// A connection is opened by its first step. An expected header has its value,
// "*" for any, or a "!" before its name if it must not be there; headers that
// are not named may be there. An expected frame without " | " has any body. A
// name behind a dollar sign takes the value that it meets first, and stands for
// it from then on; $Q is a word that no other case has. ␀, ␊ and ␍ are the
// control characters. What one broker alone does stands in lines that begin with
// "activemq:" or "baton:".
package stomptest
