package watchdog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/internal/fdlimit"
	"baton/repl"
	"baton/repl/selfcheck"
	"baton/repl/stall"
	"baton/store/record"
	"baton/store/vfs"
	"baton/zkclient/group"
)

// idleLeader records the last report.
type idleLeader struct {
	Leader
	report stall.Report
}

func (*idleLeader) Epoch() record.Epoch                           { return 1 }
func (*idleLeader) Observe(repl.LeaderStatus) stall.Observation   { return stall.Observation{} }
func (l *idleLeader) Publish(_ repl.LeaderStatus, r stall.Report) { l.report = r }

type connectedGroup struct{ Group }

func (connectedGroup) Snapshot() group.Snapshot { return group.Snapshot{Connected: true} }

func TestFaultsReachTheReport(t *testing.T) {
	for name, c := range map[string]struct {
		verdict  selfcheck.Verdict
		shortage fdlimit.Shortage
		fault    adminapi.DiskFault
		reason   string
	}{
		"no fault":                  {},
		"only reserved descriptors": {shortage: fdlimit.OnlyReserve},
		"no descriptors":            {shortage: fdlimit.Exhausted, reason: "n1 is out of file descriptors"},
		"an earlier slow call":      {verdict: selfcheck.Verdict{Unresponsive: true}, fault: adminapi.DiskUnresponsive},
		"a call hangs": {
			verdict: selfcheck.Verdict{Unresponsive: true, Hung: time.Minute},
			fault:   adminapi.DiskUnresponsive,
			reason:  "the disk of n1 is unresponsive",
		},
		"a full disk after a slow call": {
			verdict: selfcheck.Verdict{Unresponsive: true, Full: true, NoSpace: time.Minute},
			fault:   adminapi.DiskFull,
			reason:  "the disk of n1 is full",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := New(Config{Node: "n1", ElectionTimeout: time.Second, QuorumTimeout: 10 * time.Second, OnChange: func() {}})
			m.cfg.Group = connectedGroup{}
			m.shortage.Store(int32(c.shortage))
			m.setDiskProblem(m.describeVerdict(c.verdict, vfs.Call{}))
			leader := &idleLeader{}
			m.checkService(leader, repl.LeaderStatus{}, c.verdict)

			fault, _ := m.DiskProblem()
			require.Equal(t, c.fault, fault)
			require.Equal(t, c.reason == "", leader.report.Reason == "")
			require.Contains(t, leader.report.Reason, c.reason)
		})
	}
}
