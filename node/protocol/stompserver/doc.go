// Package stompserver implements the server side of STOMP. It validates client frames and converts
// them to broker operations. Package connector handles connections, authentication and resource
// limits. FEATURES.md lists the supported features.
//
// As in ActiveMQ, an ERROR about a single frame leaves the connection open. The connection is
// closed after a malformed frame or a failed login.
package stompserver
