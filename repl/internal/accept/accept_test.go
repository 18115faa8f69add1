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
		{"of the followed epoch", 5, 5, 5, accept.OK, 0},
		{"before the seal to the leader is made", 5, 5, 4, accept.OK, 0},
		{"this node sealed more", 5, 5, 6, accept.Fenced, 6},
		{"the other node is further", 7, 5, 5, accept.Fenced, 7},
		{"what was sealed here counts first", 9, 5, 6, accept.Fenced, 6},
		{"the other node is behind", 4, 5, 5, accept.StaleEpoch, 0},
		{"behind, but this node sealed more", 4, 5, 6, accept.Fenced, 6},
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
		{"goes on at the end", 100, false, accept.OK},
		{"cut above what is committed", 60, true, accept.OK},
		{"cut below it", 59, true, accept.BelowCommit},
		{"cut below the start", 9, true, accept.ProtocolError},
		{"past the end", 101, true, accept.ProtocolError},
		{"shorter without a cut", 60, false, accept.ProtocolError},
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
		{"continues the log", 100, 4, accept.OK},
		{"begins a later epoch", 100, 6, accept.OK},
		{"leaves a gap", 101, 4, accept.ProtocolError},
		{"comes twice", 99, 4, accept.ProtocolError},
		{"of an earlier epoch than the last", 100, 3, accept.ProtocolError},
		{"of a later epoch than the leader's", 100, 7, accept.ProtocolError},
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
		{"the leader begins above it", 200, accept.Log{Start: 10, End: 100}, true},
		{"the leader begins where it ends", 100, accept.Log{Start: 10, End: 100}, false},
		{"the leader has some of it", 50, accept.Log{Start: 10, End: 100}, false},
		{"there is nothing to remove", 200, accept.Log{Start: 100, End: 100}, false},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.superseded, accept.Superseded(c.start, c.log)) })
	}
}
