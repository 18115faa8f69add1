package node

import (
	"cmp"
	"fmt"

	"baton/node/broker"
	"baton/node/protocol/connector"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver"
	"baton/store/record"
)

// Limits bounds the resources that clients can use while this node leads. A zero field selects the
// value from [DefaultLimits]. Sizes are in bytes.
type Limits struct {
	Body       int64 // maximum size of a message body
	HeaderLine int64
	HeaderSize int64 // maximum total size of the headers in a STOMP frame
	Headers    int   // maximum number of headers in a frame
	// HeartBeatGrace is the number of heartbeat intervals for which a STOMP client may be silent.
	HeartBeatGrace int

	Server connector.Limits
	Broker broker.Limits
}

// DefaultLimits returns the default limits. They are sized for a node with 4 GiB of memory; see [Limits.Within].
func DefaultLimits() Limits { return Limits{}.withDefaults() }

const (
	referenceMemory = 4 << 30 // memory for which DefaultLimits is sized
	budgetMin       = 32 << 20
)

// Within scales the memory limits down to fit a node's memory size, given in bytes. A size of zero
// changes nothing. No limit for messages falls below 32 MiB, which is twice the default maximum
// body size.
func (l Limits) Within(memory int64) Limits {
	if memory <= 0 || memory >= referenceMemory {
		return l
	}
	budgets := []*int64{
		&l.Server.BodyMemory,
		&l.Server.OutputMemory,
		&l.Broker.TransactionMemory,
		&l.Broker.MemoryBytes,
		&l.Broker.ProposalBytes,
		&l.Broker.WaitingBytes,
		&l.Broker.ConnectionBytes,
	}
	memoryMiB := memory >> 20
	for _, budget := range budgets {
		budgetMiB := *budget >> 20
		scaledMiB := budgetMiB * memoryMiB / (referenceMemory >> 20)
		*budget = max(scaledMiB<<20, budgetMin)
	}
	selectorMiB := max(memoryMiB/32, 1) // selector indexes may use 1/32 of the memory
	l.Broker.SelectorBytes = min(l.Broker.SelectorBytes, selectorMiB<<20)
	l.Broker.TransactionBytes = min(l.Broker.TransactionBytes, l.Broker.TransactionMemory)
	return l
}

// Like returns l with defaults in place of zero fields. With the compatibility mode "activemq", the
// defaults accept what ActiveMQ accepts. The default sizes of a message and of a transaction then
// depend on the memory budgets of l, so that they cannot exhaust the memory of a small node.
func (l Limits) Like(mode string) Limits {
	defaults := l.withDefaults()
	if mode != "activemq" {
		return defaults
	}
	// fit rounds a budget down to a multiple of 16 MiB, and keeps it between 16 MiB and maximum.
	// Rounding gives the same limits to nodes whose memory sizes differ slightly.
	fit := func(budget, maximum int64) int64 {
		const step = 16 << 20
		rounded := max(budget/step*step, step)
		return min(rounded, maximum)
	}
	receivableBody := defaults.Server.BodyMemory / connector.BodyCopies
	deliverableBody := defaults.Server.OutputMemory / connector.OutputBodies
	bodyBudget := min(receivableBody, deliverableBody)

	server, b := &l.Server, &l.Broker
	l.Body = cmp.Or(l.Body, fit(bodyBudget, broker.BodyMax))
	b.TransactionBytes = cmp.Or(b.TransactionBytes, fit(defaults.Broker.TransactionMemory, broker.TransactionMax))
	b.TransactionTimeout = cmp.Or(b.TransactionTimeout, broker.NoTimeout)
	b.Transactions = cmp.Or(b.Transactions, 10_000)
	b.Prepared = cmp.Or(b.Prepared, 10_000)
	b.Temporaries = cmp.Or(b.Temporaries, 100_000)
	b.Durables = cmp.Or(b.Durables, 100_000)
	server.MaxSubscriptions = cmp.Or(server.MaxSubscriptions, 100_000)
	server.MaxProperties = cmp.Or(server.MaxProperties, connector.PropertiesMax)
	server.MaxPropertiesSize = cmp.Or(server.MaxPropertiesSize, connector.PropertiesSizeMax)
	return l.withDefaults()
}

func (l Limits) withDefaults() Limits {
	s := connector.Config{Limits: l.Server, BodyMax: l.Body}.WithDefaults()
	frames := l.frameLimits().WithDefaults()
	return Limits{
		Body:           s.BodyMax,
		HeaderLine:     cmp.Or(l.HeaderLine, int64(frames.HeaderLine)),
		HeaderSize:     cmp.Or(l.HeaderSize, int64(frames.HeaderBytes)),
		Headers:        cmp.Or(l.Headers, frames.Headers),
		HeartBeatGrace: cmp.Or(l.HeartBeatGrace, stompserver.HeartBeatGraceMin),
		Server:         s.Limits,
		Broker:         broker.Config{Limits: l.Broker}.WithDefaults().Limits,
	}
}

// frameLimits returns the limits for the STOMP decoder.
func (l *Limits) frameLimits() stomp.Limits {
	return stomp.Limits{
		Body:        int(l.Body),
		HeaderLine:  int(l.HeaderLine),
		HeaderBytes: int(l.HeaderSize),
		Headers:     l.Headers,
	}
}

// validate returns an error for each limit that is out of range or conflicts with another limit.
func (l Limits) validate() (errs []error) {
	addError := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	const count, size, duration = "a number", "a size in bytes", "a duration"
	s, b := &l.Server, &l.Broker
	bounds := []struct {
		flag, unit string
		value      int64
		maximum    int64 // 0 means no upper bound
	}{
		{"max-connections", count, int64(s.MaxConnections), 0},
		{"max-connections-per-address", count, int64(s.MaxConnectionsPerAddress), 0},
		{"max-subscriptions", count, int64(s.MaxSubscriptions), 0},
		{"max-body", size, l.Body, broker.BodyMax},
		{"max-header-line", size, l.HeaderLine, record.MaxStringSize},
		{"max-header-size", size, l.HeaderSize, connector.PropertiesSizeMax},
		{"max-properties", count, int64(s.MaxProperties), connector.PropertiesMax},
		{"max-properties-size", size, s.MaxPropertiesSize, connector.PropertiesSizeMax},
		{"max-temporary-destinations", count, int64(b.Temporaries), 0},
		{"max-durable-subscriptions", count, int64(b.Durables), 0},
		{"max-advisory-consumers", count, int64(b.Watchers), 0},
		{"max-queues", count, int64(b.Queues), 0},
		{"max-consumers", count, int64(b.Consumers), 0},
		{"max-prefetch", count, int64(b.PrefetchMax), 0},
		{"max-prepared-transactions", count, int64(b.Prepared), 0},
		{"max-headers", count, int64(l.Headers), record.MaxHeaders},
		{"body-memory", size, s.BodyMemory, 0},
		{"connect-timeout", duration, int64(s.ConnectTimeout), 0},
		{"write-timeout", duration, int64(s.WriteTimeout), 0},
		{"output-memory", size, s.OutputMemory, 0},
		{"max-transactions", count, int64(b.Transactions), 0},
		{"max-transaction-size", size, b.TransactionBytes, broker.TransactionMax},
		{"transaction-memory", size, b.TransactionMemory, 0},
		{"topic-memory", size, b.MemoryBytes, 0},
		{"proposal-memory", size, b.ProposalBytes, 0},
		{"connection-memory", size, b.ConnectionBytes, 0},
		{"waiting-memory", size, b.WaitingBytes, 0},
		{"selector-memory", size, b.SelectorBytes, 0},
	}
	for _, bound := range bounds {
		switch {
		case bound.value < 0:
			addError("--%s must not be negative: specify %s, or 0 for the default", bound.flag, bound.unit)
		case bound.maximum > 0 && bound.value > bound.maximum:
			addError("--%s is %d, but the log format allows at most %d", bound.flag, bound.value, bound.maximum)
		}
	}
	if b.TransactionTimeout < 0 {
		addError("--transaction-timeout must not be negative: specify a duration, or 0 for no limit")
	}

	return append(errs, l.withDefaults().validateEffective()...)
}

// validateEffective checks the heartbeat grace, and that each memory budget fits its largest item. The
// defaults must already be applied.
func (l Limits) validateEffective() (errs []error) {
	addError := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	s, b := &l.Server, &l.Broker
	if n := l.HeartBeatGrace; n < stompserver.HeartBeatGraceMin || n > stompserver.HeartBeatGraceMax {
		addError("--heartbeat-grace is %d, but must be from %d to %d", n, stompserver.HeartBeatGraceMin, stompserver.HeartBeatGraceMax)
	}
	if minimum := connector.BodyCopies * l.Body; s.BodyMemory < minimum {
		addError("--body-memory is %d, but must be at least %d: receiving a message needs twice --max-body", s.BodyMemory, minimum)
	}
	if minimum := connector.OutputBodies * l.Body; s.OutputMemory < minimum {
		addError("--output-memory is %d, but must be at least %d (%d times --max-body)", s.OutputMemory, minimum, connector.OutputBodies)
	}
	if b.TransactionMemory < b.TransactionBytes {
		addError("--transaction-memory is %d, but must be at least --max-transaction-size (%d)", b.TransactionMemory, b.TransactionBytes)
	}
	return errs
}
