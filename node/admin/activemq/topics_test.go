package activemq_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/activemq"
	"baton/node/adminapi"
)

const brokerMBean = "org.apache.activemq:type=Broker,brokerName=amq"

// busySource returns a broker with non-durable subscribers, producers and a virtual topic.
func busySource() activemq.Source {
	s := source()
	s.BrokerName = "amq"
	s.Subscriptions = func() ([]adminapi.Subscription, error) {
		return []adminapi.Subscription{{Name: "Consumer.g.VirtualTopic.x", Destination: "/topic/VirtualTopic.x"}}, nil
	}
	s.Details = func() adminapi.Details {
		return adminapi.Details{
			Producers:   3,
			Connections: 9,
			Queues: map[string]adminapi.DestinationDetails{
				"orders": {
					Producers: 2,
					Waits:     adminapi.Waits{Count: 2, Sum: 15, Min: 5, Max: 10},
					Memory:    adminapi.Utilization{Used: 30, Limit: 100},
				},
			},
			Topics: map[string]adminapi.DestinationDetails{
				"prices.eur":     {Published: 7, Delivered: 10},
				"unheard":        {Producers: 1},
				"VirtualTopic.x": {},
			},
			Consumers: []adminapi.ConsumerDetails{
				{ID: 1, Client: "app", Topics: []string{"prices.eur"}, Delivered: 3, Unacked: 2, Backlog: 4},
				{ID: 2, Client: "ticker", Topics: []string{"prices.>"}, Delivered: 7},
				{ID: 3, Client: "127.0.0.1:5", Queues: []string{"orders"}, Prefetch: 10},
			},
		}
	}
	return s
}

// readValue returns the value of a successful GET request.
func readValue[T any](t *testing.T, s activemq.Source, path string) T {
	t.Helper()
	var got struct {
		Status int
		Value  T
	}
	text := sendRequest(t, s, "GET", path, "")
	require.NoError(t, json.Unmarshal([]byte(text), &got))
	require.Equal(t, 200, got.Status, text)
	return got.Value
}

// readClients follows an attribute that lists subscriptions, and returns their client IDs.
func readClients(t *testing.T, s activemq.Source, attribute string) (clients []string) {
	t.Helper()
	for _, ref := range readValue[[]struct{ ObjectName string }](t, s, "/read/"+attribute) {
		clients = append(clients, readValue[string](t, s, "/read/"+ref.ObjectName+"/ClientId"))
	}
	return clients
}

func TestTopicsWithoutDurableSubscriptions(t *testing.T) {
	s := busySource()
	topic := brokerMBean + ",destinationType=Topic,destinationName="
	require.Equal(t, map[string]int{
		"ConsumerCount": 2,
		"EnqueueCount":  7,
		"DispatchCount": 10,
		"InFlightCount": 2,
		"DequeueCount":  8,
		"QueueSize":     0,
	},
		readValue[map[string]int](t, s,
			"/read/"+topic+"prices.eur/ConsumerCount,EnqueueCount,DispatchCount,InFlightCount,DequeueCount,QueueSize"))
	require.Equal(t, 1, readValue[int](t, s, "/read/"+topic+"unheard/ProducerCount"))
	require.ElementsMatch(t, []string{"app", "ticker"}, readClients(t, s, topic+"prices.eur/Subscriptions"))
	require.Equal(t, []string{"app", "ticker"}, readClients(t, s, brokerMBean+"/TopicSubscribers"))
	require.Equal(t, map[string]int{
		"PendingQueueSize":    4,
		"DispatchedQueueSize": 2,
		"EnqueueCounter":      7,
		"DequeueCounter":      1,
	},
		readValue[map[string]int](t, s, "/read/"+topic+"prices.eur,endpoint=Consumer,clientId=app,consumerId=1/"+
			"PendingQueueSize,DispatchedQueueSize,EnqueueCounter,DequeueCounter"))

	require.Contains(t, page(s.TopicPage), `<topic name="prices.eur">

  <stats size="0"
         consumerCount="2"
         enqueueCount="7"
         dequeueCount="8"/>`)
	require.Contains(t, page(s.TopicPage), `<topic name="VirtualTopic.x">`)
	require.NotContains(t, page(s.SubscriberPage), "<subscriber ", "the queue of a virtual topic is not a durable subscriber")
}

func TestQueueAndBrokerDetails(t *testing.T) {
	s := busySource()
	queue := brokerMBean + ",destinationType=Queue,destinationName=orders"
	require.Equal(t, map[string]float64{
		"AverageEnqueueTime": 7.5,
		"MinEnqueueTime":     5,
		"MaxEnqueueTime":     10,
		"ProducerCount":      2,
		"MemoryPercentUsage": 30,
	},
		readValue[map[string]float64](t, s,
			"/read/"+queue+"/AverageEnqueueTime,MinEnqueueTime,MaxEnqueueTime,ProducerCount,MemoryPercentUsage"))
	require.Equal(t, []string{"127.0.0.1:5"}, readClients(t, s, queue+"/Subscriptions"))
	require.Equal(t, []string{"127.0.0.1:5"}, readClients(t, s, brokerMBean+"/QueueSubscribers"))
	require.Equal(t, map[string]int{"TotalProducerCount": 3, "TotalConnectionsCount": 9, "TotalEnqueueCount": 12},
		readValue[map[string]int](t, s, "/read/"+brokerMBean+"/TotalProducerCount,TotalConnectionsCount,TotalEnqueueCount"))
}

func TestPatternsFindTheConfiguredBrokerName(t *testing.T) {
	s := busySource()
	for _, pattern := range []string{"*", "am*"} {
		require.Equal(t, []string{"org.apache.activemq:brokerName=amq,type=Broker"},
			readValue[[]string](t, s, "/search/org.apache.activemq:type=Broker,brokerName="+pattern))
	}
	require.Equal(t, "localhost", readValue[string](t, s, "/read/org.apache.activemq:type=Broker,brokerName=localhost/BrokerName"))
}

func TestDeadLetterQueueAttribute(t *testing.T) {
	s := busySource()
	queue := "/read/" + brokerMBean + ",destinationType=Queue,destinationName="
	s.Queues = func() []adminapi.Queue {
		return []adminapi.Queue{{Name: "q"}, {Name: "q.failed", DeadLetterQueue: true}}
	}
	require.False(t, readValue[bool](t, s, queue+"q/DLQ"))
	require.True(t, readValue[bool](t, s, queue+"q.failed/DLQ"))
}

func TestWildcardOfNonDurableSubscriberIsNotATopic(t *testing.T) {
	require.NotContains(t, page(busySource().TopicPage), "prices.&gt;")
	require.Len(t, readValue[[]any](t, busySource(), "/read/"+brokerMBean+"/Topics"), 3)
}

func TestMissingSelectorIsNull(t *testing.T) {
	require.Nil(t, readValue[any](t, busySource(),
		"/read/"+brokerMBean+",destinationType=Queue,destinationName=orders,endpoint=Consumer,clientId=127.0.0.1_5,consumerId=3/Selector"))
}

// Telegraf's example for ActiveMQ reads these attributes in one request.
func TestMemoryAttributesOfTelegraf(t *testing.T) {
	require.Len(t, readValue[map[string]any](t, source(),
		"/read/java.lang:type=Memory/HeapMemoryUsage,NonHeapMemoryUsage,ObjectPendingFinalizationCount"), 3)
}
