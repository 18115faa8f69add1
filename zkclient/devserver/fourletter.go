package devserver

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"
)

// Version is the version that the server reports. It names the emulated ZooKeeper release and marks
// the server as Baton's.
const Version = "3.8.0-baton-devserver"

// handleFourLetter answers a four-letter command and closes the connection.
func (p *processor) handleFourLetter(c *conn, t task) {
	word := string(t.packet)
	text, known := p.fourLetterReply(word)
	if known {
		// The reply is plain text without a length prefix, but it uses the same queue as frames.
		p.outbox = append(p.outbox, outgoing{conn: c, frame: []byte(text), at: t.at})
	}
	p.queueClose(c)
}

// fourLetterReply returns the reply to a four-letter command. For a ZooKeeper command that is not
// implemented, it returns ZooKeeper's text for a disabled command. known is false for any other word.
func (p *processor) fourLetterReply(word string) (text string, known bool) {
	switch word {
	case "ruok":
		return "imok", true
	case "isro":
		return "rw", true
	case "srvr":
		return p.formatSrvr(), true
	case "mntr":
		return p.formatMntr(), true
	case "stat", "cons", "dump", "conf", "envi", "wchs", "wchc", "wchp", "dirs", "gtmk", "stmk", "srst", "crst", "hash", "lead":
		return word + " is not executed because it is not in the whitelist.\n", true
	}
	return "", false
}

// formatSrvr returns the reply to the srvr command, in the format of a standalone ZooKeeper server.
func (p *processor) formatSrvr() string {
	latency := p.counts.latency
	var b strings.Builder
	fmt.Fprintf(&b, "Zookeeper version: %s, built on %s\n", Version, buildTime())
	fmt.Fprintf(&b, "Latency min/avg/max: %d/%s/%d\n", latency.min.Milliseconds(), formatMillis(latency.mean()), latency.max.Milliseconds())
	fmt.Fprintf(&b, "Received: %d\n", p.counts.received)
	fmt.Fprintf(&b, "Sent: %d\n", p.counts.sent)
	fmt.Fprintf(&b, "Connections: %d\n", len(p.conns))
	fmt.Fprintf(&b, "Outstanding: %d\n", len(p.tasks))
	fmt.Fprintf(&b, "Zxid: 0x%x\n", uint64(p.db.zxid))
	b.WriteString("Mode: standalone\n")
	fmt.Fprintf(&b, "Node count: %d\n", p.db.tree.Len())
	return b.String()
}

// buildTime returns the modification time of the executable, in ZooKeeper's format.
func buildTime() string {
	const layout = "2006-01-02 15:04 MST"
	unknown := time.Unix(0, 0).UTC().Format(layout)
	path, err := os.Executable()
	if err != nil {
		return unknown
	}
	info, err := os.Stat(path)
	if err != nil {
		return unknown
	}
	return info.ModTime().UTC().Format(layout)
}

// formatMillis formats d in milliseconds like a Java double, rounded to four decimal places.
func formatMillis(d time.Duration) string {
	rounded := math.Round(float64(d)/float64(time.Millisecond)*1e4) / 1e4
	text := strconv.FormatFloat(rounded, 'f', -1, 64)
	if !strings.Contains(text, ".") {
		text += ".0"
	}
	return text
}

// formatMntr returns the reply to the mntr command: one metric per line, with a tab between key and value.
// Durations are in milliseconds.
func (p *processor) formatMntr() string {
	var b strings.Builder
	put := func(key string, value any) { fmt.Fprintf(&b, "zk_%s\t%v\n", key, value) }
	requests := p.counts.latency
	syncs := p.db.syncs
	put("version", Version+", built on "+buildTime())
	put("server_state", "standalone")
	put("uptime", time.Since(p.started).Milliseconds())
	put("packets_received", p.counts.received)
	put("packets_sent", p.counts.sent)
	put("min_latency", requests.min.Milliseconds())
	put("avg_latency", formatMillis(requests.mean()))
	put("max_latency", requests.max.Milliseconds())
	put("num_alive_connections", len(p.conns))
	put("connection_drop_count", p.counts.dropped)
	put("outstanding_requests", len(p.tasks))
	put("global_sessions", p.db.sessions.Len())
	put("stale_sessions_expired", p.counts.expired)
	put("znode_count", p.db.tree.Len())
	put("ephemerals_count", p.db.tree.NumEphemerals())
	put("watch_count", p.watches.Len())
	put("approximate_data_size", p.db.tree.DataBytes())
	if p.db.disk != nil {
		put("cnt_fsynctime", syncs.count)
		put("avg_fsynctime", formatMillis(syncs.mean()))
		put("max_fsynctime", syncs.max.Milliseconds())
	}
	return b.String()
}
