package openwireserver

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/schedule"
	"baton/node/internal/panics"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
	"baton/store/record"
)

// destinations reads a destination. The list is scratch.
func (c *conn) destinations(d openwire.Destination) (_ []destination.Destination, err error) {
	defer panics.Recover(&err)
	c.to, err = destination.Append(c.to[:0], convert.Text(d))
	return c.to, err
}

func parseDestination(d openwire.Destination) ([]destination.Destination, error) {
	return destination.Parse(convert.Text(d))
}

// advisories begin the names of topics on which ActiveMQ tells of itself.
const advisories = "ActiveMQ.Advisory."

// produce handles ProducerInfo: the client may be refused before it sends anything.
func (c *conn) produce(x *openwire.ProducerInfo) error {
	if x.Destination.Kind != 0 {
		to, err := c.destinations(x.Destination)
		if err == nil {
			err = c.Session.MaySend(to)
		}
		if err != nil {
			return err
		}
	}
	if x.WindowSize > 0 {
		if err := checkID("producer", x.ProducerID.ConnectionID); err != nil {
			return err
		}
		if len(c.windows) >= c.Config().MaxSubscriptions {
			return fmt.Errorf("%w: this connection has %d producers with a window, which is the limit", broker.ErrFull, len(c.windows))
		}
		c.windows[x.ProducerID] = true
	}
	return c.answer(&x.BaseCommand)
}

// send handles a message. Its bytes are copied once, into the batch.
func (c *conn) send(x *openwire.Message) error {
	if c.isPrepared(x.TransactionID) {
		c.writeReceipt(c.receipt(x))
		return nil
	}
	err := c.post(x)
	if err == nil {
		return nil
	}
	if !x.ResponseRequired { // what is refused leaves its producer's window too
		c.writeReceipt(c.receipt(x))
	}
	if broker.ToldBefore(err) && !x.ResponseRequired {
		return nil
	}
	return c.Session.Refuse(transactionName(x.TransactionID), err)
}

// refuseLarge refuses a command that was not read. As with any message that is refused, its
// transaction cannot be committed, and it leaves its producer's window.
func (c *conn) refuseLarge(x *openwire.TooLargeError) {
	if c.windows[x.Producer] && !x.ResponseRequired {
		c.write(&openwire.ProducerAck{ProducerID: x.Producer, Size: int32(min(messageOverhead+x.Size, math.MaxInt32))})
	}
	_ = c.Session.Refuse(transactionName(x.Transaction), errors.New(x.Error())) // its commit fails as a rollback
	c.refuse(&openwire.BaseCommand{CommandID: x.CommandID, ResponseRequired: x.ResponseRequired}, x)
}

func (c *conn) post(x *openwire.Message) error {
	if most := c.Config().BodyMax; int64(len(x.Content)) > most {
		return fmt.Errorf("%w (its body has %d bytes, at most %d are allowed)", broker.ErrMessageSize, len(x.Content), most)
	}
	to, err := c.destinations(x.Destination)
	if err != nil {
		return err
	}
	c.Session.AwaitTemporaries(to)
	if slices.ContainsFunc(to, func(d destination.Destination) bool {
		return d.Kind == destination.Topic && strings.HasPrefix(d.Name, advisories)
	}) {
		return fmt.Errorf("%w: nobody can send to %s", broker.ErrDestination, x.Destination)
	}
	if x.ReplyTo.Kind != 0 {
		reply, err := panics.Parse(parseDestination, x.ReplyTo)
		if err == nil {
			err = c.Session.MayReplyTo(reply)
		}
		if err != nil {
			return err
		}
	}
	m, plan, err := c.parseMessage(x)
	if err == nil && c.agreed.Shovel {
		err = c.restoreHistory(x, to, &m)
	}
	if err != nil {
		return err
	}
	c.headers = m.Headers
	if broker.ManagesSchedule(to) {
		return c.manage(x, to, m.Headers)
	}
	if c.client.FaultTolerant && (x.Persistent || x.ResponseRequired || x.TransactionID.Kind == openwire.XATransactionID) { // it may come again
		name := x.MessageID
		name.TextView = "" // what applications see: others may have the same
		m.DedupID = name.String()
	}
	c.Sent.Add(1)
	tx := transactionName(x.TransactionID)
	if plan.Later() && !c.agreed.Shovel { // a message that was in a queue is already due
		return c.Session.SendLater(to, m, plan, tx, c.receipt(x))
	}
	return c.Session.Send(to, m, tx, c.receipt(x))
}

// parseMessage converts x to its stored form and extracts its schedule. The headers of the result
// are valid until the next call.
func (c *conn) parseMessage(x *openwire.Message) (m record.Message, plan schedule.Plan, err error) {
	defer panics.Recover(&err)
	if err = convert.DropUser(x, c.modified()); err != nil {
		return m, plan, err
	}
	if plan, err = convert.TakePlan(x, c.modified()); err != nil {
		return m, plan, err
	}
	m, err = convert.Store(x, c.headers[:0])
	return m, plan, err
}

// manage handles a message that is about the schedule.
func (c *conn) manage(x *openwire.Message, topic []destination.Destination, stored []record.HeaderField) error {
	headers := jms.Plain(&record.Message{Headers: stored}).Headers
	err := c.Session.ManageSchedule(topic, func(name string) (string, bool) {
		if i := slices.IndexFunc(headers, func(h record.HeaderField) bool { return h.Name == name }); i >= 0 {
			return headers[i].Value, true
		}
		return "", false
	}, transactionName(x.TransactionID))
	if err == nil {
		c.writeReceipt(c.receipt(x))
	}
	return err
}

// messageOverhead is what a message counts in a producer's window beside its content.
const messageOverhead = 1024

// receipt is what the client is to get when a message is stored, "" for nothing.
func (c *conn) receipt(x *openwire.Message) string {
	if x.ResponseRequired {
		return responseTo(&x.BaseCommand)
	}
	if c.windows[x.ProducerID] {
		return string(openwire.Append(nil, &openwire.ProducerAck{ProducerID: x.ProducerID, Size: int32(messageOverhead + len(x.Properties) + len(x.Content))}))
	}
	return ""
}
