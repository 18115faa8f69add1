package node

import (
	"errors"
	"fmt"
	"net/http"

	"baton/node/protocol/connector"
	"baton/node/protocol/stompws"
)

// webSocketOrigins returns the origin allow-list of the STOMP port, or nil if WebSocket is disabled.
func (c Config) webSocketOrigins() (*stompws.Origins, error) {
	if !c.WebSocket {
		if len(c.WebSocketOrigins) > 0 {
			return nil, errors.New("--websocket-origins has no effect because WebSocket is disabled: set --websocket, or remove the origins")
		}
		return nil, nil
	}
	origins, err := stompws.ParseOrigins(c.WebSocketOrigins)
	if err != nil {
		return nil, fmt.Errorf("--websocket-origins: %w", err)
	}
	return &origins, nil
}

// plaintextHTTPRefusal returns the response to a plaintext HTTP request on a messaging port that
// requires TLS.
func (c Config) plaintextHTTPRefusal(port string) []byte {
	reason := connector.NoWebSocketReason
	if c.WebSocket && port == portStomp {
		reason = "this port requires TLS; connect with wss://"
	}
	return (&stompws.Refusal{Status: http.StatusBadRequest, Reason: reason}).Response()
}
