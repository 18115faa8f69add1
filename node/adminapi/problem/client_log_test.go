package problem_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/problem"
)

var billing = problem.Client{Name: "billing-7", User: "app", Host: "10.0.0.7"}

func wrongPassword(client problem.Client) problem.Refusal {
	return problem.Refusal{
		Operation: problem.Logins,
		Setting:   problem.SettingUsers,
		Reason:    "wrong password",
		Client:    client,
	}
}

func TestRefusalsDegradeTheClusterUntilTheyEnd(t *testing.T) {
	c := newCluster()
	c.run(10, func(second int) {
		c.clients.AddRefusal(c.now, wrongPassword(billing))
		c.clients.AddRefusal(c.now, wrongPassword(problem.Client{User: fmt.Sprint("guess", second), Host: "10.0.0.9"}))
	})
	h := problem.Find(c.input)
	require.Equal(t, problem.Degraded, h.Condition)
	require.Equal(t, "logins from billing-7 (user app) at 10.0.0.7 and other clients are refused because of --users", h.Reason)
	require.Equal(t, "clients-refused", c.findings.SymptomOf(problem.OnClient, "10.0.0.7:4000", "billing-7"))
	require.Empty(t, c.run(15, nil))
}

func TestRefusalsOfManyClientsAreOneProblem(t *testing.T) {
	c := newCluster()
	refuse := func(second int) {
		c.clients.AddRefusal(c.now, wrongPassword(problem.Client{Host: fmt.Sprint("10.0.0.", second)}))
	}
	before := c.run(10, refuse)
	after := c.run(30, func(second int) { refuse(100 + second) })
	require.Len(t, after, 1)
	require.NotEqual(t, before[0].Name, after[0].Name)
	require.True(t, before[0].Same(after[0]))
}

func TestClientLogIsBounded(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	var log problem.ClientLog
	before := heap()
	for i := range 20_000 {
		text := fmt.Sprint(i, strings.Repeat("x", 2000))
		client := problem.Client{Name: text, User: text, Host: fmt.Sprint("host", i)}
		log.AddRefusal(start, problem.Refusal{Operation: problem.Connections, Reason: text, Client: client})
		log.AddClose(start, client, time.Millisecond)
	}
	require.Less(t, heap()-before, int64(1<<20))
	require.Len(t, log.Symptoms(start), 1)
}
