package failover_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

// second converts a time in the scripts below. The leader of epoch N fails at second 100 N.
func second(s float64) time.Time {
	return time.Unix(1e9, 0).Add(time.Duration(s * float64(time.Second)))
}

var lastConnection uint64

// connection builds a STOMP connection that opened at the given second. Each word sets a property.
func connection(since float64, words string) adminapi.Connection {
	lastConnection++
	c := adminapi.Connection{
		ID:       lastConnection,
		Remote:   fmt.Sprint("host:", lastConnection),
		Protocol: "STOMP 1.2",
		Since:    second(since),
	}
	a := &c.Activity
	a.BrokerHeartbeatMS, a.ClientHeartbeats = 2000, true
	for word := range strings.FieldsSeq(words) {
		key, value, _ := strings.Cut(word, "=")
		var number float64
		fmt.Sscan(value, &number)
		map[string]func(){
			"id":     func() { c.ClientID = value },
			"name":   func() { c.Name = value },
			"login":  func() { c.Login = value },
			"host":   func() { c.Remote = value + ":1" },
			"closed": func() { c.Closed = second(number) },
			"to": func() {
				a.SendsTo = append(a.SendsTo, "/queue/"+value)
				c.Sent = 1
			},
			"from": func() { a.ReceivesFrom = append(a.ReceivesFrom, "/queue/"+value) },
			"jms": func() {
				c.Protocol = "OpenWire 12"
				c.ClientID = "ID:client-" + value
				a.ConnectionID = "ID:" + value
			},
			"failover":    func() { a.FailoverTransport = true },
			"noheartbeat": func() { a.BrokerHeartbeatMS = 0 },
			"nodedup":     func() { a.WithoutDedupID = 1 },
			"duplicates":  func() { a.Duplicates = uint64(number) },
			"inherited":   func() { a.PossiblyRedelivered = uint64(number) },
		}[key]()
	}
	return c
}

func failoverAfter(epoch uint64) failover.Run {
	fault := second(100 * float64(epoch))
	return failover.Run{EpochBefore: epoch, Epoch: epoch + 1, Fault: fault, Promoted: fault.Add(50 * time.Millisecond)}
}

// replayTerms observes one complete list per epoch, starting at 1, and returns the failovers.
func replayTerms(h *failover.ClientHistory, terms ...[]adminapi.Connection) (runs []failover.Run) {
	for i, list := range terms {
		epoch := uint64(i + 1)
		h.Observe(second(100*float64(epoch)), adminapi.ConnectionChanges{
			Epoch:       epoch,
			Complete:    true,
			Connections: list,
		})
		if i > 0 {
			runs = append(runs, failoverAfter(epoch-1))
		}
		runs = h.Annotate(runs, nil)
	}
	return runs
}

func impactRows(r failover.Run) (rows []string) {
	for _, c := range r.Clients.Clients {
		rows = append(rows,
			fmt.Sprintf("%s|%s|%s|%s|%s", strings.TrimSuffix(c.Label(), " host"), c.Destinations(), c.Reconnect(), c.Resent, c.Redelivered))
	}
	return rows
}

func TestMatchClients(t *testing.T) {
	type list = []adminapi.Connection
	c := connection
	for name, x := range map[string]struct {
		terms []list
		want  [][]string
	}{
		"a client ID matches from any host, but only for the same login": {
			[]list{
				{c(1, "id=a to=q"), c(2, "id=b login=x from=q")},
				{c(101, "id=a host=other to=q duplicates=2"), c(101, "id=b login=y from=q")},
			},
			[][]string{{"b|from q|not returned|-|-", "a|to q|1.00 s|at least 2|-"}}},
		"a failover transport matches only its own IDs": {
			[]list{
				{c(1, "jms=1 failover from=q"), c(2, "jms=2 failover from=q")},
				{c(100.1, "jms=3 failover from=q"), c(100.2, "jms=2 failover from=q inherited=7")},
			},
			[][]string{{"OpenWire|from q|not returned|-|-", "OpenWire|from q|200 ms|-|up to 7"}}},
		"a JMS application that connects again by itself is an uncertain match": {
			[]list{{c(1, "jms=1 from=q")}, {c(103, "jms=2 from=q")}},
			[][]string{{"OpenWire|from q|3.00 s ?|-|0"}}},
		"resends without a deduplication ID are unknown": {
			[]list{{c(1, "to=a nodedup"), c(1, "to=b")}, {c(102, "to=a nodedup"), c(101, "to=b")}},
			[][]string{{"STOMP|to a|2.00 s ?|unknown|-", "STOMP|to b|1.00 s ?|none seen|-"}}},
		"two of three identical clients return": {
			[]list{{c(1, "from=q"), c(2, "from=q"), c(3, "from=q")}, {c(101, "from=q"), c(102, "from=q")}},
			[][]string{{"STOMP|from q|not returned ?|-|-", "STOMP|from q|2.00 s ?|-|0", "STOMP|from q|1.00 s ?|-|0"}}},
		"one client that connects twice does not count as two": {
			[]list{
				{c(1, "from=q"), c(2, "from=q")},
				{c(101, "from=q closed=102 inherited=1"), c(103, "from=q inherited=2")},
			},
			[][]string{{"STOMP|from q|not returned ?|-|-", "STOMP|from q|1.00 s ?|-|up to 3"}}},
		"new clients do not stand in for a missing one": {
			[]list{
				{c(1, "to=q")},
				{
					c(101, "to=other"),
					c(101, "from=q"),
					c(101, "to=q host=other"),
					c(101, "to=q login=x"),
					c(101, "to=q noheartbeat"),
					c(101, "to=q id=a"),
					c(101, "closed=102"),
				},
			},
			[][]string{{"STOMP|to q|not returned ?|-|-"}}},
		"a client that left before the fault is not listed, but one that left after it is": {
			[]list{
				{c(1, "id=early closed=99.9"), c(1, "id=late closed=100.5"), c(100.2, "id=visitor closed=100.3")},
				{c(101, "id=early")},
			},
			[][]string{{"late|-|not returned|-|-"}}},
		"a client that retried the isolated leader is listed once": {
			[]list{{c(1, "to=q closed=100.5"), c(100.6, "to=q")}, {c(102, "to=q")}},
			[][]string{{"STOMP|to q|2.00 s ?|none seen|-"}}},
		"a shared destination is preferred to an idle connection": {
			[]list{{c(1, ""), c(2, "to=a to=b"), c(3, "to=c")}, {c(101, "to=b"), c(102, ""), c(103, "")}},
			[][]string{{"STOMP|to c|3.00 s ?|none seen|-", "STOMP|-|2.00 s ?|-|-", "STOMP|to a +1|1.00 s ?|none seen|-"}}},
		"a client that survives two failovers does not stand in for an identical one": {
			[]list{{c(1, "from=q"), c(2, "from=q")}, {c(101, "from=q")}, {c(202, "from=q")}},
			[][]string{
				{"STOMP|from q|not returned ?|-|-", "STOMP|from q|1.00 s ?|-|0"},
				{"STOMP|from q|2.00 s ?|-|0"},
			}},
		"a client that misses one leader returns to the next": {
			[]list{{c(1, "id=slow")}, {c(150, "id=new")}, {c(201, "id=slow")}},
			[][]string{{"slow|-|1m41|-|-"}, {"new|-|not returned|-|-"}}},
		"load clients come last": {
			[]list{{c(1, "name=load-1"), c(2, "id=app")}, {c(101, "id=app")}},
			[][]string{{"app|-|1.00 s|-|-", "load-1|-|not returned ?|-|-"}}},
	} {
		t.Run(name, func(t *testing.T) {
			var got [][]string
			for _, r := range replayTerms(&failover.ClientHistory{LoadPrefix: "load-"}, x.terms...) {
				got = append(got, impactRows(r))
			}
			require.Equal(t, x.want, got)
		})
	}
}

func TestImpactNeedsTheListsOfBothLeaders(t *testing.T) {
	var h failover.ClientHistory
	runs := []failover.Run{failoverAfter(1), failoverAfter(2)}
	h.Observe(second(190), adminapi.ConnectionChanges{
		Epoch:       2,
		Complete:    true,
		Connections: []adminapi.Connection{connection(101, "id=a"), connection(101, "id=b")},
	})
	require.Equal(t, runs, h.Annotate(runs, nil))

	h.Observe(second(195), adminapi.ConnectionChanges{Epoch: 2, Complete: true})
	h.Observe(second(201), adminapi.ConnectionChanges{Epoch: 3, Complete: true})
	runs = h.Annotate(runs, nil)
	require.Nil(t, runs[0].Clients)
	require.Zero(t, runs[1].Clients.Connected, "connections that a complete list omits have closed")
	require.Equal(t, []string{"The client list was 5.00 s old at the fault, so later changes are missing."}, runs[1].Clients.Caveats())
}

func TestImpactIsFinalAfterTheReturnWindow(t *testing.T) {
	var h failover.ClientHistory
	runs := replayTerms(&h, []adminapi.Connection{connection(1, "id=a"), connection(1, "id=b")}, nil)
	for _, x := range []struct {
		at    float64
		words string
	}{{600, "id=a"}, {800, "id=b"}} {
		h.Observe(second(x.at), adminapi.ConnectionChanges{
			Epoch:       2,
			Connections: []adminapi.Connection{connection(x.at, x.words)},
		})
		runs = h.Annotate(runs, nil)
	}
	require.True(t, runs[0].Clients.Final)
	require.Equal(t, []string{"b|-|not returned|-|-", "a|-|8m20|-|-"}, impactRows(runs[0]))
}

// identicalTerms returns the lists of several leaders. Each failover loses one of the clients.
func identicalTerms(terms, clients int) (lists [][]adminapi.Connection) {
	for i := range terms {
		lists = append(lists, slices.Repeat([]adminapi.Connection{connection(100*float64(i)+1, "from=q")}, clients-i))
		for j := range lists[i] {
			lists[i][j].ID = uint64(j)
		}
	}
	return lists
}

func TestListedClientsAreBounded(t *testing.T) {
	runs := replayTerms(&failover.ClientHistory{}, identicalTerms(5, 300)...)
	var listed []int
	for _, r := range runs {
		require.Equal(t, r.Clients.Connected-1, r.Clients.Returned)
		listed = append(listed, len(r.Clients.Clients))
	}
	require.Equal(t, []int{0, 0, 200, 200}, listed)
	require.False(t, runs[3].Clients.Clients[0].Returned, "truncation keeps the missing client")
}

func BenchmarkMatch5000Clients(b *testing.B) {
	terms := identicalTerms(2, 5000)
	for b.Loop() {
		replayTerms(&failover.ClientHistory{}, terms...)
	}
}
