package openwireserver

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"baton/node/adminapi/problem"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/limit"
	"baton/node/broker/schedule"
	"baton/node/internal/panics"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
	"baton/store/record"
)

// parseDestinations parses a possibly composite destination. The result is valid until the next
// call.
func (c *conn) parseDestinations(d openwire.Destination) (_ []destination.Destination, err error) {
	defer panics.Recover(&err)
	c.to, err = destination.Append(c.to[:0], convert.Text(d))
	if err != nil {
		return c.to, err
	}
	parsedAsTopic := len(c.to) == 1 && c.to[0].Kind == destination.Topic
	if d.Kind == openwire.ActiveMQQueue && parsedAsTopic {
		// ActiveMQ would store the messages in a queue with this name. A topic could drop them.
		return nil, fmt.Errorf("%w: the name of a queue starts with topic://; use createTopic", broker.ErrDestination)
	}
	return c.to, nil
}

func parseDestination(d openwire.Destination) ([]destination.Destination, error) {
	return destination.Parse(convert.Text(d))
}

// handleProducerInfo authorizes a new producer, counts it, and registers its flow control window.
func (c *conn) handleProducerInfo(x *openwire.ProducerInfo) (err error) {
	var to []destination.Destination
	if x.Destination.Kind != 0 {
		to, err = c.parseDestinations(x.Destination)
		if err != nil {
			return err
		}
		if err := c.Session.JMS.MaySend(to); err != nil {
			return err
		}
	}
	if err := checkID("producer", x.ProducerID.ConnectionID); err != nil {
		return err
	}
	if x.WindowSize > 0 {
		if err := c.addWindow(x.ProducerID); err != nil {
			return err
		}
	}
	c.trackProducer(x.ProducerID, to)
	return c.sendResponse(&x.BaseCommand)
}

// addWindow registers a producer that uses a flow control window, unless it is already registered.
func (c *conn) addWindow(id openwire.ProducerID) error {
	if c.windows[id] {
		return nil
	}
	if len(c.windows) >= c.Config().MaxSubscriptions {
		return limit.Errorf("--max-subscriptions",
			"%w: this connection already has the maximum of %d producers that set producerWindowSize",
			broker.ErrFull, len(c.windows))
	}
	if err := c.Session.Memory.Reserve(producerIDBytes(id)); err != nil {
		return err
	}
	c.windows[id] = true
	return nil
}

// trackProducer counts a new producer in the broker. Producers beyond the limits can send, but are
// not tracked.
func (c *conn) trackProducer(id openwire.ProducerID, to []destination.Destination) {
	if c.producers[id] != nil || len(c.producers) >= c.Config().MaxSubscriptions {
		return
	}
	size := producerIDBytes(id) + broker.ProducerBytes(to)
	if err := c.Session.Memory.Reserve(size); err != nil {
		return
	}
	remove := c.Config().Broker.AddProducer(to)
	c.producers[id] = func() {
		remove()
		c.Session.Memory.Add(-size)
	}
}

// producerIDBytes returns the memory of a map entry whose key is id.
func producerIDBytes(id openwire.ProducerID) int { return 128 + len(id.ConnectionID) }

func (c *conn) removeProducer(id openwire.ProducerID) {
	if remove := c.producers[id]; remove != nil {
		remove()
	}
	delete(c.producers, id)
	if c.windows[id] {
		c.Session.Memory.Add(-producerIDBytes(id))
	}
	delete(c.windows, id)
}

// removeProducers removes the producers that satisfy a condition.
func (c *conn) removeProducers(match func(openwire.ProducerID) bool) {
	for id := range c.producers {
		if match(id) {
			c.removeProducer(id)
		}
	}
	for id := range c.windows {
		if match(id) {
			c.removeProducer(id)
		}
	}
}

func anyProducer(openwire.ProducerID) bool { return true }

// handleMessage handles a send. The message's bytes are copied only once, into the log batch.
func (c *conn) handleMessage(x *openwire.Message) error {
	if c.isPrepared(x.TransactionID) {
		c.writeReceipt(c.messageReceipt(x))
		return nil
	}
	err := c.submitMessage(x)
	if err == nil {
		return nil
	}
	if !x.ResponseRequired { // a refused message must also free its space in the producer window
		c.writeReceipt(c.messageReceipt(x))
	}
	if broker.AlreadyReported(err) && !x.ResponseRequired {
		return nil
	}
	return c.Session.FailTransaction(transactionName(x.TransactionID), err)
}

// refuseOversized refuses an oversized command that the decoder skipped. It frees the message's space
// in the producer window and marks its transaction as failed.
func (c *conn) refuseOversized(x *openwire.TooLargeError) {
	if c.windows[x.Producer] && !x.ResponseRequired {
		c.writeCommand(&openwire.ProducerAck{
			ProducerID: x.Producer,
			Size:       int32(min(messageOverhead+x.Size, math.MaxInt32)),
		})
	}
	var err error = x
	if x.NoMemory == nil {
		err = &limit.Error{Setting: "--max-body", Err: x}
	}
	_ = c.Session.FailTransaction(transactionName(x.Transaction), err) // mark the transaction as failed, so that a later commit rolls back
	c.sendError(problem.Sends, &openwire.BaseCommand{CommandID: x.CommandID, ResponseRequired: x.ResponseRequired}, err)
}

func (c *conn) submitMessage(x *openwire.Message) error {
	if maximum := c.Config().BodyMax; int64(len(x.Content)) > maximum {
		return limit.Errorf("--max-body", "%w (the body has %d bytes, limit %d)", broker.ErrMessageSize, len(x.Content), maximum)
	}
	if err := c.checkProperties(x.Properties); err != nil {
		return err
	}
	to, err := c.parseDestinations(x.Destination)
	if err != nil {
		return err
	}
	c.Session.Temporaries.Await(to)
	if err := c.checkReplyTo(x.ReplyTo); err != nil {
		return err
	}
	if err := checkMessageID(x.MessageID); err != nil {
		return err
	}

	m, plan, err := c.parseMessage(x)
	defer func() { c.headers = broker.ReuseHeaders(m.Headers) }()
	if err != nil {
		return err
	}
	if c.format.Shovel {
		if err := c.restoreHistory(x, to, &m); err != nil {
			return err
		}
	}
	if schedule.IsManagementTopic(to) {
		return c.manageSchedule(x, to, m.Headers)
	}

	// A failover client may resend the message, so it gets a deduplication ID.
	reliable := x.Persistent || x.ResponseRequired || x.TransactionID.Kind == openwire.XATransactionID
	if c.client.FaultTolerant && reliable {
		id := x.MessageID
		id.TextView = "" // TextView is not unique, so it is excluded from the deduplication ID
		m.DedupID = id.String()
	}

	tx := transactionName(x.TransactionID)
	confirmed := x.ResponseRequired || tx != ""
	c.RecordSend(to, confirmed, m.DedupID != "")
	if plan.IsScheduled() && !c.format.Shovel { // a shoveled message is already due, so it must not be scheduled again
		return c.Session.Schedules.Send(to, m, plan, tx, c.messageReceipt(x))
	}
	return c.Session.Send(to, m, tx, c.messageReceipt(x))
}

// checkReplyTo verifies that a reply destination, if there is one, is valid and allowed for the user.
func (c *conn) checkReplyTo(d openwire.Destination) error {
	if d.Kind == 0 {
		return nil
	}
	if _, err := panics.Parse(parseDestination, d); err != nil {
		return err
	}
	return c.Session.Identity.MayReplyTo(convert.Text(d))
}

// checkMessageID bounds an ID, which a queue keeps in memory until the message is acknowledged.
func checkMessageID(id openwire.MessageID) error {
	return cmp.Or(checkID("message", id.TextView), checkID("producer", id.ProducerID.ConnectionID))
}

// checkProperties enforces the limits on encoded properties, which start with their count. The
// limits bound the cost of evaluating selectors.
func (c *conn) checkProperties(b []byte) error {
	cfg := c.Config()
	if int64(len(b)) > cfg.MaxPropertiesSize {
		return limit.Errorf("--max-properties-size", "the message properties are too large (%d bytes, limit %d)",
			len(b), cfg.MaxPropertiesSize)
	}
	if len(b) < 4 {
		return nil
	}
	if n := int(int32(binary.BigEndian.Uint32(b))); n > cfg.MaxProperties {
		return limit.Errorf("--max-properties", "the message has too many properties (%d, limit %d)", n, cfg.MaxProperties)
	}
	return nil
}

// parseMessage converts x to its stored form and extracts its schedule. The headers of the result
// are valid until the next call.
func (c *conn) parseMessage(x *openwire.Message) (m record.Message, plan schedule.Plan, err error) {
	defer panics.Recover(&err)
	if c.Session.Identity.Isolated() {
		err = convert.RemoveUserID(x, c.usesModifiedUTF8())
		if err != nil {
			return m, plan, err
		}
	}
	plan, err = convert.ExtractSchedule(x, c.usesModifiedUTF8())
	if err != nil {
		return m, plan, err
	}
	m, err = convert.Store(x, c.headers[:0])
	return m, plan, err
}

func (c *conn) manageSchedule(x *openwire.Message, topic []destination.Destination, stored []record.HeaderField) error {
	headers := jms.PlainHeaders(&record.Message{Headers: stored})
	err := c.Session.Schedules.Manage(topic, func(name string) (string, bool) {
		if i := slices.IndexFunc(headers, func(h record.HeaderField) bool { return h.Name == name }); i >= 0 {
			return headers[i].Value, true
		}
		return "", false
	}, transactionName(x.TransactionID))
	if err == nil {
		c.writeReceipt(c.messageReceipt(x))
	}
	return err
}

// messageOverhead is the number of bytes charged to a producer window for each message, in addition
// to its content and properties.
const messageOverhead = 1024

// messageReceipt returns the encoded Response or ProducerAck that confirms a message, or "" if the
// client expects neither.
func (c *conn) messageReceipt(x *openwire.Message) string {
	if x.ResponseRequired {
		return responseTo(&x.BaseCommand)
	}
	if c.windows[x.ProducerID] {
		return string(openwire.Append(nil, &openwire.ProducerAck{
			ProducerID: x.ProducerID,
			Size:       int32(messageOverhead + len(x.Properties) + len(x.Content)),
		}))
	}
	return ""
}
