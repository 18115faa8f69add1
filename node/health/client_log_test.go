package health_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/health"
)

var billing = health.Client{Name: "billing-7", User: "app", Host: "10.0.0.7"}

func wrongPassword(client health.Client) health.Refusal {
	return health.Refusal{
		Operation: health.Logins,
		Setting:   health.SettingUsers,
		Reason:    "wrong password",
		Client:    client,
	}
}

func TestRefusalsDegradeTheClusterUntilTheyEnd(t *testing.T) {
	c := newCluster()
	c.run(10, func(second int) {
		c.clients.AddRefusal(c.now, wrongPassword(billing))
		c.clients.AddRefusal(c.now, wrongPassword(health.Client{User: fmt.Sprint("guess", second), Host: "10.0.0.9"}))
	})
	h := health.Find(c.input)
	require.Equal(t, health.Degraded, h.Condition)
	require.Equal(t, "logins from billing-7 (user app) at 10.0.0.7 and other clients are refused because of --users", h.Reason)
	require.Equal(t, "clients-refused", c.findings.SymptomOf(health.OnClient, "10.0.0.7:4000", "billing-7"))
	require.Empty(t, c.run(15, nil))
}

func TestRefusalsOfManyClientsAreOneProblem(t *testing.T) {
	c := newCluster()
	refuse := func(second int) {
		c.clients.AddRefusal(c.now, wrongPassword(health.Client{Host: fmt.Sprint("10.0.0.", second)}))
	}
	before := c.run(10, refuse)
	after := c.run(30, func(second int) { refuse(100 + second) })
	require.Len(t, after, 1)
	require.NotEqual(t, before[0].Name, after[0].Name)
	require.True(t, before[0].Same(after[0]))
}

func TestClientLogIsBounded(t *testing.T) {
	var log health.ClientLog
	heap := batontest.MeasureHeap(t)
	for i := range 20_000 {
		text := fmt.Sprint(i, strings.Repeat("x", 2000))
		client := health.Client{Name: text, User: text, Host: fmt.Sprint("host", i)}
		log.AddRefusal(start, health.Refusal{Operation: health.Connections, Reason: text, Client: client})
		log.AddClose(start, client, time.Millisecond)
	}
	heap.RequireGrowthBelow(1<<20, "20,000 clients")
	require.Len(t, log.Symptoms(start), 1)
}
