package data

import (
	"fmt"
	"time"

	"baton/demo/fault"
	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// measuredStalls returns the outage of each automatic failover caused by only this
// action. The result is sorted.
func (s *Snapshot) measuredStalls(action string) []time.Duration {
	if v, ok := VerbByName(action); !ok || v.Scope == ScopeCluster {
		return nil
	}
	return s.OutagesByAction()[action]
}

// forecastStall predicts how long producers will wait after an action. It uses the median of the
// measured outages, or a fixed estimate if there are none.
func (s *Snapshot) forecastStall(f *Forecast, action string) {
	stalls := s.measuredStalls(action)
	if len(stalls) > 0 {
		f.Stall = failover.Median(stalls)
		f.Runs = len(stalls)
		runs := textfmt.Count(f.Runs, "run")
		f.StallText = fmt.Sprintf("the outage typically lasts %s (%s)", textfmt.Duration(f.Stall), runs)
		return
	}
	effect := effectOf(action)
	if injectedDiskFaults[action] != "" {
		effect = fault.EffectUnresponsive
	}
	switch effect {
	case fault.EffectUnresponsive:
		f.StallText = "producers wait about one election timeout"
		if action == fault.CutPeers { // the minority also votes, so a node that cannot serve can win the first round
			f.StallText += ", or longer if the election needs a second round"
		}
	case fault.EffectTransfer, fault.EffectShutdown:
		f.StallText = "producers wait tens of milliseconds"
	default:
		f.StallText = "producers wait about 100 ms"
	}
}

// syncPolicy returns the leader's sync mode, or that of any node if there is no leader.
func (s *Snapshot) syncPolicy() string {
	if l := s.LeaderNode(); l != nil {
		return l.Status.Sync
	}
	for i := range s.Nodes {
		if p := s.Nodes[i].Status.Sync; p != "" {
			return p
		}
	}
	return ""
}
