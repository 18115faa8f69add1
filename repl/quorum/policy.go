package quorum

import (
	"errors"
	"fmt"
	"strings"
)

// ErrPolicy means that a sync mode is empty or contains an unknown name.
var ErrPolicy = errors.New("invalid sync mode")

// Policy is a set of requirements; all of them must hold before a record is
// committed. The zero value requires nothing and is not valid.
type Policy uint8

// The sync modes, named as in ActiveMQ.
const (
	LocalMem   Policy = 1 << iota // the leader has written the record
	LocalDisk                     // the leader has flushed the record
	RemoteMem                     // replicas/2 followers have written the record
	RemoteDisk                    // replicas/2 followers have flushed the record
	QuorumMem                     // a majority of replicas has written the record
	QuorumDisk                    // a majority of replicas has flushed the record
)

// Default is the sync mode used when none is configured.
const Default = QuorumDisk

// allPolicies contains every requirement.
const allPolicies = LocalMem | LocalDisk | RemoteMem | RemoteDisk | QuorumMem | QuorumDisk

var names = []struct {
	policy Policy
	name   string
}{
	{LocalMem, "local_mem"},
	{LocalDisk, "local_disk"},
	{RemoteMem, "remote_mem"},
	{RemoteDisk, "remote_disk"},
	{QuorumMem, "quorum_mem"},
	{QuorumDisk, "quorum_disk"},
}

// Parse parses a comma-separated list such as "local_disk,remote_mem". Spaces around a name are
// ignored. Errors wrap [ErrPolicy] and list the valid names.
func Parse(s string) (Policy, error) {
	var policy Policy
	for word := range strings.SplitSeq(s, ",") {
		requirement := byName(strings.TrimSpace(word))
		if requirement == 0 {
			return 0, fmt.Errorf("%w: %q in %q; use a comma-separated list of %s", ErrPolicy, strings.TrimSpace(word), s, allNames())
		}
		policy |= requirement
	}
	return policy, nil
}

// String returns the policy in the format that [Parse] accepts, in a fixed order.
func (p Policy) String() string {
	var set []string
	for _, n := range names {
		if p&n.policy != 0 {
			set = append(set, n.name)
		}
	}
	return strings.Join(set, ",")
}

// Valid reports whether p is non-empty and contains only known requirements.
func (p Policy) Valid() bool { return p != 0 && p <= allPolicies }

// Disk reports whether p requires a flush on any follower.
func (p Policy) Disk() bool { return p&(RemoteDisk|QuorumDisk) != 0 }

// Mem reports whether a follower's unflushed write can advance the commit position.
func (p Policy) Mem() bool { return p&(RemoteMem|QuorumMem) != 0 }

// OwnWrite reports whether the leader's unflushed write can advance the commit position.
func (p Policy) OwnWrite() bool { return p&(LocalMem|QuorumMem) != 0 }

// RequiresQuorum reports whether p requires a majority of all replicas. Only then does a commit
// survive every failover.
func (p Policy) RequiresQuorum() bool { return p&(QuorumMem|QuorumDisk) != 0 }

// Durable reports whether commits survive both a failover and a power loss of all replicas. Other
// policies allow committed records to be truncated.
func (p Policy) Durable() bool { return p&QuorumDisk != 0 }

// Followers returns the number of followers that p needs in addition to the leader.
func (p Policy) Followers(replicas int) int {
	localOnly := p&^(LocalMem|LocalDisk) == 0
	if localOnly {
		return 0
	}
	return Size(replicas) - 1
}

// byName returns the requirement with the given name, or 0 if there is none.
func byName(s string) Policy {
	for _, n := range names {
		if n.name == s {
			return n.policy
		}
	}
	return 0
}

func allNames() string { return allPolicies.String() }
