package servercmd

import (
	"github.com/spf13/cobra"

	"baton/node"
	"baton/store/bytesize"
)

// limitFlags adds what clients may cost.
func limitFlags(c *cobra.Command, l *node.Limits) {
	*l = node.DefaultLimits().Within(memoryLimit("/"))
	f, s, b := c.Flags(), &l.Server, &l.Broker
	size := func(p *int64, name, usage string) { f.Var(bytesize.Flag(p, *p), name, usage) }
	f.IntVar(&s.MaxConnections, "max-connections", s.MaxConnections, "STOMP connections at most; those above get an ERROR")
	f.IntVar(&s.MaxConnectionsPerAddress, "max-connections-per-address", 0, "the same from one address; 0 = no limit of its own")
	f.IntVar(&s.MaxSubscriptions, "max-subscriptions", s.MaxSubscriptions, "subscriptions of one connection at most")
	size(&l.Body, "max-body", "largest body of a message, at most 100MiB")
	size(&l.HeaderLine, "max-header-line", "longest header line of a frame, at most 64KiB")
	f.IntVar(&l.Headers, "max-headers", l.Headers, "headers of one frame, at most 1000")
	size(&s.BodyMemory, "body-memory", "memory for all bodies above 64KiB that arrive at a time; each counts twice, and those above it wait")
	f.DurationVar(&s.ConnectTimeout, "connect-timeout", s.ConnectTimeout, "how long a client may take from the connection to the end of its CONNECT")
	f.DurationVar(&s.WriteTimeout, "write-timeout", s.WriteTimeout, "a client that does not read for so long is cut off")
	f.IntVar(&b.Transactions, "max-transactions", b.Transactions, "open transactions of one connection at most")
	size(&b.TransactionBytes, "max-transaction-size", "largest transaction")
	size(&b.TransactionMemory, "transaction-memory", "memory for all open transactions")
	f.DurationVar(&b.TransactionTimeout, "transaction-timeout", b.TransactionTimeout, "a transaction that is open for so long is rolled back")
	size(&s.OutputMemory, "output-memory", "memory for all that waits to be written to clients, but for 16KiB of each; above it clients that do not read get no more messages")
	size(&b.MemoryBytes, "topic-memory", "memory for messages that wait for subscribers of topics and in temporary queues; above it the slow-subscriber policy applies")
	size(&b.ProposalBytes, "proposal-memory", "memory for what awaits its commit; producers wait above it")
	size(&b.WaitingBytes, "waiting-memory", "memory for what waits for room in full queues; above it producers get an ERROR")
}
