package accept_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/internal/accept"
	"baton/store/record"
)

func TestCheckEpoch(t *testing.T) {
	for _, c := range []struct {
		name                   string
		said, followed, sealed record.Epoch
		verdict                accept.Verdict
		by                     record.Epoch
	}{
		{"frame of the followed epoch", 5, 5, 5, accept.OK, 0},
		{"the leader's epoch is not sealed yet", 5, 5, 4, accept.OK, 0},
		{"this node sealed a higher epoch", 5, 5, 6, accept.Fenced, 6},
		{"the peer has a higher epoch", 7, 5, 5, accept.Fenced, 7},
		{"the local seal takes precedence", 9, 5, 6, accept.Fenced, 6},
		{"the peer has a lower epoch", 4, 5, 5, accept.StaleEpoch, 0},
		{"a stale peer and a higher local seal", 4, 5, 6, accept.Fenced, 6},
	} {
		t.Run(c.name, func(t *testing.T) {
			v, by := accept.CheckEpoch(c.said, c.followed, c.sealed)
			require.Equal(t, c.verdict, v)
			require.Equal(t, c.by, by)
		})
	}
}

func TestCheckPosition(t *testing.T) {
	l := accept.Log{Start: 10, End: 100, Commit: 60, Durable: true}
	for _, c := range []struct {
		name     string
		at       record.Position
		truncate bool
		verdict  accept.Verdict
	}{
		{"replication continues at the log end", 100, false, accept.OK},
		{"truncation at the commit position", 60, true, accept.OK},
		{"truncation below the commit position", 59, true, accept.BelowCommit},
		{"truncation below the log start", 9, true, accept.ProtocolError},
		{"a position past the log end", 101, true, accept.ProtocolError},
		{"earlier position without truncation", 60, false, accept.ProtocolError},
	} {
		t.Run(c.name, func(t *testing.T) {
			v, why := accept.CheckPosition(c.at, c.truncate, l)
			require.Equal(t, c.verdict, v, why)
			require.Equal(t, c.verdict == accept.OK, why == "")
		})
	}
	l.Durable = false
	v, _ := accept.CheckPosition(59, true, l)
	require.Equal(t, accept.OK, v, "a policy that does not survive failovers may lose what it committed")
}

func TestCheckBatch(t *testing.T) {
	for _, c := range []struct {
		name    string
		at      record.Position
		epoch   record.Epoch
		verdict accept.Verdict
	}{
		{"the batch continues the log", 100, 4, accept.OK},
		{"the batch starts a newer epoch", 100, 6, accept.OK},
		{"the batch leaves a gap", 101, 4, accept.ProtocolError},
		{"the batch is a duplicate", 99, 4, accept.ProtocolError},
		{"the batch is older than the log's last epoch", 100, 3, accept.ProtocolError},
		{"the batch is newer than the leader's epoch", 100, 7, accept.ProtocolError},
	} {
		t.Run(c.name, func(t *testing.T) {
			v, why := accept.CheckBatch(c.at, c.epoch, 100, 4, 6)
			require.Equal(t, c.verdict, v, why)
		})
	}
}

func TestSuperseded(t *testing.T) {
	for _, c := range []struct {
		name       string
		start      record.Position
		log        accept.Log
		superseded bool
	}{
		{"the leader's log starts after the follower's log ends", 200, accept.Log{Start: 10, End: 100}, true},
		{"the leader's log starts where the follower's log ends", 100, accept.Log{Start: 10, End: 100}, false},
		{"the logs overlap", 50, accept.Log{Start: 10, End: 100}, false},
		{"the follower's log is empty", 200, accept.Log{Start: 100, End: 100}, false},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.superseded, accept.Superseded(c.start, c.log)) })
	}
}
