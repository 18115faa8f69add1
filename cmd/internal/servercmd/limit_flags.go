package servercmd

import (
	"github.com/spf13/cobra"

	"baton/node"
	"baton/store/bytesize"
)

// addLimitFlags adds the resource limit flags. Their defaults depend on the available memory.
func addLimitFlags(c *cobra.Command, l *node.Limits) {
	*l = node.DefaultLimits().Within(memoryLimit("/"))
	f, s, b := c.Flags(), &l.Server, &l.Broker
	size := func(p *int64, name, usage string) { f.Var(bytesize.Flag(p, *p), name, usage) }
	f.IntVar(&s.MaxConnections, "max-connections", s.MaxConnections, "maximum number of client connections")
	f.IntVar(&s.MaxConnectionsPerAddress, "max-connections-per-address", 0, "maximum number of connections from one IP address; 0 means no separate limit")
	f.IntVar(&s.MaxSubscriptions, "max-subscriptions", s.MaxSubscriptions, "maximum number of subscriptions per connection")
	size(&l.Body, "max-body", "maximum size of a message body, up to 100MiB")
	size(&l.HeaderLine, "max-header-line", "maximum size of a header line, up to 64KiB")
	f.IntVar(&l.Headers, "max-headers", l.Headers, "maximum number of headers per frame, up to 1000")
	size(&s.BodyMemory, "body-memory", "memory for receiving bodies larger than 64KiB; each counts twice, and further bodies wait")
	f.DurationVar(&s.ConnectTimeout, "connect-timeout", s.ConnectTimeout, "time limit for a new connection to send CONNECT")
	f.DurationVar(&s.WriteTimeout, "write-timeout", s.WriteTimeout, "disconnect a client that does not read for this long")
	f.IntVar(&b.Transactions, "max-transactions", b.Transactions, "maximum number of open transactions per connection")
	size(&b.TransactionBytes, "max-transaction-size", "maximum size of one transaction")
	size(&b.TransactionMemory, "transaction-memory", "memory for all open transactions")
	f.DurationVar(&b.TransactionTimeout, "transaction-timeout", b.TransactionTimeout, "roll back a transaction that stays open this long")
	size(&s.OutputMemory, "output-memory", "memory for output buffers beyond 16KiB per client; above it, clients that do not read get no more messages")
	size(&b.MemoryBytes, "topic-memory", "memory for messages in topics and temporary queues; above it, the slow-subscriber policy applies")
	size(&b.ProposalBytes, "proposal-memory", "memory for uncommitted writes; above it, producers wait")
	size(&b.WaitingBytes, "waiting-memory", "memory for sends that wait for space in a full queue; above it, producers get an error")
}
