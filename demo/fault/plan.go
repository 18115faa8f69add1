package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
)

// ErrFault says that a fault cannot be understood.
var ErrFault = errors.New("cluster: bad fault")

// Fault is one verb of a plan, at a time after the start of the load.
type Fault struct {
	Name string // one of FaultNames, or of NodeFaultNames with a node
	Node string // LeaderNode and FollowerNode are who that is then; of ZooKeeperFaultNames a server's number, "leader", or "" for all
	At   time.Duration
}

// Nodes that a plan names by what they are when the fault comes: pause:leader.
const (
	LeaderNode   = "leader"
	FollowerNode = "follower"
)

// shorthands are older names of faults, without a node.
var shorthands = []struct{ name, verb, node string }{
	{"kill-leader", "kill", LeaderNode}, {"kill-follower", "kill", FollowerNode}, {"pause-leader", "pause", LeaderNode},
	{"cut-leader", "cut", LeaderNode}, {"restart", "start-all", ""},
}

// FaultNames are the faults that name no node.
func FaultNames() []string {
	var out []string
	for _, s := range shorthands {
		out = append(out, s.name)
	}
	for _, v := range Verbs() {
		if v.OrAll || v.Reach == ReachCluster {
			out = append(out, v.Name)
		}
	}
	return append(out, ZooKeeperFaultNames()...)
}

// NodeFaultNames are the faults that name a node: kill:n2.
func NodeFaultNames() []string {
	var out []string
	for _, v := range Verbs() {
		if v.Reach != ReachCluster {
			out = append(out, v.Name)
		}
	}
	return out
}

// ZooKeeperFaultNames are the faults of ZooKeeper: of all its servers, or of
// one of an ensemble by its number or as its leader: kill-zookeeper:2,
// kill-zookeeper:leader.
func ZooKeeperFaultNames() []string {
	return []string{"stop-zookeeper", "start-zookeeper", "kill-zookeeper", "pause-zookeeper", "resume-zookeeper"}
}

// OnClients says whether a fault needs the proxies in front of the clients.
func OnClients(name string) bool { return strings.HasSuffix(name, "-clients") }

// Expand returns the verb and the target of f. It resolves shorthands such as kill-leader.
func (f Fault) Expand() (verb, node string) {
	for _, s := range shorthands {
		if s.name == f.Name && f.Node == "" {
			return s.verb, s.node
		}
	}
	return f.Name, f.Node
}

// String is the form that ParseFaults reads.
func (f Fault) String() string {
	s := f.Name
	if f.Node != "" {
		s += ":" + f.Node
	}
	return s + "@" + f.At.String()
}

// FormatFaults is the reverse of ParseFaults.
func FormatFaults(plan []Fault) string {
	var list []string
	for _, f := range plan {
		list = append(list, f.String())
	}
	return strings.Join(list, ",")
}

// faultsMax bounds one plan.
const faultsMax = 1000

// ParseFaults reads NAME@TIME[,NAME@TIME...], for example
// kill-leader@5s,restart@10s,kill:n2@12.5s, and returns it in the order of time.
func ParseFaults(s string) ([]Fault, error) {
	if strings.TrimSpace(s) == "" {
		return nil, nil
	}
	parts := strings.Split(s, ",")
	if len(parts) > faultsMax {
		return nil, fmt.Errorf("%w: more than %d", ErrFault, faultsMax)
	}
	var out []Fault
	for _, p := range parts {
		f, err := parseFault(strings.TrimSpace(p))
		if err != nil {
			return nil, err
		}
		out = append(out, f)
	}
	sort.SliceStable(out, func(i, j int) bool { return out[i].At < out[j].At })
	return out, nil
}

func parseFault(s string) (Fault, error) {
	what, when, ok := strings.Cut(s, "@")
	if !ok {
		return Fault{}, fmt.Errorf("%w: %q lacks its time; write for example %s@5s", ErrFault, s, cmp.Or(s, "kill-leader"))
	}
	at, err := time.ParseDuration(when)
	if err != nil || at < 0 {
		return Fault{}, fmt.Errorf("%w: %q is not a time after the start; write for example 5s or 1500ms", ErrFault, when)
	}
	name, node, named := strings.Cut(what, ":")
	takes := slices.Concat(NodeFaultNames(), ZooKeeperFaultNames())
	if named && slices.Contains(takes, name) && node != "" && !strings.ContainsAny(node, ":@, ") {
		return Fault{Name: name, Node: node, At: at}, nil
	}
	if !named && slices.Contains(FaultNames(), name) {
		return Fault{Name: name, At: at}, nil
	}
	return Fault{}, fmt.Errorf("%w: %q is unknown; known are %s, with a node %s:n2, and with a ZooKeeper server %s:2",
		ErrFault, what, strings.Join(FaultNames(), ", "), strings.Join(NodeFaultNames(), ":n2, "), strings.Join(ZooKeeperFaultNames(), ":2, "))
}
