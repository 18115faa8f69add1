package node

import (
	"errors"
	"fmt"

	"baton/store/record"
	"baton/zkclient/group"
)

// errOlderMember means that a member has to be upgraded before something can be done.
var errOlderMember = errors.New("an older version runs on a member")

// readable returns an error if a member could not read a batch.
func (l *leadership) readable(b *record.Batch) error {
	if b.Newer() == 0 {
		return nil
	}
	if m := older(l.n.group.Snapshot(), b.Newer()); m != "" {
		return fmt.Errorf("%w: %s could not read this: upgrade it first", errOlderMember, m)
	}
	return nil
}

// older names a member that is there and does not know records of a type, "" if all do. One
// that is away is not asked, or a dead one would hold up the others for good: should it be as
// old when it is back, it keeps what it cannot read.
func older(s group.Snapshot, t record.Type) string {
	if s.Cluster == nil {
		return ""
	}
	for _, m := range s.Members {
		if r, is := s.Cluster.Members[m.Data.Node]; is && r.Incarnation == m.Data.Incarnation && t > max(record.Type(m.Data.Format), record.Silent) {
			return m.Data.Node
		}
	}
	return ""
}
