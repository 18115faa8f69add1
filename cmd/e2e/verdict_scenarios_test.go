package e2e

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/node/health"
)

// The delays that the manual states in operations/monitoring.md.
const (
	faultDelay    = 10 * time.Second
	slowDiskDelay = 15 * time.Second
	serverDelay   = 30 * time.Second // one server of a ZooKeeper ensemble
	workloadDelay = 35 * time.Second
	repairDelay   = 15 * time.Second
	// deadLetterDelay replaces repairDelay for dead letters, which are reported for one minute.
	deadLetterDelay = 65 * time.Second
)

// An effect is what a fault does to its target. The zero value is a harmless fault.
type effect struct {
	// loses is true if the target cannot help the cluster to survive another failure.
	loses bool
	// warning is a problem that the status must list, although the cluster stays healthy.
	warning health.Kind
	// delay and repairDelay replace the constants faultDelay and repairDelay if they are not zero.
	delay       time.Duration
	repairDelay time.Duration
	// needsLoad is true if the fault has its effect only at a higher message rate.
	needsLoad bool
	// undo replaces Verb.Undo if it is not empty.
	undo string
}

// effects holds the effect of every action of the demo that is not a repair. A storage fault is
// harmless here, because the node repairs it; see [trial.lostTargets].
var effects = map[string]effect{
	"kill":             {loses: true},
	"stop":             {loses: true},
	"restart":          {},
	"pause":            {loses: true},
	"transfer":         {},
	"cut":              {loses: true},
	fault.CutPeers:     {loses: true},
	"cut-in":           {loses: true},
	"cut-out":          {loses: true},
	"cut-zookeeper":    {loses: true},
	"cut-clients":      {},
	"delay":            {},
	"throttle":         {loses: true, needsLoad: true}, // a leader is not lost; see [trial.injectAll]
	fault.CatchUpLimit: {},
	"delay-zookeeper":  {},
	"delay-clients":    {},
	"throttle-clients": {},
	"fill-disk":        {loses: true},
	"slow-disk":        {warning: health.DiskSlow, delay: slowDiskDelay},
	"hang-disk":        {loses: true},
	"ignore-log":       {},
	"power-loss":       {loses: true},
	"blackout":         {loses: true},
	"kill-all":         {loses: true, undo: "start-all"},
	"wipe":             {},

	"stop-producers": {},
	"hold-consumers": {warning: health.ConsumerStalled, delay: workloadDelay},
	"slow-consumers": {},
	"double-rate":    {},
	"poison":         {warning: health.DeadLettering, repairDelay: deadLetterDelay},
	"fill-queue":     {warning: health.QueueFull, delay: workloadDelay, needsLoad: true, undo: "drain-queue"},
	"drain-queue":    {},

	"flip-log":            {},
	"flip-tail":           {},
	"flip-header":         {},
	"flip-meta":           {},
	"lose-flushed":        {},
	"lose-newest-segment": {},
	"lose-oldest-segment": {},
	"lose-middle-segment": {},
	"truncate-segment":    {},
	"copy-dir":            {},
	"roll-back-dir":       {},
	"stray-files":         {},

	"kill-zookeeper":  {loses: true, undo: "start-zookeeper"},
	"stop-zookeeper":  {loses: true, undo: "start-zookeeper"},
	"pause-zookeeper": {loses: true, undo: "resume-zookeeper"},
}

// otherFollower is a target like [fault.FollowerNode]. It selects the second follower.
const otherFollower = "other-follower"

// A scenario is a set of faults that are active at the same time.
type scenario struct {
	// faults have the form NAME or NAME:TARGET. The targets are the roles before the first fault.
	faults []string
	// outage is true if the faults leave no node that can serve clients.
	outage bool
	// rehearsals is how often the faults are injected and repaired before the measurement.
	rehearsals int
	// servers is the size of a real ZooKeeper ensemble. Zero selects the embedded server.
	servers int
}

func (s scenario) name() string {
	name := strings.Join(s.faults, "+")
	if s.rehearsals > 0 {
		name += "+repeated"
	}
	return name
}

// exampleScenarios names the scenarios that run without BATON_EXHAUSTIVE=1.
var exampleScenarios = []string{"cut:leader", "fill-disk:follower", "kill-zookeeper", "pause:follower+pause:other-follower"}

// singleFaults returns a scenario for each fault of the demo and each role of its target.
func singleFaults() []scenario {
	var all []scenario
	for _, v := range fault.Verbs() {
		switch {
		case v.Repairs():
		case v.Scope == fault.ScopeCluster:
			all = append(all, scenario{faults: []string{v.Name}, outage: v.Effect.TakesDown()})
		default:
			onLeader := scenario{faults: []string{v.Name + ":" + fault.LeaderNode}}
			onFollower := scenario{faults: []string{v.Name + ":" + fault.FollowerNode}}
			all = append(all, onLeader, onFollower)
		}
	}
	for _, name := range zooKeeperFaults() {
		all = append(all, scenario{faults: []string{name}})
	}
	return all
}

// zooKeeperFaults returns the names of the ZooKeeper faults that are not repairs.
func zooKeeperFaults() []string {
	return slices.DeleteFunc(fault.ZooKeeperFaultNames(), func(name string) bool {
		return fault.Fault{Name: name}.Verb().Repairs()
	})
}

// combinedFaults holds the scenarios with several faults.
var combinedFaults = []scenario{
	{faults: []string{"kill:follower", "kill:other-follower"}, outage: true},
	{faults: []string{"kill:follower", "kill:leader"}, outage: true},
	{faults: []string{"pause:follower", "pause:other-follower"}, outage: true},
	{faults: []string{"kill:follower", "cut:leader"}, outage: true},
	{faults: []string{"hang-disk:follower", "hang-disk:other-follower"}, outage: true},
	{faults: []string{"kill:follower", "hang-disk:leader"}, outage: true},
	{faults: []string{"kill:follower", "fill-disk:leader"}, outage: true},
	{faults: []string{"kill:follower", "fill-disk:other-follower"}, outage: true},
	{faults: []string{"kill-zookeeper", "kill:leader"}, outage: true},
	{faults: []string{"cut-zookeeper:follower", "kill:leader"}, outage: true},
	{faults: []string{"kill-zookeeper", "kill:follower"}},
	{faults: []string{"cut-zookeeper:follower", "cut-zookeeper:leader"}},

	// A fault that the user requested leaves no problem, however often it occurs.
	{faults: []string{"kill:leader"}, rehearsals: 3},
	{faults: []string{"kill:follower"}, rehearsals: 3},
	{faults: []string{"cut:leader"}, rehearsals: 3},
}

// ensembleFaults returns the scenarios for an ensemble of three ZooKeeper servers.
func ensembleFaults() []scenario {
	var all []scenario
	add := func(faults ...string) {
		all = append(all, scenario{faults: faults, servers: 3})
	}
	for _, name := range zooKeeperFaults() {
		add(name + ":" + fault.LeaderNode)
		add(name + ":" + fault.FollowerNode)
	}
	add("kill-zookeeper:follower", "kill-zookeeper:leader")
	return all
}

// A new fault of the demo needs an entry in effects.
func TestEveryFaultHasAnExpectedVerdict(t *testing.T) {
	var names []string
	for _, s := range singleFaults() {
		name, _, _ := strings.Cut(s.faults[0], ":")
		names = append(names, name)
	}
	require.ElementsMatch(t, slices.Compact(names), slices.Collect(maps.Keys(effects)))
}
