package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/pkg/sleep"
)

// Health is the result of a cluster health check.
type Health struct {
	OK           bool
	Condition    health.Condition
	Problem      string // describes the problem if OK is false
	Leader       string // serving leader; empty if there is none
	Epoch        uint64
	ExpectedDown []string // nodes that an injected fault made unavailable; the health check ignores them
}

// Health polls the nodes and presents the result of [health.Find]. It ignores the nodes that a
// fault made unavailable.
func (c *Cluster) Health(ctx context.Context) Health {
	statuses := c.Poll(ctx)
	return EvaluateHealth(c.Nodes(), statuses)
}

// EvaluateHealth is like [Cluster.Health], but does not poll the nodes. Both slices must list the
// same nodes in the same order. It ignores ZooKeeper connectivity, because a fault plan may stop
// ZooKeeper.
func EvaluateHealth(procs []Process, statuses []NodeStatus) Health {
	var result Health
	cluster := health.Cluster{Now: time.Now(), ZooKeeperExpectedDown: true}
	for i, p := range procs {
		if p.ExpectedDown() {
			result.ExpectedDown = append(result.ExpectedDown, p.Name)
		}
		cluster.Nodes = append(cluster.Nodes, nodeReportOf(p, statuses[i]))
	}

	found := health.Find(cluster)
	result.OK = found.Condition == health.Healthy
	result.Condition = found.Condition
	result.Problem = found.Reason
	if found.Condition.Serves() && found.Leader != nil {
		result.Leader = found.Leader.Node
		result.Epoch = found.Leader.Epoch
	}
	if !result.OK {
		return result
	}

	// Also require the status of every node, because callers go on to query all nodes.
	for _, p := range found.Problems {
		if p.Kind == health.StatusUnavailable {
			result.OK = false
			result.Problem = p.Label + " " + p.Cause
			break
		}
	}
	return result
}

// nodeReportOf combines the state of a process with the last status of its node. The report has a status
// only if the current process sent it.
func nodeReportOf(p Process, last NodeStatus) adminapi.NodeReport {
	report := adminapi.NodeReport{Node: p.Name, ExpectedDown: p.ExpectedDown()}
	switch {
	case report.ExpectedDown: // the node needs no status
	case p.State == supervisor.StateExited:
		report.Unreachable = adminapi.NodeDown
		report.Error = fmt.Sprintf("it exited unexpectedly (%v)", p.Exit)
	case last.Err != nil:
		report.Unreachable = adminapi.AbsenceOf(last.Err)
		report.Error = last.Err.Error()
		report.Startup = adminapi.StartupOf(last.Err)
	case p.PID != last.Status.PID: // the status is that of an earlier process
		report.Unreachable = adminapi.NodeStarting
	default:
		s := last.Status
		if p.DiskHealed {
			clearDiskSymptoms(&s)
		}
		report.Status = &s
	}
	return report
}

// clearDiskSymptoms removes the reports of a full or slow disk from s. After a repair, a node reports a full disk for
// ten more election timeouts, and an idle node reports a slow disk for a minute.
func clearDiskSymptoms(s *adminapi.Status) {
	if s.DiskFault == adminapi.DiskFull {
		s.DiskFault = ""
	}
	isSlowDisk := func(symptom adminapi.Symptom) bool { return health.Kind(symptom.Kind) == health.DiskSlow }
	s.History.Symptoms = slices.DeleteFunc(slices.Clone(s.History.Symptoms), isSlowDisk) // the cache shares the slice
}

// WaitLogsEqual waits until all available nodes report a log hash for a common position. It returns
// an error if the hashes differ or ctx is cancelled. It compares the logs at least once.
func (c *Cluster) WaitLogsEqual(ctx context.Context) error {
	for {
		var chains []adminapi.Chain
		statuses := c.Poll(context.WithoutCancel(ctx)) // each request has its own timeout
		for i, p := range c.Nodes() {
			if s := statuses[i]; !p.ExpectedDown() && s.Err == nil {
				chains = append(chains, s.Status.Chain)
			}
		}
		comparison := adminapi.CompareChains(chains)
		allCompared := comparison.Replicas > 0 && comparison.Replicas == len(chains)
		switch {
		case comparison.Differ:
			return fmt.Errorf("the logs differ at position %d", comparison.Position)
		case allCompared:
			return nil
		}
		if sleep.For(ctx, 50*time.Millisecond) {
			continue
		}
		if len(chains) == 0 {
			return errors.New("cannot compare the logs: no node is available")
		}
		return errors.New("cannot compare the logs: the nodes have no position in common")
	}
}
