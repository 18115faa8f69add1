package setupcmd

import (
	"os"
	"strings"
	"time"

	"baton/node/broker/deliverytime"
)

// machineTimeZone returns the time zone of this machine in the form of deliverytime.LoadZone.
func machineTimeZone() string {
	link, _ := os.Readlink("/etc/localtime") // a missing source gives an empty name
	file, _ := os.ReadFile("/etc/timezone")
	return nameTimeZone(time.Now(), os.Getenv("TZ"), link, string(file))
}

// nameTimeZone returns the first candidate that names the zone of now, or else the UTC offset of now. A candidate
// is a name or the path of a zone file. It can be outdated, as in a container that mounts the zone file of its host.
func nameTimeZone(now time.Time, candidates ...string) string {
	for _, name := range candidates {
		name = strings.TrimPrefix(strings.TrimSpace(name), ":")
		if _, relative, isPath := strings.Cut(name, "/zoneinfo/"); isPath {
			name = strings.TrimPrefix(relative, "posix/")
		}
		zone, err := deliverytime.LoadZone(name)
		if name != "" && err == nil && hasOffsetsOf(zone, now) {
			return strings.Replace(name, "Etc/UTC", "UTC", 1)
		}
	}
	return strings.TrimSuffix(now.Format("UTC-07:00"), "+00:00")
}

// hasOffsetsOf reports whether a zone has the same UTC offset as the zone of now, in each of the next 12 months.
func hasOffsetsOf(zone *time.Location, now time.Time) bool {
	for months := range 12 {
		t := now.AddDate(0, months, 0)
		_, want := t.Zone()
		if _, offset := t.In(zone).Zone(); offset != want {
			return false
		}
	}
	return true
}
