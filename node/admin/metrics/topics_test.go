package metrics_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/metrics"
	"baton/node/adminapi"
)

type topics struct {
	source
	list []adminapi.Topic
}

func (s topics) Topics() ([]adminapi.Topic, error) { return s.list, nil }

func TestTopicSeriesAreBounded(t *testing.T) {
	src := topics{list: []adminapi.Topic{{Name: "prices.>", Wildcard: true}}}
	for i := range metrics.TopicsMax + 50 {
		src.list = append(src.list, adminapi.Topic{Name: fmt.Sprint("session.", i), Published: 1})
	}
	src.list = append(src.list, adminapi.Topic{Name: "trades", Published: 9, Dropped: 4})
	text := scrape(t, metrics.Handler(src))
	require.Equal(t, metrics.TopicsMax, strings.Count(text, "\nbaton_topic_published_total{"))
	require.Contains(t, text, `baton_topic_dropped_total{topic="trades"} 4`)
	require.Contains(t, text, "baton_topics_unlisted 51")
}
