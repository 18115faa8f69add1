package route_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/destination"
	"baton/node/broker/route"
	"baton/node/broker/selector"
)

// fileOf returns a file in which route i is on line i+2.
func fileOf(routes ...string) []byte {
	return []byte("routes:\n- {" + strings.Join(routes, "}\n- {") + "}\n")
}

func parse(t *testing.T, routes ...string) *route.Table {
	t.Helper()
	table, err := route.Parse(fileOf(routes...))
	require.NoError(t, err)
	return table
}

func TestParse(t *testing.T) {
	table, err := route.Parse([]byte(`
id: n1
routes:
  - from: /queue/in
    to:
      - /queue/a
      - {destination: /topic/b, selector: "amount > 100"}
    forward-only: true
  - from: /topic/vt.>
    to: ["/queue/P.*.{name}"]
    selector-aware: true
default-virtual-topics: false
`))
	require.NoError(t, err)
	require.Equal(t, []string{
		`/queue/in -> /queue/a, /topic/b if "amount > 100" (forward-only)`,
		"/topic/vt.> -> /queue/P.*.{name} (selector-aware)",
	}, table.Describe())
	require.Empty(t, table.Warnings())

	for text, want := range map[string]bool{
		"id: n1": true,
		"routes: []\ndefault-virtual-topics: true": true,
		"default-virtual-topics: false":            false,
	} {
		table, err := route.Parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, slices.Equal(table.Describe(), route.Default().Describe()), text)
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"to: [/queue/a]":                                                   `no "from" key`,
		"from: /queue/a":                                                   "no targets",
		"from: /queue/a, to: []":                                           "no targets",
		"from: /queue/a, to: /queue/b":                                     "expected a list",
		"from: a, to: [/queue/b]":                                          "starts with /queue/ or /topic/",
		"from: /queue/a, to: [/temp-queue/b]":                              "starts with /queue/ or /topic/",
		"from: /queue/a, to: ['/queue/b,/queue/c']":                        "a single name",
		"from: /queue/a, to: ['']":                                         "a list item has no value",
		"from: '/queue/{name}', to: [/queue/b]":                            "only a target can contain {name}",
		"from: /queue/a, to: ['/queue/b.{nmae}']":                          "the only placeholder is {name}",
		"from: /queue/a, to: ['/queue/{name}.{name}']":                     "can occur once",
		"from: /topic/a, to: [/queue/b.>]":                                 "the only wildcard",
		"from: /topic/a, to: ['/queue/b.*{name}']":                         "the only wildcard",
		"from: /queue/a, to: [/queue/b.*]":                                 "requires a route from a topic to a queue",
		"from: /topic/a, to: [/topic/b.*]":                                 "requires a route from a topic to a queue",
		"from: /queue/a, to: [/queue/b], selector-aware: true":             "selector-aware applies only",
		"from: /queue/a, to: [/queue/b], forward-only: yes":                "use true or false",
		"from: /queue/a, to: [/queue/b], forwardOnly: true":                `unknown key "forwardOnly"`,
		"from: /queue/a, to: [{selector: a = 1}]":                          `no "destination" key`,
		"from: /queue/a, to: [{destination: /queue/b, filter: a = 1}]":     `unknown key "filter"`,
		"from: /queue/a, to: [{destination: /queue/b, selector: a = = 1}]": "selector",
		"from: /queue/a, to: [{destination: /queue/b, selector: ' '}]":     `"selector" has no value`,
		"from: /queue/a, to: [[/queue/b]]":                                 "expected a mapping",
	} {
		_, err := route.Parse(fileOf(text))
		require.ErrorContains(t, err, "line 2: ", text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestCyclesAreRejected(t *testing.T) {
	for want, routes := range map[string][]string{
		"line 2: routing cycle: /queue/a -> /queue/a (line 2):": {"from: /queue/a, to: [/queue/b, /queue/a]"},
		"line 3: routing cycle: /queue/a -> /topic/b (line 3), /topic/b -> /queue/a (line 4):": {
			"from: /queue/in, to: [/topic/b]",
			"from: /queue/a, to: [/topic/b]",
			"from: /topic/b, to: [{destination: /queue/a, selector: x = 1}]",
		},
		"/queue/a.> -> /queue/a.audit (line 2):":     {"from: /queue/a.>, to: [/queue/a.audit]"},
		"/queue/> -> /queue/copy.{name} (line 2):":   {"from: /queue/>, to: ['/queue/copy.{name}']"},
		"/queue/a.> -> /queue/{name}.copy (line 2):": {"from: /queue/a.>, to: ['/queue/{name}.copy']"},
		"/queue/a.* -> /queue/{name}-copy (line 3):": {"from: /queue/in, to: [/queue/a.b]", "from: /queue/a.*, to: ['/queue/{name}-copy']"},
		"/topic/a.> -> /queue/x.{name} (line 2), /queue/x.*.b.c -> /topic/a.b.c (line 3):": {
			"from: /topic/a.>, to: ['/queue/x.{name}']", "from: /queue/x.*.b.c, to: [/topic/a.b.c]"},
		"/topic/vt.> -> /queue/P.*.{name} (line 2), /queue/P.g.> -> /topic/vt.x (line 3):": {
			"from: /topic/vt.>, to: ['/queue/P.*.{name}']", "from: /queue/P.g.>, to: [/topic/vt.x]"},
		"line 2: routing cycle: /queue/> -> /topic/VirtualTopic.a (line 2), " +
			"/topic/VirtualTopic.> -> /queue/Consumer.*.{name} (default-virtual-topics):": {
			"from: /queue/>, to: [/topic/VirtualTopic.a]"},
	} {
		_, err := route.Parse(fileOf(routes...))
		require.ErrorContains(t, err, want)
	}
}

func TestFinitePathsAreAccepted(t *testing.T) {
	var diamonds []string // 2^100 paths
	for i := range 100 {
		diamonds = append(diamonds, fmt.Sprintf("from: /queue/%d.*, to: [/queue/%d.a, /queue/%[2]d.b]", i, i+1))
	}
	for _, routes := range [][]string{
		diamonds,
		{"from: /queue/a, to: [/topic/a]"},
		{"from: /queue/a.*, to: ['/queue/a.{name}', '/queue/{name}.copy']"},
		{"from: /queue/a.>, to: ['/queue/copy-{name}']"},
		{"from: /topic/>, to: ['/queue/P.*.{name}']"},
		{"from: /queue/in.*, to: ['/queue/out.{name}']", "from: /queue/out.in.a, to: [/queue/in.b]"},
		{"from: /topic/vt.>, to: ['/queue/P.*.{name}']", "from: /queue/P.g.vt.a, to: [/topic/vt.b]"},
	} {
		parse(t, routes...)
	}
}

func TestWarnings(t *testing.T) {
	for want, routes := range map[string][]string{
		"line 2: the route from /topic/ActiveMQ.Advisory.Queue can never match":  {"from: /topic/ActiveMQ.Advisory.Queue, to: [/queue/a]"},
		"line 2: the target /topic/ActiveMQ.Advisory.Queue is an advisory topic": {"from: /queue/a, to: [/topic/ActiveMQ.Advisory.Queue]"},
		"line 2: the target /queue/b can never match": {
			"from: /queue/a, to: [{destination: /queue/b, selector: 1 = 2}]",
		},
		"line 2: the target /queue/b probably never matches": {
			`from: /queue/a, to: [{destination: /queue/b, selector: 'region = "eu"'}]`,
		},
		"line 3: the target /queue/b has no effect, because the route from /queue/a (line 2)": {
			"from: /queue/a, to: [/queue/b]", "from: /queue/a, to: [/queue/b]"},
		"line 2: the target /queue/b has no effect, because the route from /queue/a.> (line 3)": {
			"from: /queue/a.x, to: [{destination: /queue/b, selector: x = 1}]", "from: /queue/a.>, to: [/queue/b]"},
		"line 2: the target /queue/Consumer.*.{name} has no effect, " +
			"because the route from /topic/VirtualTopic.> (default-virtual-topics)": {
			"from: /topic/VirtualTopic.>, to: ['/queue/Consumer.*.{name}'], selector-aware: true"},
		"line 2: forward-only has no effect, because the route from /queue/a.> (line 3)": {
			"from: /queue/a.x, to: [/queue/b], forward-only: true", "from: /queue/a.>, to: [/queue/c]"},
	} {
		warnings := parse(t, routes...).Warnings()
		require.Len(t, warnings, 1, want)
		require.Contains(t, warnings[0], want)
	}
}

func TestRouteFromDeadLetterQueueIsReported(t *testing.T) {
	table := parse(t, "from: /queue/DLQ.>, to: [/topic/a]", "from: /queue/>, to: [/topic/b]", "from: /queue/other, to: [/topic/c]")
	want := "line 2: the route from /queue/DLQ.> never matches the dead letters in DLQ.{name}, because dead letters are not routed"
	require.Equal(t, []string{want},
		table.Warnings("DLQ.{name}", "DLQ"))
}

func TestGroups(t *testing.T) {
	table := parse(t, "from: /topic/vt.*, to: ['/queue/P.*.*.{name}.end', '/queue/Q.*.{name}', /queue/R.*]",
		"from: /topic/sa.>, to: ['/queue/S_{name}'], selector-aware: true")
	for queue, topic := range map[string]string{
		"Consumer.A.VirtualTopic.Orders.EU": "VirtualTopic.Orders.EU",
		"Consumer.A.VirtualTopic.*.EU":      "VirtualTopic.*.EU",
		"Consumer.*.VirtualTopic.X":         "VirtualTopic.X",
		"Consumer.A.*.X":                    "VirtualTopic.X",
		"Consumer.A.>":                      "VirtualTopic.>",
		"Consumer.>":                        "VirtualTopic.>",
		"P.a.b.vt.x.end":                    "vt.x",
		"P.a.b.vt.>":                        "vt.*",
		"Q.a.>":                             "vt.*",
		"R.a":                               "vt.*",
		"S_sa.x":                            "sa.x",
		"S_sa.>":                            "sa.>",
	} {
		groups := table.Groups(queue)
		require.Len(t, groups, 1, queue)
		require.Equal(t, []string{queue, topic}, []string{groups[0].Queue, groups[0].Topic})
	}
	for _, queue := range []string{
		"Consumer.A", "Consumer.A.Orders", "Consumer.A.B.VirtualTopic.X",
		"X.Consumer.A.VirtualTopic.X", ">", "*.A.VirtualTopic.X",
		"P.a.vt.x.end", "P.a.b.vt.x", "Q.a.vt.x.y", "Q.a.other.>", "S_*", "S_>", "S_*.>", "R.*",
		"R.>", "R.a.b",
	} {
		require.Empty(t, table.Groups(queue), queue)
	}
}

func TestUsesSelectorOf(t *testing.T) {
	table := parse(t, "from: /topic/sa.>, to: ['/queue/S.*.{name}'], selector-aware: true")
	for name, want := range map[string]bool{
		"S.g.sa.x":                  true,
		"S.g.sa.>":                  true,
		"S.*.sa.x":                  true,
		">":                         true,
		"S.g.other":                 false,
		"other.>":                   false,
		"/topic/S.g.sa.x":           false,
		"Consumer.g.VirtualTopic.x": false,
	} {
		d, err := destination.Parse(name)
		require.NoError(t, err)
		require.Equal(t, want, table.UsesSelectorOf(d[0]), name)
	}
}

// environment has a message with the property color = 'red', and the groups of the listed queues.
type environment struct {
	table  *route.Table
	queues []string
}

func (e environment) Selects(s *selector.Selector, _ destination.Destination) bool {
	return s.String() == "color = 'red'"
}

func (e environment) GroupQueues(t *route.Target, topic string) (queues []route.GroupQueue) {
	for _, queue := range e.queues {
		for _, g := range e.table.Groups(queue) {
			if g.Target == t && destination.Matches(g.Topic, topic) {
				queues = append(queues, route.GroupQueue{Name: g.Queue})
			}
		}
	}
	return queues
}

// The expected results were observed on ActiveMQ 5.17 with the equivalent virtual destinations.
func TestResolve(t *testing.T) {
	table := parse(t,
		`from: /queue/in, forward-only: true, to: [/queue/a, {destination: /topic/b, selector: "color = 'red'"}, {destination: /queue/c, selector: "color = 'blue'"}]`,
		`from: /queue/none, forward-only: true, to: [{destination: /queue/c, selector: "color = 'blue'"}]`,
		"from: /queue/keep, to: [/queue/k]",
		"from: /queue/chain, forward-only: true, to: [/queue/keep, /topic/vt.c]",
		"from: /queue/two.>, forward-only: true, to: [/queue/t1, /queue/t3]",
		"from: /queue/two.x, to: [/queue/t2, /queue/t3]",
		"from: /topic/vt.>, to: ['/queue/P.*.{name}']",
		"from: /queue/P.fw.vt.a, forward-only: true, to: [/queue/f]",
		"from: /topic/long.>, to: ['/queue/copy.{name}']")
	var r route.Resolver
	env := environment{table, []string{"P.g.vt.>", "P.fw.vt.a"}}
	for to, want := range map[string]string{ // destination<source, without the prefix /queue/
		"plain":       "plain<",
		"in":          "/topic/b<in a<in",
		"in,x":        "/topic/b<in a<in x<",
		"none":        "none dropped",
		"chain":       "/topic/vt.c<chain P.g.vt.></topic/vt.c k<keep keep<chain",
		"two.x":       "t1<two.x t2<two.x t3<two.x two.x<",
		"/topic/vt.a": "/topic/vt.a< P.g.vt.></topic/vt.a f<P.fw.vt.a",
	} {
		list, err := destination.Parse(to)
		require.NoError(t, err)
		hops, err := r.Resolve(table, list, env)
		require.NoError(t, err)
		var got []string
		for _, h := range hops {
			if h.Deliver {
				got = append(got, fmt.Sprintf("%s<%s", h.To, h.From))
			} else if h.Dropped() {
				got = append(got, h.To.String()+" dropped")
			}
		}
		require.ElementsMatch(t, strings.Fields(want), strings.Fields(strings.ReplaceAll(strings.Join(got, " "), "/queue/", "")), to)
	}

	long := destination.Destination{Kind: destination.Topic, Name: "long." + strings.Repeat("x", destination.NameMax-5)}
	_, err := r.Resolve(table, []destination.Destination{long}, env)
	require.ErrorIs(t, err, destination.ErrInvalid)
}
