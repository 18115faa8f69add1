package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ErrNoLeader is returned by operations that need a leader while the cluster has none.
var ErrNoLeader = errors.New("the cluster has no leader")

// Verb describes an action that injects or undoes a fault, such as kill or heal. The console, baton
// chaos, fault plans and lessons share these descriptions.
type Verb struct {
	Name    string // name in the console menu, baton chaos, fault plans and lessons
	Key     string // keyboard shortcut in the console; if empty, the menu omits the action
	Group   Group  // section of the console menu
	Help    string
	Note    string // explanation that the console shows with the predicted effect
	Confirm bool   // the console shows a forecast and asks for confirmation
	Undo    string // name of the action that undoes this action; may be empty
	// Result describes the fault while it lasts. NODE stands for the target. It is empty unless Undo is set.
	Result string

	Scope          Scope
	Needs          Precondition
	Effect         Effect
	TargetOptional bool // the target may be omitted; the action then selects all nodes or one node itself
	LosesUnsynced  bool // the target loses its unsynced writes
	LosesSynced    bool // the target may lose synced data
	Hidden         bool // the action is not recorded, so that a learner can diagnose it
	Watched        bool // a person watches the action, so a node that it starts catches up slowly
	ByUser         bool // a user performs the action, and not a lesson or a fault plan
}

// DescribeResult describes the lasting fault of an action on a target, such as "n1 is paused". An empty target
// stands for all nodes.
func (v Verb) DescribeResult(target string) string {
	return strings.ReplaceAll(v.Result, "NODE", cmp.Or(target, "every node"))
}

// Repairs reports whether the action undoes another action.
func (v Verb) Repairs() bool {
	return slices.ContainsFunc(Verbs(), func(other Verb) bool { return other.Undo == v.Name })
}

// Group is a section of the console menu.
type Group uint8

// Groups, in menu order.
const (
	GroupProcess Group = iota
	GroupNetwork
	GroupDisk
	GroupLoad
)

// String returns the heading of the section.
func (g Group) String() string { return [...]string{"process", "network", "disk", "load"}[g] }

// Scope is the kind of target to which a [Verb] applies.
type Scope uint8

const (
	ScopeProcess Scope = iota // the target is one node or one ZooKeeper server
	ScopeNode                 // the target is one node
	ScopeCluster              // the action applies to the whole cluster and takes no target
)

// Precondition is the state that a process must be in before a [Verb] can be applied to it.
type Precondition uint8

const (
	NeedsProcess Precondition = iota // the process is running or paused
	NeedsRunning                     // the process is running and not paused
	NeedsPaused
	NeedsDown
	NeedsInSync // the target is an in-sync follower, or a leader with an in-sync follower
	NeedsNothing
)

// Effect describes how a [Verb] affects the availability of its target.
type Effect uint8

const (
	EffectNone         Effect = iota // no failover is expected
	EffectCrash                      // the sockets close, so peers detect the failure immediately
	EffectUnresponsive               // peers detect the failure only after a timeout
	EffectShutdown                   // clean shutdown; a leader transfers leadership first
	EffectTransfer                   // another node becomes the leader, and the target keeps running
)

// TakesDown reports whether the effect makes the target process unavailable.
func (e Effect) TakesDown() bool { return e != EffectNone && e != EffectTransfer }

// SmallQueue is the bounded queue that demonstrates backpressure. [DemoPolicies] limits it to
// SmallQueueMax messages.
const (
	SmallQueue    = "small"
	SmallQueueMax = 100
)

// DemoPolicies holds the destination policies of the demo, in YAML. Producers block for up to 24
// hours while [SmallQueue] is full. The inactive queues of the browser example are removed, because
// each page load creates one.
var DemoPolicies = fmt.Sprintf(`destinations:
  - match: /queue/%s
    limits: {messages: %d, wait: 24h}
  - match: /queue/browser.>
    inactive-timeout: 30s
`, SmallQueue, SmallQueueMax)

// Settings of the faults that slow down the network, the disk or the consumers.
const (
	DelayAmount    = 200 * time.Millisecond
	ThrottleAmount = 64 << 10 // bytes per second in each direction
	SyncDelay      = 200 * time.Millisecond
	ConsumerDelay  = 50 * time.Millisecond
)

// CatchUpLimit is the name of the action that turns the catch-up limit off or on.
const CatchUpLimit = "catch-up-limit"

// CutPeers is the name of the action that partitions nodes from the other nodes, but not from ZooKeeper.
const CutPeers = "cut-peers"

// Verbs returns all actions.
func Verbs() []Verb {
	return append([]Verb{
		{
			Name:    "kill",
			Key:     "k",
			Group:   GroupProcess,
			Help:    "SIGKILL: crash; connections close at once",
			Confirm: true,
			Undo:    "start",
			Result:  "NODE is killed",
			Effect:  EffectCrash,
		},
		{
			Name:    "stop",
			Key:     "t",
			Group:   GroupProcess,
			Help:    "SIGTERM: transfer leadership and shut down",
			Confirm: true,
			Undo:    "start",
			Result:  "NODE is stopped",
			Note:    "The node stays down until you run the action start.",
			Needs:   NeedsRunning,
			Effect:  EffectShutdown,
		},
		{
			Name:  "start",
			Key:   "s",
			Group: GroupProcess,
			Help:  "start a stopped process",
			Needs: NeedsDown,
		},
		{
			Name:    "restart",
			Key:     "R",
			Group:   GroupProcess,
			Help:    "shut down cleanly, then start again",
			Confirm: true,
			Needs:   NeedsRunning,
			Effect:  EffectShutdown,
		},
		{
			Name:    "pause",
			Key:     "p",
			Group:   GroupProcess,
			Help:    "SIGSTOP: freeze; connections stay open",
			Confirm: true,
			Undo:    "resume",
			Result:  "NODE is paused",
			Note:    "When a replaced leader resumes, the other nodes reject its writes.",
			Needs:   NeedsRunning,
			Effect:  EffectUnresponsive,
		},
		{
			Name:           "resume",
			Key:            "c",
			Group:          GroupProcess,
			Help:           "SIGCONT: resume a paused process",
			Needs:          NeedsPaused,
			TargetOptional: true,
		},
		{
			Name:           "transfer",
			Key:            "T",
			Group:          GroupProcess,
			Help:           "transfer leadership without losing messages",
			Scope:          ScopeNode,
			Confirm:        true,
			Needs:          NeedsInSync,
			Effect:         EffectTransfer,
			TargetOptional: true,
		},
		{
			Name:    "cut",
			Key:     "n",
			Group:   GroupNetwork,
			Help:    "partition from the other nodes and ZooKeeper",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE is partitioned",
			Effect:  EffectUnresponsive,
		},
		{
			Name:    CutPeers,
			Key:     "G",
			Group:   GroupNetwork,
			Help:    "partition from the other nodes only",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE is cut off from the other nodes",
			Effect:  EffectUnresponsive,
		},
		{
			Name:    "cut-in",
			Key:     "I",
			Group:   GroupNetwork,
			Help:    "one-way partition: drop incoming traffic",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE receives no traffic",
			Effect:  EffectUnresponsive,
		},
		{
			Name:    "cut-out",
			Key:     "E",
			Group:   GroupNetwork,
			Help:    "one-way partition: drop outgoing traffic",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE sends no traffic",
			Effect:  EffectUnresponsive,
		},
		{
			Name:    "cut-zookeeper",
			Key:     "z",
			Group:   GroupNetwork,
			Help:    "partition from ZooKeeper only",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE is cut off from ZooKeeper",
			Note:    "A leader keeps working without ZooKeeper as long as it has a quorum.",
		},
		{
			Name:    "cut-clients",
			Key:     "o",
			Group:   GroupNetwork,
			Help:    "partition the node from its clients",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE is cut off from its clients",
			Note: "The nodes can still reach each other, so no failover occurs. " +
				"The demo's clients wait or try another node. Other clients are not affected.",
		},
		{
			Name:    "delay",
			Key:     "l",
			Group:   GroupNetwork,
			Help:    "delay replication traffic by 200 ms",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's links are delayed by 200 ms each way",
			Note:    "A send waits only for the fastest quorum. A slow node delays sends if it is the leader, or if the quorum needs it.",
		},
		{
			Name:    "throttle",
			Key:     "b",
			Group:   GroupNetwork,
			Help:    "limit replication traffic to 64 KiB/s",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's links are limited to 64 KiB/s",
			Note:    "Producers slow down if the node is the leader, or if the quorum needs it. Otherwise the node falls out of sync.",
		},
		{
			Name:  CatchUpLimit,
			Key:   "C",
			Group: GroupNetwork,
			Help:  "turn the slow catch-up of nodes off or on",
			Scope: ScopeCluster,
			Needs: NeedsNothing,
		},
		{
			Name:    "delay-zookeeper",
			Key:     "Z",
			Group:   GroupNetwork,
			Help:    "delay ZooKeeper traffic by 200 ms",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's ZooKeeper link is delayed by 200 ms",
			Note:    "Messages do not pass through ZooKeeper, so producers are not affected. Elections that involve this node take longer.",
		},
		{
			Name:    "delay-clients",
			Key:     "O",
			Group:   GroupNetwork,
			Help:    "delay client traffic by 200 ms",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's clients are delayed by 200 ms",
			Note: "No failover occurs. A synchronous producer slows to 2 or 3 sends per second. " +
				"An asynchronous producer is barely affected.",
		},
		{
			Name:    "throttle-clients",
			Key:     "N",
			Group:   GroupNetwork,
			Help:    "limit each client connection to 64 KiB/s",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's clients are limited to 64 KiB/s",
			Note:    "No failover occurs. Producers and consumers slow down to the bandwidth limit.",
		},
		{
			Name:    "fill-disk",
			Key:     "d",
			Group:   GroupDisk,
			Help:    "make writes fail with a disk-full error",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's disk is full",
			Note: "A leader with a full disk transfers leadership or waits for space. A follower with a full disk falls behind. " +
				"Confirmed messages are not affected.",
		},
		{
			Name:           "slow-disk",
			Key:            "f",
			Group:          GroupDisk,
			Help:           "delay every fsync by 200 ms",
			Scope:          ScopeNode,
			Confirm:        true,
			Undo:           "heal",
			Result:         "NODE's disk is slow",
			TargetOptional: true,
			Note:           "A send waits only for the fastest quorum. A slow disk delays sends only if that quorum needs it.",
		},
		{
			Name:    "hang-disk",
			Key:     "H",
			Group:   GroupDisk,
			Help:    "make writes block indefinitely",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's disk hangs",
			Note: "A leader with a hung disk disconnects its clients, and another node becomes the leader. " +
				"A follower with a hung disk falls behind.",
		},
		{
			Name:    "ignore-log",
			Key:     "L",
			Group:   GroupProcess,
			Help:    "stop reading the node's log output",
			Scope:   ScopeNode,
			Confirm: true,
			Undo:    "heal",
			Result:  "NODE's log output is not read",
			Note:    "The node keeps running and drops log lines when its buffer is full.",
		},
		{
			Name:          "power-loss",
			Key:           "P",
			Group:         GroupDisk,
			Help:          "simulate a power loss; drop unsynced writes",
			Scope:         ScopeNode,
			Confirm:       true,
			Undo:          "start",
			Result:        "NODE has lost power",
			Note:          "Writes that the node has not synced are removed from its files.",
			Needs:         NeedsRunning,
			Effect:        EffectCrash,
			LosesUnsynced: true,
		},
		{
			Name:          "blackout",
			Key:           "B",
			Group:         GroupDisk,
			Help:          "simulate a power loss on all nodes at once",
			Scope:         ScopeCluster,
			Confirm:       true,
			Undo:          "start-all",
			Result:        "the nodes have lost power",
			Needs:         NeedsRunning,
			Effect:        EffectCrash,
			LosesUnsynced: true,
		},
		{
			Name:  "start-all",
			Key:   "A",
			Group: GroupProcess,
			Help:  "start all stopped nodes",
			Scope: ScopeCluster,
			Needs: NeedsDown,
		},
		{
			Name:           "heal",
			Key:            "u",
			Group:          GroupNetwork,
			Help:           "remove network and disk faults",
			Scope:          ScopeNode,
			Needs:          NeedsNothing,
			TargetOptional: true,
		},
		{
			Name:        "wipe",
			Key:         "w",
			Group:       GroupDisk,
			Help:        "kill, empty the data directory, and restart",
			Scope:       ScopeNode,
			Confirm:     true,
			Note:        "The node rejoins as a learner. It cannot vote until it has copied the log from the leader.",
			Effect:      EffectCrash,
			LosesSynced: true,
		},

		{
			Name:   "stop-producers",
			Key:    "S",
			Group:  GroupLoad,
			Help:   "stop sending; consumers drain the queues",
			Scope:  ScopeCluster,
			Needs:  NeedsNothing,
			Undo:   "normal-load",
			Result: "the producers are stopped",
		},
		{
			Name:   "hold-consumers",
			Key:    "h",
			Group:  GroupLoad,
			Help:   "stop consuming; messages stay in the queues",
			Scope:  ScopeCluster,
			Needs:  NeedsNothing,
			Undo:   "normal-load",
			Result: "the consumers are stopped",
		},
		{
			Name:   "slow-consumers",
			Key:    "i",
			Group:  GroupLoad,
			Help:   "make consumers take 50 ms per message",
			Scope:  ScopeCluster,
			Needs:  NeedsNothing,
			Undo:   "normal-load",
			Result: "the consumers are slow",
		},
		{
			Name:   "double-rate",
			Key:    "m",
			Group:  GroupLoad,
			Help:   "double the current send rate",
			Scope:  ScopeCluster,
			Needs:  NeedsNothing,
			Undo:   "normal-load",
			Result: "the send rate is raised",
		},
		{
			Name:  "poison",
			Key:   "e",
			Group: GroupLoad,
			Help:  "send a message that consumers always reject",
			Scope: ScopeCluster,
			Needs: NeedsNothing,
		},
		{
			Name:  "normal-load",
			Key:   "g",
			Group: GroupLoad,
			Help:  "reset the send rate and the consumer speed",
			Scope: ScopeCluster,
			Needs: NeedsNothing,
		},
		{
			Name:  "fill-queue",
			Help:  "add a producer for the queue " + SmallQueue,
			Scope: ScopeCluster,
			Needs: NeedsNothing,
		},
		{
			Name:  "drain-queue",
			Help:  "add a consumer for the queue " + SmallQueue,
			Scope: ScopeCluster,
			Needs: NeedsNothing,
		},
		{Name: "kill-all", Help: "kill all nodes at once with SIGKILL", Scope: ScopeCluster, Effect: EffectCrash},
	}, StorageVerbs()...)
}

// StorageVerbs returns the actions that corrupt or copy the files of a node. The console menu omits
// them, because the console cannot predict their effect.
func StorageVerbs() []Verb {
	verb := func(name string, needs Precondition, help string) Verb {
		return Verb{Name: name, Help: help, Scope: ScopeNode, Needs: needs, LosesSynced: true}
	}
	return []Verb{
		verb("flip-log", NeedsNothing, "flip one bit anywhere in the log"),
		verb("flip-tail", NeedsNothing, "flip one bit in the last batches of the log"),
		verb("flip-header", NeedsNothing, "flip one bit in a segment header"),
		verb("flip-meta", NeedsDown, "flip one bit in the META file"),
		verb("lose-flushed", NeedsDown, "remove the FLUSHED file"),
		verb("lose-newest-segment", NeedsDown, "remove the last log segment"),
		verb("lose-oldest-segment", NeedsDown, "remove the first log segment"),
		verb("lose-middle-segment", NeedsDown, "remove a segment from the middle of the log"),
		verb("truncate-segment", NeedsDown, "truncate the last log segment"),
		{Name: "copy-dir", Help: "copy the data directory, like a VM snapshot", Scope: ScopeNode, Needs: NeedsNothing},
		verb("roll-back-dir", NeedsDown, "replace the data directory with the copy made by copy-dir"),
		{
			Name:           "stray-files",
			Help:           "create unrelated files in log/ (default: on all nodes)",
			Scope:          ScopeNode,
			Needs:          NeedsNothing,
			TargetOptional: true,
		},
	}
}

// FindVerb returns the action with the given name and reports whether it exists.
func FindVerb(name string) (Verb, bool) {
	for _, v := range Verbs() {
		if v.Name == name {
			return v, true
		}
	}
	return Verb{}, false
}
