package election

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
)

// disks returns the members with the given one-letter IDs. Each disk is named after its node.
func disks(nodes string) map[string]string {
	members := map[string]string{}
	for _, node := range nodes {
		members[string(node)] = "disk-" + string(node)
	}
	return members
}

func TestClusterSize(t *testing.T) {
	abc := Membership{Replicas: 3, Members: disks("abc")}
	changed := Membership{Replicas: 3, Members: disks("abc"), Version: 7}
	for _, x := range []struct {
		name         string
		flag, leader int
		logged       Membership
		znode        Membership
		want         clusterSize
	}{
		{"leader", 1, 5, changed, abc, clusterSize{state: sizeLeading, current: 5}},
		{"voter", 5, 0, abc, abc, clusterSize{state: sizeRegistered, current: 3}},
		{
			"target",
			1,
			0,
			Membership{},
			Membership{Replicas: 2, Members: disks("bc"), Target: []string{"a", "b", "c"}},
			clusterSize{state: sizeRegistered, current: 2},
		},
		{
			"removed member",
			3,
			0,
			abc,
			Membership{Replicas: 2, Members: disks("bc"), Version: 7},
			clusterSize{state: sizeRegistered, current: 2},
		},
		{
			"change lost in a rollback",
			1,
			0,
			changed,
			Membership{Replicas: 1, Members: disks("a")},
			clusterSize{sizeChanged, 3, fromLog, fromLog},
		},
		{"change lost in a wipe", 1, 0, changed, Membership{}, clusterSize{sizeChanged, 3, fromLog, fromLog}},
		{
			"learner with the future size",
			3,
			0,
			Membership{Replicas: 2, Members: disks("bc")},
			Membership{},
			clusterSize{sizeJoining, 3, fromLog, fromLog},
		},
		{
			"learner of a single node",
			1,
			0,
			Membership{Replicas: 1, Members: disks("b")},
			Membership{},
			clusterSize{sizeJoining, 1, fromLog, fromLog},
		},
		{"higher flag", 5, 0, abc, Membership{}, clusterSize{sizeFlagTooHigh, 5, fromFlag, fromLog}},
		{"lower flag", 1, 0, abc, Membership{}, clusterSize{sizeFlagTooLow, 1, fromFlag, fromFlag}},
		{"equal flag", 3, 0, abc, Membership{}, clusterSize{sizeConfigured, 3, fromFlag, fromFlag}},
		{
			"learner with an equal flag",
			3,
			0,
			Membership{Replicas: 3, Members: disks("bc")},
			Membership{},
			clusterSize{sizeConfigured, 3, fromFlag, fromFlag},
		},
		{"empty log", 3, 0, Membership{}, Membership{}, clusterSize{sizeConfigured, 3, fromFlag, fromFlag}},
	} {
		s := Self{Node: "a", Incarnation: "disk-a", Replicas: x.flag, Size: x.leader, LoggedMembership: x.logged}
		require.Equal(t, x.want, s.clusterSize(Cluster{}.WithMembership(x.znode)), x.name)
	}
}

func TestAdmission(t *testing.T) {
	unlisted := func(c *Cluster) { c.Members = disks("bc") }
	for _, x := range []struct {
		name   string
		change func(*View, *Cluster, *Self)
		want   admission
	}{
		{"member", func(*View, *Cluster, *Self) {}, admitted},
		{"member with a higher flag", func(_ *View, _ *Cluster, s *Self) { s.Replicas = 5 }, admitted},
		{"member with a lower flag", func(_ *View, _ *Cluster, s *Self) { s.Replicas = 1 }, refusedFlagTooLow},
		{"lower flag after a change", func(_ *View, c *Cluster, s *Self) {
			s.Replicas, c.MembershipVersion = 1, 7
		}, admitted},
		{"target with a lower flag", func(_ *View, c *Cluster, s *Self) {
			unlisted(c)
			c.Target, s.Replicas = []string{"a"}, 1
		}, admitted},
		{"outgoing member", func(_ *View, c *Cluster, _ *Self) {
			c.Members, c.Outgoing.Members = disks("bcd"), disks("abc")
		}, admitted},
		{"logged change", func(_ *View, _ *Cluster, s *Self) { s.LoggedMembership.Version = 7 }, hasNewerMembership},
		{"leader with a logged change", func(_ *View, _ *Cluster, s *Self) {
			s.Leading = 4
			s.MembershipVersion = 7
			s.LoggedMembership.Version = 7
		}, admitted},
		{"leader of another cluster", func(_ *View, _ *Cluster, s *Self) {
			s.Leading = 4
			s.MembershipVersion = 7
			s.ClusterID = "other"
		}, refusedCluster},
		{"new node", func(_ *View, c *Cluster, _ *Self) { unlisted(c) }, mayRegister},
		{"new node with a higher flag", func(_ *View, c *Cluster, s *Self) {
			unlisted(c)
			s.Replicas = 5
		}, refusedFlagTooHigh},
		{"new node in a full cluster", func(_ *View, c *Cluster, _ *Self) { c.Members = disks("bcd") }, refusedNoSlot},
		{"new disk", func(_ *View, _ *Cluster, s *Self) { s.Incarnation = "new" }, admitted},
		{"new disk before the first epoch", func(_ *View, c *Cluster, s *Self) {
			s.Incarnation, c.Epoch = "new", 0
		}, mayRegister},
		{"new disk while the registered disk runs", func(v *View, c *Cluster, s *Self) {
			s.Incarnation, c.Epoch, v.Members = "new", 0, []Member{{Node: "a", Incarnation: "disk-a"}}
		}, refusedDuplicateID},
	} {
		v := View{Cluster: Cluster{ID: "c", Replicas: 3, Members: disks("abc"), Epoch: 4}}
		s := Self{Node: "a", Incarnation: "disk-a", ClusterID: "c", Replicas: 3}
		x.change(&v, &v.Cluster, &s)
		require.Equal(t, x.want, s.admission(v), x.name)
	}
}

// The test tries every combination of the inputs that the conditions distinguish.
func TestExactlyOneConditionApplies(t *testing.T) {
	members := []map[string]string{nil, disks("a"), disks("b"), disks("abc"), disks("bcd"), {"a": "other"}}
	count := func(conditions []bool) (n int) {
		for _, holds := range conditions {
			if holds {
				n++
			}
		}
		return n
	}
	for combination, last := 0, false; !last; combination++ {
		rest := combination
		last = true
		choose := func(n int) int { // returns the next digit of the combination
			digit := rest % n
			rest, last = rest/n, last && digit == n-1
			return digit
		}
		s := Self{
			Node:        "a",
			Incarnation: "disk-a",
			Replicas:    1 + choose(3),
			ClusterID:   []string{"c", "other"}[choose(2)],
		}
		if choose(2) == 1 {
			s.Leading, s.Size = 1, 3
		}
		s.LoggedMembership = Membership{Replicas: choose(3), Members: members[choose(3)], Version: uint64(choose(3))}
		v := View{Members: []Member{{Node: "a", Incarnation: []string{"disk-a", "other"}[choose(2)]}}}
		v.Cluster = Cluster{
			ID:                "c",
			Replicas:          1 + choose(3),
			Members:           members[choose(len(members))],
			Epoch:             record.Epoch(choose(2)),
			MembershipVersion: uint64(choose(2)),
			Target:            []string{"a"}[:choose(2)],
			Outgoing:          Configuration{Members: members[choose(2)]},
		}
		sizes := s.sizeConditions(v.Cluster)
		admissions := s.admissionConditions(v)
		if count(sizes[:]) != 1 || count(admissions[:]) != 1 {
			t.Fatalf("size states %v and admissions %v apply to %+v with %+v", sizes, admissions, s, v)
		}
	}
}
