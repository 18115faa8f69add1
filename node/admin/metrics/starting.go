package metrics

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"baton/node/adminapi"
)

var (
	starting = newDesc("starting",
		"Whether this node is opening its store (1) or not (0). Until the store is open, the node reports no log, epoch, queue or problem.")
	rebuildProgress = newDesc("index_rebuild_ratio",
		"Share of the log that the index covers, from 0 to 1. Reported only while a starting node rebuilds its index.")
)

// StartingHandler is like [Handler], for a node that is opening its store. version is the version of Baton.
func StartingHandler(version string, startup func() adminapi.Startup) http.Handler {
	return handlerFor(startingCollector{version, startup})
}

type startingCollector struct {
	version string
	startup func() adminapi.Startup
}

// Describe sends no descriptors, because the progress of a rebuild is not always reported.
func (startingCollector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics that do not depend on the store.
func (c startingCollector) Collect(ch chan<- prometheus.Metric) {
	out := output(ch)
	out.gauge(starting, 1)
	out.gauge(leader, 0)
	out.gauge(ready, 0)
	out.gauge(buildInfo, 1, c.version)
	out.gauge(clock, float64(time.Now().UnixMicro())/1e6)
	if percent := c.startup().RebuildPercent; percent != nil {
		out.gauge(rebuildProgress, float64(*percent)/100)
	}
}
