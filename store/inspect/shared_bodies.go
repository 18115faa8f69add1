package inspect

import (
	"fmt"

	"baton/store/record"
)

// SharedBodies counts the message bodies in a log that several queues share, and their references.
// The counts include acknowledged messages.
type SharedBodies struct {
	Written         uint64 `json:"written"`          // bodies of new messages
	References      uint64 `json:"references"`       // references to those bodies
	Moved           uint64 `json:"moved"`            // bodies that compaction rewrote
	MovedReferences uint64 `json:"moved_references"` // references to the rewritten bodies
}

// AddBatch counts the records of a verified batch, and reports whether it holds a shared body.
func (s *SharedBodies) AddBatch(batch []byte) (found bool) {
	var previous record.Type
	for r := range record.Records(batch) {
		// The first reference after a body shows whether the body is new or moved.
		followsBody := previous == record.TypeSharedBody
		previous = r.Type
		if followsBody {
			found = true
		}
		switch r.Type {
		case record.TypeReference:
			s.References++
			if followsBody {
				s.Written++
			}
		case record.TypeMoveReference:
			s.MovedReferences++
			if followsBody {
				s.Moved++
			}
		}
	}
	return found
}

func (s SharedBodies) String() string {
	return fmt.Sprintf("%d written with %d references, %d moved by compaction with %d references",
		s.Written, s.References, s.Moved, s.MovedReferences)
}
