package activemq_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/admin/activemq"
	"baton/node/adminapi"
)

var queues = []adminapi.Queue{
	{Name: `a<b&"c" d/e`, Depth: 2, Enqueued: 2},
	{Name: "orders", Depth: 3, Enqueued: 3, Consumers: 1, Unacked: 1},
	{Name: "\x02x", ClientID: "cid", Subscription: "dur", Depth: 4, Enqueued: 5, Acked: 1},
}

func source() activemq.Source {
	now := time.Now()
	return activemq.Source{
		BrokerName: "localhost",
		Details:    func() adminapi.Details { return adminapi.Details{} },
		Status: func() adminapi.Status {
			return adminapi.Status{
				Version:   "1",
				Role:      adminapi.RoleLeader,
				StartedAt: now,
				Now:       now.Add(time.Minute),
				Usage:     adminapi.Usage{Store: adminapi.Utilization{Used: 1, Limit: 4}},
			}
		},
		Queues: func() []adminapi.Queue { return queues },
		Subscriptions: func() ([]adminapi.Subscription, error) {
			return []adminapi.Subscription{{
				ClientID:    "cid",
				Name:        "dur",
				Destination: "/topic/news",
				Selector:    "a = 'b'",
				Depth:       4,
			}}, nil
		},
	}
}

// sendRequest sends a request to a server with a node's routes.
func sendRequest(t *testing.T, s activemq.Source, method, path, body string) string {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/jolokia", s.Jolokia)
	mux.HandleFunc("/api/jolokia/{path...}", s.Jolokia)
	w := httptest.NewRecorder()
	at, err := url.Parse("/api/jolokia" + strings.ReplaceAll(path, " ", "%20"))
	require.NoError(t, err)
	mux.ServeHTTP(w, &http.Request{
		Method: method,
		URL:    at,
		Body:   httptest.NewRequest(method, "/", strings.NewReader(body)).Body,
		Host:   "x",
	})
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	return regexp.MustCompile(`,"timestamp":\d+`).ReplaceAllString(w.Body.String(), "")
}

// The responses must equal ActiveMQ's, value for value.
func TestResponsesMatchActiveMQ(t *testing.T) {
	text, err := os.ReadFile("testdata/answers.txt")
	require.NoError(t, err)
	n := 0
	for pair := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		asked, want, _ := strings.Cut(pair, "\n")
		if asked[0] == '#' {
			continue
		}
		n++
		method, rest, _ := strings.Cut(asked, " ")
		path, body := rest, ""
		if method == "POST" {
			path, body = "/", rest
		}
		require.JSONEq(t, want, sendRequest(t, source(), method, path, body), asked)
	}
	require.Greater(t, n, 20)
}

func TestBrokerMBeanAttributes(t *testing.T) {
	var got struct{ Value map[string]any }
	require.NoError(t, json.Unmarshal([]byte(sendRequest(t, source(), "GET",
		"/read/org.apache.activemq:type=Broker,brokerName=amq1", "")), &got))
	for name, want := range map[string]any{
		"BrokerName":         "amq1",
		"TotalMessageCount":  5.0,
		"TotalEnqueueCount":  5.0,
		"StorePercentUsage":  25.0,
		"MemoryPercentUsage": 0.0,
		"TempPercentUsage":   0.0,
		"UptimeMillis":       60000.0,
		"Slave":              false,
		"BrokerVersion":      "1",
	} {
		require.Equal(t, want, got.Value[name], name)
	}
	require.Len(t, got.Value["Queues"], 2)
	require.Contains(t, sendRequest(t, source(), "GET", "/read/java.lang:type=Memory/HeapMemoryUsage/used", ""), `"value":0`)
}

// Monitoring tools find durable subscriptions through their topic's MBean.
func TestTopicMBeanListsSubscribers(t *testing.T) {
	type names []struct{ ObjectName string }
	var topic struct {
		Value struct {
			EnqueueCount  int
			Subscriptions names
		}
	}
	require.NoError(t, json.Unmarshal([]byte(sendRequest(t, source(), "GET",
		"/read/org.apache.activemq:type=Broker,brokerName=b,destinationType=Topic,destinationName=news", "")), &topic))
	require.Equal(t, 5, topic.Value.EnqueueCount)
	const subscription = "org.apache.activemq:brokerName=b,clientId=cid,consumerId=Durable(cid_dur),destinationName=news,destinationType=Topic,endpoint=Consumer,type=Broker"
	require.Equal(t, names{{subscription}}, topic.Value.Subscriptions)
	got := sendRequest(t, source(), "GET", "/read/"+subscription+"/Active,PendingQueueSize,ClientId", "")
	require.Contains(t, got, `"value":{"Active":false,"ClientId":"cid","PendingQueueSize":4}`)
	require.Contains(t, sendRequest(t, source(), "GET",
		"/read/org.apache.activemq:type=Broker,brokerName=b/InactiveDurableTopicSubscribers", ""), subscription)
	every := sendRequest(t, source(), "GET",
		"/search/org.apache.activemq:brokerName=*,destinationName=*,destinationType=Topic,type=Broker", "")
	require.Contains(t, every,
		`"value":["org.apache.activemq:brokerName=localhost,destinationName=news,destinationType=Topic,type=Broker"]`)
}

func TestWriteRequestsAreRejected(t *testing.T) {
	const queue = `org.apache.activemq:type=Broker,brokerName=localhost,destinationType=Queue,destinationName=orders`
	for _, got := range []string{
		sendRequest(t, source(), "GET", "/exec/"+queue+"/purge", ""), sendRequest(t, source(), "GET", "/write/"+queue+"/MaxPageSize/3", ""),
		sendRequest(t, source(), "POST", "", `{"type":"exec","mbean":"`+queue+`","operation":"purge"}`),
	} {
		require.Contains(t, got, `"status":403`)
		require.Contains(t, got, "is read-only")
	}
}

func TestRequestForms(t *testing.T) {
	const orders = `"mbean":"org.apache.activemq:type=Broker,brokerName=localhost,destinationType=Queue,destinationName=orders"`
	for _, c := range []struct{ query, body, want string }{
		{"", `{"type":"read",` + orders + `,"attribute":"QueueSize,ConsumerCount"}`, `"value":{"ConsumerCount":1,"QueueSize":3}`},
		{"", `{"type":"list","config":{"maxDepth":"1"}}`, `"value":{"java.lang":"1","org.apache.activemq":"1"}`},
		{"", `{"type":"list","config":{"maxDepth":"deep"}}`, `"status":400`},
		{"?ignoreErrors=true", `{"type":"read",` + orders + `,"attribute":["Nope"]}`, `"status":200`},
		{"?ignoreErrors=true", `{"type":"read",` + orders + `,"attribute":["Nope"],"config":{"ignoreErrors":false}}`, `"status":404`},
		{
			"",
			`{"type":"read","mbean":"java.lang:*","attribute":"HeapMemoryUsage","path":"*/*/max"}`,
			`"value":{"java.lang:type=Memory":{"HeapMemoryUsage":-1}}`,
		},
		{
			"",
			`{"type":"list","path":"org.apache.activemq/type=Broker,brokerName=localhost,destinationType=Queue,destinationName=a<b&_c_ d!/e/attr/QueueSize"}`,
			`"type":"long"`,
		},
	} {
		require.Contains(t, sendRequest(t, source(), "POST", "/"+c.query, c.body), c.want, c.body)
	}
}

func TestListAndVersion(t *testing.T) {
	require.Contains(t, sendRequest(t, source(), "GET", "", ""), `"protocol":"7.2"`)
	require.JSONEq(t, `{"request":{"type":"list"},"value":{"java.lang":"1","org.apache.activemq":"1"},"status":200}`,
		sendRequest(t, source(), "GET", "/list?maxDepth=1", ""))
	const path = "org.apache.activemq/brokerName=localhost,destinationName=orders,destinationType=Queue,type=Broker/attr/QueueSize"
	got := sendRequest(t, source(), "POST", "/", `{"type":"list","path":"`+path+`"}`)
	require.Contains(t, got, `{"desc":"","rw":false,"type":"long"}`)
	require.Contains(t, sendRequest(t, source(), "GET", "/list/nowhere", ""), `"status":404`)
}

func TestRequestCostIsBounded(t *testing.T) {
	s := source()
	many := make([]adminapi.Queue, 10_000)
	for i := range many {
		many[i].Name = "q"
	}
	s.Queues = func() []adminapi.Queue { return many }
	one := `{"type":"read","mbean":"org.apache.activemq:destinationType=Queue,*","attribute":"QueueSize"}`
	require.NotContains(t, sendRequest(t, s, "POST", "/", one), "the request is too large")
	require.Contains(t, sendRequest(t, s, "POST", "/", "["+strings.Repeat(one+",", 50)+one+"]"), "the request is too large")
	require.Contains(t, sendRequest(t, s, "POST", "/", strings.Repeat(" ", 2<<20)), `"status":400`)
	for _, body := range []string{
		"", "{", "[{}]x", "null", `[null]`, `{"attribute":3}`, `{"type":"read","mbean":":"}`,
		`{"type":"read","mbean":"a:b"}`, `{"type":"read"}`, `{}{}`, `{},{}`,
	} {
		require.Contains(t, sendRequest(t, s, "POST", "/", body), `"status":400`, body)
	}
}

func page(h http.HandlerFunc) string {
	w := httptest.NewRecorder()
	h(w, nil)
	return w.Body.String()
}

func TestPages(t *testing.T) {
	s := source()
	require.Equal(t, `<queues>

<queue name="a&lt;b&amp;&#34;c&#34; d/e">

  <stats size="2"
         consumerCount="0"
         enqueueCount="2"
         dequeueCount="0"/>

</queue>

<queue name="orders">

  <stats size="3"
         consumerCount="1"
         enqueueCount="3"
         dequeueCount="0"/>

</queue>

</queues>
`, page(s.QueuePage))
	require.Contains(t, page(s.TopicPage), `<topic name="news">

  <stats size="0"
         consumerCount="1"
         enqueueCount="5"
         dequeueCount="1"/>

</topic>`)
	require.Contains(t, page(s.SubscriberPage), `destinationName="news"
            selector="a = &#39;b&#39;"
            active="no" >
  <stats pendingQueueSize="4"
         dispatchedQueueSize="0"
         dispatchedCounter="1"
         enqueueCounter="5"
         dequeueCounter="1"/>`)
	s.Subscriptions = func() ([]adminapi.Subscription, error) { return nil, errors.New("it does not lead") }
	require.NotContains(t, page(s.SubscriberPage), "<subscriber ")
}

func TestResponseMemoryIsBounded(t *testing.T) {
	batontest.Long(t, "builds five responses of the largest size")
	many := make([]adminapi.Queue, 1000)
	for i := range many {
		many[i].Name = fmt.Sprint("q", i)
	}
	s := source()
	s.Queues = func() []adminapi.Queue { return many }
	for request, count := range map[string]int{
		`{"type":"list"}`: 8,
		`{"type":"read","mbean":"org.apache.activemq:*"}`:                                                  60,
		`{"type":"read","mbean":"org.apache.activemq:type=Broker,brokerName=localhost"}`:                   400,
		`{"type":"search","mbean":"org.apache.activemq:*,brokerName=` + strings.Repeat("b", 10_000) + `"}`: 1,
		`{}`: 20_000,
	} {
		body := "[" + strings.Repeat(request+",", count-1) + request + "]"
		refused := strings.Contains(sendRequest(t, s, "POST", "/", body), "the request is too large")
		require.True(t, refused, "%.100s", request)
	}
}

func TestFollowerReportsNoQueues(t *testing.T) {
	s := source()
	s.Status = func() adminapi.Status { return adminapi.Status{Role: adminapi.RoleFollower} }
	page := httptest.NewRecorder()
	s.QueuePage(page, nil)
	require.Equal(t, "<queues>\n\n</queues>\n", page.Body.String())
}
