package record

import "strings"

// dedupSeparator separates a producer's deduplication ID from the user name in [Message.DedupID].
// User names cannot contain it.
const dedupSeparator = "\x1f"

// ScopeDedupID returns the value of [Message.DedupID] for an ID that a user chose. Different users
// never get the same value. user is "" if authentication is disabled. An empty ID stays empty.
func ScopeDedupID(id, user string) string {
	if id == "" || user == "" && !strings.Contains(id, dedupSeparator) {
		return id
	}
	return id + dedupSeparator + user
}

// routeSeparator separates the user name from the source in the ID of a routed copy. User names
// cannot contain it.
const routeSeparator = "\x1e"

// RouteDedupID returns the value of [Message.DedupID] for a copy that a route has made. stored is the
// result of [ScopeDedupID], and must not be empty. source identifies the destination that the producer
// named, and must not contain control characters. Different sources never get the same value.
func RouteDedupID(stored, source string) string {
	id, user := SplitDedupID(stored)
	return ScopeDedupID(id, user+routeSeparator+source)
}

// SplitDedupID reverses [ScopeDedupID]. For a routed copy, user also includes the source. user is
// "" for an ID that was stored without authentication.
func SplitDedupID(stored string) (id, user string) {
	if i := strings.LastIndex(stored, dedupSeparator); i >= 0 {
		return stored[:i], stored[i+1:]
	}
	return stored, ""
}

// SplitDedupScope splits the second result of [SplitDedupID] into the user name and the source that
// was passed to [RouteDedupID]. Either may be "".
func SplitDedupScope(scope string) (user, source string) {
	user, source, _ = strings.Cut(scope, routeSeparator)
	return user, source
}
