// Package trace follows one message through a cluster: from the moment it is
// sent, through the log of each node, to its delivery and its acknowledgement. The
// message goes through a queue of its own by the broker's own client. What happened
// to it in a node was stamped there, when it happened, by that node's clock; so a
// commit stands behind the disks that it needed.
package trace

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/client"
	"baton/node/sleep"
)

// ErrNotSeen says that a step was not seen in time.
var ErrNotSeen = errors.New("trace: not seen in time")

// Config of a trace.
type Config struct {
	Stomp []string                    // listeners of all nodes, host:port
	TLS   *tls.Config                 // for them; nil = none
	Nodes map[string]*adminapi.Client // every node that can be asked, by id
	// Login and Passcode are for the broker, if it has users.
	Login, Passcode string
}

// Step is one thing that happened to the message.
type Step struct {
	At   time.Duration // since it was sent; -1 if it was not seen
	What string
	Node string // "" if it is not about one node
	// Within is by how much At may be wrong, because the node's clock is another one
	// than ours; 0 if it is the same.
	Within time.Duration
}

// Trace is one message's way.
type Trace struct {
	Queue    string
	ID       string
	Position uint64 // of its record in the log
	Begun    time.Time
	Steps    []Step // by time
}

// Text renders the trace for people.
func (t Trace) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "message %s, position %d of the log\n", t.ID, t.Position)
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, s := range t.Steps {
		fmt.Fprintf(w, "  %s\t%s\t%s\n", s.When(), s.What, s.Node)
	}
	w.Flush()
	return b.String()
}

// When is the time of a step for people.
func (s Step) When() string {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	switch {
	case s.At < 0:
		return "not seen"
	case s.Within > 0:
		return fmt.Sprintf("+%.1f ms ±%.1f", ms(s.At), ms(s.Within))
	}
	return fmt.Sprintf("+%.1f ms", ms(s.At))
}

const (
	askEvery  = 2 * time.Millisecond // the pause between two questions to a node
	lingerMax = 2 * time.Second      // for nodes that have the record later than the consumer
	tidyMax   = 5 * time.Second      // for the removal of the queue
)

// Run sends a message and follows it. The queue it went through is removed, also if
// that failed.
func Run(ctx context.Context, cfg Config) (Trace, error) {
	t := Trace{Queue: fmt.Sprintf("baton.trace.%d", time.Now().UnixNano())}
	broker := client.Config{Name: "trace", Addresses: cfg.Stomp, Secure: cfg.TLS != nil, TLS: cfg.TLS, Login: cfg.Login, Passcode: cfg.Passcode}
	if i := slices.IndexFunc(cfg.Stomp, broker.Exposes); i >= 0 {
		return t, fmt.Errorf("a node publishes %q, which could be anybody's, and the passcode is not sent there without TLS: give the cluster's --ca", cfg.Stomp[i])
	}
	c, err := client.Dial(ctx, broker) // the connection is not the message's way
	if err != nil {
		return t, fmt.Errorf("trace a message: %w", err)
	}
	defer c.Close()
	t.Begun = time.Now()
	t.Steps = []Step{{What: "sent"}}
	if _, err := c.Send(ctx, t.dest(), "text/plain", []byte("trace"), nil); err != nil {
		return t, fmt.Errorf("trace: send: %w", err)
	}
	t.add("receipted: the producer hears success", time.Now())
	if err = t.find(ctx, cfg); err == nil {
		linger, stop := context.WithTimeout(ctx, lingerMax)
		defer stop()
		var asking sync.WaitGroup
		stamps := make([]stamp, len(cfg.Nodes))
		for i, id := range slices.Sorted(maps.Keys(cfg.Nodes)) {
			asking.Go(func() { stamps[i] = ask(linger, id, cfg.Nodes[id], t.Position) })
		}
		if err = t.receive(ctx, c); err != nil {
			stop()
		}
		asking.Wait()
		t.merge(stamps)
	}
	return t, errors.Join(err, t.tidy(ctx, cfg))
}

func (t *Trace) dest() string { return "/queue/" + t.Queue }

// receive takes the message and acknowledges it.
func (t *Trace) receive(ctx context.Context, c *client.Client) error {
	subscribed := time.Now()
	got := make(chan *client.Message, 1)
	sub, err := c.Subscribe(ctx, t.dest(), client.AckIndividual, 1, func(m *client.Message) {
		select {
		case got <- m:
		default:
		}
	})
	if err != nil {
		return fmt.Errorf("trace: subscribe: %w", err)
	}
	t.add("a consumer subscribes", subscribed)
	select {
	case m := <-got:
		t.add("delivered to the consumer", time.Now())
		if err := m.Ack(ctx); err != nil {
			return fmt.Errorf("trace: acknowledge: %w", err)
		}
		t.add("the acknowledgement is committed", time.Now())
	case <-ctx.Done():
		return fmt.Errorf("%w: the delivery", ErrNotSeen)
	}
	if err := sub.Close(); err != nil {
		return fmt.Errorf("trace: unsubscribe: %w", err)
	}
	return nil
}

// tidy removes the queue, and what may be in it after a failure. Only the leader
// can, and it does when it has seen the consumer go.
func (t *Trace) tidy(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyMax)
	defer cancel()
	for {
		var last error
		for _, api := range cfg.Nodes {
			if last = api.DeleteQueue(ctx, t.Queue); last == nil {
				return nil
			}
			_, _ = api.Purge(ctx, t.Queue, nil)
		}
		if !sleep.For(ctx, 5*askEvery) {
			return fmt.Errorf("trace: the queue %s could not be removed: %w", t.Queue, last)
		}
	}
}

// find asks the nodes for the message, of whom the leader knows it first.
func (t *Trace) find(ctx context.Context, cfg Config) error {
	var last error
	for {
		for _, api := range cfg.Nodes {
			p, err := api.Browse(ctx, t.Queue, adminapi.Browse{Limit: 1, Body: -1})
			if err == nil && len(p.Messages) == 1 {
				t.ID, t.Position = p.Messages[0].ID, p.Messages[0].Position
				return nil
			}
			if err != nil {
				last = err
			}
		}
		if !sleep.For(ctx, askEvery) {
			return fmt.Errorf("%w: the message in its queue: %w", ErrNotSeen, errors.Join(last, ctx.Err()))
		}
	}
}

func (t *Trace) add(what string, at time.Time) {
	t.Steps = append(t.Steps, Step{At: at.Sub(t.Begun), What: what})
}

// stamp is what a node says of the record, with how far its clock is ahead of ours.
type stamp struct {
	node string
	adminapi.Passage
	ahead, within time.Duration
}

// ask asks a node until it has the record on disk and applied, or ctx ends.
func ask(ctx context.Context, id string, api *adminapi.Client, position uint64) stamp {
	s := stamp{node: id}
	for {
		asked := time.Now()
		if p, err := api.Passage(ctx, position); err == nil {
			s.Passage = p
			s.ahead, s.within = ahead(asked, p.Now, time.Now())
		}
		if !s.Applied.IsZero() && !s.Flushed.IsZero() || !sleep.For(ctx, askEvery) {
			return s
		}
	}
}

// ahead compares clocks by a question and its answer. What lies between the two is
// taken for the same clock.
func ahead(asked, now, answered time.Time) (d, within time.Duration) {
	if !now.Before(asked) && !now.After(answered) {
		return 0, 0
	}
	within = answered.Sub(asked) / 2
	return now.Sub(asked.Add(within)), within
}

// merge adds what the nodes stamped. The leader alone says when the record was
// committed.
func (t *Trace) merge(stamps []stamp) {
	for _, s := range stamps {
		step := func(what string, at time.Time) {
			st := Step{At: -1, What: what, Node: s.node, Within: s.within}
			if !at.IsZero() {
				st.At = max(0, at.Add(-s.ahead).Sub(t.Begun))
			}
			t.Steps = append(t.Steps, st)
		}
		step("in the log", s.Written)
		step("on disk", s.Flushed)
		if s.Leads {
			step("committed: a quorum has it", s.Committed)
		}
		step("applied to the index", s.Applied)
	}
	slices.SortStableFunc(t.Steps, func(a, b Step) int {
		if (a.At < 0) != (b.At < 0) {
			return cmp.Compare(b.At, a.At) // what was not seen stands last
		}
		return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(order(a.What), order(b.What)))
	})
	for i := range t.Steps { // what clocks cannot tell apart stands as it must have been
		for ; i > 0 && t.Steps[i].before(t.Steps[i-1]); i-- {
			t.Steps[i], t.Steps[i-1] = t.Steps[i-1], t.Steps[i]
		}
	}
}

// before says that a step belongs before one that seems to be earlier, by no more
// than their clocks may differ.
func (s Step) before(o Step) bool {
	within := s.Within + o.Within
	return within > 0 && s.At >= 0 && o.At >= 0 && s.At-o.At <= within && order(s.What) < order(o.What)
}

// order is that of the steps of a message.
func order(what string) int {
	return slices.IndexFunc([]string{"sent", "in the log", "on disk", "committed", "receipted", "applied", "a consumer", "delivered", "the ack"},
		func(begin string) bool { return strings.HasPrefix(what, begin) })
}
