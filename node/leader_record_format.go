package node

import (
	"errors"
	"fmt"

	"baton/store/record"
	"baton/zkclient/group"
)

// errOlderMember means that a member must be upgraded before the operation can run.
var errOlderMember = errors.New("a member runs an older version of Baton")

// checkRecordFormat returns an error if the version of a running member cannot decode the batch.
func (l *leadership) checkRecordFormat(b *record.Batch) error {
	if b.RequiredType() == 0 {
		return nil
	}
	if m := memberTooOldFor(l.n.group.Snapshot(), b.RequiredType()); m != "" {
		return fmt.Errorf("%w: %s does not support this operation; upgrade it first", errOlderMember, m)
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
		if r, is := s.Cluster.Members[m.Data.Node]; is && r.Incarnation == m.Data.Incarnation && t > max(record.Type(m.Data.Format), record.BaselineType) {
			return m.Data.Node
		}
	}
	return ""
}
