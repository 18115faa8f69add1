package demo

import (
	"fmt"
	"strings"

	"baton/demo/cluster"
	"baton/demo/ledger"
	"baton/demo/load"
	"baton/node/admin/failover"
	"baton/node/textfmt"
)

// Report holds the results of a headless run. Its JSON form is the output of baton demo -o json.
type Report struct {
	ledger.Summary
	Lost      uint64 `json:"lost"`       // number of confirmed messages never received; valid only if Drained is true
	ElapsedMS int64  `json:"elapsed_ms"` // duration of the load, including the drain

	Failovers []Failover    `json:"failovers"`
	Nodes     []NodeResult  `json:"nodes"`
	Faults    []FaultResult `json:"faults"`

	StartupMS    int64    `json:"startup_ms"`
	LongestGapMS float64  `json:"longest_gap_ms"` // longest period in which no send was confirmed
	SendP50MS    float64  `json:"send_p50_ms"`
	SendP99MS    float64  `json:"send_p99_ms"`
	Drained      bool     `json:"drained"`
	Healthy      bool     `json:"healthy"`
	ChainsEqual  bool     `json:"chains_equal"`
	Interrupted  bool     `json:"interrupted"`
	ExpectedDown []string `json:"expected_down"` // nodes that a fault left down, paused or isolated
	Missing      []string `json:"missing,omitempty"`
	Problems     []string `json:"problems,omitempty"`
}

// Failover describes one leader change. Times are in milliseconds since the fault. The time of a
// skipped phase is nil. For example, a planned transfer skips failure detection.
type Failover struct {
	Cause          string   `json:"cause"`
	LeaderBefore   string   `json:"leader_before"`
	LeaderAfter    string   `json:"leader_after"`
	Epoch          uint64   `json:"epoch"`
	DetectedMS     *float64 `json:"detected_ms"`
	SealedMS       *float64 `json:"sealed_ms"`
	ElectedMS      *float64 `json:"elected_ms"`
	PromotedMS     *float64 `json:"promoted_ms"`
	FirstReceiptMS *float64 `json:"first_receipt_ms"`

	Clients *failover.Impact `json:"clients,omitempty"` // nil if the clients were not observed
}

type NodeResult struct {
	Name          string `json:"name"`
	Process       string `json:"process"` // process state, such as running, paused or exited
	Exit          string `json:"exit,omitempty"`
	Starts        int    `json:"starts"`
	Partitioned   bool   `json:"cut,omitempty"`
	ExpectedDown  bool   `json:"expected_down"`
	Role          string `json:"role,omitempty"`
	State         string `json:"state,omitempty"`
	Epoch         uint64 `json:"epoch"`
	Commit        uint64 `json:"commit"`
	Append        uint64 `json:"append"`
	ChainPosition uint64 `json:"chain_position"`
	ChainHash     string `json:"chain_hash,omitempty"`
}

// FaultResult describes one injected fault. Times are relative to the start of the load.
type FaultResult struct {
	Name      string `json:"name"`
	Node      string `json:"node,omitempty"`
	PlannedMS int64  `json:"planned_ms"`
	AtMS      int64  `json:"at_ms"`
	TookMS    int64  `json:"took_ms"`
	Error     string `json:"error,omitempty"`
}

const missingMax = 20

func (r *Report) addMessageCounts(l *load.Load) {
	s, rates := l.Summary(), l.Rates()
	r.Summary, r.Lost = s, s.Outstanding
	r.LongestGapMS, r.SendP50MS, r.SendP99MS = textfmt.Millis(rates.GapMax), textfmt.Millis(rates.SendP50), textfmt.Millis(rates.SendP99)
	for _, k := range l.Missing(missingMax) {
		r.Missing = append(r.Missing, k.String())
	}
	r.Problems = append(r.Problems, s.Violations(true)...)
}

// FailoversOf converts measured failovers to their report format. It skips false alarms, in which the
// leader did not change.
func FailoversOf(runs []failover.Run) []Failover {
	list := []Failover{}
	for _, run := range runs {
		if !run.FalseAlarm() {
			list = append(list, FailoverOf(run))
		}
	}
	return list
}

// FailoverOf converts a measured failover to its report format.
func FailoverOf(run failover.Run) Failover {
	f := Failover{Cause: run.Cause, LeaderBefore: run.LeaderBefore, LeaderAfter: run.LeaderAfter, Epoch: run.Epoch, Clients: run.Clients}
	for i, p := range run.Phases() {
		if p.At >= 0 {
			ms := textfmt.Millis(p.At)
			*[]**float64{&f.DetectedMS, &f.SealedMS, &f.ElectedMS, &f.PromotedMS, &f.FirstReceiptMS}[i] = &ms
		}
	}
	return f
}

func (r *Report) addNodes(c *cluster.Cluster) {
	r.Nodes, r.ExpectedDown = []NodeResult{}, []string{}
	for _, f := range r.Faults {
		if f.Error != "" {
			r.Problems = append(r.Problems, fmt.Sprintf("cannot inject the fault %s planned at %d ms: %s", f.Name, f.PlannedMS, f.Error))
		}
	}
	statuses := c.Statuses()
	for i, p := range c.Nodes() {
		s := statuses[i].Status
		n := NodeResult{Name: p.Name, Process: string(p.State), Starts: p.Generation, Partitioned: p.Partitioned, ExpectedDown: p.ExpectedDown(), Epoch: s.Epoch,
			Commit: s.Positions.Commit, Append: s.Positions.Append, ChainPosition: s.Chain.Position, ChainHash: s.Chain.Hash}
		if p.State.Alive() {
			n.Role, n.State = s.Role, s.State
		} else if p.Exit != nil {
			n.Exit = p.Exit.String()
		}
		if n.ExpectedDown {
			r.ExpectedDown = append(r.ExpectedDown, p.Name)
		}
		r.Nodes = append(r.Nodes, n)
	}
}

// Err returns nil if no delivery guarantee was violated, every fault was injected, and the cluster
// ended healthy with identical logs. It ignores nodes that a fault deliberately left down, paused
// or isolated.
func (r Report) Err() error {
	if len(r.Problems) > 0 {
		return fmt.Errorf("%w: %s", ErrFailed, strings.Join(r.Problems, "; "))
	}
	if !r.Drained || !r.Healthy || !r.ChainsEqual || r.Lost > 0 {
		return fmt.Errorf("%w (lost messages: %d, queues drained: %v, cluster healthy: %v, logs identical: %v)", ErrFailed, r.Lost, r.Drained, r.Healthy, r.ChainsEqual)
	}
	return nil
}
