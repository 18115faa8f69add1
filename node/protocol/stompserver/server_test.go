package stompserver_test

import (
	"net"

	"baton/node/auth/certs"
	"baton/node/protocol/connector"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver"
	"baton/node/protocol/stompws"
)

// config holds the settings that tests can change.
type config struct {
	connector.Config
	Listener  net.Listener
	Port      *certs.Port
	Limits    stomp.Limits
	WebSocket *stompws.Origins

	HeartBeatGrace int
	LikeActiveMQ   bool
}

func newServer(c config) (*connector.Server, error) {
	p := stompserver.New(stompserver.Config{
		Limits:         c.Limits,
		HeartBeatGrace: c.HeartBeatGrace,
		LikeActiveMQ:   c.LikeActiveMQ,
	})
	c.BodyMax = int64(c.Limits.Body)
	return connector.New(c.Config, &connector.Listener{
		Listener:  c.Listener,
		Protocol:  p,
		Port:      c.Port,
		WebSocket: c.WebSocket,
	})
}
