package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"baton/node/client"
	"baton/node/openwire"
	"baton/node/openwireclient"
)

const (
	migrateMessages = 500                    // of a transaction, at most
	migrateBytes    = 8 << 20                // after which a transaction gets no more
	migrateQuiet    = 100 * time.Millisecond // without a message, after which it gets no more
	migrateRetry    = time.Second            // after a connection broke
	migrateGrace    = 10 * time.Second       // for what is under way when somebody stops it
)

func migrateCommand() *cobra.Command {
	var from, to migrateEnd
	var t trust
	var idle, timeout time.Duration
	c := &cobra.Command{
		Use:   "migrate [QUEUE...]",
		Short: "Move the queues of an ActiveMQ broker to a cluster, or back",
		Long: `Takes all messages out of the queues of one broker, puts them into those of the same names of another, and
says how many there were in each. It speaks OpenWire with both, so that messages of all kinds keep their
ids, types and properties. QUEUE is a name or a pattern such as orders.>; without one all queues are moved.

A message leaves its queue when the other broker has confirmed it. If a connection breaks it goes on by itself.
Stopped with ctrl+c, killed, or ended by an error, it can be started again: what comes a second time a cluster
stores once, and so does ActiveMQ while it has the first.`,
		Example: "  baton migrate --from tcp://activemq:61616 --to 'failover:(tcp://n1:61616,tcp://n2:61616,tcp://n3:61616)'\n" +
			"  baton migrate 'orders.>' --from tcp://n1:61616 --to tcp://activemq:61616 --idle 0",
		RunE: func(cmd *cobra.Command, queues []string) error {
			if err := from.parse("from", t); err != nil {
				return err
			}
			if err := to.parse("to", t); err != nil {
				return err
			}
			if slices.ContainsFunc(from.at.Addresses, func(a string) bool { return slices.Contains(to.at.Addresses, a) }) {
				return usageError("--from and --to are the same broker")
			}
			if len(queues) == 0 {
				queues = []string{">"}
			}
			m := &migration{from: from, to: to, queues: queues, idle: idle, timeout: timeout, moved: map[string]int{}}
			err := m.run(cmd.Context(), cmd.ErrOrStderr())
			if perr := m.print(cmd.OutOrStdout()); err == nil {
				err = perr
			}
			return err
		},
	}
	from.add(c, "from", "broker to take messages from")
	to.add(c, "to", "broker to put them into")
	t.add(c)
	c.Flags().DurationVar(&idle, "idle", 5*time.Second, "end when no message came for so long, 0 = wait for ever, while producers move")
	c.Flags().DurationVar(&timeout, "timeout", 30*time.Second, "how long to look for a broker that serves")
	return c
}

// migrateEnd is a broker.
type migrateEnd struct {
	uri, login, passcodeFile string
	at                       client.Config
	openwireclient.Config
}

func (e *migrateEnd) add(c *cobra.Command, name, what string) {
	c.Flags().StringVar(&e.uri, name, "", what+": tcp://host:port, ssl://host:port or failover:(tcp://host:port,...)")
	c.Flags().StringVar(&e.login, name+"-login", "", "who you are there")
	c.Flags().StringVar(&e.passcodeFile, name+"-passcode-file", "", "file with the passcode")
}

func (e *migrateEnd) parse(flag string, t trust) (err error) {
	if e.uri == "" {
		return usageError("--%s is missing: name a broker, as in --%s tcp://host:61616", flag, flag)
	}
	if e.at, err = client.ParseURI(e.uri); err != nil {
		return usageError("--%s: %w", flag, err)
	}
	e.Login, e.Passcode = e.at.Login, e.at.Passcode
	if e.login != "" {
		e.Login = e.login
	}
	if e.passcodeFile != "" {
		if e.Passcode, err = readSecret(flag+"-passcode-file", e.passcodeFile); err != nil {
			return err
		}
	}
	if e.at.Secure {
		k, err := t.keys()
		if err != nil {
			return err
		}
		if e.TLS = (&tls.Config{}); k != nil {
			e.TLS = k.ToServer()
		}
	}
	return nil
}

func (e *migrateEnd) dial(ctx context.Context, deliver func(*openwire.MessageDispatch)) (*openwireclient.Client, error) {
	cfg := e.Config
	cfg.Deliver = deliver
	return openwireclient.DialAny(ctx, e.at.Addresses, cfg)
}

// migration moves the messages of queues from one broker to another: it sends those that
// come in a transaction, and acknowledges them when that is committed.
type migration struct {
	from, to      migrateEnd
	queues        []string
	idle, timeout time.Duration

	moved map[string]int // by queue
	// stored has the names of messages that the target has and the source may not know of:
	// they are not sent again when they come again.
	stored sync.Map
}

// errBroken means that a connection that was there has ended.
var errBroken = errors.New("the connection broke")

// run moves messages until none come, over new connections when one breaks, which it tells
// people of.
func (m *migration) run(ctx context.Context, tell io.Writer) error {
	for {
		err := m.pass(ctx)
		if !errors.Is(err, errBroken) || ctx.Err() != nil {
			return err
		}
		fmt.Fprintf(tell, "%v; going on\n", err)
		select {
		case <-ctx.Done():
		case <-time.After(migrateRetry):
		}
	}
}

// pass moves messages over one pair of connections.
func (m *migration) pass(ctx context.Context) error {
	p := passing{migration: m, next: make(chan *openwire.MessageDispatch), stop: make(chan struct{}), failed: make(chan error, 1)}
	dialing, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	var err error
	if p.target, err = m.to.dial(dialing, nil); err != nil {
		return exitError{exitUnreachable, err}
	}
	defer p.target.Close()
	if err := p.target.Ask(dialing, &openwire.ProducerInfo{ProducerID: p.target.ProducerID(1)}); err != nil {
		return fmt.Errorf("put messages into %s: %w", m.to.uri, err)
	}
	if p.source, err = m.from.dial(dialing, p.deliver); err != nil {
		return exitError{exitUnreachable, err}
	}
	defer p.source.Close()
	for i, queue := range m.queues {
		err := p.source.Tell(&openwire.ConsumerInfo{ConsumerID: p.source.ConsumerID(int64(i + 1)), PrefetchSize: 2 * migrateMessages, DispatchAsync: true,
			Destination: openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue}}, p.expect("take messages from "+queue))
		if err != nil {
			return fmt.Errorf("%w: %w", errBroken, err)
		}
	}
	err = p.move(ctx)
	close(p.stop)
	left := p.source.Close() // after all acknowledgements
	if err == nil {
		err = p.failure()
	}
	if err == nil && left != nil {
		err = fmt.Errorf("%w: %w", errBroken, left)
	}
	return err
}

// passing is a migration over one pair of connections. One goroutine calls its methods, but
// for deliver.
type passing struct {
	*migration
	source, target *openwireclient.Client
	next           chan *openwire.MessageDispatch
	stop           chan struct{} // closed when no more messages are taken
	failed         chan error    // has the first refusal of a broker

	transaction openwire.TransactionID
	batch       []arrival // what is in it
	bytes       int       // of their bodies
}

// arrival is a message that came, and what settles it.
type arrival struct {
	queue, name string // copies in several queues have one id, but not one name
	ack         *openwire.MessageAck
}

// deliver hands a message over.
func (p *passing) deliver(d *openwire.MessageDispatch) {
	if d.Message == nil {
		return
	}
	d.Message.Content, d.Message.Properties = bytes.Clone(d.Message.Content), bytes.Clone(d.Message.Properties)
	select {
	case p.next <- d:
	case <-p.stop: // it goes back when the connection ends
	}
}

// expect hears a broker's answer.
func (p *passing) expect(what string) func(error) {
	return func(err error) {
		if errors.Is(err, openwireclient.ErrRefused) {
			select {
			case p.failed <- fmt.Errorf("%s: %w", what, err):
			default:
			}
		}
	}
}

func (p *passing) failure() error {
	select {
	case err := <-p.failed:
		return err
	default:
		return nil
	}
}

// move returns when there is nothing more to do, or no way to do it.
func (p *passing) move(ctx context.Context) error {
	for {
		var quiet <-chan time.Time
		switch {
		case len(p.batch) > 0:
			quiet = time.After(migrateQuiet)
		case p.idle > 0:
			quiet = time.After(p.idle)
		}
		done := false
		select {
		case d := <-p.next:
			if err := p.relay(d); err != nil {
				return err
			}
			if len(p.batch) < migrateMessages && p.bytes < migrateBytes {
				continue
			}
		case <-quiet:
			done = len(p.batch) == 0
		case <-ctx.Done():
			done = true
		case err := <-p.failed:
			return err
		case <-p.source.Done():
			return fmt.Errorf("%w: %w", errBroken, p.source.Err())
		case <-p.target.Done():
			return fmt.Errorf("%w: %w", errBroken, p.target.Err())
		}
		if err := p.commit(ctx); err != nil || done {
			return err
		}
	}
}

// relay sends a message in the transaction, unless it was stored before.
func (p *passing) relay(d *openwire.MessageDispatch) error {
	id := d.Message.MessageID
	x := arrival{d.Destination.PhysicalName, d.Destination.PhysicalName + "\x00" + id.String(), openwireclient.AckOf(d)}
	if len(p.batch) == 0 {
		p.transaction = openwire.TransactionID{Kind: openwire.LocalTransactionID, ConnectionID: p.target.ID(), Value: p.transaction.Value + 1}
		if err := p.target.Tell(p.decide(txBegin), nil); err != nil {
			return fmt.Errorf("%w: %w", errBroken, err)
		}
	}
	p.batch = append(p.batch, x)
	if _, ok := p.stored.Load(x.name); ok {
		return nil
	}
	out := *d.Message
	out.MessageID = renamed(id)
	out.Destination, out.ProducerID, out.TransactionID, out.RedeliveryCounter = d.Destination, p.target.ProducerID(1), p.transaction, 0
	out.OriginalTransactionID, out.TargetConsumerID, out.BrokerPath, out.Cluster = openwire.TransactionID{}, openwire.ConsumerID{}, nil, nil
	p.bytes += len(out.Content) + len(out.Properties)
	if err := p.target.Tell(&out, p.expect(fmt.Sprintf("put message %s into %s (it stays where it is)", id, x.queue))); err != nil {
		return fmt.Errorf("%w: %w", errBroken, err)
	}
	return nil
}

// renamed gives a message another name and leaves it the id that applications see. Brokers
// remember whom they have had: this one may have been there, but if it comes again from here
// it has the same name again.
func renamed(id openwire.MessageID) openwire.MessageID {
	const move = 1 << 32 // clients count their producers from 1
	id.TextView, id.BrokerSequenceID = id.String(), 0
	id.ProducerID.Value += move
	return id
}

// What is done with a transaction.
const (
	txBegin  = 0
	txCommit = 2 // in one phase
	txEnd    = 7 // answered when all that was sent before is
)

func (p *passing) decide(what int8) *openwire.TransactionInfo {
	return &openwire.TransactionInfo{ConnectionID: p.target.ID(), TransactionID: p.transaction, Operation: what}
}

// commit has the target store the batch, and then the source forget it.
func (p *passing) commit(ctx context.Context) error {
	if len(p.batch) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.timeout)
	defer cancel()
	for _, what := range []int8{txEnd, txCommit} {
		err := p.target.Ask(ctx, p.decide(what))
		if refused := p.failure(); refused != nil {
			return refused
		}
		if errors.Is(err, openwireclient.ErrRefused) {
			return fmt.Errorf("put messages into %s: %w", p.to.uri, err)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errBroken, err)
		}
	}
	batch := p.batch
	p.batch, p.bytes = nil, 0
	for _, x := range batch {
		p.stored.Store(x.name, true)
		p.moved[x.queue]++
	}
	for i := range batch {
		var answered func(error)
		if i == len(batch)-1 { // a broker may write to its disk for each answer
			refused := p.expect("take messages that " + p.to.uri + " has out of " + p.from.uri)
			answered = func(err error) {
				refused(err)
				for _, x := range batch {
					if err == nil {
						p.stored.Delete(x.name)
					}
				}
			}
		}
		if err := p.source.Tell(batch[i].ack, answered); err != nil {
			return fmt.Errorf("%w: %w", errBroken, err)
		}
	}
	return nil
}

// print says how many messages were moved, by queue.
func (m *migration) print(out io.Writer) error {
	w, all := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0), 0
	for _, name := range slices.Sorted(maps.Keys(m.moved)) {
		fmt.Fprintf(w, "%s\t%d\n", escaped(name), m.moved[name])
		all += m.moved[name]
	}
	fmt.Fprintf(w, "moved\t%d\n", all)
	return w.Flush()
}
