package consolecmd

import "strconv"

// Disk budget of a demo, in bytes. A demo with three nodes stays below 300 MiB:
//
//	write-ahead log  3 x 50 MiB  four times defaultStoreLimit, and one segment
//	index            3 x 25 MiB  two journals and the tables of goleveldb
//	log files        5 x 2 MiB   each file and its predecessor
//	recording        32 MiB
//	other files      15 MiB      ZooKeeper, audit logs and disk reserves
//
// No limit discards a message. At the store limit, the producers wait.
const (
	defaultStoreLimit = 12 << 20
	demoSegmentSize   = 2 << 20
	demoCompactBytes  = 12 << 20 // also limits the log that is retained for deduplication
	demoRetainBytes   = 16 << 20 // a follower that lags further receives a snapshot
	demoLogFileMax    = 1 << 20
	demoRecordingMax  = 32 << 20
)

// storageArgs returns the node arguments that apply the disk budget.
func storageArgs(storeLimit int64) []string {
	return []string{
		"--store-limit", strconv.FormatInt(storeLimit, 10), "--segment-size", strconv.Itoa(demoSegmentSize),
		"--compact-bytes", strconv.Itoa(demoCompactBytes), "--retain-bytes", strconv.Itoa(demoRetainBytes),
	}
}
