package stompserver

import (
	"baton/node/broker/destination"
	"baton/node/protocol/stomp"
)

// adaptFrame rewrites a frame that was written for ActiveMQ, so that the handlers give it the meaning
// that it has in ActiveMQ Classic 5.17. See [Config.LikeActiveMQ].
func (c *conn) adaptFrame(f *stomp.Frame) {
	switch f.Command {
	case "SUB":
		f.Command = stomp.CmdSubscribe
	case "UNSUB":
		f.Command = stomp.CmdUnsubscribe
	}
	for i := range f.Headers {
		switch h := &f.Headers[i]; h.Name {
		case "destination":
			// Options such as consumer.exclusive have no effect, because only the JMS client reads them.
			h.Value = destination.Normalize(h.Value)
		case replyTo:
			if destination.HasPrefix(h.Value) { // ActiveMQ delivers any other value unchanged
				h.Value = destination.Normalize(h.Value)
			}
		}
	}
}
