package cluster

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"baton/demo/ledger"
	"baton/demo/load"
	"baton/demo/supervisor"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/repl/quorum"
)

// lossCheckEvery is the interval at which a lossChecker lists the queues. It is also the time within which a node must
// log the start of a removal that a list shows.
const lossCheckEvery = 500 * time.Millisecond

// removalStarted is the message that a node logs when a purge or move starts.
const removalStarted = "queue operation started"

// lossChecker reports removals, failovers and the contents of the queues to the ledger of a load. The ledger needs
// them to distinguish lost messages from removed and waiting ones.
type lossChecker struct {
	cluster  *Cluster
	ledger   *ledger.Ledger
	started  time.Time               // start of the load; earlier removals concern another load
	logRead  map[*member]uint64      // number of the last examined log line
	removals map[removalKey]*removal // operations whose audit record has not arrived

	epoch    uint64 // epoch of the latest leader; 0 before the first one
	weakSync bool   // a leader has used a sync mode that can lose confirmed messages
}

// removalKey matches the start of a removal with its audit record. A connection has one request at a time.
type removalKey struct {
	member *member
	remote string // caller's address as host:port
	action string
	part   int
}

// removal is a purge or move that a node has started.
type removal struct {
	queue     string
	target    string    // target of a move; empty if there is none
	started   time.Time // time at which the log line arrived
	abandoned bool      // the ledger has already recorded the result as unknown
}

// runLossCheck keeps the counts of lost and removed messages current until the load is replaced or the cluster
// is closed.
func (c *Cluster) runLossCheck(l *load.Load, started time.Time) {
	k := &lossChecker{
		cluster:  c,
		ledger:   l.Ledger(),
		started:  started,
		logRead:  map[*member]uint64{},
		removals: map[removalKey]*removal{},
	}
	var oldest map[string]time.Time // result of the previous round; nil if it had none
	for {
		k.readRemovals()
		leader, status, leaders := c.servingLeader()
		if leader != nil {
			k.abandonRemovalsOfOthers(leader)
		}
		sameLeader := leader != nil && status.Epoch == k.epoch
		logsCurrent := !c.hasBlockedOutput()
		if sameLeader && logsCurrent && oldest != nil {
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
			if logsCurrent {                   // delayed lines need one interval to arrive
				oldest = listOldest(c.ctx, leader.api)
			}
		}
		if !sleep.For(c.ctx, lossCheckEvery) || c.Load() != l {
			return
		}
	}
}

// noteLeader reports a failover under a weak sync mode to the ledger. It runs before the status is cached, so that no
// caller sees the new leader together with a count of lost messages that still seems final.
func (c *Cluster) noteLeader(s *adminapi.Status) {
	previous := c.ledEpoch.Load()
	if s.Role != adminapi.RoleLeader || s.Epoch <= previous {
		return
	}
	if l := c.Load(); l != nil && previous != 0 && isWeakSync(s.Sync) {
		l.Ledger().SuspectLoss()
	}
	c.ledEpoch.Store(s.Epoch)
}

// hasBlockedOutput reports whether a fault delays the log lines of a node.
func (c *Cluster) hasBlockedOutput() bool {
	return slices.ContainsFunc(c.members(), func(m *member) bool { return m.proc.OutputBlocked() })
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

// readRemovals passes the starts and the results of new removals to the ledger. It reads them from the output of
// the processes, which remains available after a node is killed or wiped.
func (k *lossChecker) readRemovals() {
	for _, m := range k.cluster.members() {
		exit := m.proc.Status().Exit // read first, so that lines includes all output before this exit
		lines, _ := m.proc.Logs(k.logRead[m])
		for _, line := range lines {
			k.logRead[m] = line.Seq
			if line.At.After(k.started) {
				k.readLine(m, line)
			}
		}
		for key, r := range k.removals {
			if key.member == m && exit != nil && !exit.At.Before(r.started) {
				k.abandon(r)
				delete(k.removals, key)
			}
		}
	}
}

// logRecord holds the attributes of an audit record, or of a removalStarted line.
type logRecord struct {
	Msg    string
	Action string
	Remote string
	Part   int // number of the queue in a request for several queues, starting at 1

	Queue string // start only
	To    string // start only

	Details  string  // audit record only
	Messages *uint64 // audit record only; nil if the request cannot have removed a message
	Outcome  string  // audit record only
}

// readLine records the start or the result of a removal that a log line of m reports. It ignores all other lines.
func (k *lossChecker) readLine(m *member, line adminapi.LogLine) {
	var record logRecord
	err := json.Unmarshal([]byte(line.Text), &record)
	if err != nil {
		return
	}
	key := removalKey{member: m, remote: record.Remote, action: record.Action, part: record.Part}
	r := k.removals[key]
	switch {
	case record.Msg == removalStarted:
		if r != nil { // the audit record of the previous request was dropped
			k.abandon(r)
		}
		k.removals[key] = &removal{queue: record.Queue, target: record.To, started: line.At}
		k.ledger.StartRemoval(record.Queue)
	case record.Msg == "audit" && r != nil:
		delete(k.removals, key)
		k.finish(r, record)
	case record.Action == "delete queue" && record.Messages != nil: // only a JMS client can delete a queue with messages
		k.ledger.Removed(record.Details, *record.Messages)
	}
}

// finish records the result of r from its audit record. A failed operation may have removed more messages than the
// record states.
func (k *lossChecker) finish(r *removal, audit logRecord) {
	switch {
	case r.abandoned:
		return
	case audit.Messages == nil: // the node refused the request
	case audit.Outcome != adminapi.OutcomeDone:
		k.ledger.RemovedUnknown(r.queue, r.target)
	case audit.Action == "move":
		k.ledger.Moved(r.queue, r.target, *audit.Messages)
	default:
		k.ledger.Removed(r.queue, *audit.Messages)
	}
	k.ledger.EndRemoval(r.queue)
}

// abandon records that r has removed an unknown number of messages. Further calls for r have no effect.
func (k *lossChecker) abandon(r *removal) {
	if r.abandoned {
		return
	}
	r.abandoned = true
	k.ledger.RemovedUnknown(r.queue, r.target)
	k.ledger.EndRemoval(r.queue)
}

// abandonRemovalsOfOthers abandons the removals of all nodes except the leader. A former leader may never log their
// results, for example if it is paused.
func (k *lossChecker) abandonRemovalsOfOthers(leader *member) {
	for key, r := range k.removals {
		if key.member != leader {
			k.abandon(r)
		}
	}
}

// ResumeLoadQueues resumes the queues of the load that an operator has paused, and returns their names. The caller
// must have started a load with [Cluster.StartLoad].
//
// It returns the errors of [Cluster.LeaderAPI] and of the requests to the leader. It stops at the first error, and
// then also returns the queues that it has resumed so far. The caller may retry.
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
