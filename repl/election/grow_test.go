package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

// one is a cluster of one replica, n1, whose process is gone or was restarted for
// three; the nodes named are there, started for three.
func one(there ...string) election.View {
	v := election.View{Connected: true, Exists: true, Version: 3, Cluster: election.Cluster{
		ID: "c", Replicas: 1, Members: map[string]string{"n1": "i1"}, Epoch: 5, Phase: election.PhaseElected, Leader: "n1"}}
	for i, n := range there {
		m := election.Member{Node: n, Incarnation: "i" + n[1:], Replicas: 3, Sequence: uint64(i), Position: -1}
		if n == "n1" {
			m.LastEpoch, m.Sealed = 5, 5
		}
		v.Members = append(v.Members, m)
	}
	return v
}

func empty(node string) election.Self {
	return election.Self{Node: node, Incarnation: "i" + node[1:], Replicas: 3}
}

func full(change ...func(*election.Self)) election.Self {
	s := election.Self{Node: "n1", Incarnation: "i1", ClusterID: "c", Replicas: 3, LastEpoch: 5, Sealed: 5}
	for _, f := range change {
		f(&s)
	}
	return s
}

func TestGrow(t *testing.T) {
	decide := func(v election.View, s election.Self) election.Decision {
		return election.New(election.Config{}).Decide(t0, v, s)
	}

	t.Run("new disks wait for the one that holds the data", func(t *testing.T) {
		for _, s := range []election.Self{empty("n2"), empty("n3")} {
			d := decide(one("n2", "n3"), s)
			require.Equal(t, election.Wait, d.Kind)
			require.True(t, d.Call)
			require.Contains(t, d.Reason, s.Node+" is to be one of 3 replicas, the cluster has 1: it grows when 2 nodes are started with --replicas 3 and the same --zk-path, n1 among them")
		}
	})
	t.Run("a single node with a wrong number changes nothing", func(t *testing.T) {
		d := decide(one("n1"), full())
		require.Equal(t, election.Wait, d.Kind)
		require.Contains(t, d.Reason, "it grows when 2 nodes are started with --replicas 3")
		require.Contains(t, d.Reason, "to leave it as it is, start n1 with --replicas 1")
		v := one("n1", "n2")
		v.Members[1].Replicas = 1
		require.Equal(t, election.Wait, decide(v, full()).Kind, "nor do others that were started for another")
	})
	t.Run("a quorum of both begins an epoch that needs both", func(t *testing.T) {
		v := one("n2", "n1")
		require.Equal(t, election.Wait, decide(v, empty("n2")).Kind, "a new disk does not do it")
		d := decide(v, full())
		require.Equal(t, election.StartElection, d.Kind)
		c := d.Cluster
		require.Equal(t, 3, c.Replicas)
		require.Equal(t, election.Configuration{Replicas: 1, Members: map[string]string{"n1": "i1"}}, c.Old)
		require.Equal(t, record.Epoch(6), c.Epoch)

		// n2 and n3 register and seal, n1 is gone again: nobody is elected.
		v.Cluster = c
		v.Cluster.Members = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
		v.Members = nil
		for i, n := range []string{"n2", "n3"} {
			v.Members = append(v.Members, election.Member{Node: n, Incarnation: "i" + n[1:], Replicas: 3, Sequence: uint64(i), Sealed: 6, Ballot: c.Ballot})
		}
		e := election.New(election.Config{})
		e.Decide(t0, one(), empty("n2"))
		s := empty("n2")
		s.ClusterID, s.Sealed, s.SealedHere, s.SealedFor = "c", 6, 6, c.Ballot
		for at := t0; at.Before(t0.Add(time.Minute)); at = at.Add(100 * time.Millisecond) {
			require.NotEqual(t, election.Elect, e.Decide(at, v, s).Kind)
		}
	})
	t.Run("who is started for fewer is refused", func(t *testing.T) {
		v := one("n1", "n2")
		v.Cluster.Replicas = 3
		d := decide(v, full(func(s *election.Self) { s.Replicas = 1 }))
		require.Equal(t, election.Refuse, d.Kind)
		require.Contains(t, d.Reason, "start it with --replicas 3")
	})
	t.Run("one change at a time", func(t *testing.T) {
		v := one("n1", "n2")
		v.Cluster.Old = election.Configuration{Replicas: 1, Members: map[string]string{"n1": "i1"}}
		v.Cluster.Replicas = 2
		d := decide(v, full())
		require.Equal(t, election.Wait, d.Kind)
		require.Contains(t, d.Reason, "about to grow from 1 to 2 replicas: start its nodes with --replicas 2")
	})
	t.Run("a leader goes on when ZooKeeper goes back to before it", func(t *testing.T) {
		old := election.Configuration{Replicas: 1, Members: map[string]string{"n1": "i1"}}
		for _, before := range []election.Configuration{old, {}} { // nothing is left of it once a quorum of 3 has what one had
			d := decide(one("n1", "n2", "n3"), full(func(s *election.Self) {
				s.Leading, s.Voters, s.Old = 7, map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}, before
			}))
			require.Equal(t, election.Elect, d.Kind)
			require.Equal(t, 3, d.Cluster.Replicas)
			require.Equal(t, before, d.Cluster.Old)
		}
	})
}

// A leader tells the log who holds what is committed once that is a quorum of the
// new number, and ZooKeeper that the old one counts no more.
func TestGrown(t *testing.T) {
	old := election.Configuration{Replicas: 1, Members: map[string]string{"n1": "i1"}}
	v := three(func(v *election.View) { v.Cluster.Old = old })
	p := begin(v, self("n1", func(s *election.Self) { s.Voters, s.Old = v.Cluster.Members, old }))
	p.loop.Turn()
	require.Empty(t, p.drain(), "nothing is committed yet")
	p.followers.Ready = true
	p.loop.Turn()
	require.Equal(t, []string{"count map[] of map[n1:i1 n2:i2 n3:i3]", "write register"}, p.drain())
	v.Cluster.Old = election.Configuration{}
	p.wrote(nil)
	p.loop.See(v)
	p.loop.Turn()
	require.Empty(t, p.drain())
}
