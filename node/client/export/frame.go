package export

import (
	"cmp"
	"fmt"

	"baton/node/broker/jms"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

// FormatFrame is like [Format] for a MESSAGE frame that a Baton node has created for [stomp.HeaderExport]. cluster
// is the broker ID of that node. FormatFrame also fails if the frame lacks the body.
func FormatFrame(f *stomp.Frame, cluster string) ([]byte, error) {
	m := &client.Message{Frame: *f, ID: f.Get("message-id"), Destination: f.Get("destination"), Redelivered: f.Get("redelivered") == "true"}
	if f.Get(stomp.HeaderOpaque) == "true" {
		reason := cmp.Or(f.Get(jms.HeaderTransformationError), "it is a JMS map, stream, object or blob message")
		return nil, fmt.Errorf("cannot export message %s: %s", m.ID, reason)
	}
	return format(m, client.Peer{Shovel: true, Restores: true, BrokerID: cluster})
}
