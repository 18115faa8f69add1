package failover_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

func TestOutageNamesAWaitForZooKeeper(t *testing.T) {
	const waited = "the election waited for ZooKeeper"
	for name, c := range map[string]struct {
		kind                string // of the event that precedes the connection
		fromMS, connectedMS int
		want                string
	}{
		"down before the outage":       {adminapi.KindZKLost, -100, 7990, waited},
		"silent server":                {adminapi.KindSuspected, 5, 7990, waited},
		"node starts before ZooKeeper": {adminapi.KindRecovered, 3000, 7990, waited},
		"node starts after ZooKeeper":  {adminapi.KindRecovered, 7950, 7990, ""},
		"back before the outage":       {adminapi.KindZKLost, -5000, -100, ""},
		"elected without the node":     {adminapi.KindZKLost, -100, 8030, ""},
	} {
		events := append(failoverEvents(8000),
			ev(-9000, "n1", adminapi.KindServing, 1),
			ev(c.fromMS, "n3", c.kind, 1),
			ev(c.connectedMS, "n3", adminapi.KindZKConnected, 1))
		events = slices.DeleteFunc(events, func(e adminapi.Event) bool { return !failover.IsRelevant(e) })
		slices.SortFunc(events, func(a, b adminapi.Event) int { return a.At.Compare(b.At) })
		outages := []failover.Outage{{Start: at(0), Duration: 8040 * time.Millisecond, EpochBefore: 1, Epoch: 2}}
		failover.NoteZooKeeperWaits(outages, failover.FromEvents(events))
		assert.Equal(t, c.want, outages[0].Details, name)
	}
}
