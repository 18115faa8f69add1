package listener

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRowsAreCompleteAndDistinct(t *testing.T) {
	names := map[string]bool{"": true}
	ports := map[int]bool{0: true}
	offsets := map[int]bool{0: true}
	for id, s := range table {
		require.False(t, names[s.Name] || ports[s.Port] || offsets[s.DemoOffset], "row %d", id)
		names[s.Name] = true
		ports[s.Port] = true
		offsets[s.DemoOffset] = true
		require.Equal(t, s.Client && ID(id) != STOMP, s.Optional, "every client listener but STOMP is optional: %s", s.Name)
	}
}

func TestDeriveKeepsTheDistanceFromSTOMP(t *testing.T) {
	for stomp, want := range map[string]string{
		"h:61613": "h:61616",
		"[::1]:1": "[::1]:4",
		"h:0":     "",
		"h:65533": "",
		"h":       "",
	} {
		require.Equal(t, want, OpenWire.Derive(stomp), stomp)
	}
}

func TestOpenWireIsPublishedAtTheSTOMPHost(t *testing.T) {
	for listen, want := range map[string]string{"": "mq1:7004", "0.0.0.0:7002": "mq1:7002", None: ""} {
		got := Publish(Addresses{STOMP: "0.0.0.0:1", OpenWire: listen, Admin: "a:2"}, Addresses{STOMP: "mq1:7001"})
		require.Equal(t, []string{"mq1:7001", want, "a:2"}, []string{got[STOMP], got[OpenWire], got[Admin]})
	}
}
