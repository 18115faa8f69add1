package group

import (
	"errors"
	"reflect"
	"slices"

	"baton/zkclient"
)

// noZnodeVersion is the ClusterVersion of a [Snapshot] without a cluster znode.
const noZnodeVersion = -1

// Member describes one member znode.
type Member struct {
	Eid      string     `json:"eid"`      // election ID: the ten-digit suffix of the znode name
	Sequence uint64     `json:"sequence"` // the election ID as a number, which gives the join order
	Data     MemberData `json:"data"`
	Session  int64      `json:"session"` // ID of the session that owns the znode
	Version  int32      `json:"version"` // data version of the znode
}

// Snapshot is a view of the group at one moment. It shares no memory with other snapshots.
type Snapshot struct {
	// Connected is true if the view is complete and kept up to date. Otherwise the other fields
	// hold the last known state.
	Connected bool
	// Reads counts the connections on which the whole tree was read. If two snapshots have the same
	// value, the observer stayed connected between them.
	Reads uint64
	// Cluster is nil and ClusterVersion is -1 if the cluster znode does not exist. If its data is
	// malformed, Cluster is nil and Err is set. If it has another format version, the snapshot is
	// empty and not connected, and Err wraps [ErrVersion].
	Cluster        *ClusterData
	ClusterVersion int32
	// Members lists the members in join order. OtherMembers lists the members with a different
	// group ID, and ActiveMQ's brokers on a path that has a cluster znode.
	Members, OtherMembers []Member
	// Incompatible counts the member znodes that have another format version. They are in neither list.
	Incompatible int
	// Self is the election ID of this process's member znode. It is empty for an observer, before
	// Join, and until the znode appears in the view.
	Self string
	// Err describes a current problem with the view or with this process's member znode. It is
	// cleared when the problem ends.
	Err error
}

// Member returns the member with the given election ID.
func (s Snapshot) Member(eid string) (Member, bool) {
	for _, m := range s.Members {
		if m.Eid == eid {
			return m, true
		}
	}
	return Member{}, false
}

// JoinError returns the error that keeps this process out of the group although ZooKeeper responds, or nil.
func (s Snapshot) JoinError() error {
	cannotRead := !s.Connected && errors.Is(s.Err, zkclient.ErrAuth)
	isUnlisted := s.Connected && s.Self == ""
	if cannotRead || isUnlisted {
		return s.Err
	}
	return nil
}

// IsActiveMQ reports whether the group belongs to ActiveMQ's Replicated LevelDB Store. Such a group has members, but no
// cluster record and no node IDs.
func (s Snapshot) IsActiveMQ() bool {
	hasNodeIDs := slices.ContainsFunc(s.Members, func(m Member) bool { return !m.Data.isActiveMQ() })
	return s.Cluster == nil && len(s.Members) > 0 && !hasNodeIDs
}

func (s Snapshot) clone() Snapshot {
	s.Members = slices.Clone(s.Members)
	s.OtherMembers = slices.Clone(s.OtherMembers)
	if s.Cluster != nil {
		c := s.Cluster.Clone()
		s.Cluster = &c
	}
	return s
}

func (s Snapshot) equal(o Snapshot) bool {
	sameMember := func(a, b Member) bool { return reflect.DeepEqual(a, b) }
	return s.Connected == o.Connected &&
		s.Reads == o.Reads &&
		s.Self == o.Self &&
		s.Incompatible == o.Incompatible &&
		s.ClusterVersion == o.ClusterVersion &&
		sameCluster(s.Cluster, o.Cluster) &&
		sameErrorText(s.Err, o.Err) &&
		slices.EqualFunc(s.Members, o.Members, sameMember) &&
		slices.EqualFunc(s.OtherMembers, o.OtherMembers, sameMember)
}

// sameCluster reports whether a and b are both nil or have the same content.
func sameCluster(a, b *ClusterData) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Equal(*b)
}

// sameErrorText reports whether a and b are both nil or have the same text.
func sameErrorText(a, b error) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return a.Error() == b.Error()
}
