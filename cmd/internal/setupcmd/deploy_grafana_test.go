package setupcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// panelCase returns a test in the format of "promtool test rules" for the first query of a panel. Each series has a
// sample every 5 s. The query must have the single value want after 90 s.
func panelCase(t *testing.T, name, title string, series map[string]string, want float64) map[string]any {
	t.Helper()
	i := slices.IndexFunc(panels, func(p panel) bool { return p.title == title })
	require.NotEqual(t, -1, i, title)
	expr := strings.ReplaceAll(panels[i].queries[0][0], "@", `cluster="prod"`)
	var input []map[string]any
	for selector, values := range series {
		input = append(input, map[string]any{"series": selector, "values": values})
	}
	query := map[string]any{
		"expr":        "sum(" + expr + ")",
		"eval_time":   "90s",
		"exp_samples": []any{map[string]any{"labels": "{}", "value": want}},
	}
	return map[string]any{"name": name, "interval": "5s", "input_series": input, "promql_expr_test": []any{query}}
}

func TestDashboardShowsOnlyRealTraffic(t *testing.T) {
	const (
		always = "1x20"
		never  = "0x20"
	)
	var cases []any
	for name, x := range map[string]struct {
		leader1, enqueued1 string
		leader2, enqueued2 string
		want               float64
	}{
		"steady traffic":              {always, "0+50x20", never, "0+50x20", 10},
		"a catch-up":                  {always, "9000x20", never, "0+400x20", 0},
		"a power cut":                 {"1x10 0x4 1x4", "9000x10 8000x4 9000x4", never, "9000x10 0x4 9000x4", 0},
		"a failover":                  {"1x12 stale", "0+50x12 stale", "0x14 1x5", "0+50x20", 10},
		"a deleted queue":             {always, "9000x14 5000x5", never, "9000x14 5000x5", 0},
		"traffic around a deletion":   {always, "9000+60x14 5000+60x5", never, never, 11},
		"a leader with a shorter log": {"1x12 stale", "9000x12 stale", "0x14 1x5", "8990x20", 0},
	} {
		c := scrapedCluster{"prod", map[string]string{}}
		c.set("n1", "baton_leader", x.leader1)
		c.set("n1", "baton_messages_total", x.enqueued1, `,event="enqueued"`)
		c.set("n2", "baton_leader", x.leader2)
		c.set("n2", "baton_messages_total", x.enqueued2, `,event="enqueued"`)
		cases = append(cases, panelCase(t, name, "Message rate", c.series, x.want))
	}

	// Queues are created, drained and deleted continuously, so the totals of the existing queues do not change.
	for consumed, want := range map[string]float64{"0+50x20": 10, "0x20": 0} {
		c := scrapedCluster{"prod", map[string]string{}}
		c.set("n1", "baton_leader", always)
		c.set("n1", "baton_messages_total", "180x20", `,event="enqueued"`)
		c.set("n1", "baton_messages_total", "180x20", `,event="acked"`)
		c.set("n1", "baton_messages_total", consumed, `,event="consumed"`)
		cases = append(cases, panelCase(t, "short-lived queues "+consumed, "Message rate", c.series, want))
	}
	drained := scrapedCluster{"prod", map[string]string{}}
	drained.set("n1", "baton_leader", always)
	drained.set("n1", "baton_messages_total", "9000x20", `,event="enqueued"`)
	drained.set("n1", "baton_messages_total", "0+50x20", `,event="acked"`)
	drained.set("n1", "baton_messages_total", "0+50x20", `,event="consumed"`)
	cases = append(cases, panelCase(t, "a backlog drains", "Message rate", drained.series, 0))

	// The node n2 is catching up, and has not yet applied the acknowledgements.
	for leader, want := range map[string]float64{always: 5, never: 9000} {
		c := scrapedCluster{"prod", map[string]string{}}
		c.set("n1", "baton_leader", leader)
		c.set("n1", "baton_queue_depth", "5x20", `,queue="orders"`)
		c.set("n2", "baton_leader", never)
		c.set("n2", "baton_queue_depth", "9000x20", `,queue="orders"`)
		cases = append(cases, panelCase(t, "depth with leader "+leader, "Deepest queues", c.series, want))
	}
	runPromtool(t, cases)
}
