// Package recording writes and plays console recordings. A recording holds the snapshots, events and
// log lines of a run, so that the run can be replayed and reported on without its cluster.
//
// # Format
//
// A recording is a gzip stream of JSON lines. The first line is a [Header]. A reader rejects
// unknown versions. Every other line is a frame:
//
//	{"t":1250000000,"key":true,"parts":{"node/n1":{...},"tree":{...}},"events":[...],"logs":[...]}
//
// The fields of a frame are:
//
//   - t: nanoseconds since Header.At.
//   - key: true for a key frame, which holds all parts. Reading can start at any key frame.
//   - switch: true for a key frame that shows another cluster than the previous frame, because a lesson's own
//     cluster has started or ended. Its events and log lines replace all earlier ones.
//   - parts: the parts that changed since the previous frame. A null part was removed.
//   - events, logs: the events and log lines that are new in this frame.
//   - samples: the samples of [history.History] that are new in this frame. The first frame of a gzip member and a
//     frame with switch have the whole history.
//   - past: the [history.Past] of an attached console, if it has changed or the frame is the first of a gzip member.
//
// The parts are "node/ID", "tree", "queues", "ledger", "processes", "failovers", "outages", "servers",
// "links", "faults", "writes", "lesson", "chains", "problems", "znodes" and "counts". A reader ignores unknown
// parts, and accepts missing ones. Derived values, such as the leader, health and lag, are not stored.
//
// The stream is flushed every second, so a killed console loses at most one second. A line is
// limited to 16 MiB. limits.go bounds the memory and the time for decoding a file.
//
// # Rotation
//
// The stream consists of several gzip members, each of which starts with a key frame. When the file
// approaches [Config.BytesMax], the writer deletes the oldest members. [Read] accepts a file of any
// length, and keeps the newest frames that fit in 192 MiB of memory.
package recording
