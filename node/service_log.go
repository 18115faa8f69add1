package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/internal/historylog"
	"baton/node/internal/servicelog"
	"baton/repl"
	"baton/repl/stall"
	"baton/store/index"
	"baton/store/vfs"
)

// serviceLogStopTimeout limits the wait for the last save of the service log and the history.
const serviceLogStopTimeout = 2 * time.Second

// newServiceLog returns the log of service periods. fsys is not the watched disk, so a slow save starts no election.
func (n *Node) newServiceLog(fsys vfs.FS) *servicelog.Log {
	return servicelog.New(servicelog.Config{
		Node:              n.cfg.ID,
		IsNew:             n.sealedEpoch() == 0,
		HeartbeatInterval: n.cfg.heartbeatInterval(),
		ObserveInterval:   stall.Interval(n.cfg.ElectionTimeout),
		ClusterSize:       n.clusterSize,
		FS:                fsys,
		Dir:               n.cfg.DataDir,
		Logger:            n.cfg.Logger,
	})
}

// newHistoryLog returns the record of the last day. Like the service log, it does not use the watched disk.
func (n *Node) newHistoryLog(fsys vfs.FS) *historylog.Log {
	return historylog.New(historylog.Config{
		Status: n.Status,
		Queues: func() []index.QueueInfo { return n.store.Index().UnsortedQueues() },
		Space:  n.store.MeasuredSpace,
		FS:     fsys,
		Dir:    n.cfg.DataDir,
		Logger: n.cfg.Logger,
	})
}

// startDiagnosticFiles loads and saves the service log and the history in the background until stop is called.
func (n *Node) startDiagnosticFiles() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var files sync.WaitGroup
		files.Go(func() { n.service.Run(ctx) })
		files.Go(func() { n.history.RunFile(ctx) })
		files.Wait()
	}()
	return func() {
		cancel()
		select {
		case <-done:
		case <-time.After(serviceLogStopTimeout):
		}
	}
}

// recordService passes the state of this leader to the service log. It does not wait for the disk.
func (l *leadership) recordService(st repl.LeaderStatus, report stall.Report) {
	n := l.n
	blocked := report.Blocked || report.Stalled > 0 || st.Transferring || n.halt.Current() != nil
	disk := n.store.MeasuredSpace().Within(n.store.Quorum())
	fullNodes := disk.FullNodes()
	if disk.Exhausted && !slices.Contains(fullNodes, n.cfg.ID) { // a write can fail although the disk reports free space
		fullNodes = append(fullNodes, n.cfg.ID)
		slices.Sort(fullNodes)
	}
	n.service.Observe(servicelog.Observation{
		Accepting: l.isServing() && !blocked,
		Commit:    st.Commit,
		HasQuorum: st.Quorum.OK,
		Answered:  quorumAnswerTime(st.Followers, n.policy.Followers(st.Quorum.Replicas)),
		Missing:   st.Quorum.Missing,
		DiskFull:  disk.IsFull(),
		FullNodes: fullNodes,
	})
}

// quorumAnswerTime returns the latest time since which the required number of voters has answered a heartbeat.
func quorumAnswerTime(followers []repl.FollowerStatus, required int) time.Time {
	if required == 0 {
		return time.Now()
	}
	var answers []time.Time
	for _, f := range followers {
		if f.Voter {
			answers = append(answers, f.Answered)
		}
	}
	if len(answers) < required {
		return time.Time{}
	}
	slices.SortFunc(answers, time.Time.Compare)
	return answers[len(answers)-required]
}

// announceEnd tells the followers why this leader is about to stop serving. An empty cause withdraws the
// announcement. A requested stop remains the cause of the transfer that it includes.
func (l *leadership) announceEnd(cause adminapi.EndCause) {
	if l.n.stop.isRequested() {
		cause = adminapi.EndCause(l.n.stop.cause())
	}
	l.n.service.Announce(cause)
	l.leader.SendHeartbeats()
}
