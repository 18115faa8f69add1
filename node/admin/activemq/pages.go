package activemq

import (
	"bytes"
	"encoding/xml"
	"net/http"
	"text/template"
)

// pages holds the XML templates. They keep ActiveMQ's line breaks, because some scripts parse the
// pages line by line.
var pages = template.Must(template.New("queues").Funcs(template.FuncMap{
	"xml":        escapeXML,
	"dispatched": dispatchCount,
}).Parse(`<queues>
{{range .}}
<queue name="{{xml .Name}}">
{{template "stats" .}}
</queue>
{{end}}
</queues>
{{define "topics"}}<topics>
{{range .}}
<topic name="{{xml .Name}}">
{{template "stats" .}}
</topic>
{{end}}
</topics>
{{end}}{{define "stats"}}
  <stats size="{{.Depth}}"
         consumerCount="{{.Consumers}}"
         enqueueCount="{{.Enqueued}}"
         dequeueCount="{{.Acked}}"/>
{{end}}{{define "subscribers"}}<subscribers>
{{range .}}
<subscriber clientId="{{xml .ClientID}}"
            subscriptionName="{{xml .Name}}"
            connectionId="{{if .Consumers}}{{xml .ClientID}}{{else}}NOTSET{{end}}"
            destinationName="{{xml .Destination}}"
            selector="{{xml .Selector}}"
            active="{{if .Consumers}}yes{{else}}no{{end}}" >
  <stats pendingQueueSize="{{.Undelivered}}"
         dispatchedQueueSize="{{.Counters.Unacked}}"
         dispatchedCounter="{{dispatched .Counters}}"
         enqueueCounter="{{.Counters.Enqueued}}"
         dequeueCounter="{{.Counters.Acked}}"/>

</subscriber>
{{end}}
</subscribers>
{{end}}`))

func escapeXML(s string) (string, error) {
	var b bytes.Buffer
	err := xml.EscapeText(&b, []byte(s))
	return b.String(), err
}

// QueuePage serves /admin/xml/queues.jsp. The list is empty on a follower.
func (s Source) QueuePage(w http.ResponseWriter, _ *http.Request) {
	writePage(w, "queues", s.takeSnapshot().queues)
}

// TopicPage serves /admin/xml/topics.jsp. The list is empty on a follower.
func (s Source) TopicPage(w http.ResponseWriter, _ *http.Request) {
	writePage(w, "topics", s.takeSnapshot().topics)
}

// SubscriberPage serves /admin/xml/subscribers.jsp, which lists the durable subscriptions. The list
// is empty on a follower.
func (s Source) SubscriberPage(w http.ResponseWriter, _ *http.Request) {
	writePage(w, "subscribers", s.takeSnapshot().durables)
}

func writePage(w http.ResponseWriter, page string, data any) {
	var b bytes.Buffer
	if err := pages.ExecuteTemplate(&b, page, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/xml;charset=utf-8")
	_, _ = w.Write(b.Bytes())
}
