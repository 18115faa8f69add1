package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/node/admin/adminapi"
)

// ErrNoLeader is returned by operations that need a leader while the cluster has none.
var ErrNoLeader = errors.New("cluster: no leader")

// Verb describes a fault or a recovery action. The console, baton chaos, fault plans and lessons
// all take their names, keys, help texts and forecasts from these descriptions.
type Verb struct {
	Name    string // name in baton chaos, fault plans and lessons
	Key     string // key in the console menu; if empty, the verb is only for plans and lessons
	Label   string
	Help    string
	Note    string // additional text for the forecast
	Confirm bool   // the console shows a forecast and asks for confirmation
	Undo    string // name of the verb that undoes this one; may be empty

	Scope          Scope
	Needs          Precondition
	Effect         Effect
	TargetOptional bool // without a target, the verb affects all nodes or chooses one
	LosesUnsynced  bool // the target loses its unsynced writes
	LosesSynced    bool // the target may lose synced data

	Remote Remote // implementation for clusters that this process did not launch
}

// Scope is the kind of target that a verb accepts.
type Scope uint8

// Scopes of a verb.
const (
	ScopeProcess Scope = iota // one node or one ZooKeeper server
	ScopeNode                 // one node
	ScopeCluster              // the whole cluster, without a target
)

// Precondition is the state that the target of a verb must be in.
type Precondition uint8

// Preconditions of a verb.
const (
	NeedsProcess Precondition = iota // the process is running or paused
	NeedsRunning                     // the process is running and not paused
	NeedsPaused
	NeedsDown
	NeedsInSync // an in-sync follower, or a leader that has one
	NeedsNothing
)

// Effect describes how a verb affects the availability of its target.
type Effect uint8

// Effects of a verb.
const (
	EffectNone         Effect = iota // no failover is expected
	EffectCrash                      // the sockets close, so peers detect the failure immediately
	EffectUnresponsive               // peers detect the failure only after a timeout
	EffectShutdown                   // clean shutdown; a leader transfers leadership first
	EffectTransfer                   // leadership moves, and the target keeps running
)

// TakesDown reports whether the target is unavailable afterwards.
func (e Effect) TakesDown() bool { return e != EffectNone && e != EffectTransfer }

// Remote applies a verb through the admin API. It is zero if the verb requires control of the
// process.
type Remote struct {
	Command []string // equivalent command line, with TARGET as a placeholder
	// Do sends the request. at returns the admin client for a node ID.
	Do func(ctx context.Context, at func(node string) *adminapi.Client, leader, target string) error
}

// SmallQueue is the bounded queue that demonstrates backpressure. [SmallPolicy] limits it to
// SmallQueueMax messages.
const (
	SmallQueue    = "small"
	SmallQueueMax = 100
)

// SmallPolicy is the YAML destination policy for [SmallQueue]. Producers block for up to 24 hours
// while the queue is full.
var SmallPolicy = fmt.Sprintf("destinations:\n  - match: /queue/%s\n    limits: {messages: %d, wait: 24h}\n", SmallQueue, SmallQueueMax)

// Magnitudes of the network, disk and consumer slowdowns.
const (
	DelayAmount    = 200 * time.Millisecond
	ThrottleAmount = 64 << 10 // bytes per second in each direction
	SyncDelay      = 200 * time.Millisecond
	ConsumerDelay  = 50 * time.Millisecond
)

// Verbs returns all verbs in menu order.
func Verbs() []Verb {
	return append([]Verb{
		{Name: "kill", Key: "k", Label: "kill", Help: "SIGKILL: no goodbye, its sockets close at once", Confirm: true, Undo: "start",
			Effect: EffectCrash},
		{Name: "stop", Key: "t", Label: "terminate", Help: "SIGTERM: a clean stop; a leader hands over first", Confirm: true, Undo: "start",
			Needs: NeedsRunning, Effect: EffectShutdown,
			Remote: Remote{[]string{"baton", "node", "stop", "TARGET"}, remoteStop}},
		{Name: "start", Key: "s", Label: "start", Help: "start a process that is down", Needs: NeedsDown},
		{Name: "restart", Key: "R", Label: "restart", Help: "clean stop, then start again", Confirm: true,
			Needs: NeedsRunning, Effect: EffectShutdown},
		{Name: "pause", Key: "p", Label: "pause", Help: "SIGSTOP: alive but silent, a zombie", Confirm: true, Undo: "resume",
			Note:  "When it continues it still thinks what it thought: the epoch fences it.",
			Needs: NeedsRunning, Effect: EffectUnresponsive},
		{Name: "resume", Key: "c", Label: "continue", Help: "SIGCONT: a paused process goes on", Needs: NeedsPaused, TargetOptional: true},
		{Name: "transfer", Key: "T", Label: "transfer", Help: "hand leadership over, losing nothing", Scope: ScopeNode, Confirm: true,
			Needs: NeedsInSync, Effect: EffectTransfer, TargetOptional: true,
			Remote: Remote{[]string{"baton", "cluster", "transfer-leader", "--to", "TARGET"}, remoteTransfer}},
		{Name: "cut", Key: "n", Label: "cut network", Help: "from the other nodes and ZooKeeper; silence", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Effect: EffectUnresponsive},
		{Name: "cut-in", Key: "I", Label: "cut incoming", Help: "nothing reaches it; what it says still arrives", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Effect: EffectUnresponsive},
		{Name: "cut-out", Key: "E", Label: "cut outgoing", Help: "it hears all and is not heard", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Effect: EffectUnresponsive},
		{Name: "cut-zookeeper", Key: "z", Label: "cut zookeeper", Help: "from ZooKeeper alone; its session expires", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "A leader that keeps its quorum of followers goes on; it cannot be replaced by itself."},
		{Name: "cut-clients", Key: "o", Label: "cut clients", Help: "its clients hear nothing any more", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "The cluster does not notice: no node lost another, so nobody is replaced. Clients wait or look elsewhere."},
		{Name: "delay", Key: "l", Label: "slow link", Help: "replication arrives 200 ms late", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "A receipt waits for the fastest quorum: one slow follower of two costs nothing, a slow leader costs every receipt."},
		{Name: "throttle", Key: "b", Label: "narrow link", Help: "replication at 64 KiB/s", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "A follower that cannot keep up falls out of sync; a leader behind it slows every producer."},
		{Name: "delay-zookeeper", Key: "Z", Label: "slow zookeeper", Help: "ZooKeeper answers it 200 ms late", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "No message asks ZooKeeper anything, so producers do not notice. An election in which this node has a part takes longer."},
		{Name: "delay-clients", Key: "O", Label: "slow clients", Help: "its clients are 200 ms away", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "The cluster does not notice. A producer that waits for each receipt gets two or three of them in a second; one that does not wait loses little."},
		{Name: "throttle-clients", Key: "N", Label: "narrow clients", Help: "each of its clients has 64 KiB/s", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "The cluster does not notice. What producers send waits in their own sockets, and consumers get less than they could take."},
		{Name: "fill-disk", Key: "d", Label: "fill disk", Help: "its writes fail: no space is left", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "A leader that cannot write hands leadership over or waits for room; a follower falls behind. Nothing that was receipted is touched."},
		{Name: "slow-disk", Key: "f", Label: "slow disk", Help: "every sync takes 200 ms longer", Scope: ScopeNode, Confirm: true, Undo: "heal", TargetOptional: true,
			Note: "A receipt waits for the fastest quorum of disks: one slow disk of three costs little."},
		{Name: "hang-disk", Key: "H", Label: "hang disk", Help: "its writes do not return", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "A leader that cannot write commits nothing: it lets its clients go, and another node serves. A follower falls behind."},
		{Name: "ignore-log", Key: "L", Label: "ignore its log", Help: "nobody reads what it logs, until it is healed", Scope: ScopeNode, Confirm: true, Undo: "heal",
			Note: "It drops the lines that find no room, and goes on."},
		{Name: "power-loss", Key: "P", Label: "lose power", Help: "its machine goes off; unsynced writes are lost", Scope: ScopeNode, Confirm: true, Undo: "start",
			Note:  "What it wrote and did not sync is taken from its disk, as a machine finds it when the power is back.",
			Needs: NeedsRunning, Effect: EffectCrash, LosesUnsynced: true},
		{Name: "blackout", Key: "B", Label: "blackout", Help: "all nodes lose their power at the same time", Scope: ScopeCluster, Confirm: true, Undo: "start-all",
			Needs: NeedsRunning, Effect: EffectCrash, LosesUnsynced: true},
		{Name: "start-all", Key: "A", Label: "start all", Help: "start every node that is down", Scope: ScopeCluster, Needs: NeedsDown},
		{Name: "heal", Key: "u", Label: "heal", Help: "end what was done to its links and its disk", Scope: ScopeNode, Needs: NeedsNothing, TargetOptional: true},
		{Name: "wipe", Key: "w", Label: "wipe disk", Help: "SIGKILL, empty its data directory, start it", Scope: ScopeNode, Confirm: true,
			Note: "It comes back as a learner without a vote until the leader has given it everything.", Effect: EffectCrash, LosesSynced: true},

		{Name: "stop-producers", Key: "S", Label: "stop producers", Help: "nothing is sent any more; consumers take what is left", Scope: ScopeCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "hold-consumers", Key: "h", Label: "stop consumers", Help: "what is sent stays in the queues", Scope: ScopeCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "slow-consumers", Key: "i", Label: "slow consumers", Help: "each message takes them 50 ms", Scope: ScopeCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "double-rate", Key: "m", Label: "double rate", Help: "producers send twice as much as now", Scope: ScopeCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "poison", Key: "e", Label: "poison", Help: "a message that is refused until it is a dead letter", Scope: ScopeCluster, Needs: NeedsNothing},
		{Name: "normal-load", Key: "g", Label: "normal load", Help: "producers and consumers as at the start", Scope: ScopeCluster, Needs: NeedsNothing},
		{Name: "fill-queue", Help: "one more producer sends to the queue " + SmallQueue, Scope: ScopeCluster, Needs: NeedsNothing},
		{Name: "drain-queue", Help: "one more consumer takes from the queue " + SmallQueue, Scope: ScopeCluster, Needs: NeedsNothing},
		{Name: "kill-all", Help: "SIGKILL to all nodes at once", Scope: ScopeCluster, Effect: EffectCrash},
	}, StorageVerbs()...)
}

// StorageVerbs returns the verbs that change the files of a node. They have no key, because the
// console cannot forecast their effect.
func StorageVerbs() []Verb {
	verb := func(name string, needs Precondition, help string) Verb {
		return Verb{Name: name, Help: help, Scope: ScopeNode, Needs: needs, LosesSynced: true}
	}
	return []Verb{
		verb("flip-log", NeedsNothing, "flip one bit anywhere in the log"),
		verb("flip-tail", NeedsNothing, "flip one bit in the last batches of the log"),
		verb("flip-header", NeedsNothing, "flip one bit in a segment header"),
		verb("flip-meta", NeedsDown, "flip one bit in META"),
		verb("lose-flushed", NeedsDown, "remove the file FLUSHED"),
		verb("lose-newest-segment", NeedsDown, "remove the last log segment"),
		verb("lose-oldest-segment", NeedsDown, "remove the first log segment"),
		verb("lose-middle-segment", NeedsDown, "remove a segment from the middle of the log"),
		verb("truncate-segment", NeedsDown, "shorten the last log segment"),
		{Name: "copy-dir", Help: "copy the data directory, like a VM snapshot", Scope: ScopeNode, Needs: NeedsNothing},
		verb("roll-back-dir", NeedsDown, "replace the data directory with the copy from copy-dir"),
		{Name: "stray-files", Help: "create unrelated files in log/; without a node, on all nodes", Scope: ScopeNode, Needs: NeedsNothing, TargetOptional: true},
	}
}

// FindVerb returns the verb with the given name, and reports whether it exists.
func FindVerb(name string) (Verb, bool) {
	all := Verbs()
	if i := slices.IndexFunc(all, func(v Verb) bool { return v.Name == name }); i >= 0 {
		return all[i], true
	}
	return Verb{}, false
}

func remoteStop(ctx context.Context, at func(string) *adminapi.Client, _, target string) error {
	return at(target).Shutdown(ctx)
}

func remoteTransfer(ctx context.Context, at func(string) *adminapi.Client, leader, target string) error {
	switch leader {
	case "":
		return ErrNoLeader
	case target:
		target = "" // let the leader choose its successor
	}
	return at(leader).Transfer(ctx, target)
}
