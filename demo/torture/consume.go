package torture

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	"baton/demo/history"
	"baton/node/protocol/stomp"
	"baton/node/sleep"
)

// consumer receives from one queue or subscription, and reconnects at random. It is not safe for
// concurrent use.
type consumer struct {
	w    *workers
	rng  *rand.Rand
	from string // destination to subscribe to
	sub  *history.Subscription
	auto bool // use auto-acknowledge mode
	nack int  // percentage of messages to reject with a NACK
	move int  // percentage of messages to acknowledge and forward in one transaction
}

// unacked is a delivery that the consumer has not yet acknowledged.
type unsettled struct {
	ack header
	d   *history.Delivery
}

// prefetchMax is the largest prefetch limit that a consumer chooses.
const prefetchMax = 100

func (c *consumer) place() string {
	if c.sub != nil {
		return c.sub.Name
	}
	return c.from
}

// runConsume connects and disconnects at random intervals until load is cancelled.
func (c *consumer) runConsume(load context.Context) {
	for load.Err() == nil {
		life, cancel := context.WithTimeout(load, time.Duration(100+c.rng.IntN(8000))*time.Millisecond)
		c.live(load, life, false)
		cancel()
		if c.rng.IntN(3) == 0 {
			sleep.For(load, time.Duration(c.rng.IntN(2000))*time.Millisecond)
		}
	}
}

// runDrain acknowledges every message until ctx is cancelled.
func (c *consumer) runDrain(ctx context.Context) {
	for ctx.Err() == nil {
		c.live(ctx, ctx, true)
	}
}

// runConnection connects, consumes and disconnects once. dialCtx limits the connection attempt, and
// life limits the consumption. If draining is set, the consumer acknowledges every message.
func (c *consumer) live(patient, life context.Context, calm bool) {
	clientID := ""
	if c.sub != nil && c.sub.Durable {
		clientID = c.sub.Name
	}
	cn, err := c.w.dial(patient, clientID)
	if err != nil {
		return
	}
	in := make(chan unsettled, prefetchMax)
	place := c.place()
	var given []*history.Settlement // implicit ACKs in auto mode
	cn.Start(func(f *stomp.Frame) {
		u := unsettled{header{Name: "id", Value: f.Get("ack")}, c.w.rec.delivered(place, cn, f)}
		if c.auto {
			u.d.Settled = []*history.Settlement{{Operation: c.w.rec.operation(cn), Auto: true}}
			given = append(given, u.d.Settled[0])
		}
		select {
		case in <- u:
		case <-cn.Done():
		}
	})
	mode := "client-individual"
	switch {
	case c.auto:
		mode = "auto"
	case !calm && c.rng.IntN(4) == 0:
		mode = "client"
	}
	if !c.subscribe(cn, mode, calm) {
		cn.Close()
		c.w.rec.lost(place)
		sleep.For(patient, dialEvery)
		return
	}
	for settling := true; settling; {
		select {
		case u := <-in:
			settling = c.auto || c.settle(cn, u, in, mode, calm)
		case <-cn.Done():
			settling = false
		case <-life.Done():
			settling = false
		}
	}
	// In auto mode, a confirmed DISCONNECT confirms the implicit ACKs of all earlier deliveries.
	if goodbye := c.leave(cn); goodbye.Outcome == history.Done {
		for _, s := range given {
			if s.Began < goodbye.Began {
				s.Ended, s.Outcome = goodbye.Ended, history.Done
			}
		}
	}
}

func (c *consumer) subscribe(cn *conn, mode string, calm bool) bool {
	prefetch := 1 + c.rng.IntN(prefetchMax)
	headers := []header{{Name: "id", Value: "s"}, {Name: "destination", Value: c.from}, {Name: "ack", Value: mode},
		{Name: "activemq.prefetchSize", Value: strconv.Itoa(prefetch)}}
	if c.sub != nil && c.sub.Durable {
		headers = append(headers, header{Name: "activemq.subscriptionName", Value: c.sub.Name})
	}
	made := c.w.rec.operation(cn)
	outcome, err := cn.ask(stomp.CmdSubscribe, nil, headers...)
	c.w.rec.end(&made, outcome)
	if outcome == history.Refused {
		c.w.refused(err)
	}
	if c.sub != nil {
		c.w.rec.made(c.sub, made)
	}
	return outcome == history.Done
}

// handleDelivery acknowledges, rejects, forwards or abandons a message at random. It returns false
// if the consumer should disconnect.
func (c *consumer) settle(cn *conn, u unsettled, in chan unsettled, mode string, calm bool) bool {
	n := c.rng.IntN(100)
	switch {
	case calm:
		return c.conclude(cn, stomp.CmdAck, u.ack, u.d)
	case n < c.nack && mode != "client":
		return c.conclude(cn, stomp.CmdNack, u.ack, u.d)
	case n < c.nack+c.move:
		return c.sendOn(cn, u)
	case n > 97: // disconnect without acknowledging
		return false
	}
	all := []*history.Delivery{u.d}
	if mode == "client" { // cumulative ACK for several deliveries
		for range c.rng.IntN(20) {
			select {
			case u = <-in:
				all = append(all, u.d)
				continue
			default:
			}
			break
		}
	}
	return c.conclude(cn, stomp.CmdAck, u.ack, all...)
}

// sendSettlement sends one ACK or NACK frame that covers the deliveries, and reports whether it was
// confirmed.
func (c *consumer) conclude(cn *conn, command string, ack header, all ...*history.Delivery) bool {
	s := &history.Settlement{Operation: c.w.rec.operation(cn), Nack: command == stomp.CmdNack}
	for _, d := range all {
		d.Settled = append(d.Settled, s)
	}
	outcome, err := cn.ask(command, nil, ack)
	c.w.rec.end(&s.Operation, outcome)
	if outcome == history.Refused {
		c.w.refused(err)
	}
	return outcome == history.Done
}

// forwardInTransaction acknowledges a message and sends new ones in one transaction. If it aborts
// the transaction, it acknowledges the message separately.
func (c *consumer) sendOn(cn *conn, u unsettled) bool {
	p := producer{w: c.w, rng: c.rng}
	t := c.w.begin(cn)
	for range 1 + c.rng.IntN(3) {
		d := draft{m: &history.Message{To: []string{[]string{p.queue(), attic, topic}[c.rng.IntN(3)]}}}
		p.fill(&d)
		c.w.sendIn(t, d)
	}
	s := &history.Settlement{Operation: c.w.rec.operation(cn), Transaction: t.t}
	u.d.Settled = append(u.d.Settled, s)
	cn.tell(stomp.CmdAck, nil, u.ack, t.id)
	commit := c.rng.IntN(4) > 0
	outcome := t.finish(commit)
	s.Ended, s.Outcome = t.t.Ended, outcome
	if commit {
		return outcome == history.Done
	}
	return c.conclude(cn, stomp.CmdAck, u.ack, u.d)
}

// disconnect ends the connection in a random way: by closing the socket, with DISCONNECT, or with
// UNSUBSCRIBE and DISCONNECT.
func (c *consumer) leave(cn *conn) (goodbye history.Operation) {
	defer cn.Close()
	goodbye = c.w.rec.operation(cn)
	cn.leaving.Store(true)
	way := c.rng.IntN(4)
	if way == 1 && (c.sub == nil || !c.sub.Durable) { // UNSUBSCRIBE would delete a durable subscription
		_, _ = cn.ask(stomp.CmdUnsubscribe, nil, header{Name: "id", Value: "s"})
	}
	if way > 0 { // way 0 closes the socket without DISCONNECT
		outcome, _ := cn.ask(stomp.CmdDisconnect, nil)
		c.w.rec.end(&goodbye, outcome)
	}
	if goodbye.Outcome != history.Done {
		c.w.rec.lost(c.place())
	}
	return goodbye
}
