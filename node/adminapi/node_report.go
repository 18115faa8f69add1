package adminapi

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"
)

// NodeReport is the result of a status request to one node.
type NodeReport struct {
	Node   string
	Status *Status // nil if the node did not respond
	// Unreachable is the reason why Status is nil. The empty value means NodeUnreachable.
	Unreachable  Absence
	Error        string // error of the request or of the process; empty if it is unknown
	ExpectedDown bool   // the node is down on purpose, which does not degrade the cluster

	// RequestFailure is the result of the request to a node for which Unreachable is NodeNoSession. It is empty
	// if the caller has not queried the node, for example because the address is unknown.
	RequestFailure Absence

	// The remaining fields are optional.
	UnhealthyReason string        // the problem that the node has published in ZooKeeper
	DiskFault       DiskFault     // the disk fault that the node has published in ZooKeeper
	Expired         *Security     // result of ExpiredCertificateOf for the failed request
	Startup         *Startup      // result of StartupOf for the failed request
	ClockOffset     time.Duration // the node's clock minus the caller's clock
	Latency         time.Duration // duration of the request, which bounds the error of ClockOffset
}

// DiskFault is the reason why a node cannot store messages or cannot vote. It is empty if the disk works.
type DiskFault string

// Disk faults.
const (
	DiskFull         DiskFault = "full"
	DiskUnresponsive DiskFault = "unresponsive"
	DiskDataLost     DiskFault = "data lost"  // a restart would not find the data of the running node
	DiskUnwritable   DiskFault = "unwritable" // the node cannot create files, so it cannot vote; its open log may still work
)

// PlaintextWarning names the ports that accept connections without TLS although the node has
// certificates. It returns "" if there are none.
func (s *Status) PlaintextWarning() string {
	if len(s.Security.Plain) == 0 {
		return ""
	}
	return fmt.Sprintf("%s accepts connections without TLS (--plain %s)", s.Node, strings.Join(s.Security.Plain, ","))
}

// SettingDiff is a setting that has different values on two nodes.
type SettingDiff struct {
	Name string
	// A and B are the two values; empty if the setting is unset. For a list, they are the first
	// entries that differ.
	A, B string
}

// MemoryDefault is the suffix of a value in Status.Settings that equals the default for the node's memory.
const MemoryDefault = " (default for its memory)"

// SettingRevision separates a name in Status.Settings from the revision of its values. Values of different revisions
// are not compared, because their builds describe the same configuration differently.
const SettingRevision = "@"

// isSameSetting reports whether two values of a setting agree. Two defaults agree even if the nodes have
// different amounts of memory.
func isSameSetting(a, b string) bool {
	valueA, isDefaultA := strings.CutSuffix(a, MemoryDefault)
	valueB, isDefaultB := strings.CutSuffix(b, MemoryDefault)
	return valueA == valueB || (isDefaultA && isDefaultB)
}

// DiffSettings compares two values of Status.Settings, and returns the differences sorted by name.
// Each value has the format of a URL query, in which a list repeats its name. A setting that only
// one value contains is ignored.
func DiffSettings(a, b string) (list []SettingDiff) {
	if a == b {
		return nil
	}
	valuesA, _ := url.ParseQuery(a) // the result holds all valid pairs
	valuesB, _ := url.ParseQuery(b)
	for _, name := range slices.Sorted(maps.Keys(valuesA)) {
		if !valuesB.Has(name) || slices.EqualFunc(valuesA[name], valuesB[name], isSameSetting) {
			continue
		}
		key, _, _ := strings.Cut(name, SettingRevision)
		d := SettingDiff{
			Name: key,
			A:    firstMissing(valuesA[name], valuesB[name]),
			B:    firstMissing(valuesB[name], valuesA[name]),
		}
		if d.A == d.B { // the lists have the same entries in a different order
			d.A = strings.Join(valuesA[name], ", ")
			d.B = strings.Join(valuesB[name], ", ")
		}
		list = append(list, d)
	}
	return list
}

// firstMissing returns the first entry of a list that the other list lacks, or "".
func firstMissing(list, other []string) string {
	for _, entry := range list {
		if !slices.Contains(other, entry) {
			return entry
		}
	}
	return ""
}
