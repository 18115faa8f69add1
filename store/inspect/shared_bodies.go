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
		var bodies uint64
		if previous == record.TypeSharedBody { // the first reference shows whether a body is new
			bodies = 1
			found = true
		}
		previous = r.Type
		switch r.Type {
		case record.TypeReference:
			s.Written += bodies
			s.References++
		case record.TypeMoveReference:
			s.Moved += bodies
			s.MovedReferences++
		}
	}
	return found
}

func (s SharedBodies) String() string {
	return fmt.Sprintf("%d written with %d references, %d moved by compaction with %d references",
		s.Written, s.References, s.Moved, s.MovedReferences)
}
