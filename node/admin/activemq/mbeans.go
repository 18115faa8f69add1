package activemq

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"baton/node/admin/adminapi"
)

const (
	domain        = "org.apache.activemq"
	brokerKey     = "brokerName"
	brokerDefault = "localhost"
)

// mbean is a JMX MBean. Its attributes are computed on demand.
type mbean struct {
	name       objectName
	class      string
	attributes func() map[string]any
}

// asReference returns the MBean's name in the format of an attribute that refers to an MBean.
func (o *mbean) asReference() any { return map[string]any{"objectName": o.name.String()} }

// buildMBeans returns all MBeans of the node, using the given broker name.
func (s Source) buildMBeans(broker string) []*mbean {
	st, every := s.Status(), s.Queues()
	queues, durables := ordinaryQueues(every), s.listSubscribers(every)
	name := func(more ...string) objectName {
		n := objectName{domain: domain, keys: map[string]string{"type": "Broker", brokerKey: broker}}
		for i := 0; i < len(more); i += 2 {
			n.keys[more[i]] = more[i+1]
		}
		return n
	}
	all := []*mbean{
		{name("service", "Health"), domain + ".broker.jmx.HealthView", func() map[string]any { return map[string]any{"CurrentStatus": cmp.Or(st.Reason, "Good")} }},
		{objectName{domain: "java.lang", keys: map[string]string{"type": "Memory"}}, "sun.management.MemoryImpl", func() map[string]any {
			used := st.Process.RSSBytes // the resident set size is reported as the Java heap
			return map[string]any{"HeapMemoryUsage": map[string]any{"init": 0, "used": used, "committed": used, "max": -1}}
		}},
		{objectName{domain: "java.lang", keys: map[string]string{"type": "Runtime"}}, "sun.management.RuntimeImpl", func() map[string]any {
			return map[string]any{"Uptime": uptime(st).Milliseconds(), "StartTime": st.StartedAt.UnixMilli()}
		}},
	}
	refs := map[string][]any{"Queues": {}, "Topics": {}, "DurableTopicSubscribers": {}, "InactiveDurableTopicSubscribers": {}}
	add := func(list string, o *mbean) {
		all, refs[list] = append(all, o), append(refs[list], o.asReference())
	}
	for i := range queues {
		add("Queues", &mbean{name("destinationType", "Queue", "destinationName", encodeNamePart(queues[i].Name)), domain + ".broker.jmx.QueueView",
			func() map[string]any { return queueAttributes(&queues[i]) }})
	}
	subscriptions := map[string][]any{} // subscription references, keyed by topic
	for i := range durables {
		d, list := &durables[i], "DurableTopicSubscribers"
		if d.Consumers == 0 {
			list = "InactiveDurableTopicSubscribers"
		}
		o := &mbean{name("destinationType", "Topic", "destinationName", encodeNamePart(d.Destination), "endpoint", "Consumer", "clientId", encodeNamePart(d.ClientID),
			"consumerId", "Durable("+encodeNamePart(d.ClientID+":"+d.Name)+")"), domain + ".broker.jmx.DurableSubscriptionView", func() map[string]any { return subscriberAttributes(d) }}
		add(list, o)
		subscriptions[d.Destination] = append(subscriptions[d.Destination], o.asReference())
	}
	for _, t := range aggregateTopics(durables) {
		add("Topics", &mbean{name("destinationType", "Topic", "destinationName", encodeNamePart(t.Name)), domain + ".broker.jmx.TopicView", func() map[string]any {
			a := queueAttributes(&t)
			a["Subscriptions"] = subscriptions[t.Name]
			return a
		}})
	}
	return append(all, &mbean{name(), domain + ".broker.jmx.BrokerView", func() map[string]any {
		a := brokerAttributes(st, queues)
		a["BrokerName"] = broker
		for list, names := range refs {
			a[list] = names
		}
		return a
	}})
}

// ordinaryQueues returns the queues that do not belong to a durable subscription.
func ordinaryQueues(all []adminapi.Queue) []adminapi.Queue {
	return slices.DeleteFunc(slices.Clone(all), func(q adminapi.Queue) bool { return q.Subscription != "" })
}

func uptime(st adminapi.Status) time.Duration { return max(st.Now.Sub(st.StartedAt), 0) }

func averageSize(bytes, n uint64) uint64 {
	if n == 0 {
		return 0
	}
	return bytes / n
}

// dispatchCount returns the number of deliveries from a queue, including redeliveries.
func dispatchCount(q adminapi.Queue) uint64 { return q.Acked + uint64(q.Pending) + q.Redelivered }

func queueAttributes(q *adminapi.Queue) map[string]any {
	return map[string]any{
		"Name": q.Name, "QueueSize": q.Depth, "ConsumerCount": q.Consumers, "EnqueueCount": q.Enqueued, "DequeueCount": q.Acked,
		"DispatchCount": dispatchCount(*q), "InFlightCount": q.Pending, "ExpiredCount": q.Expired, "Paused": q.Paused,
		"MemoryPercentUsage": 0, // Baton keeps queued messages on disk
		"ProducerCount":      0, // ActiveMQ also reports 0 for STOMP producers
		"BlockedSends":       q.BlockedProducers, "StoreMessageSize": q.Bytes, "AverageMessageSize": averageSize(q.Bytes, q.Depth), "DuplicateFromStoreCount": q.Duplicates,
	}
}

func brokerAttributes(st adminapi.Status, queues []adminapi.Queue) map[string]any {
	var depth, bytes, enqueued, acked uint64
	for _, q := range queues {
		depth, bytes, enqueued, acked = depth+q.Depth, bytes+q.Bytes, enqueued+q.Enqueued, acked+q.Acked
	}
	return map[string]any{
		"BrokerId": st.ClusterID, "BrokerVersion": st.Version, "Slave": st.Role != adminapi.RoleLeader, "Persistent": true, "StatisticsEnabled": true,
		"Uptime": fmt.Sprint(uptime(st).Round(time.Second)), "UptimeMillis": uptime(st).Milliseconds(),
		"MemoryPercentUsage": st.Usage.Memory.Percent(), "MemoryLimit": st.Usage.Memory.Limit,
		// The Temp attributes are zero, because Baton has no temporary store.
		"StorePercentUsage": st.Usage.Store.Percent(), "StoreLimit": st.Usage.Store.Limit, "TempPercentUsage": 0, "TempLimit": 0,
		"TotalMessageCount": depth, "TotalEnqueueCount": enqueued, "TotalDequeueCount": acked, "AverageMessageSize": averageSize(bytes, depth),
		"TotalConsumerCount": st.Clients.Subscriptions, "TotalProducerCount": 0, "CurrentConnectionsCount": st.Clients.Connections,
		"TotalConnectionsCount": st.Clients.Connections, "TransportConnectors": map[string]any{"stomp": "stomp://" + st.Addresses.Stomp},
	}
}
