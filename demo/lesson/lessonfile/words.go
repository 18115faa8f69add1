package lessonfile

import (
	"fmt"
	"slices"

	"baton/demo/fault"
)

// Word is an entry of a table of the format. The parser and the reference page use the same tables.
type Word struct {
	Name    string
	Meaning string // in Markdown
}

func namesOf(table []Word) (names []string) {
	for _, w := range table {
		names = append(names, w.Name)
	}
	return names
}

// FileKeys lists the keys at the top level of a file.
var FileKeys = []Word{
	{"title", fmt.Sprintf("Title of the lesson, of up to %d characters. Required", TitleMax)},
	{"about", fmt.Sprintf("Summary for the list of lessons, of up to %d characters", TitleMax)},
	{"rule", "What the learner should remember. The lesson ends with it"},
	{"pace", "Makes the lesson a talk: the console shows each text and each result that long, and continues by itself. " +
		"Headless runs ignore it"},
	{"cluster", "The cluster and its load"},
	{"steps", fmt.Sprintf("List of 1 to %d steps. Required", StepsMax)},
}

// ClusterKeys lists the keys below "cluster".
var ClusterKeys = []Word{
	{"nodes", fmt.Sprintf("Number of nodes, from 1 to %d; default %d", NodesMax, DefaultNodes)},
	{"sync", fmt.Sprintf("Sync mode; default `%s`", DefaultSync)},
	{"queues", fmt.Sprintf("List of 1 to %d queues for the load, with names of up to %d characters in any script; default `%s` and `%s`",
		QueuesMax, QueueNameMax, DefaultQueues()[0], DefaultQueues()[1])},
	{"rate", fmt.Sprintf("Messages per second, from %d to %d; default %d", RateMin, RateMax, DefaultRate)},
	{"window", fmt.Sprintf("Unconfirmed sends per producer, from 1 to %d; default 1", WindowMax)},
	{"election-timeout", fmt.Sprintf("Election timeout of the nodes, from `%s` to `%s`. It overrides the demo's and the workshop's",
		ElectionTimeoutMin, ElectionTimeoutMax)},
	{"destinations", fmt.Sprintf("List of up to %d destination policies, as in a node's [configuration](configuration.md). "+
		"Unless one of them matches, the queue `%s` holds %d messages", RulesMax, fault.SmallQueue, fault.SmallQueueMax)},
}

// StepKeys lists the keys of a step.
var StepKeys = []Word{
	{"title", "Title of the step. Required"},
	{"text", "What the learner reads before the action"},
	{"hint", "Text that the learner can ask for"},
	{"show", "The step's [picture](#pictures)"},
	{"queue", "Queue that the timeline shows from this step on"},
	{"question", "Asks the learner to predict the result"},
	{"choices", fmt.Sprintf("List of %d to %d answers, of which one is right. They appear in random order", ChoicesMin, ChoicesMax)},
	{"names", "Gives words to the `leader` or to different `follower`s without a fault, just before the action, " +
		"as in `{old: leader}`. A name consists of up to 20 letters from a to z, and lasts for the whole lesson"},
	{"do", "One [action](#actions)"},
	{"task", "What the learner must achieve in a [task](#tasks). Needs `expect` and `solution`"},
	{"solution", "One action that solves the task, but without the target `follower`"},
	{"max-actions", fmt.Sprintf("Actions that a task allows for its point, from 1 to %d; default unlimited", ActionsMax)},
	{"expect", fmt.Sprintf("List of up to %d [expectations](#expectations)", ConditionsMax)},
	{"never", "List of expectations that fail the lesson if they become true between the action and the last item of `expect`"},
	{"timeout", fmt.Sprintf("Limits the step in headless runs and talks; default `%.0fm`", DefaultTimeout.Minutes())},
	{"explain", "What the learner reads after the last expectation"},
	{"pace", "Replaces the file's `pace`, which must exist. `manual` waits for a key"},
}

// Picture is a value of the key "show". The empty value means [ShowTimeline].
type Picture string

// Pictures of a step.
const (
	ShowTimeline    Picture = "timeline"
	ShowReplication Picture = "replication"
	ShowElection    Picture = "election"
	ShowReplay      Picture = "replay"
)

// Pictures lists the values of the key "show".
var Pictures = []Word{
	{string(ShowTimeline), "The timeline of screen 1; the default"},
	{string(ShowReplication), "The diagram of screen 3"},
	{string(ShowElection), "The members of screen 2"},
	{string(ShowReplay), "The step's action: `enter` replays the last failover, and `explain` follows when the replay ends"},
}

// ChoiceKeys lists the keys of a choice.
var ChoiceKeys = []Word{
	{"right", "The right answer"},
	{"wrong", "A wrong answer"},
	{"why", "Why that answer is wrong"},
}

// Targets other than node IDs, roles and names.
const (
	ZooKeeper = "zookeeper" // only in actions
	All       = "all"       // only in expectations
)

// Actions that only lessons have.
const (
	ConnectIdle   = "connect-idle"
	PoisonAndKill = "poison-and-kill"
	FillQueue     = "fill-queue"
	DrainQueue    = "drain-queue"
)

// Actions returns the actions that a file can use. It omits the actions that baton chaos omits, which change the
// files of a node.
func Actions() []fault.Verb {
	verbs := slices.DeleteFunc(fault.Verbs(), func(v fault.Verb) bool {
		return v.Key == "" && v.Name != FillQueue && v.Name != DrainQueue
	})
	return append(verbs,
		fault.Verb{Name: ConnectIdle, Scope: fault.ScopeCluster, Help: "connect one idle client with heartbeats and one without"},
		fault.Verb{
			Name: PoisonAndKill, Scope: fault.ScopeNode, Undo: "start",
			Help: "send a poison message, and kill the target after its second rejection",
		})
}

// Form is the syntax of an expectation. Its words in capitals are variable.
type Form string

// Forms of expectations.
const (
	FormInSync         Form = "in sync"
	FormNewLeader      Form = "new leader"
	FormSameLeader     Form = "same leader"
	FormNoLeader       Form = "no leader"
	FormSendsConfirmed Form = "sends confirmed"
	FormSendsBlocked   Form = "sends blocked"
	FormZooKeeperDown  Form = "zookeeper is down"
	FormState          Form = "NODES is STATE"
	FormProblem        Form = "problem KIND [NAME]"
	FormNoProblem      Form = "no problem KIND [NAME]"
	FormCounter        Form = "COUNTER > N"
	FormOutage         Form = "outage < DURATION"
	FormClient         Form = "client NAME on NODE"
	FormWait           Form = "wait DURATION"
)

// Forms lists the forms of expectations.
var Forms = []Word{
	{string(FormInSync), "All nodes run and are in sync"},
	{string(FormNewLeader), "Another node than the last leader before the action serves clients, in a newer epoch"},
	{string(FormSameLeader), "The last leader before the action serves clients, in the same epoch. Needs `for`"},
	{string(FormNoLeader), "No leader with a quorum serves clients. Without `for`, an outage that has just ended counts too"},
	{string(FormSendsConfirmed), "Over 20 new receipts have arrived, one of them within the last second"},
	{string(FormSendsBlocked), "No receipt has arrived for a second"},
	{string(FormZooKeeperDown), "A ZooKeeper server is not running"},
	{string(FormState), "Each of the nodes is in that state. NODES can be `all`"},
	{string(FormProblem), "`baton status -o json` lists a problem of that `kind`, for the named node or queue"},
	{string(FormNoProblem), "It lists no such problem"},
	{string(FormCounter), "Compares a counter with a number; also with `<` or `=`"},
	{string(FormOutage), "Compares the latest [outage](#outages) that has ended since the action; also with `>`"},
	{string(FormClient), "After `connect-idle`: the client `with-heartbeats` or `without-heartbeats` is connected to the node"},
	{string(FormWait), "That time has passed"},
}

// Clients that [ConnectIdle] connects.
const (
	ClientWithHeartbeats    = "with-heartbeats"
	ClientWithoutHeartbeats = "without-heartbeats"
)

// States lists the states of [FormState].
var States = []Word{
	{"leader", "The node acts as the leader, with or without a quorum"},
	{"follower", "The node follows a leader of the current epoch, and can vote"},
	{"learner", "The node copies the log without a vote, or has done so since the action"},
	{"electing", "The node has no leader to follow"},
	{"down", "The process is not running, or is paused"},
	{"caught-up", "The node has every record that was committed when this expectation began"},
	{"wiped", "The node runs with a new disk after `wipe`"},
	{"connected", "The node is connected to ZooKeeper"},
	{"disconnected", "The node runs without a connection to ZooKeeper"},
}

// Counters lists the counters of [FormCounter], each with its argument.
var Counters = []Word{
	{"confirmed", "Sends confirmed since the action"},
	{"received", "Messages received since the action"},
	{"rejected", "Rejections of poison messages since the action"},
	{"enqueued QUEUE", "Messages added to the queue since the action"},
	{"lost", "Confirmed messages that are lost. `=` and `<` are not met while the loss is unknown"},
	{"depth [QUEUE]", "Messages in the queue, or in all queues of the load"},
	{"blocked QUEUE", "Producers that the queue blocks"},
	{"lag NODE", "Bytes by which the node is behind the leader. N can have a unit, as in `256KiB`"},
}

// Placeholders lists the placeholders other than names, without their dollar sign.
var Placeholders = []Word{
	{"leader", "ID of the current leader"},
	{"epoch", "The current epoch"},
	{"outage", "Duration of the step's outage, updated when it ends. If sends were not interrupted, that of the lesson's last election"},
	{"elapsed", "Time since the action"},
	{"oldest", "Age of the oldest message in the queues of the load"},
	{"confirmed", "The counter `confirmed`"},
	{"received", "The counter `received`"},
	{"rejected", "The counter `rejected`"},
	{"lost", "The counter `lost`. It is `unknown`, or a lower bound such as `12+`, until the loss is counted"},
	{"depth", "The counter `depth`"},
	{"winner", "A sentence that says why the leader won its election"},
	{"aside", "A sentence that says that an unrelated election occurred since the action. " +
		"It is empty if the lesson has affected the leader or its quorum"},
	{"problem",
		"Text of the last problem that the step found, or else the reason that its `blocked` found, or else that of an earlier step"},
	{"flags", "Flags that select the lesson's cluster in a `baton` command"},
}
