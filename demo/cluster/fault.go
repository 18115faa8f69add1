package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"baton/demo/supervisor"
	"baton/node/sleep"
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

// OnClients says whether a fault needs the proxies in front of the clients.
func OnClients(name string) bool { return strings.HasSuffix(name, "-clients") }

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

// CheckFault says early whether a fault can ever be injected here.
func (c Config) CheckFault(f Fault) error {
	n := cmp.Or(c.Nodes, 3)
	if slices.Contains(ZooKeeperFaultNames(), f.Name) {
		return c.checkZooKeeperFault(f)
	}
	if f.Node == ZooKeeperName && len(c.ZooKeeper) > 0 {
		return fmt.Errorf("%w: %s: %w", ErrFault, f, ErrExternal)
	}
	if OnClients(f.Name) && !c.ClientProxies {
		return fmt.Errorf("%w: %s: %w", ErrFault, f, ErrNoClientProxy)
	}
	if f.Node == "" || f.Node == LeaderNode || f.Node == FollowerNode {
		return nil
	}
	for i := range n {
		if f.Node == fmt.Sprintf("n%d", i+1) {
			return nil
		}
	}
	ours := []string{ZooKeeperName}
	if c.Ensemble > 0 {
		ours = ours[:0]
		for _, number := range c.serverNumbers() {
			ours = append(ours, ZooKeeperName+number)
		}
	}
	if v, _ := FindVerb(f.Name); slices.Contains(ours, f.Node) && v.Reach == ReachAny {
		return nil
	}
	return fmt.Errorf("%w: %s: %w; the nodes are n1 to n%d, and leader", ErrFault, f, ErrUnknownNode, n)
}

// leaderWait bounds how long a fault on the leader waits for there to be one.
const leaderWait = 5 * time.Second

// Inject does what the fault says, now, and returns the node that it hit, if one.
func (c *Cluster) Inject(ctx context.Context, f Fault) (node string, err error) {
	if slices.Contains(ZooKeeperFaultNames(), f.Name) {
		return c.injectZooKeeper(ctx, f)
	}
	verb, node := f.Name, f.Node
	for _, s := range shorthands {
		if s.name == f.Name && f.Node == "" {
			verb, node = s.verb, s.node
		}
	}
	if node, err = c.ResolveNode(ctx, node); err != nil {
		return "", fmt.Errorf("%s: %w", f.Name, err)
	}
	return node, c.Do(ctx, verb, node)
}

// ResolveNode returns the node that LeaderNode or FollowerNode currently denotes.
// It returns any other name unchanged.
func (c *Cluster) ResolveNode(ctx context.Context, node string) (string, error) {
	switch node {
	case LeaderNode:
		return c.waitLeader(ctx)
	case FollowerNode:
		return c.anyFollower(ctx)
	}
	return node, nil
}

func (c *Cluster) waitLeader(ctx context.Context) (string, error) { return await(ctx, c.Leader) }

// await asks who leads until somebody does.
func await[T any](ctx context.Context, leader func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	for {
		l, err := leader(ctx)
		if err == nil || !sleep.For(ctx, 20*time.Millisecond) {
			return l, err
		}
	}
}

// anyFollower returns the first node that runs and does not lead.
func (c *Cluster) anyFollower(ctx context.Context) (string, error) {
	leader, err := c.waitLeader(ctx)
	if err != nil {
		return "", err
	}
	for _, m := range c.members {
		if m.name != leader && m.proc.Status().State == supervisor.StateRunning && !c.isCut(m.name) {
			return m.name, nil
		}
	}
	return "", errors.New("cluster: no follower is running")
}
