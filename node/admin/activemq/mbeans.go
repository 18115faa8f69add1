package activemq

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/destination"
)

const (
	domain    = "org.apache.activemq"
	brokerKey = "brokerName"
)

// mbean is a JMX MBean. Its attributes are computed on demand.
type mbean struct {
	name       objectName
	class      string
	attributes func() map[string]any
}

// references returns the MBeans' names in the format of an attribute that refers to MBeans.
func references(list []*mbean) []any {
	out := make([]any, len(list))
	for i, o := range list {
		out[i] = map[string]any{"objectName": o.name.String()}
	}
	return out
}

// An mbeanBuilder creates the MBeans of one broker.
type mbeanBuilder struct {
	broker string
	all    []*mbean
	lists  map[string][]*mbean // by the broker attribute that lists them
	// subscriptions holds the subscriptions by destination type and subscribed name or wildcard.
	subscriptions map[string]*destination.Tree[*mbean]
}

// buildMBeans returns all MBeans of the node, using the given broker name.
func (s Source) buildMBeans(broker string) []*mbean {
	st := s.Status()
	snap := s.takeSnapshot()
	b := newMBeanBuilder(broker, st)
	b.addMBean("HealthView", func() map[string]any {
		return map[string]any{"CurrentStatus": cmp.Or(st.Reason, "Good")}
	}, "service", "Health")
	for i := range snap.queues {
		b.addDestination("Queue", &snap.queues[i])
	}
	for i := range snap.topics {
		b.addDestination("Topic", &snap.topics[i])
	}
	for i := range snap.durables {
		b.addDurable(&snap.durables[i])
	}
	for i := range snap.details.Consumers {
		b.addConsumer(&snap.details.Consumers[i])
	}
	b.addMBean("BrokerView", func() map[string]any {
		attributes := brokerAttributes(st, snap)
		attributes["BrokerName"] = broker
		for name, list := range b.lists {
			attributes[name] = references(list)
		}
		return attributes
	})
	return b.all
}

// newMBeanBuilder returns a builder that holds only the runtime MBeans. Each list of the broker's MBean
// starts empty.
func newMBeanBuilder(broker string, st adminapi.Status) *mbeanBuilder {
	return &mbeanBuilder{
		broker:        broker,
		all:           runtimeMBeans(st),
		subscriptions: map[string]*destination.Tree[*mbean]{"Queue": {}, "Topic": {}},
		lists: map[string][]*mbean{
			"Queues":                          nil,
			"Topics":                          nil,
			"QueueSubscribers":                nil,
			"TopicSubscribers":                nil,
			"DurableTopicSubscribers":         nil,
			"InactiveDurableTopicSubscribers": nil,
		},
	}
}

// runtimeMBeans returns substitutes for the Memory and Runtime MBeans of a Java virtual machine.
func runtimeMBeans(st adminapi.Status) []*mbean {
	return []*mbean{
		{
			objectName{domain: "java.lang", keys: map[string]string{"type": "Memory"}},
			"sun.management.MemoryImpl",
			func() map[string]any {
				// The whole resident set is reported as the Java heap.
				return map[string]any{
					"HeapMemoryUsage":                memoryUsage(st.Process.RSSBytes),
					"NonHeapMemoryUsage":             memoryUsage(0),
					"ObjectPendingFinalizationCount": 0,
				}
			},
		},
		{
			objectName{domain: "java.lang", keys: map[string]string{"type": "Runtime"}},
			"sun.management.RuntimeImpl",
			func() map[string]any {
				return map[string]any{"Uptime": uptime(st).Milliseconds(), "StartTime": st.StartedAt.UnixMilli()}
			},
		},
	}
}

// memoryUsage returns a java.lang.management.MemoryUsage without a maximum.
func memoryUsage(bytes uint64) map[string]any {
	return map[string]any{"init": 0, "used": bytes, "committed": bytes, "max": -1}
}

// addMBean adds an MBean of the broker. The keys are pairs of a name and an unescaped value.
func (b *mbeanBuilder) addMBean(class string, attributes func() map[string]any, keys ...string) *mbean {
	bean := &mbean{
		name:       objectName{domain: domain, keys: map[string]string{}},
		class:      domain + ".broker.jmx." + class,
		attributes: attributes,
	}
	allKeys := append([]string{"type", "Broker", brokerKey, b.broker}, keys...)
	for pair := range slices.Chunk(allKeys, 2) {
		bean.name.keys[pair[0]] = encodeNamePart(pair[1])
		bean.name.order = append(bean.name.order, pair[0])
	}
	b.all = append(b.all, bean)
	return bean
}

// addDestination adds the MBean of a destination, whose kind is "Queue" or "Topic".
func (b *mbeanBuilder) addDestination(kind string, d *destinationRow) {
	getAttributes := func() map[string]any {
		attributes := destinationAttributes(d)
		subscriptions := slices.Collect(b.subscriptions[kind].PatternsMatching(d.Name))
		attributes["Subscriptions"] = references(subscriptions)
		return attributes
	}
	bean := b.addMBean(kind+"View", getAttributes, "destinationType", kind, "destinationName", d.Name)
	list := kind + "s" // "Queues" or "Topics"
	b.lists[list] = append(b.lists[list], bean)
}

func (b *mbeanBuilder) addDurable(d *durableRow) {
	bean := b.addMBean("DurableSubscriptionView", func() map[string]any { return durableAttributes(d) },
		"destinationType", "Topic",
		"destinationName", d.Destination,
		"endpoint", "Consumer",
		"clientId", d.ClientID,
		"consumerId", "Durable("+d.ClientID+":"+d.Name+")")
	list := "DurableTopicSubscribers"
	if d.Consumers == 0 {
		list = "InactiveDurableTopicSubscribers"
	}
	b.lists[list] = append(b.lists[list], bean)
	b.subscriptions["Topic"].Add(d.Destination, bean)
}

// addConsumer adds the MBean of a non-durable subscription. A subscription to both queues and topics
// is named after its queues.
func (b *mbeanBuilder) addConsumer(c *adminapi.ConsumerDetails) {
	kind := "Queue"
	class := "SubscriptionView"
	name := strings.Join(c.Queues, ",")
	if name == "" {
		kind = "Topic"
		class = "TopicSubscriptionView"
		name = strings.Join(c.Topics, ",")
	}
	bean := b.addMBean(class, func() map[string]any { return consumerAttributes(c, name) },
		"destinationType", kind,
		"destinationName", name,
		"endpoint", "Consumer",
		"clientId", c.Client,
		"consumerId", strconv.FormatUint(c.ID, 10))
	b.lists[kind+"Subscribers"] = append(b.lists[kind+"Subscribers"], bean)
	for _, name := range c.Queues {
		b.subscriptions["Queue"].Add(name, bean)
	}
	for _, name := range c.Topics {
		b.subscriptions["Topic"].Add(name, bean)
	}
}
