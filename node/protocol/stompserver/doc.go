// Package stompserver speaks STOMP with the clients of a leader: it checks their frames
// and turns them into operations of the broker. What it has in common with other
// protocols does package connector. It decides nothing about messages.
//
// An ERROR about one frame leaves the connection open, as ActiveMQ does; one
// after which the stream cannot be trusted closes it.
package stompserver
