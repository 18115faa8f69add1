package stomp

import (
	"fmt"
	"strings"
)

// Version is a STOMP protocol version. The zero value is 1.0, the default for a client that
// specifies none.
type Version uint8

// Supported versions, in ascending order.
const (
	V10 Version = iota
	V11
	V12
)

var versionNames = [...]string{V10: "1.0", V11: "1.1", V12: "1.2"}

// Versions lists the supported versions in the format of the accept-version header.
const Versions = "1.0,1.1,1.2"

func (v Version) String() string {
	if int(v) < len(versionNames) {
		return versionNames[v]
	}
	return fmt.Sprintf("version-%d", uint8(v))
}

// Negotiate returns the highest supported version listed in an accept-version header. An empty
// value selects 1.0. Negotiate returns [ErrVersion] if no listed version is supported.
func Negotiate(accept string) (Version, error) {
	if accept == "" {
		return V10, nil
	}
	best, found := V10, false
	for name := range strings.SplitSeq(accept, ",") {
		for v, known := range versionNames {
			if strings.TrimSpace(name) == known {
				best = max(best, Version(v))
				found = true
			}
		}
	}
	if !found {
		return V10, fmt.Errorf("%w (the server supports STOMP 1.0, 1.1 and 1.2)", ErrVersion)
	}
	return best, nil
}
