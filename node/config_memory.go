package node

import (
	"cmp"
	"fmt"

	"baton/node/broker"
	"baton/node/pkg/bytesize"
	"baton/node/protocol/connector"
	"baton/store/index"
)

// This file divides Limits.Memory. Clients may use 90/128 of it. The remainder is for the log
// buffers, the index, the admin API and garbage; see operations/sizing.md in the manual.

// MemoryMin is the smallest valid value of [Limits.Memory], in bytes.
const MemoryMin = 256 << 20

// assumedMemory is the default of Limits.Memory if the memory of the host is unknown.
const assumedMemory = 4 << 30

// Limits.Memory consists of memoryParts equal parts. Each constant below is a number of such parts.
const (
	memoryParts = 128
	clientParts = 90 // the bound for Limits.clientMemory

	// The shares; see package limit.
	bodyParts        = 8
	outputParts      = 8
	topicParts       = 8
	replyParts       = 2
	connectionParts  = 5
	batchParts       = 2
	transactionParts = 4
	proposalParts    = 4
	waitingParts     = 4
	selectorParts    = 2

	// The defaults of the limits on objects.
	maxConnectionsParts = 13
	maxQueuesParts      = 5
	maxConsumersParts   = 2
	maxDurablesParts    = 3
)

// Limits.Memory is at least this many times the default of a size limit.
const (
	memoryPerBody        = 80
	memoryPerTransaction = 64
)

// The most memory that one object needs outside of the shares, in bytes. TestExhaustion checks them.
const (
	connectionBytes = 160 << 10
	queueBytes      = 5 << 10
	consumerBytes   = 1 << 10
	durableBytes    = 12 << 10
)

// applyFactor is the memory for applying a transaction, as a multiple of its size.
const applyFactor = 4

// withMemoryDefaults sets Memory, the shares, and the six limits that follow Memory, unless they are set.
// ceiling holds the largest default of each of those limits.
func (l Limits) withMemoryDefaults(ceiling Limits) Limits {
	hostMemory := cmp.Or(roundDownToMiB(l.HostMemory), assumedMemory)
	l.Memory = cmp.Or(l.Memory, max(hostMemory, MemoryMin))
	memory := max(l.Memory, MemoryMin) // validate reports a smaller value
	part := memory / memoryParts
	s, b := &l.Server, &l.Broker

	s.BodyMemory = cmp.Or(s.BodyMemory, bodyParts*part)
	s.OutputMemory = cmp.Or(s.OutputMemory, outputParts*part)
	b.MemoryBytes = cmp.Or(b.MemoryBytes, topicParts*part)
	b.ReplyBytes = cmp.Or(b.ReplyBytes, replyParts*part)
	b.ConnectionBytes = cmp.Or(b.ConnectionBytes, connectionParts*part)
	b.BatchReserve = cmp.Or(b.BatchReserve, batchParts*part)
	b.TransactionMemory = cmp.Or(b.TransactionMemory, transactionParts*part)
	b.ProposalBytes = cmp.Or(b.ProposalBytes, proposalParts*part)
	b.WaitingBytes = cmp.Or(b.WaitingBytes, waitingParts*part)
	b.SelectorBytes = cmp.Or(b.SelectorBytes, selectorParts*part)

	s.MaxConnections = cmp.Or(s.MaxConnections, countWithin(maxConnectionsParts*part, connectionBytes, ceiling.Server.MaxConnections))
	b.Queues = cmp.Or(b.Queues, countWithin(maxQueuesParts*part, queueBytes, ceiling.Broker.Queues))
	b.Consumers = cmp.Or(b.Consumers, countWithin(maxConsumersParts*part, consumerBytes, ceiling.Broker.Consumers))
	b.Durables = cmp.Or(b.Durables, countWithin(maxDurablesParts*part, durableBytes, ceiling.Broker.Durables))

	l.Body = cmp.Or(l.Body, min(roundDownToMiB(memory/memoryPerBody), ceiling.Body))
	b.TransactionBytes = cmp.Or(b.TransactionBytes, min(roundDownToMiB(memory/memoryPerTransaction), ceiling.Broker.TransactionBytes))
	return l
}

// memoryCeilings returns the largest defaults of the limits that follow Limits.Memory.
func memoryCeilings(likeActiveMQ bool) Limits {
	ceiling := Limits{}.withDefaults()
	if likeActiveMQ {
		ceiling.Body = broker.BodyMax
		ceiling.Broker.TransactionBytes = broker.TransactionMax
		ceiling.Broker.Durables = 100_000
	}
	return ceiling
}

// countWithin returns how many objects of a size fit into memory, up to ceiling. It rounds down to a
// multiple of ten.
func countWithin(memory, size int64, ceiling int) int {
	return int(min(memory/size/10*10, int64(ceiling)))
}

func roundDownToMiB(n int64) int64 { return n >> 20 << 20 }

// memoryFor returns the smallest value of --memory, in whole MiB, of which the given parts hold n bytes.
func memoryFor(n, parts int64) string {
	part := (n + parts - 1) / parts
	return bytesize.Format(roundDownToMiB(part*memoryParts + 1<<20 - 1))
}

// clientMemory returns the most memory that the limits allow clients to use, in bytes. The defaults must
// already be applied.
func (l Limits) clientMemory() int64 {
	s, b := &l.Server, &l.Broker
	shares := s.BodyMemory + s.OutputMemory + b.MemoryBytes + b.ReplyBytes + b.ConnectionBytes + b.BatchReserve +
		b.TransactionMemory + b.ProposalBytes + b.WaitingBytes + b.SelectorBytes
	absentClients := b.ConnectionBytes
	selectorProgress := b.SelectorBytes / 4
	growingBody := connector.BodyCopies * l.Body // one body without content-length may exceed its share
	appliedTransaction := applyFactor * b.TransactionBytes
	routedCopies := b.TransactionBytes
	objects := objectBytes(s.MaxConnections, connectionBytes) + objectBytes(b.Queues, queueBytes) +
		objectBytes(b.Consumers, consumerBytes) + objectBytes(b.Durables, durableBytes)
	return shares + absentClients + selectorProgress + growingBody + appliedTransaction + routedCopies + objects
}

// objectBytes returns the memory of count objects. It lowers a huge count, so that sums do not overflow.
func objectBytes(count int, size int64) int64 { return min(int64(count), 1<<32) * size }

// validateMemory checks that Memory is large enough, and that each share holds its largest item. The
// defaults must already be applied.
func (l Limits) validateMemory() (errs []error) {
	if l.Memory < MemoryMin {
		return []error{fmt.Errorf("--memory is %s, but must be at least %s", bytesize.Format(l.Memory), bytesize.Format(MemoryMin))}
	}
	addError := func(flag string, value int64, needed string) {
		errs = append(errs, fmt.Errorf("--%s is %s, which needs a --memory of at least %s, but that is %s: lower --%s or raise --memory",
			flag, bytesize.Format(value), needed, bytesize.Format(l.Memory), flag))
	}
	bodies := max(connector.BodyCopies, connector.OutputBodies) * l.Body
	if l.Body <= broker.BodyMax && bodies > min(l.Server.BodyMemory, l.Server.OutputMemory) {
		addError("max-body", l.Body, memoryFor(bodies, min(bodyParts, outputParts)))
	}
	transaction := l.Broker.TransactionBytes
	if transaction <= broker.TransactionMax && transaction > l.Broker.TransactionMemory {
		addError("max-transaction-size", transaction, memoryFor(transaction, transactionParts))
	}
	return errs
}

// memoryWarnings describes the valid settings with which clients can exhaust the memory of the node. The
// defaults must already be applied. The default number of deduplication IDs is part of the memory of the index.
func (l Limits) memoryWarnings(dedupCount int64) (warnings []string) {
	if l.HostMemory > 0 && l.Memory > l.HostMemory {
		warnings = append(warnings, fmt.Sprintf(
			"memory is %s, but the host or container has only %s, so the system can kill the node; lower memory, or give the node more",
			bytesize.Format(l.Memory), bytesize.Format(roundDownToMiB(l.HostMemory))))
	}
	allowed := l.clientMemory() + objectBytes(int(max(dedupCount-DefaultDedupCount, 0)), index.IDMemory)
	available := l.Memory / memoryParts * clientParts
	if allowed > available {
		warnings = append(warnings, fmt.Sprintf(
			"the limits allow clients to use %dMiB, but memory (%s) leaves them only %dMiB; raise memory, or lower max-connections, "+
				"max-queues, max-consumers, max-durable-subscriptions, max-body, max-transaction-size or dedup-count",
			allowed>>20, bytesize.Format(l.Memory), available>>20))
	}
	return warnings
}
