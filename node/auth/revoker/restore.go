package revoker

import (
	"encoding/json"

	"baton/node/auth/revocation"
	"baton/store/record"
)

// RestoredFile returns the name and the content of the local copy for a restored data directory.
// A node that starts with this copy adds the entries to the list of its cluster.
// The copy has no membership, so that the members of the original cluster do not count as removed.
// RestoredFile fails if a time is outside the years 0 to 9999.
func RestoredFile(entries []revocation.Entry) (name string, data []byte, err error) {
	data, err = json.Marshal(revocationsFile{List: revocation.List{Entries: entries}})
	if err != nil {
		return "", nil, err
	}
	return revocationsFileName, record.AppendChecksum(data), nil
}
