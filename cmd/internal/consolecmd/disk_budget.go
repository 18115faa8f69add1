package consolecmd

import (
	"strconv"
	"time"

	"baton/demo/cluster"
	"baton/demo/load"
	"baton/node"
)

// Disk budget of a demo, in bytes. A demo with three nodes stays below 300 MiB:
//
//	write-ahead log  3 x 44 MiB  minDedupBytes, and six segments that are obsolete or preallocated
//	lagging member   12 MiB      the leader keeps demoRetainBytes instead of two obsolete segments
//	index            3 x 25 MiB  two journals and the tables of goleveldb
//	log files        5 x 2 MiB   each file and its predecessor
//	recording        32 MiB
//	other files      15 MiB      ZooKeeper, audit logs and disk reserves
//
// A backlog near the store limit can extend a log to 60 MiB before compaction copies it.
// No limit discards a message. At the store limit, the producers wait.
const (
	defaultStoreLimit = 12 << 20
	demoSegmentSize   = 2 << 20
	demoCompactBytes  = 12 << 20
	demoRetainBytes   = 16 << 20 // a follower that lags further receives a snapshot
	demoLogFileMax    = 1 << 20
	demoRecordingMax  = 32 << 20

	// Bounds of the log that is retained for deduplication. Only a heavy workload exceeds the minimum.
	minDedupBytes = 32 << 20
	maxDedupBytes = 4 << 30
)

// demoDedupWindow outlasts the sleep of a laptop, after which the producers resend their unconfirmed messages.
// dedupBytes still limits the disk usage.
const demoDedupWindow = 30 * 24 * time.Hour

// storageArgs returns the node arguments that apply the disk budget to a cluster and its workload.
func storageArgs(c cluster.Config, workload load.Config, storeLimit int64) []string {
	return []string{
		"--store-limit", strconv.FormatInt(storeLimit, 10),
		"--segment-size", strconv.Itoa(demoSegmentSize),
		"--compact-bytes", strconv.Itoa(demoCompactBytes),
		"--retain-bytes", strconv.Itoa(demoRetainBytes),
		"--dedup-bytes", strconv.FormatInt(dedupBytes(c, workload), 10),
		"--dedup-window", demoDedupWindow.String(),
	}
}

// dedupBytes returns the log size that keeps the workload's deduplication IDs for a failover and the
// resend.
func dedupBytes(c cluster.Config, workload load.Config) int64 {
	const (
		headroom        = 4    // the user can double the rate at run time
		maxProducerRate = 5000 // messages per second of a producer that waits for each confirmation
		messageOverhead = 256  // bytes of log for the headers and the acknowledgement of a message
	)
	timeouts := node.Config{ElectionTimeout: c.ElectionTimeout, SessionTimeout: c.ZKSessionTimeout}
	inFlight := workload.Producers * max(workload.Window, 1)
	rate := min(headroom*workload.Rate, float64(maxProducerRate*inFlight))
	bytesPerSecond := rate * float64(workload.BodySize+messageOverhead)
	bytes := bytesPerSecond * timeouts.ResendTime().Seconds()
	return int64(min(max(bytes, minDedupBytes), maxDedupBytes))
}

// storeLimitFor returns the default store limit for a workload. It exceeds defaultStoreLimit only if
// the messages in flight could fill that limit.
func storeLimitFor(workload load.Config) int64 {
	const messagesPerProducer = 16
	inFlightBytes := int64(messagesPerProducer*workload.Producers) * int64(workload.BodySize)
	return max(defaultStoreLimit, inFlightBytes)
}
