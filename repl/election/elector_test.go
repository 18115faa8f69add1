package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

var t0 = time.Unix(1000, 0)

// threeMemberView returns a view of three registered members that follow n1 in epoch 5.
func threeMemberView(change ...func(*election.View)) election.View {
	v := election.View{
		Connected: true,
		Exists:    true,
		Version:   7,
		Cluster: election.Cluster{
			ID:       "c",
			Replicas: 3,
			Members:  map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"},
			Epoch:    5,
			Phase:    election.PhaseElected,
			Leader:   "n1",
		},
	}
	for i, n := range []string{"n1", "n2", "n3"} {
		v.Members = append(v.Members, election.Member{
			Node:        n,
			Incarnation: "i" + n[1:],
			Replicas:    3,
			Sequence:    uint64(10 + i),
			LastEpoch:   5,
			Position:    -1,
			Sealed:      5,
			Weight:      1,
		})
	}
	v.Members[0].Address = "n1:1"
	for _, f := range change {
		f(&v)
	}
	return v
}

func self(node string, change ...func(*election.Self)) election.Self {
	s := election.Self{
		Node:        node,
		Incarnation: "i" + node[1:],
		ClusterID:   "c",
		Replicas:    3,
		LastEpoch:   5,
		Sealed:      5,
		Following:   5,
		FollowingAt: "n1:1",
		LinkUp:      true,
	}
	if node == "n1" {
		s.Following = 0
		s.FollowingAt = ""
		s.LinkUp = false
		s.Leading = 5
	}
	for _, f := range change {
		f(&s)
	}
	if s.SealedHere == 6 {
		s.SealedFor = "b6"
	}
	return s
}

// connectedElector returns an elector that connected to ZooKeeper before the election started.
func connectedElector(cfg ...election.Config) *election.Elector {
	e := election.New(append(cfg, election.Config{})[0])
	e.Decide(t0, election.View{Connected: true}, election.Self{Node: "n2", Incarnation: "i2", Replicas: 3})
	return e
}

func withDeadLink(s *election.Self) { s.LinkUp, s.LinkDead = false, 5 }

func sealing(sealed ...string) func(*election.View) {
	return func(v *election.View) {
		v.Cluster.Epoch = 6
		v.Cluster.Phase = election.PhaseSealing
		v.Cluster.Leader = ""
		v.Cluster.Ballot = "b6"
		for _, n := range sealed {
			for i := range v.Members {
				if v.Members[i].Node == n {
					v.Members[i].Sealed = 6
					v.Members[i].Position = 100
					v.Members[i].Ballot = "b6"
				}
			}
		}
	}
}

func TestDecide(t *testing.T) {
	cases := []struct {
		name    string
		view    election.View
		self    election.Self
		kind    election.Kind
		suspect record.Epoch
		check   func(*testing.T, election.Decision)
	}{
		{name: "a healthy follower waits", view: threeMemberView(), self: self("n2"), kind: election.Wait},
		{name: "a healthy leader waits", view: threeMemberView(), self: self("n1"), kind: election.Wait},
		{
			name: "the leader keeps leading while ZooKeeper is unreachable",
			view: threeMemberView(func(v *election.View) { v.Connected = false }),
			self: self("n1"),
			kind: election.Wait,
		},
		{
			name:    "one suspecting follower does not start an election",
			view:    threeMemberView(),
			self:    self("n2", withDeadLink),
			kind:    election.Wait,
			suspect: 5,
		},
		{
			name:    "the first node in join order starts the election when a quorum suspects the leader",
			view:    threeMemberView(func(v *election.View) { v.Members[2].Suspect = 5 }),
			self:    self("n2", withDeadLink),
			kind:    election.StartElection,
			suspect: 5,
			check: func(t *testing.T, d election.Decision) {
				require.Equal(t, record.Epoch(6), d.Cluster.Epoch)
				require.Equal(t, election.PhaseSealing, d.Cluster.Phase)
				require.Empty(t, d.Cluster.Leader)
			},
		},
		{
			name:    "the second node in join order does not start the election immediately",
			view:    threeMemberView(func(v *election.View) { v.Members[1].Suspect = 5 }),
			self:    self("n3", withDeadLink),
			kind:    election.Wait,
			suspect: 5,
			check:   func(t *testing.T, d election.Decision) { require.Equal(t, time.Second, d.Wake) },
		},
		{
			name: "a connected follower ignores the expiry of the leader's ZooKeeper session",
			view: threeMemberView(func(v *election.View) { v.Members = v.Members[1:] }),
			self: self("n2"),
			kind: election.Wait,
		},
		{
			name:    "a disconnected follower suspects a leader without a ZooKeeper session",
			view:    threeMemberView(func(v *election.View) { v.Members = v.Members[1:] }),
			kind:    election.Wait,
			suspect: 5,
			self:    self("n2", func(s *election.Self) { s.Following, s.LinkUp = 0, false }),
		},
		{
			name:    "a restarted leader suspects itself",
			view:    threeMemberView(),
			self:    self("n1", func(s *election.Self) { s.Leading = 0 }),
			kind:    election.Wait,
			suspect: 5,
		},
		{
			name: "a leader steps down for a higher epoch",
			view: threeMemberView(sealing()),
			self: self("n1"),
			kind: election.StepDown,
		},
		{
			name: "a connected follower seals a new epoch",
			view: threeMemberView(sealing()),
			self: self("n2"),
			kind: election.Seal,
		},
		{
			name: "one seal does not elect a leader",
			view: threeMemberView(sealing("n2")),
			kind: election.Wait,
			self: self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
		},
		{
			name: "two seals elect the newest log",
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) { v.Members[2].Position = 101 }),
			kind: election.Elect,
			self: self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
			check: func(t *testing.T, d election.Decision) {
				require.Equal(t, "n3", d.Cluster.Leader)
				require.Equal(t, election.RuleLongestLog, d.Rule)
			},
		},
		{
			name: "a newer epoch beats a longer log",
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) {
				v.Members[1].Position = 9999
				v.Members[1].LastEpoch = 4
			}),
			kind:  election.Elect,
			self:  self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, "n3", d.Cluster.Leader) },
		},
		{
			name: "a wiped disk does not vote",
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) { v.Members[2].Incarnation = "new" }),
			kind: election.Wait,
			self: self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
		},
		{
			name: "duplicate member znodes count as one vote",
			view: threeMemberView(sealing("n2"), func(v *election.View) {
				m := v.Members[1]
				m.Sequence = 40
				v.Members = append(v.Members, m)
			}),
			kind: election.Wait,
			self: self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
		},
		{
			name: "a transfer's target wins a tie",
			kind: election.Elect,
			view: threeMemberView(sealing("n1", "n2", "n3"), func(v *election.View) { v.Cluster.Prefer = "n3" }),
			self: self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			}),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, "n3", d.Cluster.Leader) },
		},
		{
			name: "a transfer waits for its target to seal",
			kind: election.Wait,
			view: threeMemberView(sealing("n1", "n2"), func(v *election.View) { v.Cluster.Prefer = "n3" }),
			self: self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			}),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, time.Second, d.Wake) },
		},
		{
			name: "a transfer does not wait for a stopped target",
			kind: election.Elect,
			view: threeMemberView(sealing("n1", "n2"), func(v *election.View) {
				v.Cluster.Prefer = "n3"
				v.Members = v.Members[:2]
			}),
			self: self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			}),
		},
		{
			name:  "the election waits for a running voter with a newer log epoch",
			kind:  election.Wait,
			view:  threeMemberView(sealing("n2", "n3"), func(v *election.View) { v.Members[0].LastEpoch = 7 }),
			self:  self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, time.Second, d.Wake) },
		},
		{
			name: "the elected node becomes the leader",
			kind: election.BecomeLeader,
			self: self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 }),
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) {
				v.Cluster.Phase = election.PhaseElected
				v.Cluster.Leader = "n2"
			}),
		},
		{
			name:    "an elected node does not lead after a restart",
			kind:    election.Wait,
			suspect: 6,
			self: self("n2", func(s *election.Self) {
				s.Sealed, s.Following = 6, 0
				s.LinkUp = false
			}),
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) {
				v.Cluster.Phase = election.PhaseElected
				v.Cluster.Leader = "n2"
			}),
			check: func(t *testing.T, d election.Decision) {
				require.Contains(t, d.Reason, "n2 stepped down or was restarted")
			},
		},
		{
			name: "a follower waits for the new leader's address",
			kind: election.Wait,
			self: self("n3", func(s *election.Self) {
				s.Sealed = 6
				s.SealedHere = 6
				s.LinkUp = false
				s.Following = 0
			}),
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) {
				v.Cluster.Phase = election.PhaseElected
				v.Cluster.Leader = "n2"
			}),
		},
		{
			name: "a follower connects once the new leader publishes its address",
			kind: election.Follow,
			self: self("n3", func(s *election.Self) {
				s.Sealed = 6
				s.SealedHere = 6
				s.LinkUp = false
				s.Following = 0
			}),
			view: threeMemberView(sealing("n2", "n3"), func(v *election.View) {
				v.Cluster.Phase = election.PhaseElected
				v.Cluster.Leader = "n2"
				v.Members[1].Address = "n2:1"
			}),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, "n2:1", d.Address) },
		},
		{name: "a non-member is refused", view: threeMemberView(), self: self("n4"), kind: election.Refuse},
		{
			name: "a data directory of another cluster is refused",
			view: threeMemberView(),
			self: self("n2", func(s *election.Self) { s.ClusterID = "x" }),
			kind: election.Refuse,
		},
		{
			name: "a replica count below the cluster size is refused",
			view: threeMemberView(),
			self: self("n2", func(s *election.Self) { s.Replicas = 1 }),
			kind: election.Refuse,
		},
		{
			name: "after a ZooKeeper wipe the leader recreates the cluster znode",
			view: threeMemberView(func(v *election.View) {
				v.Exists = false
				v.Cluster = election.Cluster{}
			}),
			kind: election.CreateCluster,
			self: self("n1", func(s *election.Self) { s.Voters = map[string]string{"n1": "i1", "n2": "i2"} }),
			check: func(t *testing.T, d election.Decision) {
				require.Equal(t, record.Epoch(5), d.Cluster.Epoch)
				require.Equal(t, "n1", d.Cluster.Leader)
				require.Len(t, d.Cluster.Members, 2)
			},
		},
		{
			name: "after a ZooKeeper wipe a non-member does not count toward the leader's quorum",
			kind: election.Wait,
			view: threeMemberView(func(v *election.View) {
				v.Exists = false
				v.Members = v.Members[:2]
				v.Members[1].Node = "n4"
			}),
			self: self("n1", func(s *election.Self) {
				s.Voters = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
			}),
		},
		{
			name: "after a ZooKeeper wipe a stale leader steps down",
			kind: election.StepDown,
			view: threeMemberView(func(v *election.View) {
				v.Exists = false
				v.Members[2].Sealed = 6
			}),
			self: self("n1", func(s *election.Self) {
				s.Voters = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
			}),
		},
		{
			name: "after a ZooKeeper wipe a connected follower waits",
			view: threeMemberView(func(v *election.View) { v.Exists = false }),
			self: self("n2"),
			kind: election.Wait,
		},
		{
			name: "after a ZooKeeper wipe a node restores the membership from its log",
			kind: election.CreateCluster,
			view: wipedView(),
			self: self("n2", withoutLeader, func(s *election.Self) {
				s.LoggedMembership = election.Membership{
					Replicas: 3,
					Members:  map[string]string{"n1": "i1", "n2": "i2", "n3": "old"},
				}
			}),
			check: func(t *testing.T, d election.Decision) {
				require.Equal(t, map[string]string{"n1": "i1", "n2": "i2", "n3": "old"}, d.Cluster.Members)
				require.Equal(t, record.Epoch(5), d.Cluster.Epoch)
			},
		},
		{
			name: "after a ZooKeeper wipe a node without a logged membership waits",
			kind: election.Wait,
			view: wipedView(),
			self: self("n2", withoutLeader),
		},
		{
			name: "empty nodes wait for all members before bootstrapping",
			kind: election.Wait,
			view: wipedView(func(v *election.View) {
				v.Members = v.Members[:2]
				v.Members[0].LastEpoch, v.Members[1].LastEpoch = 0, 0
			}),
			self: self("n2", withoutLeader, func(s *election.Self) { s.LastEpoch = 0 }),
			check: func(t *testing.T, d election.Decision) {
				require.Contains(t, d.Reason, "2 of 3 nodes are running")
			},
		},
		{
			name: "empty nodes bootstrap when all members are running",
			kind: election.CreateCluster,
			view: wipedView(func(v *election.View) {
				for i := range v.Members {
					v.Members[i].LastEpoch = 0
				}
			}),
			self: self("n2", withoutLeader, func(s *election.Self) { s.LastEpoch = 0 }),
			check: func(t *testing.T, d election.Decision) {
				require.Equal(t, map[string]string{"n2": "i2"}, d.Cluster.Members)
			},
		},
		{
			name: "a new disk joins a restored cluster as a learner",
			kind: election.Register,
			view: threeMemberView(func(v *election.View) {
				delete(v.Cluster.Members, "n3")
				v.Cluster.Restored = true
			}),
			self: self("n3"),
			check: func(t *testing.T, d election.Decision) {
				inc, ok := d.Cluster.Members["n3"]
				require.True(t, ok)
				require.Empty(t, inc)
			},
		},
		{
			name: "a new disk votes immediately if the quorum needs it",
			kind: election.Register,
			view: threeMemberView(func(v *election.View) {
				delete(v.Cluster.Members, "n3")
				delete(v.Cluster.Members, "n2")
			}),
			self:  self("n3"),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, "i3", d.Cluster.Members["n3"]) },
		},
		{
			name:  "after a ZooKeeper rollback the leader restores its epoch",
			kind:  election.Elect,
			self:  self("n1"),
			view:  threeMemberView(func(v *election.View) { v.Cluster.Epoch, v.Cluster.Leader = 3, "n2" }),
			check: func(t *testing.T, d election.Decision) { require.Equal(t, record.Epoch(5), d.Cluster.Epoch) },
		},
		{
			name: "the wait reason gives recovery advice when all disks are new",
			kind: election.Wait,
			view: threeMemberView(func(v *election.View) {
				for i := range v.Members {
					v.Members[i].Incarnation, v.Members[i].Address = "new", ""
				}
			}),
			self: self("n2", func(s *election.Self) {
				s.Incarnation = "new"
				s.Following = 0
				s.LinkUp = false
				s.LinkDead = 5
			}),
			suspect: 5,
			check:   func(t *testing.T, d election.Decision) { require.Contains(t, d.Reason, "baton cluster recover") },
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			d := connectedElector().Decide(t0, c.view, c.self)
			require.Equal(t, c.kind.String(), d.Kind.String(), d.Reason)
			require.Equal(t, c.suspect, d.Suspect, d.Reason)
			if c.check != nil {
				c.check(t, d)
			}
		})
	}
}

// Two new members are a quorum of three, but must not elect without the outgoing member.
func TestJointElectionNeedsBothQuorums(t *testing.T) {
	old := election.Configuration{Replicas: 1, Members: map[string]string{"n1": "i1"}}
	grown := threeMemberView(sealing("n2", "n3"), func(v *election.View) { v.Cluster.Outgoing = old })
	n2 := self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 })
	require.Equal(t, election.Wait, connectedElector().Decide(t0, grown, n2).Kind, "without the one that holds the data")
	grown = threeMemberView(sealing("n1", "n2"), func(v *election.View) { v.Cluster.Outgoing = old })
	d := connectedElector().Decide(t0, grown, self("n1", func(s *election.Self) {
		s.Leading = 0
		s.Sealed = 6
		s.SealedHere = 6
	}))
	require.Equal(t, election.Elect, d.Kind)
}

// wipedView returns a view without a cluster znode, in which n2 joined first.
func wipedView(change ...func(*election.View)) election.View {
	return threeMemberView(append([]func(*election.View){func(v *election.View) {
		v.Exists, v.Cluster = false, election.Cluster{}
		v.Members[0].Address = ""
		v.Members[0].Sequence, v.Members[1].Sequence = 11, 10
	}}, change...)...)
}

// withoutLeader makes the node follow no leader.
func withoutLeader(s *election.Self) {
	s.Following = 0
	s.FollowingAt = ""
	s.LinkUp = false
}

func TestBootstrapWithoutDataWaitsForAllNodes(t *testing.T) {
	e := election.New(election.Config{})
	v := wipedView(func(v *election.View) {
		v.Members = v.Members[:2]
		v.Members[0].LastEpoch, v.Members[1].LastEpoch = 0, 0
	})
	for at := time.Duration(0); at < 10*time.Second; at += 100 * time.Millisecond {
		d := e.Decide(t0.Add(at), v, self("n2", withoutLeader, func(s *election.Self) { s.LastEpoch = 0 }))
		require.Equal(t, election.Wait, d.Kind, d.Reason)
	}
}

// An election is never decided twice, because its seals have been used.
func TestEpochIsNotDecidedTwiceAfterRollback(t *testing.T) {
	seen := func(node string, change ...func(*election.Self)) (*election.Elector, election.Self) {
		e := election.New(election.Config{})
		s := self(node, append([]func(*election.Self){func(s *election.Self) {
			s.Sealed = 6
			s.SealedHere = 6
			s.Leading = 0
		}, withoutLeader}, change...)...)
		e.Decide(t0, threeMemberView(sealing("n2", "n3"), func(v *election.View) {
			v.Cluster.Phase = election.PhaseElected
			v.Cluster.Leader = "n3"
		}), s)
		return e, s
	}
	t.Run("the rollback reopens the election", func(t *testing.T) {
		e, s := seen("n1")
		d := e.Decide(t0, threeMemberView(sealing("n2", "n3")), s)
		require.Equal(t, election.StartElection, d.Kind, d.Reason)
		require.Equal(t, record.Epoch(7), d.Cluster.Epoch)
	})
	t.Run("another leader was elected for the same epoch", func(t *testing.T) {
		e, s := seen("n1")
		d := e.Decide(t0, threeMemberView(sealing("n2", "n3"), func(v *election.View) {
			v.Cluster.Phase = election.PhaseElected
			v.Cluster.Leader = "n2"
		}), s)
		require.Equal(t, election.StartElection, d.Kind, d.Reason)
	})
	t.Run("the rollback restores an older leader", func(t *testing.T) {
		e, s := seen("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 5, 0 })
		d := e.Decide(t0, threeMemberView(func(v *election.View) { v.Members[0].Sequence = 30 }), s)
		require.Equal(t, election.StartElection, d.Kind, d.Reason)
		require.Equal(t, record.Epoch(7), d.Cluster.Epoch)
	})
}

// An open election whose start was not observed may already have been decided before a ZooKeeper
// rollback. Its seals do not count.
func TestUnobservedElectionIsNotDecided(t *testing.T) {
	open := threeMemberView(sealing("n2", "n3"))
	s := self("n2", withoutLeader, func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 })
	t.Run("a new election replaces the unobserved election", func(t *testing.T) {
		e := election.New(election.Config{})
		d := e.Decide(t0, open, s)
		require.Equal(t, election.Wait, d.Kind)
		require.Equal(t, time.Second, d.Wake)
		d = e.Decide(t0.Add(time.Second), open, s)
		for at := time.Second; d.Kind == election.Wait && at < 5*time.Second; at += time.Second {
			d = e.Decide(t0.Add(at), open, s)
		}
		require.Equal(t, election.StartElection, d.Kind, d.Reason)
		require.Equal(t, record.Epoch(7), d.Cluster.Epoch)
		require.NotEqual(t, "b6", d.Cluster.Ballot)
	})
	t.Run("an election is not decided after a reconnect", func(t *testing.T) {
		e := connectedElector()
		again := open
		again.Reads++
		require.Equal(t, election.Wait, e.Decide(t0, again, s).Kind)
		require.Equal(t, election.Elect, connectedElector().Decide(t0, open, s).Kind)
	})
	t.Run("a seal for another ballot of the same epoch does not count", func(t *testing.T) {
		v := threeMemberView(sealing("n2", "n3"), func(v *election.View) { v.Members[2].Ballot = "older" })
		require.Equal(t, election.Wait, connectedElector().Decide(t0, v, s).Kind)
	})
	t.Run("a node that sealed another ballot starts the next epoch", func(t *testing.T) {
		other := s
		other.SealedFor = "older"
		e := connectedElector()
		d := e.Decide(t0, open, other)
		for at := time.Second; d.Kind == election.Wait && at < 5*time.Second; at += time.Second {
			d = e.Decide(t0.Add(at), open, other)
		}
		require.Equal(t, election.StartElection, d.Kind, d.Reason)
		require.Contains(t, d.Reason, "was already started once")
	})
	t.Run("a node that sealed another ballot does not lead", func(t *testing.T) {
		v := threeMemberView(sealing("n2", "n3"), func(v *election.View) {
			v.Cluster.Phase = election.PhaseElected
			v.Cluster.Leader = "n2"
		})
		require.Equal(t, election.BecomeLeader, connectedElector().Decide(t0, v, s).Kind)
		other := s
		other.SealedFor = "older"
		require.Equal(t, election.Wait, connectedElector().Decide(t0, v, other).Kind)
	})
}

// A node that missed the election still seals the epoch, which distinguishes it from a new node
// after a ZooKeeper wipe.
func TestLateNodeSealsCurrentEpoch(t *testing.T) {
	fresh := self("n3", withoutLeader, func(s *election.Self) {
		s.Incarnation = "new"
		s.LastEpoch = 0
		s.Sealed = 0
	})
	d := election.New(election.Config{}).Decide(t0, threeMemberView(), fresh)
	require.Equal(t, election.SealLate, d.Kind)
	require.Equal(t, record.Epoch(5), d.Epoch)
	fresh.Sealed = 5
	require.Equal(t, election.Follow, election.New(election.Config{}).Decide(t0, threeMemberView(), fresh).Kind)
}

func TestCanPromoteLearner(t *testing.T) {
	c := threeMemberView().Cluster
	require.True(t, election.CanPromoteLearner(c, "n3", "new", 2), "a quorum of the others holds everything")
	require.False(t, election.CanPromoteLearner(c, "n3", "new", 1), "alone with a disk that has forgotten its seals")
	require.True(t, election.CanPromoteLearner(c, "n3", "i3", 1), "it came by itself, for the first time")
}

func TestFirstStart(t *testing.T) {
	e := election.New(election.Config{})
	s := election.Self{Node: "n1", Incarnation: "i1", Replicas: 3}
	v := election.View{
		Connected: true,
		Members:   []election.Member{{Node: "n1", Incarnation: "i1", Replicas: 3, Position: -1}},
	}
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind, "alone it does not begin")
	v.Members = append(v.Members, election.Member{
		Node:        "n2",
		Incarnation: "i2",
		Replicas:    3,
		Sequence:    1,
		Position:    -1,
	})
	d := e.Decide(t0, v, s)
	require.Equal(t, election.Wait, d.Kind)
	require.Equal(t, 5*time.Second, d.Wake, "the third node may hold a restored backup")
	d = e.Decide(t0.Add(5*time.Second), v, s)
	d = e.Decide(t0.Add(5*time.Second+d.Wake), v, s)
	require.Equal(t, election.CreateCluster, d.Kind)

	v.Exists, v.Cluster = true, d.Cluster
	v.Cluster.ID = "fresh"
	d2 := election.New(election.Config{}).Decide(t0, v, election.Self{Node: "n2", Incarnation: "i2", Replicas: 3})
	require.Equal(t, election.Register, d2.Kind)
	require.Len(t, d2.Cluster.Members, 2)
	v.Cluster = d2.Cluster
	e.Decide(t0.Add(6*time.Second), v, s)
	d = e.Decide(t0.Add(7*time.Second), v, s)
	require.Equal(t, election.StartElection, d.Kind)
	require.Equal(t, record.Epoch(1), d.Cluster.Epoch)
}

func TestNextNodeActsAfterElectionTimeout(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(func(v *election.View) { v.Members[1].Suspect = 5 })
	require.Equal(t, election.Wait, e.Decide(t0, v, self("n3", withDeadLink)).Kind)
	require.Equal(t, election.StartElection, e.Decide(t0.Add(time.Second), v, self("n3", withDeadLink)).Kind)
}

func TestLeaderWithoutAddressIsSuspected(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(func(v *election.View) { v.Members[0].Address = "" })
	s := self("n2", func(s *election.Self) { s.Following, s.LinkUp = 0, false })
	require.Zero(t, e.Decide(t0, v, s).Suspect)
	require.Equal(t, record.Epoch(5), e.Decide(t0.Add(time.Second), v, s).Suspect)
}

func TestElectionWithoutCandidatesIsRateLimited(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(sealing("n2"), func(v *election.View) {
		v.Members = v.Members[1:]
		v.Members[1].Sealed = 6
	})
	s := self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 })
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind, "not one election after the other")
	require.Equal(t, election.Wait, e.Decide(t0.Add(240*time.Millisecond), v, s).Kind)
	require.Equal(t, election.StartElection, e.Decide(t0.Add(250*time.Millisecond), v, s).Kind)
}

func TestStuckElectionStartsNextEpoch(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(sealing("n2"))
	s := self("n2", func(s *election.Self) { s.Sealed, s.SealedHere = 6, 6 })
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind)
	for at := time.Second; at <= 5*time.Second; at += time.Second {
		if d := e.Decide(t0.Add(at), v, s); d.Kind == election.StartElection {
			require.Equal(t, record.Epoch(7), d.Cluster.Epoch)
			return
		}
	}
	t.Fatal("no further election was begun")
}

func TestElectionLimitGrowsUntilALeaderServes(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	limitOf := func(epoch record.Epoch) time.Duration {
		v := threeMemberView(sealing("n2"), func(v *election.View) {
			v.Cluster.Epoch = epoch
			v.Members[1].Sealed = epoch
		})
		s := self("n2", func(s *election.Self) {
			s.Sealed = epoch
			s.SealedHere = epoch
			s.SealedFor = v.Cluster.Ballot
		})
		return e.Decide(t0, v, s).Wake
	}
	require.Equal(t, 2*time.Second, limitOf(6))
	require.Equal(t, 8*time.Second, limitOf(7))
	require.Equal(t, 10*time.Second, limitOf(8))
	require.Equal(t, 10*time.Second, limitOf(9))

	served := threeMemberView(func(v *election.View) { v.Cluster.Epoch = 9 })
	e.Decide(t0, served, self("n2", func(s *election.Self) { s.Sealed, s.Following = 9, 9 }))
	require.Equal(t, 2*time.Second, limitOf(10))
}

// Ineligible nodes stay ineligible in the next epoch, so retries must be delayed.
func TestFailedElectionIsRetriedAfterDelay(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(sealing("n1", "n2"), func(v *election.View) {
		v.Members[0].Position, v.Members[1].Position = -1, -1
	})
	s := self("n1", func(s *election.Self) { s.Leading, s.Sealed = 0, 6 })
	d := e.Decide(t0, v, s)
	require.Equal(t, election.Wait, d.Kind)
	require.Equal(t, 250*time.Millisecond, d.Wake)
	require.Equal(t, election.StartElection, e.Decide(t0.Add(d.Wake), v, s).Kind)
}

func TestStandaloneNodeIgnoresLargerMembership(t *testing.T) {
	v := election.View{
		Connected: true,
		Members:   []election.Member{{Node: "n3", Incarnation: "i3", Replicas: 1, LastEpoch: 5, Position: -1}},
	}
	s := election.Self{
		Node:        "n3",
		Incarnation: "i3",
		ClusterID:   "c",
		Replicas:    1,
		LastEpoch:   5,
		Sealed:      5,
		LoggedMembership: election.Membership{
			Replicas: 3,
			Members:  map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"},
		},
	}
	d := election.New(election.Config{}).Decide(t0, v, s)
	require.Equal(t, election.CreateCluster, d.Kind)
	require.Equal(t, map[string]string{"n3": "i3"}, d.Cluster.Members)
	require.Equal(t, "c", d.Cluster.ID)
}

func TestElectionReportsDecidingRule(t *testing.T) {
	v := threeMemberView(sealing("n1", "n2", "n3"), func(v *election.View) { v.Members[2].Weight = 9 })
	s := self("n1", func(s *election.Self) {
		s.Leading = 0
		s.Sealed = 6
		s.SealedHere = 6
	})
	d := connectedElector().Decide(t0, v, s)
	require.Equal(t, election.Elect, d.Kind)
	require.Equal(t, []any{"n3", record.Epoch(6), election.RuleWeight}, []any{d.Cluster.Leader, d.Cluster.Epoch, d.Rule})
}

// Another election cannot succeed while a node that the quorum needs is ineligible.
func TestElectionWaitsForIneligibleNode(t *testing.T) {
	e := election.New(election.Config{ElectionTimeout: time.Second})
	v := threeMemberView(sealing("n1", "n2"), func(v *election.View) {
		v.Members = v.Members[:2]
		v.Members[1].Position = -1
		v.Members[1].Unhealthy = true
	})
	s := self("n1", func(s *election.Self) { s.Leading, s.Sealed = 0, 6 })
	require.Equal(t, election.Wait, e.Decide(t0, v, s).Kind)
	require.Equal(t, election.Wait, e.Decide(t0.Add(time.Second), v, s).Kind)

	v.Members[1].Unhealthy = false
	d := e.Decide(t0.Add(time.Second), v, s)
	require.Equal(t, election.StartElection, e.Decide(t0.Add(time.Second+d.Wake), v, s).Kind)
}
