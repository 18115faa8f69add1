package shovel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/jms/primitive"
	"baton/node/broker/route"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// This file counts the messages that remain in ActiveMQ.
//
// When a consumer subscribes to a pattern such as Consumer.A.VirtualTopic.orders.>, ActiveMQ
// creates a queue with that literal name, called a wildcard queue here. A consumer must use exactly
// that name to receive from it. The statistics plugin lists wildcard queues. The destination
// advisories list only those that ActiveMQ loaded from its store at startup. Probes find the others.

// ActiveMQ's system topics.
const (
	systemPrefix         = "ActiveMQ."
	queueAdvisories      = "ActiveMQ.Advisory.Queue"
	topicAdvisories      = "ActiveMQ.Advisory.Topic"
	connectionAdvisories = "ActiveMQ.Advisory.Connection"
	masterAdvisories     = "ActiveMQ.Advisory.MasterBroker"
	schedulerTopic       = "ActiveMQ.Scheduler.Management"
	brokerStatistics     = "ActiveMQ.Statistics.Broker"

	// These names have no dot after "Destination", because older ActiveMQ versions do not accept one.
	queueStatistics = "ActiveMQ.Statistics.Destinationqueue://>"
	topicStatistics = "ActiveMQ.Statistics.Destinationtopic://>"
)

var errNoQueueList = errors.New(
	"the source does not list its queues; enable ActiveMQ's advisories or its statisticsBrokerPlugin, or name each queue")

// catalog holds the names of a broker's queues and topics.
type catalog struct {
	queues []string // queues that match OpenWireSource.Queues
	topics []string // excludes system topics and topics known to have no subscriber
	// complete is true if the statistics plugin supplied the list, which then includes wildcard
	// queues.
	complete bool

	probes       map[string]probeResult // by topic; nil if no probes were sent
	unsubscribed []string               // elements of topics that have no subscriber
}

// listAnnounced returns all destinations that the statistics plugin lists, or else the advisories. It returns
// errNoQueueList if the broker cannot list its queues. Only a selection with a pattern needs a list.
func (in *inspector) listAnnounced(ctx context.Context) (c catalog, err error) {
	if slices.ContainsFunc(in.source.Queues, destination.IsPattern) {
		c, err = in.listByStatistics(ctx)
		connectionWorks := err == nil || errors.Is(err, openwireclient.ErrRefused)
		if !c.complete && connectionWorks {
			c, err = in.listByAdvisories(ctx)
		}
	}
	return c, err
}

// listDestinations returns the catalog of the source broker. It completes the result of listAnnounced with probe messages.
func (in *inspector) listDestinations(ctx context.Context) (catalog, error) {
	c, err := in.listAnnounced(ctx)
	c.topics = slices.DeleteFunc(c.topics, func(name string) bool { return strings.HasPrefix(name, systemPrefix) })

	// Probes can be dead-lettered, and only a source that consumes all queues always removes them.
	mayProbe := slices.Contains(in.source.Queues, ">") && !in.client.Baton()
	if err == nil && !c.complete && mayProbe {
		err = in.probeTopics(ctx, &c)
	}

	c.queues = in.selectQueues(c.queues)
	slices.Sort(c.topics)
	return c, err
}

// selectQueues adds the selected names to the listed queues, and returns those that the source selects,
// sorted and without duplicates.
func (in *inspector) selectQueues(queues []string) []string {
	for _, name := range in.source.Queues {
		firstLevel, _, _ := strings.Cut(name, ".")
		if !destination.IsPattern(firstLevel) { // a pattern with only later wildcards can name a wildcard queue
			queues = append(queues, name)
		}
	}
	queues = slices.DeleteFunc(queues, func(name string) bool { return !in.source.selectsQueue(name) })
	slices.Sort(queues)
	return slices.Compact(queues)
}

// topicsWithoutQueues returns the topics whose probe reached no queue. Each is an ordinary topic, a
// virtual topic without consumer queues, or a selector-aware virtual topic.
func (c catalog) topicsWithoutQueues() []string {
	return slices.DeleteFunc(slices.Clone(c.topics), func(topic string) bool {
		probe, sent := c.probes[topic]
		reachedNoQueue := sent && !probe.refused && len(probe.queues) == 0
		return !reachedNoQueue
	})
}

// listByStatistics queries ActiveMQ's statistics plugin. Without the plugin, the catalog is empty.
func (in *inspector) listByStatistics(ctx context.Context) (c catalog, err error) {
	installed := false
	err = in.queryManagement(ctx, brokerStatistics, nil, func(*openwire.Message) { installed = true })
	if err != nil || !installed {
		return c, err
	}

	addDestination := func(m *openwire.Message) {
		fields, _ := primitive.ParseMap(m.Content)
		name, _ := fields.Get("destinationName").(string)
		if queue, ok := strings.CutPrefix(name, "queue://"); ok {
			c.queues = append(c.queues, queue)
			return
		}
		topic, isTopic := strings.CutPrefix(name, "topic://")
		if isTopic && fields.Get("consumerCount") != int64(0) { // the count includes offline durable subscribers
			c.topics = append(c.topics, topic)
		}
	}
	for _, topic := range []string{queueStatistics, topicStatistics} {
		if err := in.queryManagement(ctx, topic, nil, addDestination); err != nil {
			return catalog{}, err
		}
	}
	c.complete = true
	return c, nil
}

// listByAdvisories lists destinations by subscribing to ActiveMQ's advisory topics. A new
// subscriber receives one advisory for each existing destination.
func (in *inspector) listByAdvisories(ctx context.Context) (c catalog, err error) {
	advisoriesEnabled := false            // an advisory for this connection shows that advisories are enabled
	namesByTopic := map[string]*[]string{ // the list that receives the names from each topic
		connectionAdvisories: nil, // these advisories name no destinations
		queueAdvisories:      &c.queues,
		topicAdvisories:      &c.topics,
	}
	for topic, names := range namesByTopic {
		if topic == connectionAdvisories && in.client.Baton() { // Baton rejects the subscription
			continue
		}
		added, received, err := in.readAdvisories(ctx, topic)
		advisoriesEnabled = advisoriesEnabled || received
		if names != nil {
			*names = append(*names, added...)
		}
		if errors.Is(err, openwireclient.ErrRefused) {
			return c, fmt.Errorf("%w (%w)", errNoQueueList, err)
		}
		if err != nil {
			return c, err
		}
	}
	if !advisoriesEnabled {
		return c, errNoQueueList
	}
	return c, nil
}

// readAdvisories subscribes briefly to an advisory topic. It returns the destinations that the advisories
// report as added, and whether any advisory arrived.
func (in *inspector) readAdvisories(ctx context.Context, topic string) (names []string, received bool, err error) {
	err = in.runQuery(ctx, query{
		from:        topicNamed(topic),
		synchronous: true,
		visit: func(d *openwire.MessageDispatch) (last bool) {
			const added = 0 // value of DestinationInfo.OperationType
			received = true
			if d.Message == nil {
				return false
			}
			info, ok := d.Message.DataStructure.(*openwire.DestinationInfo)
			if ok && info.OperationType == added {
				names = append(names, info.Destination.PhysicalName)
			}
			return false
		},
	})
	return names, received, err
}

// findWildcardQueues lists the source's wildcard queues that match Queues. It ignores errors,
// because the backlog check reports them.
func (s *OpenWireSource) findWildcardQueues(ctx context.Context) []string {
	if !slices.ContainsFunc(s.Queues, destination.IsPattern) {
		return nil
	}
	in, err := s.newInspector(ctx)
	if err != nil {
		return nil
	}
	defer in.client.Close()
	c, _ := in.listDestinations(ctx)
	return slices.DeleteFunc(c.queues, func(name string) bool { return !destination.IsPattern(name) })
}

// activeMQBacklog counts the remaining messages by browsing each queue. If no pattern is selected,
// it also works with a Baton broker that lacks the shovel extension.
func (in *inspector) activeMQBacklog(ctx context.Context) (backlog Backlog, err error) {
	c, err := in.listDestinations(ctx)
	if err != nil {
		return backlog, err
	}
	sentProbes := c.probes != nil
	if sentProbes {
		c.unsubscribed, err = in.findUnsubscribedTopics(ctx, c.topics)
		if err != nil {
			return backlog, err
		}
	}

	for _, queue := range c.queues {
		count, err := in.countQueue(ctx, queue)
		if err != nil {
			return backlog, fmt.Errorf("cannot browse %s: %w", queue, err)
		}
		backlog.Left = append(backlog.Left, browsedBacklog(queue, count)...)
	}

	scheduled, err := in.countScheduled(ctx)
	if errors.Is(err, openwireclient.ErrRefused) {
		backlog.addRefusedSchedule(in.source.Queues, err)
		err = nil
	}
	backlog.Left = slices.Concat(backlog.Left, scheduled, uncountableBacklogs(c, in.source.Queues))
	if topics := c.topicsWithoutQueues(); len(topics) > 0 {
		note := fmt.Sprintf(
			"No consumer queue was found for the topics %s. "+
				"If one is a selector-aware virtual topic, ActiveMQ lists the queues of its wildcard consumers only after a restart.",
			summarizeNames(topics))
		backlog.Unchecked = append(backlog.Unchecked, note)
	}
	return backlog, err
}

// addRefusedSchedule records that the broker refused to list its scheduled messages. This fails a
// migration of all queues, because the source is usually shut down afterwards.
func (b *Backlog) addRefusedSchedule(selected []string, refusal error) {
	allSelected := slices.Contains(selected, ">")
	if allSelected {
		b.Left = append(b.Left, adminapi.Backlog{Place: "schedules", Unknown: true, Reason: refusal.Error()})
	} else {
		b.Unchecked = append(b.Unchecked, fmt.Sprintf("Scheduled messages were not checked: %v.", refusal))
	}
}

// uncountableBacklogs lists the durable subscriptions and wildcard queues that may hold messages to
// migrate, but whose backlog ActiveMQ does not report.
func uncountableBacklogs(c catalog, selected []string) (left []adminapi.Backlog) {
	allSelected := slices.Contains(selected, ">")
	var subscribed, virtual []string
	for _, topic := range c.topics {
		if !slices.Contains(c.unsubscribed, topic) {
			subscribed = append(subscribed, topic)
		}
		if c.mayHideQueues(topic, allSelected) {
			virtual = append(virtual, topic)
		}
	}

	if len(subscribed) > 0 && allSelected {
		left = append(left, adminapi.Backlog{
			Place:   "durable subscriptions to " + summarizeNames(subscribed),
			Unknown: true,
			Reason:  "ActiveMQ does not report their backlog; let the subscribers consume it",
		})
	}
	if !c.complete && len(virtual) > 0 && slices.ContainsFunc(selected, coversConsumerGroups) {
		left = append(left, adminapi.Backlog{
			Place:   "queues of wildcard consumers of " + summarizeNames(virtual),
			Unknown: true,
			Reason: "ActiveMQ lists all of them only after a restart or with its statisticsBrokerPlugin; " +
				"you can also pass the exact pattern of each consumer, such as 'Consumer.A.VirtualTopic.>'",
		})
	}
	return left
}

// mayHideQueues reports whether a topic may be a virtual topic with consumer queues that c lacks.
// allSelected means that the source consumes all queues.
func (c catalog) mayHideQueues(topic string, allSelected bool) bool {
	probe := c.probes[topic]
	if probe.refused {
		return true
	}
	if len(probe.queues) > 0 {
		return false
	}
	if route.Default().Matches(destination.Destination{Kind: destination.Topic, Name: topic}) {
		return true
	}
	isConsumerQueue := func(queue string) bool { return strings.HasSuffix(queue, "."+topic) }
	return allSelected && slices.ContainsFunc(c.queues, isConsumerQueue)
}

// coversConsumerGroups reports whether a broad pattern, such as Consumer.>, may match wildcard
// queues. A pattern for the default virtual topics of one consumer group is not broad.
func coversConsumerGroups(pattern string) bool {
	if !destination.IsPattern(pattern) {
		return false
	}
	levels := strings.Split(pattern, ".")
	if levels[0] != "Consumer" {
		return destination.IsPattern(levels[0])
	}
	oneGroup := len(levels) > 3 && !destination.IsPattern(levels[1]) && levels[2] == "VirtualTopic"
	return !oneGroup
}

// summarizeNames joins the first five names and counts the rest.
func summarizeNames(names []string) string {
	const shown = 5
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// isArtifact reports whether m exists only because of the migration. That is true of a probe, and of the advisory
// that ActiveMQ copies to each first consumer of a pattern such as Consumer.A.>. No queue stores that copy.
func isArtifact(m *openwire.Message) bool {
	isAdvisory := m.OriginalDestination == topicNamed(masterAdvisories) && destination.IsPattern(m.Destination.PhysicalName)
	return isAdvisory || isProbe(m)
}

// countQueue counts the messages of a queue, up to browseLimit.
func (in *inspector) countQueue(ctx context.Context, queue string) (count int, err error) {
	browsed := 0
	err = in.runQuery(ctx, query{
		from:   queueNamed(queue),
		browse: true,
		visit: func(d *openwire.MessageDispatch) (last bool) {
			if d.Message == nil { // the end of the queue
				return true
			}
			if d.Destination.PhysicalName == queue && !isArtifact(d.Message) { // the name of a wildcard queue also matches other queues
				count++
			}
			browsed++
			return browsed == browseLimit
		},
	})
	return count, err
}

// countScheduled counts the messages that are scheduled for the selected queues, or for any
// destination if all queues are selected.
func (in *inspector) countScheduled(ctx context.Context) (left []adminapi.Backlog, err error) {
	counts := map[string]uint64{}
	allSelected := slices.Contains(in.source.Queues, ">")
	isSelectedQueue := func(to openwire.Destination) bool {
		names := strings.Split(to.PhysicalName, ",") // a composite destination has several names
		return to.Kind == openwire.ActiveMQQueue && slices.ContainsFunc(names, in.source.selectsQueue)
	}
	browse := primitive.Map{{Name: "AMQ_SCHEDULER_ACTION", Value: "BROWSE"}}
	err = in.queryManagement(ctx, schedulerTopic, browse, func(m *openwire.Message) {
		to := m.OriginalDestination
		if allSelected || isSelectedQueue(to) {
			counts[to.String()]++
		}
	})
	for _, to := range slices.Sorted(maps.Keys(counts)) {
		left = append(left, adminapi.Backlog{
			Place:    "the schedule for " + to,
			Messages: counts[to],
			Reason:   "not due yet",
		})
	}
	return left, err
}
