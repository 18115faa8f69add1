package stompserver

import (
	"errors"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/protocol/stomp"
)

// manageSchedule handles a SEND to the scheduler's management topic.
func (c *conn) manageSchedule(f *stomp.Frame, topic []destination.Destination) error {
	err := c.Session.ManageSchedule(topic, f.Lookup, f.Get("transaction"))
	if errors.Is(err, broker.ErrNoQuorum) {
		return &refusal{text: err.Error(), inDoubt: true}
	}
	if err == nil {
		c.sendReceipt(f.Get("receipt"))
	}
	return err
}
