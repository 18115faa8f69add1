package failover

import (
	"cmp"
	"strings"
	"time"

	"baton/node/adminapi"
)

// zooKeeperWaitMin is the shortest time to connect that counts as a wait for ZooKeeper. A node that has
// just started or resumed needs less.
const zooKeeperWaitMin = 500 * time.Millisecond

// observeZooKeeper maintains Run.ZooKeeperBack. A suspicion can also begin a wait, because a node notices
// a silent server only after a timeout.
func (t *Tracker) observeZooKeeper(e adminapi.Event) {
	if t.needsZooKeeper == nil {
		t.needsZooKeeper = map[string]time.Time{}
	}
	since := cmp.Or(t.needsZooKeeper[e.Node], e.At)
	switch e.Kind {
	case adminapi.KindRecovered: // a new process connects after it has opened its store
		t.needsZooKeeper[e.Node] = e.At
	case adminapi.KindZKLost, adminapi.KindSuspected:
		t.needsZooKeeper[e.Node] = since
	case adminapi.KindSealed, adminapi.KindInSync:
		delete(t.needsZooKeeper, e.Node)
	case adminapi.KindZKConnected:
		delete(t.needsZooKeeper, e.Node)
		if e.At.Sub(since) < zooKeeperWaitMin {
			return
		}
		t.zooKeeperBack = e.At
		r := t.lastRun()
		if r == nil {
			return
		}
		elected := cmp.Or(r.Elected, r.Promoted)
		if elected.IsZero() || e.At.Before(elected) {
			r.ZooKeeperBack = e.At
			t.cachedRuns = nil
		}
	}
}

// WaitedForZooKeeper reports whether a node had to wait for a connection to ZooKeeper between the start of the
// outage and the election.
func (e Election) WaitedForZooKeeper() bool { return e.ZooKeeperBack.After(e.Start()) }

// NoteZooKeeperWaits adds to the details of each ended outage whose election waited for ZooKeeper.
func NoteZooKeeperWaits(outages []Outage, runs []Run) {
	for i, o := range outages {
		e := o.FindElection(runs)
		if e != nil && e.Served() && e.WaitedForZooKeeper() {
			outages[i].Details = strings.TrimPrefix(o.Details+"; the election waited for ZooKeeper", "; ")
		}
	}
}
