package activemq

import (
	"cmp"
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
)

func uptime(st adminapi.Status) time.Duration { return max(st.Now.Sub(st.StartedAt), 0) }

func averageSize(bytes, n uint64) uint64 {
	if n == 0 {
		return 0
	}
	return bytes / n
}

// dispatchCount returns the number of deliveries from a queue, including redeliveries.
func dispatchCount(q adminapi.Queue) uint64 { return q.Acked + uint64(q.Unacked) + q.Redelivered }

func destinationAttributes(d *destinationRow) map[string]any {
	waits, memory := d.Details.Waits, d.Details.Memory
	size := cmp.Or(averageSize(d.Bytes, d.Depth), d.Details.AverageSize) // a topic has no depth
	return map[string]any{
		"Name":                    d.Name,
		"QueueSize":               d.Depth,
		"ConsumerCount":           d.Consumers,
		"ProducerCount":           d.Details.Producers,
		"Paused":                  d.Paused,
		"EnqueueCount":            d.Enqueued,
		"DequeueCount":            d.Acked,
		"DispatchCount":           dispatchCount(d.Queue),
		"InFlightCount":           d.Unacked,
		"ExpiredCount":            d.Expired,
		"AverageEnqueueTime":      waits.Average(),
		"MinEnqueueTime":          waits.Min,
		"MaxEnqueueTime":          waits.Max,
		"MemoryPercentUsage":      memory.Percent(),
		"MemoryUsageByteCount":    memory.Used,
		"MemoryLimit":             memory.Limit,
		"BlockedSends":            d.BlockedProducers,
		"StoreMessageSize":        d.Bytes,
		"AverageMessageSize":      size,
		"DuplicateFromStoreCount": d.Duplicates,
		"DLQ":                     d.DeadLetterQueue,
		"ForwardCount":            0, // Baton has no network of brokers
	}
}

// selectorAttribute returns nil for a subscription without a selector, as ActiveMQ does.
func selectorAttribute(selector string) any {
	if selector == "" {
		return nil
	}
	return selector
}

func durableAttributes(d *durableRow) map[string]any {
	c := d.Counters
	return map[string]any{
		"ClientId":                        d.ClientID,
		"SubscriptionName":                d.Name,
		"DestinationName":                 d.Destination,
		"Selector":                        selectorAttribute(d.Selector),
		"NoLocal":                         d.NoLocal,
		"Active":                          d.Consumers > 0,
		"Durable":                         true,
		"DestinationTopic":                true,
		"DestinationQueue":                false,
		"DestinationTemporary":            false,
		"PendingQueueSize":                d.Undelivered(),
		"MessageCountAwaitingAcknowledge": c.Unacked,
		"DispatchedQueueSize":             c.Unacked,
		"DispatchedCounter":               dispatchCount(c),
		"EnqueueCounter":                  c.Enqueued,
		"DequeueCounter":                  c.Acked,
	}
}

// consumerAttributes returns the attributes of a non-durable subscription. A message counts as
// dequeued when the consumer has acknowledged or returned it.
func consumerAttributes(c *adminapi.ConsumerDetails, destinationName string) map[string]any {
	return map[string]any{
		"ClientId":                        c.Client,
		"UserName":                        c.User,
		"SubscriptionId":                  c.ID,
		"DestinationName":                 destinationName,
		"Selector":                        selectorAttribute(c.Selector),
		"NoLocal":                         c.NoLocal,
		"Exclusive":                       c.Exclusive,
		"PrefetchSize":                    c.Prefetch,
		"Active":                          true,
		"Durable":                         false,
		"DestinationTopic":                len(c.Queues) == 0,
		"DestinationQueue":                len(c.Queues) > 0,
		"DestinationTemporary":            false,
		"PendingQueueSize":                c.Backlog,
		"MessageCountAwaitingAcknowledge": c.Unacked,
		"DispatchedQueueSize":             c.Unacked,
		"DiscardedCount":                  c.Dropped,
		"DispatchedCounter":               c.Delivered,
		"EnqueueCounter":                  c.Delivered + uint64(c.Backlog) + c.Dropped,
		"DequeueCounter":                  c.Delivered - uint64(c.Unacked),
	}
}

func brokerAttributes(st adminapi.Status, snap *snapshot) map[string]any {
	var depth, bytes, enqueued, acked uint64
	for _, q := range snap.queues {
		depth += q.Depth
		bytes += q.Bytes
		enqueued += q.Enqueued
		acked += q.Acked
	}
	for _, t := range snap.topics {
		enqueued += t.Details.Published
		acked += t.Acked
	}
	store := st.Usage.Store
	return map[string]any{
		"BrokerId":                      st.ClusterID,
		"BrokerVersion":                 st.Version,
		"Slave":                         st.Role != adminapi.RoleLeader,
		"Persistent":                    true,
		"StatisticsEnabled":             true,
		"Uptime":                        fmt.Sprint(uptime(st).Round(time.Second)),
		"UptimeMillis":                  uptime(st).Milliseconds(),
		"MemoryPercentUsage":            st.Usage.Memory.Percent(),
		"MemoryLimit":                   st.Usage.Memory.Limit,
		"StorePercentUsage":             store.Percent(),
		"StoreLimit":                    store.Limit,
		"JobSchedulerStorePercentUsage": store.Percent(),
		"JobSchedulerStoreLimit":        store.Limit, // scheduled messages share the store
		"TempPercentUsage":              0,
		"TempLimit":                     0, // Baton has no temporary store
		"TotalMessageCount":             depth,
		"TotalEnqueueCount":             enqueued,
		"TotalDequeueCount":             acked,
		"AverageMessageSize":            averageSize(bytes, depth),
		"TotalConsumerCount":            st.Clients.Subscriptions,
		"TotalProducerCount":            snap.details.Producers,
		"TotalQueuesCount":              len(snap.queues),
		"TotalTopicsCount":              len(snap.topics),
		"CurrentConnectionsCount":       st.Clients.Connections,
		"TotalConnectionsCount":         snap.details.Connections,
		"TransportConnectors":           map[string]any{"stomp": "stomp://" + st.Addresses[listener.STOMP]},
	}
}
