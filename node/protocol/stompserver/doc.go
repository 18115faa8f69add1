// Package stompserver implements the server side of STOMP. It validates client frames and converts
// them to broker operations. Package connector handles connections, authentication and resource
// limits. The manual lists the supported features in cmd/baton/docs/reference/stomp.md.
//
// As in ActiveMQ, an ERROR about a single frame leaves the connection open. The connection is
// closed after a malformed frame or a failed login.
//
// With like: activemq, adaptFrame rewrites each frame to the meaning that it has in ActiveMQ. The handlers
// test the mode only where the state of the connection matters.
package stompserver
