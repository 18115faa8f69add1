package znode

import (
	"errors"
	"fmt"

	"baton/store/record"
	"baton/zkclient/group"
)

// ErrOlderMember means that a member must be upgraded before the operation can run.
var ErrOlderMember = errors.New("a member runs an older version of Baton")

// CheckRecordType returns an [ErrOlderMember] error if a running member cannot decode the record type.
func CheckRecordType(s group.Snapshot, t record.Type) error {
	if node := memberTooOldFor(s, t); node != "" {
		return fmt.Errorf("%w: %s does not support this operation; upgrade it first", ErrOlderMember, node)
	}
	return nil
}

// memberTooOldFor returns the ID of a running member that cannot decode the record type, or "". It
// ignores members that are down, so that they cannot block new features. If such a member restarts
// without an upgrade, it stores the new records but cannot apply them.
func memberTooOldFor(s group.Snapshot, t record.Type) string {
	if s.Cluster == nil {
		return ""
	}
	for _, m := range s.Members {
		registered, ok := s.Cluster.Members[m.Data.Node]
		isMember := ok && registered.Incarnation == m.Data.Incarnation
		newestType := max(record.Type(m.Data.Format), record.BaselineType)
		if isMember && t > newestType {
			return m.Data.Node
		}
	}
	return ""
}
