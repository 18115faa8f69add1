package adminapi

import (
	"cmp"
	"context"
	"net/http"
	"time"
)

// ServicePeriodsMax is the number of most recent service periods that a node keeps.
const ServicePeriodsMax = 200

// ServicePeriod is one node's record of a time in which a leader with a quorum could serve clients. The time
// between two periods is an outage. The leader numbers and measures its periods, and describes the newest one
// in each heartbeat. A follower's record therefore ends early if that follower has lost its link.
type ServicePeriod struct {
	Epoch   uint64 `json:"epoch"`
	Number  uint64 `json:"number"` // starts at 1 in each epoch
	Leader  string `json:"leader"`
	Members int    `json:"members"` // size of the cluster

	// Start and End are on the clock of the recording node. End is the last moment of service that it knows.
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
	// Length is the time from Start to End on the leader's clock. It orders the records of different nodes.
	Length time.Duration `json:"length_ns"`
	// Waited is how long the recording process had run without any service before Start. It is 0 for a new node.
	Waited time.Duration `json:"waited_ns,omitempty"`

	// Cause is empty while the period lasts, and if the recording process has ended during the period.
	Cause EndCause `json:"cause,omitempty"`
	// Missing lists the members that the leader lacked with EndNoQuorum, or those without space with EndDiskFull.
	// Only the leader sets it.
	Missing []string `json:"missing,omitempty"`
	// Restarted is true if the recording process has ended before it saw a later period.
	Restarted bool `json:"restarted,omitempty"`
}

// Compare orders periods by epoch and number. It returns 0 for two records of the same period.
func (p ServicePeriod) Compare(other ServicePeriod) int {
	return cmp.Or(cmp.Compare(p.Epoch, other.Epoch), cmp.Compare(p.Number, other.Number))
}

// EndCause says why a [ServicePeriod] has ended.
type EndCause string

// The leader reports these causes.
const (
	EndStop       EndCause = CauseStop
	EndRestart    EndCause = CauseRestart
	EndKill       EndCause = CauseKill
	EndTransfer   EndCause = "transfer" // an operator requested a transfer
	EndDataLost   EndCause = "data-lost"
	EndCorruptLog EndCause = "corrupt-log"
	EndHalted     EndCause = "halted"
	EndClosedPort EndCause = "closed-port" // the leader could not open a client port, and transferred leadership
	EndNoQuorum   EndCause = "no-quorum"
	EndDiskFull   EndCause = "disk-full" // the leader or its quorum had no space for sends
	EndStalled    EndCause = "stalled"   // the leader had a quorum, but made no progress or accepted no clients
	EndFrozen     EndCause = "frozen"    // the leader's process did not run
	EndReplaced   EndCause = "replaced"  // the epoch ended while the leader served clients
)

// A follower observes these causes.
const (
	EndSilent       EndCause = "silent"       // the leader's heartbeats stopped
	EndDisconnected EndCause = "disconnected" // the leader's connection closed without an announcement
)

// ServicePeriods returns the periods that the node has recorded, oldest first.
func (c *Client) ServicePeriods(ctx context.Context) ([]ServicePeriod, error) {
	var list []ServicePeriod
	err := c.callJSON(ctx, http.MethodGet, "/v1/service-periods", nil, &list)
	return list, err
}

// History decodes the node's record of the last day into record; see package history.
func (c *Client) History(ctx context.Context, record any) error {
	return c.callJSON(ctx, http.MethodGet, "/v1/history", nil, record)
}
