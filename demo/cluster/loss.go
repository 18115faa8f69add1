package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"baton/demo/ledger"
	"baton/demo/load"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/repl/quorum"
)

// lossCheckEvery is the interval at which a lossChecker lists the queues. It is also the time within which a node must
// log a removal that a list shows.
const lossCheckEvery = 500 * time.Millisecond

// lossChecker reports removals, failovers and the contents of the queues to the ledger of a load. The ledger needs
// them to distinguish lost messages from removed and waiting ones.
type lossChecker struct {
	cluster *Cluster
	ledger  *ledger.Ledger
	started time.Time          // start of the load; earlier removals concern another load
	logRead map[*member]uint64 // number of the last examined log line

	epoch    uint64 // epoch of the latest leader; 0 before the first one
	weakSync bool   // a leader has used a sync mode that can lose confirmed messages
}

// runLossCheck keeps the counts of lost and removed messages current until the load is replaced or the cluster
// is closed.
func (c *Cluster) runLossCheck(l *load.Load, started time.Time) {
	k := &lossChecker{cluster: c, ledger: l.Ledger(), started: started, logRead: map[*member]uint64{}}
	var oldest map[string]time.Time // result of the previous round; nil if it had none
	for {
		k.readRemovals()
		leader, status, leaders := c.servingLeader()
		sameLeader := leader != nil && status.Epoch == k.epoch
		if sameLeader && oldest != nil {
			k.ledger.Resolve(oldest)
		}
		if k.weakSync && (!sameLeader || leaders > 1) {
			k.ledger.SuspectLoss()
		}

		oldest = nil
		if leader != nil && status.Epoch >= k.epoch {
			k.epoch = status.Epoch
			k.weakSync = k.weakSync || isWeakSync(status.Sync)
			k.ledger.Mark(time.Now().Round(0)) // the ages of messages depend on the wall clock
			oldest = listOldest(c.ctx, leader.api)
		}
		if !sleep.For(c.ctx, lossCheckEvery) || c.Load() != l {
			return
		}
	}
}

// isWeakSync reports whether a failover can lose confirmed messages under the named sync mode.
func isWeakSync(name string) bool {
	mode, err := quorum.Parse(name)
	return err == nil && !mode.Durable()
}

// servingLeader returns the serving leader with the highest epoch and its cached status, or nil. It also returns the
// number of serving leaders, which includes an isolated leader that has not stepped down.
func (c *Cluster) servingLeader() (leader *member, status adminapi.Status, leaders int) {
	for _, m := range c.members() {
		m.mu.Lock()
		last := m.last
		m.mu.Unlock()
		responds := m.proc.Status().State == supervisor.StateRunning && last.Err == nil
		if !responds || last.Status.State != adminapi.StateServing {
			continue
		}
		leaders++
		if last.Status.Epoch > status.Epoch {
			leader = m
			status = last.Status
		}
	}
	return leader, status, leaders
}

// listOldest returns the argument of [ledger.Ledger.Resolve], or nil after an error. It waits until the leader has
// applied every write that was confirmed before the call.
func listOldest(ctx context.Context, leader *adminapi.Client) map[string]time.Time {
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	status, err := leader.Status(ctx)
	commit := status.Positions.Commit
	for err == nil && status.Positions.Applied < commit {
		sleep.For(ctx, startEvery) // if ctx ends, the next request fails
		status, err = leader.Status(ctx)
	}
	if err != nil || status.State != adminapi.StateServing {
		return nil
	}

	requested := time.Now().Round(0)
	queues, err := leader.Queues(ctx)
	if err != nil {
		return nil
	}
	// A node that has stepped down in the meantime may have returned an empty list.
	after, err := leader.Status(ctx)
	if err != nil || after.State != adminapi.StateServing || after.Epoch != status.Epoch {
		return nil
	}

	oldest := map[string]time.Time{}
	for _, q := range queues {
		switch {
		case q.Depth == 0:
		case q.OldestMS == 0: // the age may be unknown
			oldest[q.Name] = time.Time{}
		default:
			age := time.Duration(q.OldestMS+1) * time.Millisecond // rounded up
			oldest[q.Name] = requested.Add(-age)
		}
	}
	return oldest
}

// readRemovals passes the new audit records of all nodes to the ledger. It reads them from the output of the
// processes, which remains available after a node is killed or wiped.
func (k *lossChecker) readRemovals() {
	for _, m := range k.cluster.members() {
		lines, _ := m.proc.Logs(k.logRead[m])
		for _, line := range lines {
			k.logRead[m] = line.Seq
			if line.At.After(k.started) {
				recordRemoval(k.ledger, line.Text)
			}
		}
	}
}

// recordRemoval records the purge, deletion or move that a log line reports. It ignores all other lines. A failed
// operation counts too, because it may have removed some messages.
func recordRemoval(l *ledger.Ledger, line string) {
	var record struct {
		Msg      string
		Action   string
		Details  string
		Messages uint64
	}
	err := json.Unmarshal([]byte(line), &record)
	if err != nil || record.Msg != "audit" {
		return
	}
	switch record.Action {
	case "purge", "delete queue":
		l.Removed(record.Details, record.Messages)
	case "move":
		from, to, _ := strings.Cut(record.Details, " to ")
		l.Moved(from, strings.TrimPrefix(to, "/queue/"), record.Messages)
	}
}

// ResumeLoadQueues resumes the queues of the load that an operator has paused, and returns their names.
func (c *Cluster) ResumeLoadQueues(ctx context.Context) (resumed []string, err error) {
	leader, err := c.LeaderAPI()
	if err != nil {
		return nil, err
	}
	queues, err := leader.Queues(ctx)
	if err != nil {
		return nil, err
	}
	for _, q := range queues {
		if !q.Paused || !slices.Contains(c.Load().Queues(), q.Name) {
			continue
		}
		err := leader.PauseQueue(ctx, q.Name, false)
		if err != nil {
			return resumed, err
		}
		resumed = append(resumed, q.Name)
	}
	return resumed, nil
}
