package adminapi

import (
	"fmt"
	"strings"
	"time"
)

// NodeReport is the result of a status request to one node.
type NodeReport struct {
	Node   string
	Status *Status // nil if the node did not respond
	// Unreachable is the state of a node without a status, such as "down" or "paused". Error is
	// the cause, if it is known.
	Unreachable, Error string
	ExpectedDown       bool // the node is down on purpose, which does not degrade the cluster

	// The remaining fields are optional.
	Trouble     string        // the problem that the node has published in ZooKeeper
	DiskFault   DiskFault     // the disk fault that the node has published in ZooKeeper
	ClockOffset time.Duration // the node's clock minus the caller's clock
}

// DiskFault is the reason why a node cannot store messages. It is empty if the disk works.
type DiskFault string

// Disk faults.
const (
	DiskFull         DiskFault = "full"
	DiskUnresponsive DiskFault = "unresponsive"
)

// PlaintextWarning names the ports that accept connections without TLS although the node has
// certificates. It returns "" if there are none.
func (s *Status) PlaintextWarning() string {
	if len(s.Security.Plain) == 0 {
		return ""
	}
	return fmt.Sprintf("%s accepts connections without TLS (--plain %s)", s.Node, strings.Join(s.Security.Plain, ","))
}

// DiffSettings compares two values of Status.Settings and returns the names of the settings that
// differ. Each value is a list of pairs such as "destinations=1f0c77ab". A setting that only one
// value contains is ignored.
func DiffSettings(a, b string) []string {
	of := map[string]string{}
	for _, word := range strings.Fields(a) {
		name, value, _ := strings.Cut(word, "=")
		of[name] = value
	}
	var out []string
	for _, word := range strings.Fields(b) {
		name, value, _ := strings.Cut(word, "=")
		if other, ok := of[name]; ok && other != value {
			out = append(out, strings.ReplaceAll(name, "-", " "))
		}
	}
	return out
}
