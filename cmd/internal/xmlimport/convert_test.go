package xmlimport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// conversion is the content of a broker element, and the expected result.
type conversion struct {
	name, attributes, content string
	config                    string // in the format of flowConfig
	unsupported               string // in the format of listUnsupported
	mentions                  string // a part of the report
}

func (c conversion) document() string {
	return "<broker " + c.attributes + ">" + c.content + "</broker>"
}

func policyEntries(entries string) string {
	return "<destinationPolicy><policyMap><policyEntries>" + entries + "</policyEntries></policyMap></destinationPolicy>"
}

func deadLetterEntry(destination, strategy string) string {
	return "<policyEntry " + destination + "><deadLetterStrategy>" + strategy + "</deadLetterStrategy></policyEntry>"
}

func pendingLimitEntry(attributes, strategy string) string {
	return "<policyEntry " + attributes + "><pendingMessageLimitStrategy>" + strategy + "</pendingMessageLimitStrategy></policyEntry>"
}

func virtualDestinations(list string) string {
	return "<destinationInterceptors><virtualDestinationInterceptor><virtualDestinations>" + list +
		"</virtualDestinations></virtualDestinationInterceptor></destinationInterceptors>"
}

func transportConnectors(uris ...string) (text string) {
	for _, uri := range uris {
		text += `<transportConnector uri="` + uri + `"/>`
	}
	return "<transportConnectors>" + text + "</transportConnectors>"
}

func replicatedStore(attributes string) string {
	return "<persistenceAdapter><replicatedLevelDB " + attributes + "/></persistenceAdapter>"
}

func redeliveryPlugin(attributes, entries string) string {
	return "<plugins><redeliveryPlugin " + attributes + "><redeliveryPolicyMap><redeliveryPolicyMap><redeliveryPolicyEntries>" + entries +
		"</redeliveryPolicyEntries></redeliveryPolicyMap></redeliveryPolicyMap></redeliveryPlugin></plugins>"
}

var conversions = []conversion{
	{
		name:        "unknown parts",
		attributes:  `useJmx="true" useJMX="true"`,
		content:     `text<persistenceAdapter><kahaDB directory="d" typo="1"><typo a="1"/></kahaDB></persistenceAdapter>`,
		unsupported: "<broker> useJMX, <broker> text, <kahaDB> typo, <typo>",
	},
	{
		name:        "disabled features",
		attributes:  `useMirroredQueues="false" populateJMSXUserID="FALSE" deleteAllMessagesOnStartup="true"`,
		unsupported: "<broker> deleteAllMessagesOnStartup",
	},
	{name: "expression in an unused value", attributes: `brokerId="#{env.host}" dataDirectory="#{env.dir}"`},
	{name: "misplaced bean", content: `<plugins><policyEntry queue="a"/></plugins>`, unsupported: "<policyEntry>"},
	{
		name:        "repeated property",
		content:     `<destinations><queue physicalName="a"/></destinations><destinations><queue physicalName="b"/></destinations>`,
		config:      "declare: [/queue/b]",
		unsupported: "<queue>",
	},
	{name: "invalid characters in the name", attributes: `brokerName="a b/c"`, config: "broker-name: a_b_c"},
	{name: "unknown reference", attributes: `destinationPolicy="#missing"`, unsupported: "<broker> destinationPolicy"},

	{
		name:     "default sync stays durable",
		content:  replicatedStore(`zkAddress="a, b:2182/root" zkPath="/" replicas="5" zkSessionTimeout="2000" weight="2"`),
		config:   "zk: a:2181,b:2182/root, zk-path: /baton, zk-session-timeout: 2s, replicas: 5, weight: 2",
		mentions: "keeps its own default, quorum_disk",
	},
	{
		name:     "replication address",
		content:  replicatedStore(`bind="tcp://0.0.0.0:62222" hostname="mq1"`),
		mentions: "bind: bind and hostname were not copied",
	},
	{name: "no connector", mentions: "<broker>: The file has no connector that Baton supports"},
	{
		name:    "send timeout of a queue",
		content: policyEntries(`<policyEntry queue="a" sendFailIfNoSpace="true"/>`),
		config:  "destinations: [{match: /queue/a, limits: {wait: 1ms}}]",
	},
	{name: "send timeout with a pending limit",
		content: policyEntries(pendingLimitEntry(`topic="a" sendFailIfNoSpaceAfterTimeout="2000"`,
			`<constantPendingMessageLimitStrategy limit="1"/>`)),
		config: "destinations: [{match: /topic/a, slow-subscriber: {action: drop-oldest, messages: 1}, " +
			"limits: {wait: 2s}}]"},
	{
		name:     "weak sync",
		content:  replicatedStore(`sync="local_mem, remote_mem"`),
		config:   "sync: local_mem,remote_mem",
		mentions: "any failover can lose confirmed messages",
	},
	{
		name:        "invalid store",
		content:     replicatedStore(`zkAddress="a:b:c" replicas="0" sync="fast" zkPassword="ENC(secret)"`),
		unsupported: "<replicatedLevelDB> zkAddress, <replicatedLevelDB> replicas, <replicatedLevelDB> sync, <replicatedLevelDB> zkPassword",
		mentions:    "Jasypt",
	},
	{
		name:    "disabled disk syncs",
		content: `<persistenceAdapter><kahaDB enableJournalDiskSyncs="false"><locker><lease-database-locker a="1"/></locker></kahaDB></persistenceAdapter>`,
	},
	{
		name:    "store limit",
		content: `<systemUsage><systemUsage sendFailIfNoSpaceAfterTimeout="3000"><storeUsage><storeUsage limit="512 MB"/></storeUsage></systemUsage></systemUsage>`,
		config: "store-limit: 512MiB, destinations: [{match: /queue/>, limits: {wait: 3s}}, " +
			"{match: /topic/>, limits: {wait: 3s}, slow-subscriber: {action: block, timeout: 3s}}]",
	},

	{
		name:     "TLS only",
		content:  transportConnectors("nio+ssl://0.0.0.0:61617?transport.enabledProtocols=TLSv1.2", "stomp+nio+ssl://[::]:61612"),
		config:   "listen-openwire: 0.0.0.0:61617, listen-stomp: [::]:61612",
		mentions: "must trust its ca.crt",
	},
	{
		name:     "two connectors of one protocol",
		content:  transportConnectors("ssl://0.0.0.0:2", "tcp://0.0.0.0:1?maximumConnections=5"),
		config:   "listen-openwire: 0.0.0.0:1, plain: [openwire], max-connections: 10005",
		mentions: "Clients of port 2 must use port 1",
	},
	{
		name:        "local plaintext is not exposed",
		content:     transportConnectors("tcp://localhost:61616", "ssl://0.0.0.0:61617"),
		config:      "listen-openwire: 0.0.0.0:61617",
		unsupported: "<transportConnector>",
	},
	{
		name:    "WebSocket only",
		content: transportConnectors("wss://0.0.0.0:61614"),
		config:  "listen-stomp: 0.0.0.0:61614, websocket: true, websocket-origins: *",
	},
	{
		name:     "protocol detection",
		content:  transportConnectors("auto+nio://0.0.0.0:5671"),
		config:   "listen-openwire: 0.0.0.0:5671, listen-stomp: 0.0.0.0:61613, plain: [openwire, stomp]",
		mentions: "must use port 61613",
	},
	{
		name:    "detection of one protocol",
		content: transportConnectors("auto://h:1?auto.protocols=stomp"),
		config:  "listen-stomp: h:1, plain: [stomp]",
	},
	{
		name:    "connector that is not started",
		content: `<transportConnectors><transportConnector uri="stomp://h:1" autoStart="false"/></transportConnectors>`,
	},
	{
		name:    "limits that ActiveMQ ignores",
		content: transportConnectors("ssl://h:1?transport.maximumConnections=1&amp;maxFrameSize=1000"),
		config:  "listen-openwire: h:1",
	},
	{
		name:     "reserved port",
		content:  transportConnectors("ssl://0.0.0.0:61619"),
		config:   "listen-openwire: 0.0.0.0:61616",
		mentions: "must use port 61616",
	},
	{
		name:     "random port",
		content:  transportConnectors("ssl://0.0.0.0:0"),
		config:   "listen-openwire: 0.0.0.0:61616",
		mentions: "Baton needs a fixed port",
	},
	{
		name:     "frame size",
		content:  transportConnectors("ssl://h:1?wireFormat.maxFrameSize=1048576", "stomp+ssl://h:2?wireFormat.maxFrameSize=2097152"),
		config:   "listen-openwire: h:1, listen-stomp: h:2, max-body: 2MiB",
		mentions: "accepts larger messages than this connector",
	},
	{
		name:        "unsupported options",
		content:     transportConnectors("ssl://h:1?wireFormat.maxFrameSize=1073741824&amp;needClientAuth=true&amp;typo=secret"),
		config:      "listen-openwire: h:1",
		unsupported: "<transportConnector> URI option wireFormat.maxFrameSize, <transportConnector> URI option needClientAuth, <transportConnector> URI option typo",
	},
	{
		name:     "options without effect on clients",
		config:   "listen-openwire: h:1",
		mentions: "ActiveMQ ignores client options",
		content: transportConnectors(
			"ssl://h:1?jms.useCompression=true&amp;org.apache.activemq.transport.nio.SelectorManager.corePoolSize=20&amp;useLocalHost=false&amp;transport.keepAliveResponseRequired=true&amp;wireFormat.maxInactivityDurationInitialDelay=1&amp;socket.enabledCipherSuites=a&amp;wireFormat.amqp.maxFrameSize=1",
		),
	},
	{
		name: "heartbeat grace",
		content: transportConnectors("stomp+ssl://h:1?transport.hbGracePeriodMultiplier=1.6",
			"stomp+ssl://h:2?transport.hbGracePeriodMultiplier=1.2"),
		config: "listen-stomp: h:1, heartbeat-grace: 4",
	},
	{
		name:        "invalid heartbeat grace",
		content:     transportConnectors("stomp+ssl://h:1?transport.hbGracePeriodMultiplier=NaN"),
		config:      "listen-stomp: h:1",
		unsupported: "<transportConnector> URI option transport.hbGracePeriodMultiplier",
	},
	{
		name:     "timeouts that ActiveMQ ignores",
		config:   "listen-openwire: h:1, listen-stomp: h:2",
		mentions: "ActiveMQ ignores this option",
		content: transportConnectors("ssl://h:1?transport.hbGracePeriodMultiplier=8&amp;soWriteTimeout=1",
			"stomp+ssl://h:2?hbGracePeriodMultiplier=8&amp;wireFormat.maxInactivityDuration=0"),
	},
	{
		name:    "write timeout",
		content: transportConnectors("ssl://h:1?transport.soWriteTimeout=90000", "stomp+ssl://h:2?transport.soWriteTimeout=15000"),
		config:  "listen-openwire: h:1, listen-stomp: h:2, write-timeout: 1m30s",
	},
	{
		name:     "write timeout of one connector",
		content:  transportConnectors("ssl://h:1", "stomp+ssl://h:2?transport.soWriteTimeout=15000"),
		config:   "listen-openwire: h:1, listen-stomp: h:2",
		mentions: "A client that stops reading stays connected",
	},
	{
		name:     "no inactivity timeout",
		content:  transportConnectors("ssl://h:1?wireFormat.maxInactivityDuration=0"),
		config:   "listen-openwire: h:1",
		mentions: "in the URI of clients",
	},
	{
		name:     "no inactivity monitor",
		content:  transportConnectors("stomp+ssl://h:1?transport.useInactivityMonitor=false"),
		config:   "listen-stomp: h:1",
		mentions: "heart-beat:0,0",
	},
	{
		name:     "default heartbeat",
		content:  transportConnectors("stomp+ssl://h:1?transport.defaultHeartBeat=5000,0"),
		config:   "listen-stomp: h:1",
		mentions: "keeps its messages",
	},
	{
		name:     "connect timeout",
		content:  transportConnectors("ssl://h:1?transport.connectAttemptTimeout=0"),
		config:   "listen-openwire: h:1",
		mentions: "has not logged in",
	},
	{
		name:     "idle WebSocket",
		content:  transportConnectors("wss://h:1?websocket.maxIdleTime=1000"),
		config:   "listen-stomp: h:1, websocket: true, websocket-origins: *",
		mentions: "keeps idle WebSocket",
	},
	{
		name:        "unsupported transports",
		content:     transportConnectors("mqtt+nio://h:1", "http://user:secret@h:2", "tcp://h", "tcp://h:#{1+1}"),
		unsupported: "<transportConnector>, <transportConnector>, <transportConnector>, <transportConnector>",
	},

	{
		name: "individual defaults",
		content: "<destinationPolicy><policyMap><defaultEntry>" + deadLetterEntry("", "<individualDeadLetterStrategy/>") +
			"</defaultEntry></policyMap></destinationPolicy>",
		config: "destinations: [{match: /queue/>, dead-letter: {queue: ActiveMQ.DLQ.Queue.{name}}}, {match: /topic/>, dead-letter: {queue: ActiveMQ.DLQ.Topic.{name}}}]",
	},
	{
		name: "individual options",
		content: policyEntries(
			deadLetterEntry(`queue="a"`,
				`<individualDeadLetterStrategy queuePrefix="" queueSuffix=".DLQ" processNonPersistent="true" expiration="5400000"/>`) +
				deadLetterEntry(`topic="t"`,
					`<individualDeadLetterStrategy topicPrefix="D." destinationPerDurableSubscriber="true" useQueueForTopicMessages="false"/>`)),
		config:      "destinations: [{match: /queue/a, dead-letter: {queue: {name}.DLQ, non-persistent: true, expiry: 1h30m}}, {match: /topic/t, dead-letter: {queue: D.{name}.{subscription}}}]",
		unsupported: "<individualDeadLetterStrategy> useQueueForTopicMessages",
	},
	{
		name:        "invalid dead-letter queue",
		content:     policyEntries(deadLetterEntry(`queue="a"`, `<individualDeadLetterStrategy queuePrefix=""/>`)),
		unsupported: "<individualDeadLetterStrategy>",
	},
	{
		name: "shared and discarding",
		content: policyEntries(deadLetterEntry(`queue="a, b"`, `<discarding/>`) +
			deadLetterEntry(`queue="c"`, `<sharedDeadLetterStrategy processExpired="false"><deadLetterQueue>`+
				`<queue physicalName="dead"/></deadLetterQueue></sharedDeadLetterStrategy>`)),
		config: "destinations: [{match: /queue/a, dead-letter: {discard: true}}, {match: /queue/b, dead-letter: {discard: true}}, {match: /queue/c, dead-letter: {queue: dead, expired: false}}]",
	},
	{
		name: "entries do not inherit",
		content: policyEntries(`<policyEntry queue="a.>" prioritizedMessages="true"/>` +
			`<policyEntry queue="a.b" memoryLimit="1mb"/><policyEntry queue="c" memoryLimit="1mb"/>`),
		config: "destinations: [{match: /queue/a.b}, {match: /queue/a.>, ignore-priority: false}]",
	},
	{
		name:     "duplicate entry",
		content:  policyEntries(`<policyEntry queue="a" queuePrefetch="1"/><policyEntry queue="a" queuePrefetch="2"/>`),
		config:   "destinations: [{match: /queue/a, prefetch: 1, jms-prefetch: 1}]",
		mentions: "has the same destination",
	},
	{
		name:     "removal needs a period",
		content:  policyEntries(`<policyEntry queue=">" gcInactiveDestinations="true"/>`),
		mentions: "does not set schedulePeriodForDestinationPurge",
	},
	{
		name:       "removal",
		attributes: `schedulePeriodForDestinationPurge="500"`,
		content: policyEntries(`<policyEntry queue="a" gcInactiveDestinations="true"/>` +
			`<policyEntry queue="b" gcInactiveDestinations="true" inactiveTimeoutBeforeGC="1500"/><policyEntry topic=">" gcInactiveDestinations="true"/>`),
		config: "destinations: [{match: /queue/a, inactive-timeout: 1m}, {match: /queue/b, inactive-timeout: 1.5s}]",
	},
	{
		name:        "invalid timeout removes nothing",
		attributes:  `schedulePeriodForDestinationPurge="500"`,
		content:     policyEntries(`<policyEntry queue="a" gcInactiveDestinations="true" inactiveTimeoutBeforeGC="1 day"/>`),
		unsupported: "<policyEntry> gcInactiveDestinations, <policyEntry> inactiveTimeoutBeforeGC",
	},
	{
		name: "pending limits",
		content: policyEntries(pendingLimitEntry(`topic="a" topicPrefetch="10"`,
			`<prefetchRatePendingMessageLimitStrategy multiplier="2.5"/>`) +
			pendingLimitEntry(`topic="b"`, `<constantPendingMessageLimitStrategy limit="-1"/>`) +
			pendingLimitEntry(`queue="c"`, `<constantPendingMessageLimitStrategy limit="5"/>`)),
		config: "destinations: [{match: /topic/a, prefetch: 10, jms-prefetch: 10, slow-subscriber: {action: drop-oldest, messages: 25}}]",
	},
	{
		name: "entry disables the send timeout",
		content: `<systemUsage><systemUsage sendFailIfNoSpace="true"/></systemUsage>` +
			policyEntries(`<policyEntry topic="a" sendFailIfNoSpace="false"/>`),
		config: "destinations: [{match: /queue/>, limits: {wait: 1ms}}, " +
			"{match: /topic/a, limits: {wait: unlimited}, slow-subscriber: {action: block}}, " +
			"{match: /topic/>, limits: {wait: 1ms}, slow-subscriber: {action: block, timeout: 1ms}}]",
	},
	{
		name: "consumer priority",
		content: policyEntries(`<policyEntry queue="a" useConsumerPriority="false"/>` +
			`<policyEntry queue="b" useConsumerPriority="true"/>`),
		unsupported: "<policyEntry> useConsumerPriority",
	},
	{
		name:        "zero prefetch",
		content:     policyEntries(`<policyEntry queue="a" queuePrefetch="0"/>`),
		unsupported: "<policyEntry> queuePrefetch",
	},
	{
		name: "temporary destinations",
		content: policyEntries(`<policyEntry tempQueue="true" memoryLimit="1mb"/>` +
			`<policyEntry tempTopic="true" prioritizedMessages="true"/>`),
		unsupported: "<policyEntry>",
	},

	{
		name: "redelivery is combined with policies",
		content: policyEntries(`<policyEntry queue="a.*" prioritizedMessages="true"/>`) +
			redeliveryPlugin("",
				`<redeliveryPolicy queue="*.b" maximumRedeliveries="2" useExponentialBackOff="true" maximumRedeliveryDelay="60000"/>`),
		config: "destinations: [{match: /queue/a.b, ignore-priority: false, redelivery: {nack: redeliver, poison-ack: redeliver, max: 2, delay: 1s, multiplier: 5, max-delay: 1m}}, " +
			"{match: /queue/a.*, ignore-priority: false}, {match: /queue/*.b, redelivery: {nack: redeliver, poison-ack: redeliver, max: 2, delay: 1s, multiplier: 5, max-delay: 1m}}]",
	},
	{
		name:    "immediate first redelivery",
		content: redeliveryPlugin("", `<redeliveryPolicy queue="a" initialRedeliveryDelay="0" redeliveryDelay="5000"/>`),
		config:  "destinations: [{match: /queue/a, redelivery: {nack: redeliver, poison-ack: redeliver, max: 6, delay: 5s, multiplier: 1, max-delay: 5s}}]",
	},
	{
		name: "two redelivery delays",
		content: redeliveryPlugin(`sendToDlqIfMaxRetriesExceeded="false"`,
			`<redeliveryPolicy queue="a" initialRedeliveryDelay="2000" redeliveryDelay="5000"/>`),
		config:      "destinations: [{match: /queue/a, redelivery: {nack: redeliver, poison-ack: redeliver, max: 6, delay: 2s, multiplier: 3, max-delay: 5s}}]",
		unsupported: "<redeliveryPlugin> sendToDlqIfMaxRetriesExceeded",
	},
	{
		name: "dead letters get no default expiry",
		content: policyEntries(deadLetterEntry(`queue="a"`, `<individualDeadLetterStrategy queuePrefix="D."/>`)) +
			`<plugins><timeStampingBrokerPlugin zeroExpirationOverride="1000"/></plugins>`,
		config: "destinations: [{match: /queue/a, dead-letter: {queue: D.{name}}, expiry: {default: 1s}}, {match: /queue/ActiveMQ.DLQ}, {match: /queue/D.*.>}, {match: /queue/>, expiry: {default: 1s}}, {match: /topic/>, expiry: {default: 1s}}]",
	},
	{
		name:        "a ceiling alone expires nothing",
		content:     `<plugins><timeStampingBrokerPlugin ttlCeiling="1000"/></plugins>`,
		unsupported: "<timeStampingBrokerPlugin> ttlCeiling",
	},
	{
		name:    "futureOnly shortens no expiry",
		content: `<plugins><timeStampingBrokerPlugin zeroExpirationOverride="5000" ttlCeiling="1000" futureOnly="true"/></plugins>`,
		config:  "destinations: [{match: /queue/ActiveMQ.DLQ}, {match: /queue/>, expiry: {default: 1s}}, {match: /topic/>, expiry: {default: 1s}}]",
	},
	{
		name:        "discard some",
		content:     `<plugins><discardingDLQBrokerPlugin dropAll="false" dropOnly="a\.b x[0-9]+"/></plugins>`,
		config:      "destinations: [{match: /queue/a.b, dead-letter: {discard: true}}, {match: /topic/a.b, dead-letter: {discard: true}}]",
		unsupported: "<discardingDLQBrokerPlugin> dropOnly",
	},

	{
		name:        "declared",
		content:     `<destinations><queue physicalName="a,topic://b" name="x"/><queue name="a"/><queue physicalName="c.>"/></destinations>`,
		config:      "declare: [/queue/a, /topic/b]",
		unsupported: "<queue>",
	},
	{name: "repeated default virtual topic", content: virtualDestinations(`<virtualTopic name="VirtualTopic.>"/>`)},
	{
		name:     "no interceptors",
		content:  "<destinationInterceptors/>",
		config:   "default-virtual-topics: false",
		mentions: "<destinationInterceptors>: default-virtual-topics: false",
	},
	{
		name:       "virtual topic defaults",
		attributes: `useVirtualTopics="true"`,
		content:    virtualDestinations(`<virtualTopic postfix=".x"/>`),
		config:     "default-virtual-topics: false, routes: [{from: /topic/>, to: [/queue/Consumer.*.{name}.x]}]",
	},
	{
		name: "unsupported target keeps messages",
		content: virtualDestinations(`<compositeQueue name="a"><forwardTo><topic physicalName="b"/>` +
			`<filteredDestination queue="c" selector="XPATH '/a'"/></forwardTo></compositeQueue>`),
		config:      "default-virtual-topics: false, routes: [{from: /queue/a, to: [/topic/b]}]",
		unsupported: "<filteredDestination>",
	},
	{
		name: "routing cycle",
		content: virtualDestinations(`<compositeQueue name="a"><forwardTo><topic physicalName="b"/></forwardTo></compositeQueue>
		<compositeTopic name="b" forwardOnly="false"><forwardTo><queue physicalName="a"/></forwardTo></compositeTopic>`),
		config:      "default-virtual-topics: false, routes: [{from: /queue/a, to: [/topic/b], forward-only: true}]",
		unsupported: "<compositeTopic>",
		mentions:    "routing cycle",
	},
	{
		name: "route from a dead-letter queue",
		content: virtualDestinations(`<compositeQueue name="ActiveMQ.DLQ"><forwardTo><queue physicalName="b"/></forwardTo>` +
			`</compositeQueue>`),
		config:      "default-virtual-topics: false, routes: [{from: /queue/ActiveMQ.DLQ, to: [/queue/b], forward-only: true}]",
		unsupported: "<compositeQueue>",
		mentions:    "never matches the dead letters in ActiveMQ.DLQ",
	},
	{
		name: "route from individual dead-letter queues",
		content: virtualDestinations(`<compositeQueue name="dead.*"><forwardTo><topic physicalName="b"/></forwardTo></compositeQueue>`) +
			`<destinationPolicy><policyMap><policyEntries><policyEntry queue="a"><deadLetterStrategy><individualDeadLetterStrategy queuePrefix="dead."/></deadLetterStrategy></policyEntry></policyEntries></policyMap></destinationPolicy>`,
		config:      "default-virtual-topics: false, routes: [{from: /queue/dead.*, to: [/topic/b], forward-only: true}], destinations: [{match: /queue/a, dead-letter: {queue: dead.{name}}}]",
		unsupported: "<compositeQueue>",
		mentions:    "never matches the dead letters in dead.{name}",
	},
}

func TestConversions(t *testing.T) {
	for _, c := range conversions {
		t.Run(c.name, func(t *testing.T) {
			result, _ := mustImport(t, testOptions(c.document()))
			require.Equal(t, c.config, flowConfig(t, result))
			require.Equal(t, c.unsupported, listUnsupported(result.Report))
			require.Contains(t, result.Report.String(), c.mentions)
			require.NotContains(t, result.Report.String(), "secret")
		})
	}
}

func TestBeansOfJDBCStoreAreNotNeeded(t *testing.T) {
	result, _ := mustImport(t, testOptions(`<beans><context:annotation-config/>
		<bean id="db" class="org.springframework.jndi.JndiObjectFactoryBean"><property name="jndiName" value="jdbc/a"/></bean>
		<bean id="sql" class="org.apache.activemq.store.jdbc.Statements"/><bean id="other" class="com.example.Other"/>
		<broker><persistenceAdapter><jdbcPersistenceAdapter dataSource="#db"><property name="statements" ref="sql"/>`+
		`</jdbcPersistenceAdapter></persistenceAdapter></broker></beans>`))
	require.Equal(t, "<bean Other>", listUnsupported(result.Report))
}
