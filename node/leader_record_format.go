package node

import (
	"errors"
	"fmt"

	"baton/store/record"
	"baton/zkclient/group"
)

// errOlderMember means that an operation requires an upgrade of a member.
var errOlderMember = errors.New("a member runs an older version of Baton")

// checkRecordFormat returns an error if a running member is too old to decode b.
func (l *leadership) checkRecordFormat(b *record.Batch) error {
	if b.RequiredType() == 0 {
		return nil
	}
	if m := memberTooOldFor(l.n.group.Snapshot(), b.RequiredType()); m != "" {
		return fmt.Errorf("%w: %s does not support this operation; upgrade it first", errOlderMember, m)
	}
	return nil
}

// memberTooOldFor returns the ID of a running member that cannot decode records of type t, or "".
// Absent members are ignored, so that a dead node cannot block new features. An old node that
// returns later stores such records, but halts before it applies them.
func memberTooOldFor(s group.Snapshot, t record.Type) string {
	if s.Cluster == nil {
		return ""
	}
	for _, m := range s.Members {
		if r, is := s.Cluster.Members[m.Data.Node]; is && r.Incarnation == m.Data.Incarnation && t > max(record.Type(m.Data.Format), record.BaselineType) {
			return m.Data.Node
		}
	}
	return ""
}
