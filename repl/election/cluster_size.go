package election

import "slices"

// sizeState says where a node takes the cluster size from. The sources are the --replicas flag, the
// membership in the node's log, the cluster znode, and a leader's copy of that znode. Exactly one
// state applies to each node; [Self.sizeConditions] defines them.
//
// The last three columns are fields of [clusterSize]. A node in the first two states never bootstraps.
//
//	State            The node                                    current  awaited  created
//	sizeLeading      leads                                       leader
//	sizeRegistered   is a voter or a target in the znode, or     znode
//	                 the znode has had a membership change
//	sizeChanged      has logged a change that the znode lacks    log      log      log
//	sizeJoining      is not a voter in its log, and has a flag   flag     log      log
//	                 of 1 or one that differs from the log
//	sizeFlagTooHigh  has a flag above the logged size            flag     flag     log
//	sizeFlagTooLow   has a flag below the logged size            flag     flag     flag
//	sizeConfigured   has no logged size, or an equal flag        flag     flag     flag
//
// A node starts in one of the last five states, and returns to one of them if ZooKeeper is wiped.
// It enters sizeRegistered when it registers or when the znode receives its logged change, and it
// is in sizeLeading while it leads.
type sizeState int

const (
	sizeLeading sizeState = iota
	sizeRegistered
	sizeChanged
	sizeJoining
	sizeFlagTooHigh
	sizeFlagTooLow
	sizeConfigured
	sizeStateCount
)

// sizeConditions evaluates the complete condition of each state. The conditions are mutually
// exclusive, so their order has no effect.
func (s Self) sizeConditions(c Cluster) [sizeStateCount]bool {
	flag := s.Replicas
	logged := s.LoggedMembership

	leading := s.Size != 0
	znodeOutdated := s.HasNewerMembership(c)
	registered := c.MembershipVersion > 0 || c.isTarget(s.Node) || s.isVoter(c)
	unregistered := !leading && !znodeOutdated && !registered

	// The flag of a joining learner need not match the cluster. The learner must not create a
	// cluster of another size, or a cluster of its own, from its copy of the log.
	learner := len(logged.Members) > 0 && logged.Members[s.Node] != s.Incarnation
	joining := learner && (flag != logged.Replicas || flag == 1)
	usesFlag := unregistered && !joining
	hasLoggedSize := logged.Replicas != 0

	return [sizeStateCount]bool{
		sizeLeading:     leading,
		sizeRegistered:  !leading && !znodeOutdated && registered,
		sizeChanged:     !leading && znodeOutdated,
		sizeJoining:     unregistered && joining,
		sizeFlagTooHigh: usesFlag && hasLoggedSize && flag > logged.Replicas,
		sizeFlagTooLow:  usesFlag && hasLoggedSize && flag < logged.Replicas,
		sizeConfigured:  usesFlag && (!hasLoggedSize || flag == logged.Replicas),
	}
}

// clusterSize is the cluster size as one node derives it.
type clusterSize struct {
	state   sizeState
	current int      // the size that the node reports
	awaited sizeFrom // the size of which a quorum must run before the node bootstraps the cluster
	created sizeFrom // the size that the node writes when it bootstraps the cluster
}

// sizeFrom selects the flag or the log as the source of a size.
type sizeFrom int

const (
	fromFlag sizeFrom = iota
	fromLog
)

// clusterSize derives the cluster size; see [sizeState]. If the cluster znode does not exist, c must
// be the zero Cluster.
func (s Self) clusterSize(c Cluster) clusterSize {
	conditions := s.sizeConditions(c)
	state := sizeState(slices.Index(conditions[:], true))
	size := [sizeStateCount]clusterSize{
		sizeLeading:     {current: s.Size},
		sizeRegistered:  {current: c.Replicas},
		sizeChanged:     {current: s.LoggedMembership.Replicas, awaited: fromLog, created: fromLog},
		sizeJoining:     {current: s.Replicas, awaited: fromLog, created: fromLog},
		sizeFlagTooHigh: {current: s.Replicas, awaited: fromFlag, created: fromLog},
		sizeFlagTooLow:  {current: s.Replicas, awaited: fromFlag, created: fromFlag},
		sizeConfigured:  {current: s.Replicas, awaited: fromFlag, created: fromFlag},
	}[state]
	size.state = state
	return size
}
