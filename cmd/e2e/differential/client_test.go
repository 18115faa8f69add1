package differential

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/protocol/stomp"
)

// A result is what a client observed in one step.
type result struct {
	outcome  string   // "ok", "ERROR", "closed", "timeout" or the class of a Java exception
	detail   string   // the text of an error, which is not compared
	sent     fields   // the ID, timestamp and expiry time that the producer knows
	messages []fields // the headers of each received message, and its "body"
}

// A wait says when a receive step ends. The client waits patience for each of the first expect messages,
// and quiet for each further message.
type wait struct {
	expect          int
	patience, quiet time.Duration
}

// A client executes the steps of one connection. An error is a failure of the test itself.
type client interface {
	do(op string, args fields, w wait) (result, error)
	io.Closer
}

// jmsClient is a connection in Agent.java.
type jmsClient struct {
	net.Conn
	lines *bufio.Reader
	uri   string
}

func dialJMS(agent, broker string) (client, error) {
	c, err := net.Dial("tcp", agent)
	return &jmsClient{c, bufio.NewReader(c), "tcp://" + broker}, err
}

func (c *jmsClient) do(op string, args fields, w wait) (r result, err error) {
	request := url.Values{
		"op":       {op},
		"uri":      {c.uri},
		"expect":   {fmt.Sprint(w.expect)},
		"patience": {fmt.Sprint(w.patience.Milliseconds())},
		"quiet":    {fmt.Sprint(w.quiet.Milliseconds())},
	}
	for name, value := range args {
		request.Set(name, value)
	}
	c.SetDeadline(time.Now().Add(3 * w.patience))
	if _, err := fmt.Fprintln(c, request.Encode()); err != nil {
		return r, err
	}
	for {
		line, err := c.lines.ReadString('\n')
		if err != nil {
			return result{outcome: "timeout", detail: err.Error()}, nil
		}
		values, err := url.ParseQuery(line[:len(line)-1])
		if err != nil {
			return r, err
		}
		f := fields{}
		for name := range values {
			f[name] = values.Get(name)
		}
		r.outcome = f["outcome"]
		if r.outcome != "" {
			r.detail, r.sent = f["detail"], f
			return r, nil
		}
		r.messages = append(r.messages, f)
	}
}

// stompClient is a STOMP connection with at most one subscription and one transaction. Each frame requests
// a receipt, unless its step has the argument "async".
type stompClient struct {
	net.Conn
	version     stomp.Version
	frames      chan *stomp.Frame // closed at the end of the connection
	arrived     []*stomp.Frame    // messages that arrived while the client waited for a receipt
	unsettled   []*stomp.Frame
	beforeBegin []*stomp.Frame // the unsettled messages to restore after ABORT
	ackMode     string
	inTx        bool
}

func dialSTOMP(broker string) (client, error) {
	conn, err := net.Dial("tcp", broker)
	if err != nil {
		return nil, err
	}
	c := &stompClient{Conn: conn, frames: make(chan *stomp.Frame, 1000)}
	go func() { // exits when the connection closes
		defer close(c.frames)
		limits := stomp.Limits{Body: 2 * withStoreLimit.StoreLimit}
		d := stomp.NewDecoder(conn, limits)
		for f, err := d.Next(); err == nil; f, err = d.Next() {
			c.frames <- f.Clone()
			if f.Command == stomp.CmdConnected {
				version, _ := stomp.Negotiate(f.Get("version"))
				d.Configure(version, limits)
			}
		}
	}()
	return c, nil
}

func (c *stompClient) do(op string, args fields, w wait) (result, error) {
	switch op {
	case "connect":
		version, err := stomp.Negotiate(args["accept-version"])
		c.version = version
		return c.request(stomp.CmdConnect, args, w), err
	case "send":
		r := c.request(stomp.CmdSend, c.inTransaction(args), w)
		r.sent = args
		return r, nil
	case "subscribe":
		return c.subscribe(args, w), nil
	case "receive":
		return c.receive(w), nil
	case "ack":
		return c.settle(stomp.CmdAck, args["index"], w), nil
	case "nack":
		return c.settle(stomp.CmdNack, args["index"], w), nil
	case "begin":
		c.inTx = true
		c.beforeBegin = slices.Clone(c.unsettled)
		return c.request(stomp.CmdBegin, c.inTransaction(args), w), nil
	case "commit":
		defer func() { c.inTx = false }()
		return c.request(stomp.CmdCommit, c.inTransaction(args), w), nil
	case "rollback":
		defer func() { c.inTx, c.unsettled = false, c.beforeBegin }()
		return c.request(stomp.CmdAbort, c.inTransaction(args), w), nil
	case "unsubscribe", "remove":
		c.unsettled = nil
		return c.request(stomp.CmdUnsubscribe, args, w), nil
	case "disconnect":
		return c.request(stomp.CmdDisconnect, args, w), nil
	}
	return result{}, errors.New("unknown operation " + op)
}

func (c *stompClient) inTransaction(args fields) fields {
	if c.inTx {
		args["transaction"] = "t"
	}
	return args
}

// subscribe requests no receipt for a subscription to several queues, because ActiveMQ would then withhold
// their backlog. An empty transaction waits for the subscription instead. Invalid subscriptions, which have
// another ID, need the receipt, because ActiveMQ reports no error without it.
func (c *stompClient) subscribe(args fields, w wait) result {
	c.ackMode = args["ack"]
	if to := args["destination"]; !strings.HasPrefix(to, "/queue/") || !strings.ContainsAny(to, "*>,") || args["id"] != "s" {
		return c.request(stomp.CmdSubscribe, args, w)
	}
	c.write(stomp.CmdSubscribe, args)
	c.write(stomp.CmdBegin, fields{"transaction": "empty"})
	return c.request(stomp.CmdAbort, fields{"transaction": "empty"}, w)
}

// write sends a frame, which has a content-length only if args has one. The reader detects a failure.
func (c *stompClient) write(command string, args fields) {
	b := stomp.AppendCommand(nil, command)
	for _, name := range slices.Sorted(maps.Keys(args)) {
		switch {
		case command == stomp.CmdConnect:
			b = stomp.AppendHeader(b, stomp.V10, name, args[name])
		case name != "body":
			b = stomp.AppendHeader(b, c.version, name, args[name])
		}
	}
	c.Write(fmt.Appendf(b, "\n%s\x00", args["body"]))
}

// request sends a frame and waits for the response, unless args has the key "async".
func (c *stompClient) request(command string, args fields, w wait) result {
	if args["async"] != "" {
		delete(args, "async")
		c.write(command, args)
		return result{outcome: "ok"}
	}
	args["receipt"] = "r"
	c.write(command, args)
	for {
		f, outcome := c.next(w.patience)
		switch {
		case f == nil:
			return result{outcome: outcome}
		case f.Command == stomp.CmdMessage:
			c.arrived = append(c.arrived, f)
		case f.Command == stomp.CmdError:
			return result{outcome: "ERROR", detail: f.Get("message")}
		default:
			return result{outcome: "ok"}
		}
	}
}

// next returns the next frame, or nil and the reason.
func (c *stompClient) next(limit time.Duration) (*stomp.Frame, string) {
	select {
	case f := <-c.frames:
		return f, "closed"
	case <-time.After(limit):
		return nil, "timeout"
	}
}

func (c *stompClient) receive(w wait) result {
	r := result{outcome: "ok"}
	for r.outcome == "ok" {
		limit := w.quiet
		if len(c.arrived) < w.expect {
			limit = w.patience
		}
		f, outcome := c.next(limit)
		if outcome == "timeout" {
			break
		} else if f == nil {
			r.outcome = outcome
		} else if f.Command == stomp.CmdError {
			r.outcome, r.detail = "ERROR", f.Get("message")
		} else {
			c.arrived = append(c.arrived, f)
		}
	}
	for _, f := range c.arrived {
		m := fields{"body": string(f.Body)}
		for _, h := range slices.Backward(f.Headers) { // the first value of a repeated header counts
			m[h.Name] = h.Value
		}
		r.messages = append(r.messages, m)
		if c.ackMode == "client" || c.ackMode == "client-individual" {
			c.unsettled = append(c.unsettled, f)
		}
	}
	c.arrived = nil
	return r
}

// settle sends ACK or NACK for the unsettled message with the given index. Without an index, it settles
// all messages.
func (c *stompClient) settle(command, index string, w wait) result {
	r := result{outcome: "ok"}
	for len(c.unsettled) > 0 && r.outcome == "ok" {
		n, _ := strconv.Atoi(index)
		i := n % len(c.unsettled)
		f, first := c.unsettled[i], i
		if c.ackMode == "client" && command == stomp.CmdAck {
			first = 0
		}
		c.unsettled = slices.Delete(c.unsettled, first, i+1)
		args := fields{"id": f.Get("ack")}
		if c.version != stomp.V12 {
			args = fields{"message-id": f.Get("message-id"), "subscription": f.Get("subscription")}
		}
		r = c.request(command, c.inTransaction(args), w)
		if index != "" {
			break
		}
	}
	return r
}
