package failover_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

type periods = []adminapi.ServicePeriod

func atSecond(s float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(s * float64(time.Second)))
}

// served returns a record of the first period of epoch 1, which n1 leads, or of epoch 2, which n2 leads.
func served(epoch uint64, from, to float64, cause adminapi.EndCause) adminapi.ServicePeriod {
	return adminapi.ServicePeriod{
		Epoch:   epoch,
		Number:  1,
		Leader:  map[uint64]string{1: "n1", 2: "n2"}[epoch],
		Members: 3,
		Start:   atSecond(from),
		End:     atSecond(to),
		Length:  atSecond(to).Sub(atSecond(from)),
		Cause:   cause,
	}
}

// crashed returns the record of a process that ended during epoch 1.
func crashed(at float64) adminapi.ServicePeriod {
	p := served(1, 0, at, "")
	p.Restarted = true
	return p
}

func statusWith(node string, list periods) *adminapi.Status {
	history := adminapi.History{Service: list[len(list)-1], ServicePeriods: len(list)}
	return &adminapi.Status{Node: node, ClusterID: "c", History: history}
}

func observePeriods(h *failover.OutageHistory, records map[string]periods) (outages []string) {
	for node, list := range records {
		h.Observe(statusWith(node, list), time.Time{}, time.Time{}, func() (periods, error) { return list, nil })
	}
	ended, _ := h.Outages()
	for _, o := range ended {
		outages = append(outages, o.Cause+": "+o.DurationText())
	}
	return outages
}

func TestOutagesFromIncompleteRecords(t *testing.T) {
	next := served(2, 120, 200, "")
	next.Waited = 3 * time.Second
	stale := served(1, 150, 150, adminapi.EndReplaced)
	stale.Number = 2
	for name, c := range map[string]struct {
		records map[string]periods
		want    string
	}{
		"the leader stays down, and a follower was down before": {
			records: map[string]periods{"n2": {crashed(10), next}, "n3": {served(1, 0, 100, adminapi.EndSilent), next}},
			want:    "n1 stopped responding: 20.0 s",
		},
		"a host starts with a wrong clock": {
			records: map[string]periods{
				"n1": {crashed(100), served(2, 9120, 9200, "")},
				"n2": {crashed(99), next},
				"n3": {crashed(98), next},
			},
			want: "all nodes went down: about 20.0 s",
		},
		"one node does not return from a power failure": {
			records: map[string]periods{"n2": {crashed(100), next}, "n3": {crashed(99), next}},
			want:    "n2, n3 went down: about 20.0 s",
		},
		"all files are lost": {
			records: map[string]periods{"n2": {next}, "n3": {next}},
			want:    "unknown cause: at least 3.00 s",
		},
		"the only file is from a follower that was down": {
			records: map[string]periods{"n2": {next}, "n3": {crashed(10), next}},
			want:    "unknown cause: at least 3.00 s",
		},
		"a stale leader resumes": {
			records: map[string]periods{
				"n1": {served(1, 0, 100, adminapi.EndFrozen), stale, next},
				"n2": {served(1, 0, 100, adminapi.EndSilent), next},
			},
			want: "n1 froze: 20.0 s",
		},
		"a weak sync mode serves without followers": {
			records: map[string]periods{
				"n1": {served(1, 0, 100, adminapi.EndStop), next},
				"n2": {served(1, 0, 10, adminapi.EndSilent), next},
				"n3": {served(1, 0, 10, adminapi.EndSilent), next},
			},
			want: "n1 was stopped: 20.0 s",
		},
		"a weak sync mode serves beyond the next election": {
			records: map[string]periods{
				"n1": {served(1, 0, 125, adminapi.EndReplaced)},
				"n2": {served(1, 0, 100, adminapi.EndSilent), next},
				"n3": {served(1, 0, 100, adminapi.EndSilent), next},
			},
			want: "n1 stopped responding: 20.0 s",
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, []string{c.want}, observePeriods(&failover.OutageHistory{}, c.records))
		})
	}
}

func TestLeaderResumesBeforeItsSuccessorServes(t *testing.T) {
	frozen := served(1, 0, 100, adminapi.EndFrozen)
	silent := served(1, 0, 100, adminapi.EndSilent)
	next := served(2, 120, 200, "")
	brief := served(1, 110, 110.25, adminapi.EndReplaced)
	brief.Number = 2
	long := served(1, 110, 115, adminapi.EndReplaced)
	long.Number = 2
	for name, c := range map[string]struct {
		records map[string]periods
		want    []string
	}{
		"it only reads buffered acknowledgements": {
			records: map[string]periods{"n1": {frozen, brief, next}, "n2": {silent, next}, "n3": {silent, next}},
			want:    []string{"n1 froze: 20.0 s"},
		},
		"a follower still follows it": {
			records: map[string]periods{"n1": {frozen, brief, next}, "n2": {silent, brief, next}, "n3": {silent, next}},
			want:    []string{"n1 froze: 10.0 s", "n1 was replaced: 9.75 s"},
		},
		"it serves alone in a weak sync mode": {
			records: map[string]periods{"n1": {frozen, long, next}, "n2": {silent, next}, "n3": {silent, next}},
			want:    []string{"n1 froze: 10.0 s", "n1 was replaced: 5.00 s"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, observePeriods(&failover.OutageHistory{}, c.records))
		})
	}
}

func TestOutageHistoryKeepsWhatANodeHasNotSaved(t *testing.T) {
	var h failover.OutageHistory
	require.Empty(t, observePeriods(&h, map[string]periods{"n1": {served(1, 0, 102, "")}}))

	restarted := periods{crashed(100), served(2, 120, 200, "")}
	h.Observe(statusWith("n1", restarted), time.Time{}, time.Time{}, func() (periods, error) { return nil, errors.New("timeout") })
	require.Equal(t, []string{"n1 failed: about 18.0 s"}, observePeriods(&h, map[string]periods{"n1": restarted}))
}

func TestOutageHistoryKnowsOfRestartsThatLostTheFile(t *testing.T) {
	var h failover.OutageHistory
	for _, p := range (periods{served(1, 0, 100, ""), served(2, 120, 200, "")}) {
		for _, node := range []string{"n1", "n2", "n3"} {
			status := statusWith(node, periods{p})
			status.StartedAt = p.Start
			h.Observe(status, time.Time{}, time.Time{}, func() (periods, error) { return periods{p}, nil })
		}
	}
	require.Equal(t, []string{"all nodes went down: about 20.0 s"}, observePeriods(&h, nil))
}

func TestCauseOfARestartOfAllNodes(t *testing.T) {
	endedBy := func(cause adminapi.EndCause) periods {
		p := crashed(100)
		p.Cause = cause
		return periods{p, served(2, 120, 200, "")}
	}
	const unknown = "n2, n3 went down (the cause is unknown without the record of the leader n1)"
	for _, c := range []struct {
		records map[string]periods
		want    string
	}{
		{map[string]periods{"n1": endedBy(""), "n2": endedBy(""), "n3": endedBy("")}, "all nodes went down (crash or power failure)"},
		{map[string]periods{"n1": endedBy(adminapi.EndStop), "n2": endedBy(""), "n3": endedBy("")}, "all nodes restarted (n1 was stopped)"},
		{map[string]periods{"n2": endedBy(""), "n3": endedBy("")}, unknown},
		{map[string]periods{"n2": endedBy(adminapi.EndDisconnected), "n3": endedBy(adminapi.EndDisconnected)}, unknown},
		{map[string]periods{"n2": endedBy(adminapi.EndStop), "n3": endedBy(adminapi.EndStop)}, "n2, n3 restarted (n1 was stopped)"},
	} {
		var h failover.OutageHistory
		observePeriods(&h, c.records)
		ended, _ := h.Outages()
		require.Len(t, ended, 1)
		assert.Equal(t, c.want, ended[0].Cause+" ("+ended[0].Details+")")
	}
}
