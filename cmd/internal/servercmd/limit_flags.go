package servercmd

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"baton/node"
	"baton/node/broker"
	"baton/node/pkg/bytesize"
)

// limitFlags are the resource limit flags. Their defaults depend on the available memory and on
// --like.
type limitFlags struct {
	*pflag.FlagSet
	limits *node.Limits // the variables of the flags
}

// addLimitFlags adds the resource limit flags to fs, and binds them to l.
func addLimitFlags(fs *pflag.FlagSet, l *node.Limits) limitFlags {
	*l = node.DefaultLimits().Within(memoryLimit("/"))
	flags := newLimitFlags(l)

	// The help also shows each default that --like activemq changes.
	activeMQLimits := *l
	activeMQ := newLimitFlags(&activeMQLimits)
	activeMQ.applyDefaults("activemq")
	flags.VisitAll(func(flag *pflag.Flag) {
		if value := activeMQ.Lookup(flag.Name).Value.String(); value != flag.DefValue {
			flag.Usage += "; " + value + " with --like activemq"
		}
	})
	fs.AddFlagSet(flags.FlagSet)
	return flags
}

// applyDefaults gives the defaults of a compatibility mode to the limits that the user has not set.
func (f limitFlags) applyDefaults(mode string) {
	if mode != "" {
		f.clearStandardDefaults(mode)
	}
	*f.limits = f.limits.Like(mode) // replaces each zero with the default of the mode
}

// clearStandardDefaults sets a limit to zero if the user has not set it and the mode has another
// default for it.
func (f limitFlags) clearStandardDefaults(mode string) {
	standardLimits := node.DefaultLimits()
	modeLimits := node.Limits{}.Like(mode)
	standardFlags := newLimitFlags(&standardLimits)
	modeFlags := newLimitFlags(&modeLimits)
	f.VisitAll(func(flag *pflag.Flag) {
		standardDefault := standardFlags.Lookup(flag.Name).DefValue
		modeDefault := modeFlags.Lookup(flag.Name).DefValue
		if !flag.Changed && modeDefault != standardDefault {
			_ = flag.Value.Set("0") // every limit accepts 0
		}
	})
}

// describeChanges lists the limits that differ from [node.DefaultLimits], or returns "" if none does.
func (f limitFlags) describeChanges() string {
	var lines strings.Builder
	defaults := newLimitFlags(new(node.DefaultLimits()))
	defaults.VisitAll(func(standard *pflag.Flag) {
		value := f.Lookup(standard.Name).Value.String()
		if value == standard.DefValue {
			return
		}
		if value == "0" {
			value = "0 (no limit)"
		}
		fmt.Fprintf(&lines, "  %s: %s\n", standard.Name, value)
	})
	if lines.Len() == 0 {
		return ""
	}
	return "limits that differ from the standard defaults:\n" + lines.String()
}

// newLimitFlags returns flags that are bound to l. The current values of l are their defaults.
func newLimitFlags(l *node.Limits) limitFlags {
	f := pflag.NewFlagSet("limits", pflag.ContinueOnError)
	s := &l.Server
	b := &l.Broker
	f.SortFlags = false
	size := func(p *int64, name, usage string) { f.Var(bytesize.Flag(p, *p), name, usage) }
	f.IntVar(&s.MaxConnections, "max-connections", s.MaxConnections, "maximum number of client connections")
	f.IntVar(&s.MaxConnectionsPerAddress, "max-connections-per-address", 0,
		"maximum number of connections from one IP address; 0 means no separate limit")
	f.IntVar(&s.MaxSubscriptions, "max-subscriptions", s.MaxSubscriptions,
		"maximum number of subscriptions (JMS consumers) per connection")
	f.IntVar(&b.Temporaries, "max-temporary-destinations", b.Temporaries,
		"maximum number of temporary queues and topics per connection")
	f.IntVar(&b.Watchers, "max-advisory-consumers", b.Watchers,
		"maximum number of consumers of destination advisories per connection")
	f.IntVar(&b.Durables, "max-durable-subscriptions", b.Durables,
		"maximum number of durable subscriptions; each counts once per 16 levels of its topic names")
	f.IntVar(&b.Queues, "max-queues", b.Queues,
		"maximum number of queues; a queue counts once for each priority that it uses")
	f.IntVar(&b.Consumers, "max-consumers", b.Consumers,
		"maximum number of consumers of all connections; a wildcard consumer counts once per queue")
	f.IntVar(&b.PrefetchMax, "max-prefetch", b.PrefetchMax,
		"maximum prefetch of a consumer; a larger prefetch is lowered to this value")
	size(&l.Body, "max-body", "maximum size of a message body, up to 100MiB")
	size(&l.HeaderLine, "max-header-line", "maximum size of a STOMP header line, up to 64KiB")
	f.IntVar(&l.Headers, "max-headers", l.Headers, "maximum number of headers per STOMP frame, up to 1000")
	size(&l.HeaderSize, "max-header-size", "maximum total size of the headers of a STOMP frame, up to 8MiB")
	f.IntVar(&s.MaxProperties, "max-properties", s.MaxProperties,
		"maximum number of properties of a JMS message, up to 10000")
	size(&s.MaxPropertiesSize, "max-properties-size", "maximum total size of the properties of a JMS message, up to 8MiB")
	size(&s.BodyMemory, "body-memory",
		"memory for receiving bodies larger than 64KiB; each body counts twice; at the limit, producers wait")
	size(&b.ConnectionBytes, "connection-memory",
		"memory for consumers, producers, temporary destinations and "+
			"unacknowledged deliveries; near the limit, prefetching pauses; at the limit, new ones are refused")
	f.DurationVar(&s.ConnectTimeout, "connect-timeout", s.ConnectTimeout, "time limit for a new connection to send CONNECT")
	f.DurationVar(&s.WriteTimeout, "write-timeout", s.WriteTimeout,
		"time after which a client that does not read is disconnected; 0 means no limit")
	f.IntVar(&l.HeartBeatGrace, "heartbeat-grace", l.HeartBeatGrace,
		"number of heartbeat intervals after which a silent STOMP client is disconnected, from 2 to 1000")
	f.IntVar(&b.Transactions, "max-transactions", b.Transactions, "maximum number of open transactions per connection")
	size(&b.TransactionBytes, "max-transaction-size", "maximum size of one transaction")
	size(&b.TransactionMemory, "transaction-memory", "memory for all open transactions")
	f.Var((*timeoutFlag)(&b.TransactionTimeout), "transaction-timeout",
		"time after which an open transaction is rolled back; 0 means no limit")
	f.IntVar(&b.Prepared, "max-prepared-transactions", b.Prepared,
		"maximum number of prepared XA transactions that await a decision")
	size(&s.OutputMemory, "output-memory",
		"memory for output buffers beyond 16KiB per client; at the limit, delivery to slow clients pauses")
	size(&b.MemoryBytes, "topic-memory",
		"memory for messages in topics and temporary queues; at the limit, the slow-subscriber policy applies")
	size(&b.ProposalBytes, "proposal-memory", "memory for uncommitted writes; at the limit, producers wait")
	size(&b.WaitingBytes, "waiting-memory",
		"memory for sends that wait for space in a full queue or store; "+
			"at the limit, producers get an error, or wait if limits.wait is unlimited")
	size(&b.SelectorBytes, "selector-memory",
		"memory for compiled selectors and selector indexes; at the limit, new selectors are refused")
	return limitFlags{FlagSet: f, limits: l}
}

// timeoutFlag is a duration flag for which 0 means [broker.NoTimeout].
type timeoutFlag time.Duration

func (t *timeoutFlag) Type() string { return "duration" }

func (t *timeoutFlag) String() string {
	if time.Duration(*t) == broker.NoTimeout {
		return "0"
	}
	return time.Duration(*t).String()
}

// Set parses a duration. It stores 0 as [broker.NoTimeout].
func (t *timeoutFlag) Set(text string) error {
	d, err := time.ParseDuration(text)
	if err != nil {
		return err
	}
	*t = timeoutFlag(cmp.Or(d, broker.NoTimeout))
	return nil
}
