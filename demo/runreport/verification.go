package runreport

import (
	"errors"
	"fmt"
	"strings"
)

// Verification holds the results that only a headless demo has, because it drains the queues and
// compares the logs at its end. Package ledger defines the message counts.
type Verification struct {
	Refused     uint64   `json:"refused"`
	Acked       uint64   `json:"acked"`
	Recovered   uint64   `json:"recovered"`
	Redelivered uint64   `json:"redelivered"`
	Phantom     uint64   `json:"phantom"`
	Corrupt     uint64   `json:"corrupt"`
	Missing     []string `json:"missing,omitempty"` // keys of the first lost messages

	StartupMS    int64   `json:"startup_ms"`
	DurationMS   int64   `json:"duration_ms"`    // duration of the load, including the drain
	LongestGapMS float64 `json:"longest_gap_ms"` // longest period in which no send was confirmed
	SendP50MS    float64 `json:"send_p50_ms"`
	SendP99MS    float64 `json:"send_p99_ms"`

	Faults      []Fault `json:"faults"`
	Drained     bool    `json:"drained"` // every confirmed message was received or removed
	Healthy     bool    `json:"healthy"` // the cluster became healthy, apart from nodes that are expected to be down
	ChainsEqual bool    `json:"chains_equal"`
	Interrupted bool    `json:"interrupted"`
}

// Fault describes one planned fault. Times are relative to the start of the load.
type Fault struct {
	Name       string `json:"name"`
	Node       string `json:"node,omitempty"`
	PlannedMS  int64  `json:"planned_ms"`
	AtMS       int64  `json:"at_ms"`
	DurationMS int64  `json:"duration_ms"`
	Error      string `json:"error,omitempty"`
}

// ErrFailed is wrapped by [Report.Err] if a run violated a guarantee or could not be checked.
var ErrFailed = errors.New("the run failed")

// Err returns nil if no delivery guarantee was violated, every fault was injected, and the cluster
// ended healthy with identical logs. It ignores nodes that a fault deliberately left down, paused
// or isolated. The report must have a Verification.
func (r Report) Err() error {
	if len(r.Problems) > 0 {
		return fmt.Errorf("%w: %s", ErrFailed, strings.Join(r.Problems, "; "))
	}
	allDelivered := r.Drained && r.Lost == 0
	if !allDelivered || !r.Healthy || !r.ChainsEqual {
		return fmt.Errorf("%w (lost messages: %d, queues drained: %v, cluster healthy: %v, logs identical: %v)",
			ErrFailed, r.Lost, r.Drained, r.Healthy, r.ChainsEqual)
	}
	return nil
}

// verdictText returns the result of a headless demo.
func (r Report) verdictText() string {
	text := "PASSED: no confirmed message was lost, and the cluster is healthy\n"
	if r.Err() != nil {
		text = "FAILED\n"
	}
	if r.Interrupted {
		text += "The run was interrupted before its planned end.\n"
	}
	return text
}

// messagesText returns the lines that a verification adds to the message counts.
func (v *Verification) messagesText() string {
	text := ""
	if v.Recovered+v.Refused+v.Redelivered > 0 {
		text = fmt.Sprintf("  recovered %d, rejected %d, redelivered %d\n", v.Recovered, v.Refused, v.Redelivered)
	}
	text += fmt.Sprintf("  latency p50 %.1f ms, p99 %.1f ms, longest gap between confirmations %.0f ms\n",
		v.SendP50MS, v.SendP99MS, v.LongestGapMS)
	if len(v.Missing) > 0 {
		text += "  missing: " + strings.Join(v.Missing, " ") + "\n"
	}
	return text
}
