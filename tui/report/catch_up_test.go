package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/runreport"
	"baton/node/adminapi"
	"baton/tui/data"
	"baton/tui/report"
)

func TestReportListsCatchUps(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	event := func(node, kind string, fields ...string) adminapi.Event {
		e := adminapi.Event{Node: node, Kind: kind, Fields: map[string]string{}}
		for i := 0; i < len(fields); i += 2 {
			e.Fields[fields[i]] = fields[i+1]
		}
		return e
	}
	var (
		restart    = event("n1", adminapi.KindRecovered, "append", "500")
		firstStart = event("n1", adminapi.KindRecovered, "append", "0")
		attach     = event("n2", adminapi.KindAttached, "follower", "n1", "from", "500")
		small      = event("n2", adminapi.KindCatchUp, "follower", "n1", "from", "500", "to", "900")
		large      = event("n2", adminapi.KindCatchUp, "follower", "n1", "from", "500", "to", "900000")
		snapshot   = event("n2", adminapi.KindSnapshotStarted, "follower", "n1")
		truncate   = event("n1", adminapi.KindTruncated, "from", "600", "to", "500")
		inSync     = event("n2", adminapi.KindInSync, "follower", "n1")
		elected    = event("n1", adminapi.KindServing, "leader", "n1")
	)
	for name, test := range map[string]struct {
		events []adminapi.Event // 1 ms apart
		want   *runreport.CatchUp
	}{
		"restart": {
			[]adminapi.Event{restart, attach, small, inSync},
			&runreport.CatchUp{From: 500, To: 900, DurationMS: new(2.0)},
		},
		"restart of an idle cluster": {
			[]adminapi.Event{restart, attach, inSync},
			&runreport.CatchUp{From: 500, To: 500, DurationMS: new(1.0)},
		},
		"healed partition": {
			[]adminapi.Event{attach, large, inSync},
			&runreport.CatchUp{From: 500, To: 900000, DurationMS: new(2.0)},
		},
		"divergent tail": {
			[]adminapi.Event{attach, truncate, small, inSync},
			&runreport.CatchUp{From: 500, To: 900, Truncated: 100, DurationMS: new(3.0)},
		},
		"snapshot": {
			[]adminapi.Event{snapshot, attach, inSync},
			&runreport.CatchUp{Snapshot: true, DurationMS: new(2.0)},
		},
		"unfinished": {
			[]adminapi.Event{restart, attach, small},
			&runreport.CatchUp{From: 500, To: 900},
		},
		"first start":               {events: []adminapi.Event{firstStart, attach, inSync}},
		"follower of a new leader":  {events: []adminapi.Event{attach, small, inSync}},
		"restarted node is elected": {events: []adminapi.Event{restart, elected, attach, inSync}},
	} {
		t.Run(name, func(t *testing.T) {
			for i := range test.events {
				test.events[i].At = start.Add(time.Duration(i) * time.Millisecond)
			}
			got := report.New(&data.Snapshot{}, test.events, start).CatchUps
			if test.want == nil {
				require.Empty(t, got)
				return
			}
			require.Len(t, got, 1)
			test.want.Node = "n1"
			test.want.Leader = "n2"
			test.want.At = got[0].At
			require.Equal(t, *test.want, got[0])
		})
	}
}
