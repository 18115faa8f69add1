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
	Name  string // name in baton chaos, fault plans and lessons
	Key   string // key in the console menu; if empty, the verb is only for plans and lessons
	Label string
	Help  string
	Note  string // additional text for the forecast
	Asks  bool   // the console shows a forecast and asks for confirmation
	Undo  string // name of the verb that undoes this one; may be empty

	Reach    Reach
	Needs    Needs
	Effect   Effect
	OrAll    bool // without a target, the verb affects all nodes or chooses one
	Unsynced bool // the target loses its unsynced writes
	Damages  bool // the target may lose synced data

	Remote Remote // implementation for clusters that this process did not launch
}

// Scope is the kind of target that a verb accepts.
type Reach uint8

// Scopes of a verb.
const (
	ReachAny     Reach = iota // one node or one ZooKeeper server
	ReachNode                 // one node
	ReachCluster              // the whole cluster, without a target
)

// Precondition is the state that the target of a verb must be in.
type Needs uint8

// Preconditions of a verb.
const (
	NeedsProcess Needs = iota // the process is running or paused
	NeedsRunning              // the process is running and not paused
	NeedsPaused
	NeedsDown
	NeedsInSync // an in-sync follower, or a leader that has one
	NeedsNothing
)

// Effect describes how a verb affects the availability of its target.
type Effect uint8

// Effects of a verb.
const (
	EffectNone   Effect = iota // no failover is expected
	EffectClosed               // the sockets close, so peers detect the failure immediately
	EffectSilent               // peers detect the failure only after a timeout
	EffectLeaves               // clean shutdown; a leader transfers leadership first
	EffectMoves                // leadership moves, and the target keeps running
)

// TakesDown reports whether the target is unavailable afterwards.
func (e Effect) Silences() bool { return e != EffectNone && e != EffectMoves }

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
		{Name: "kill", Key: "k", Label: "kill", Help: "SIGKILL: no goodbye, its sockets close at once", Asks: true, Undo: "start",
			Effect: EffectClosed},
		{Name: "stop", Key: "t", Label: "terminate", Help: "SIGTERM: a clean stop; a leader hands over first", Asks: true, Undo: "start",
			Needs: NeedsRunning, Effect: EffectLeaves,
			Remote: Remote{[]string{"baton", "shutdown", "TARGET"}, remoteStop}},
		{Name: "start", Key: "s", Label: "start", Help: "start a process that is down", Needs: NeedsDown},
		{Name: "restart", Key: "R", Label: "restart", Help: "clean stop, then start again", Asks: true,
			Needs: NeedsRunning, Effect: EffectLeaves},
		{Name: "pause", Key: "p", Label: "pause", Help: "SIGSTOP: alive but silent, a zombie", Asks: true, Undo: "resume",
			Note:  "When it continues it still thinks what it thought: the epoch fences it.",
			Needs: NeedsRunning, Effect: EffectSilent},
		{Name: "resume", Key: "c", Label: "continue", Help: "SIGCONT: a paused process goes on", Needs: NeedsPaused, OrAll: true},
		{Name: "transfer", Key: "T", Label: "transfer", Help: "hand leadership over, losing nothing", Reach: ReachNode, Asks: true,
			Needs: NeedsInSync, Effect: EffectMoves, OrAll: true,
			Remote: Remote{[]string{"baton", "transfer", "--to", "TARGET"}, remoteTransfer}},
		{Name: "cut", Key: "n", Label: "cut network", Help: "from the other nodes and ZooKeeper; silence", Reach: ReachNode, Asks: true, Undo: "heal",
			Effect: EffectSilent},
		{Name: "cut-in", Key: "I", Label: "cut incoming", Help: "nothing reaches it; what it says still arrives", Reach: ReachNode, Asks: true, Undo: "heal",
			Effect: EffectSilent},
		{Name: "cut-out", Key: "E", Label: "cut outgoing", Help: "it hears all and is not heard", Reach: ReachNode, Asks: true, Undo: "heal",
			Effect: EffectSilent},
		{Name: "cut-zookeeper", Key: "z", Label: "cut zookeeper", Help: "from ZooKeeper alone; its session expires", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "A leader that keeps its quorum of followers goes on; it cannot be replaced by itself."},
		{Name: "cut-clients", Key: "o", Label: "cut clients", Help: "its clients hear nothing any more", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "The cluster does not notice: no node lost another, so nobody is replaced. Clients wait or look elsewhere."},
		{Name: "delay", Key: "l", Label: "slow link", Help: "replication arrives 200 ms late", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "A receipt waits for the fastest quorum: one slow follower of two costs nothing, a slow leader costs every receipt."},
		{Name: "throttle", Key: "b", Label: "narrow link", Help: "replication at 64 KiB/s", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "A follower that cannot keep up falls out of sync; a leader behind it slows every producer."},
		{Name: "delay-zookeeper", Key: "Z", Label: "slow zookeeper", Help: "ZooKeeper answers it 200 ms late", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "No message asks ZooKeeper anything, so producers do not notice. An election in which this node has a part takes longer."},
		{Name: "delay-clients", Key: "O", Label: "slow clients", Help: "its clients are 200 ms away", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "The cluster does not notice. A producer that waits for each receipt gets two or three of them in a second; one that does not wait loses little."},
		{Name: "throttle-clients", Key: "N", Label: "narrow clients", Help: "each of its clients has 64 KiB/s", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "The cluster does not notice. What producers send waits in their own sockets, and consumers get less than they could take."},
		{Name: "fill-disk", Key: "d", Label: "fill disk", Help: "its writes fail: no space is left", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "A leader that cannot write hands leadership over or waits for room; a follower falls behind. Nothing that was receipted is touched."},
		{Name: "slow-disk", Key: "f", Label: "slow disk", Help: "every sync takes 200 ms longer", Reach: ReachNode, Asks: true, Undo: "heal", OrAll: true,
			Note: "A receipt waits for the fastest quorum of disks: one slow disk of three costs little."},
		{Name: "hang-disk", Key: "H", Label: "hang disk", Help: "its writes do not return", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "A leader that cannot write commits nothing: it lets its clients go, and another node serves. A follower falls behind."},
		{Name: "ignore-log", Key: "L", Label: "ignore its log", Help: "nobody reads what it logs, until it is healed", Reach: ReachNode, Asks: true, Undo: "heal",
			Note: "It drops the lines that find no room, and goes on."},
		{Name: "power-loss", Key: "P", Label: "lose power", Help: "its machine goes off; unsynced writes are lost", Reach: ReachNode, Asks: true, Undo: "start",
			Note:  "What it wrote and did not sync is taken from its disk, as a machine finds it when the power is back.",
			Needs: NeedsRunning, Effect: EffectClosed, Unsynced: true},
		{Name: "blackout", Key: "B", Label: "blackout", Help: "all nodes lose their power at the same time", Reach: ReachCluster, Asks: true, Undo: "start-all",
			Needs: NeedsRunning, Effect: EffectClosed, Unsynced: true},
		{Name: "start-all", Key: "A", Label: "start all", Help: "start every node that is down", Reach: ReachCluster, Needs: NeedsDown},
		{Name: "heal", Key: "u", Label: "heal", Help: "end what was done to its links and its disk", Reach: ReachNode, Needs: NeedsNothing, OrAll: true},
		{Name: "wipe", Key: "w", Label: "wipe disk", Help: "SIGKILL, empty its data directory, start it", Reach: ReachNode, Asks: true,
			Note: "It comes back as a learner without a vote until the leader has given it everything.", Effect: EffectClosed, Damages: true},

		{Name: "stop-producers", Key: "S", Label: "stop producers", Help: "nothing is sent any more; consumers take what is left", Reach: ReachCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "hold-consumers", Key: "h", Label: "stop consumers", Help: "what is sent stays in the queues", Reach: ReachCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "slow-consumers", Key: "i", Label: "slow consumers", Help: "each message takes them 50 ms", Reach: ReachCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "double-rate", Key: "m", Label: "double rate", Help: "producers send twice as much as now", Reach: ReachCluster, Needs: NeedsNothing, Undo: "normal-load"},
		{Name: "poison", Key: "e", Label: "poison", Help: "a message that is refused until it is a dead letter", Reach: ReachCluster, Needs: NeedsNothing},
		{Name: "normal-load", Key: "g", Label: "normal load", Help: "producers and consumers as at the start", Reach: ReachCluster, Needs: NeedsNothing},
		{Name: "fill-queue", Help: "one more producer sends to the queue " + SmallQueue, Reach: ReachCluster, Needs: NeedsNothing},
		{Name: "drain-queue", Help: "one more consumer takes from the queue " + SmallQueue, Reach: ReachCluster, Needs: NeedsNothing},
		{Name: "kill-all", Help: "SIGKILL to all nodes at once", Reach: ReachCluster, Effect: EffectClosed},
	}, StorageVerbs()...)
}

// StorageVerbs returns the verbs that change the files of a node. They have no key, because the
// console cannot forecast their effect.
func StorageVerbs() []Verb {
	verb := func(name string, needs Needs, help string) Verb {
		return Verb{Name: name, Help: help, Reach: ReachNode, Needs: needs, Damages: true}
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
		{Name: "copy-dir", Help: "copy the data directory, like a VM snapshot", Reach: ReachNode, Needs: NeedsNothing},
		verb("roll-back-dir", NeedsDown, "replace the data directory with the copy from copy-dir"),
		{Name: "stray-files", Help: "create unrelated files in log/; without a node, on all nodes", Reach: ReachNode, Needs: NeedsNothing, OrAll: true},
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
