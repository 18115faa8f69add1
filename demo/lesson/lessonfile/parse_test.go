package lessonfile_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"baton/demo/fault"
	"baton/demo/lesson/lessonfile"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/pkg/escape"
	"baton/node/pkg/strictyaml"
)

// step returns a file whose only step has its title on line 3, and the given keys from line 4 on.
func step(lines ...string) string {
	return "title: T\nsteps:\n  - title: S\n    " + strings.Join(lines, "\n    ") + "\n"
}

// cluster returns a file with the given keys of the cluster on line 2, and those of a step on line 3.
func cluster(keys, stepKeys string) string {
	return "title: T\ncluster: {" + keys + "}\nsteps: [{title: S, " + stepKeys + "}]\n"
}

func parse(t *testing.T, text string) *lessonfile.File {
	f, err := lessonfile.Parse("f.yaml", []byte(text))
	require.NoError(t, err)
	return f
}

var mistakes = []struct{ text, says string }{
	{"", "line 1: the file is empty"},
	{"- a\n", "line 1: a lesson must be a mapping"},
	{"title: T\n", `line 1: the lesson needs the key "steps"`},
	{"title: T\nstpes: [{title: S}]\n", `line 2: unknown key "stpes": did you mean "steps"?`},
	{"title: T\nnodes: 5\nsteps: [{title: S}]\n", `line 2: the key "nodes" belongs under "cluster"`},
	{step("nodes: 5"), `line 4: the key "nodes" belongs under "cluster"`},
	{step("pace: 5s"), `line 4: the "pace" of a step replaces that of the file`},
	{"pace: 5s\n" + step("pace: Manual"), `line 5: invalid pace "Manual": use "manual"`},
	{"pace: 5s\n" + step("pace: 0s"), `line 5: invalid duration "0s"`},
	{step("task: a", "expect: [in sync]"), `line 4: a task needs "solution"`},
	{step("task: a", "solution: heal"), `line 4: a task needs "expect"`},
	{step("task: a", "solution: heal", "expect: []"), `line 4: a task needs "expect"`},
	{step("task: a", "do: heal", "expect: [in sync]"), `line 5: a task has no "do"`},
	{step("task: a", "names: {a: leader}", "solution: heal", "expect: [in sync]"), `line 5: a task has no "names"`},
	{step("task: a", "question: b", "choices: [right: c, wrong: d]", "solution: heal", "expect: [in sync]"), `a task has no "question"`},
	{step("task: a", "solution: kill n1+follower", "expect: [in sync]"), `line 5: "follower" could be any node in a solution`},
	{step("task: a", "solution: [heal, heal]", "expect: [in sync]"), `line 5: "solution" is one action`},
	{step("task: $lider", "solution: heal", "expect: [in sync]"), `line 4: unknown placeholder "$lider"`},
	{step("task: a", "max-actions: 21", "solution: heal", "expect: [in sync]"), "line 5: invalid value \"21\" for max-actions"},
	{step("task: "+strings.Repeat("word ", 300), "solution: heal", "expect: [in sync]"), "line 3: the step does not fit"},
	{step("solution: heal"), `line 4: a step without "task" has no "solution"`},
	{step("max-actions: 2"), `line 4: a step without "task" has no "max-actions"`},
	{step("show: elections"), `line 4: unknown picture "elections": did you mean "election"?`},
	{step("show: replay"), `line 4: there is no failover to replay`},
	{step("expect: [new leader]") + "  - {title: R, show: replay, do: heal}", `line 5: a step with a replay has no "do"`},
	{step("expect: [new leader]") + "  - {title: R, show: replay, expect: [in sync]}", `line 5: a step with a replay has no "expect"`},
	{cluster("election-timeout: 399ms", ""), "line 2: invalid value \"399ms\" for election-timeout: use a duration from 400ms to 10s"},
	{cluster("election-timeout: 11s", ""), "line 2: invalid value \"11s\" for election-timeout"},
	{step("expect: [outage < 2s]"), `line 4: "outage" needs "election-timeout"`},
	{cluster("election-timeout: 1s", "expect: [outage = 2s]"), "line 3: compare an outage as in"},
	{cluster("election-timeout: 1s", "expect: [outage < 2]"), `line 3: invalid duration "2"`},
	{cluster("election-timeout: 1s", "expect: [outage < 2s for 1s]"), `line 3: "outage" takes no "for"`},
	{cluster("election-timeout: 1s", "expect: [wait 1s], never: [outage > 2s]"), `line 3: "outage" is invalid in "never"`},
	{step("do: cut-peers zookeeper"), "line 4: cut-peers applies only to nodes"},
	{step("why: a"), `line 4: the key "why" belongs in an item of "choices"`},
	{cluster("timeout: 5s", ""), `line 2: the key "timeout" belongs in a step`},
	{cluster("queue: [a]", ""), `line 2: unknown key "queue": did you mean "queues"?`},
	{"title: T\nsteps: []\n", `line 2: "steps" must have 1 to 50 items, but has 0`},
	{"title: T\nsteps:\n" + strings.Repeat("- title: S\n", 51), `line 3: "steps" must have 1 to 50 items, but has 51`},
	{"title: T\nsteps:\n- text: S\n", `line 3: the step needs the key "title"`},
	{"title: " + strings.Repeat("x", 201) + "\nsteps: [{title: S}]", "line 1: the text has 201 characters"},
	{"title: T\nrule: " + strings.Repeat("word ", 300) + "\nsteps: [{title: S}]", "line 2: the rule does not fit"},
	{step("text: a") + "#" + strings.Repeat("x", lessonfile.SizeMax), "larger than the limit of 64KiB"},
	{step("text: a") + "---\ntitle: U\n", "line 5: the file must contain only one YAML document"},

	{step("text: a", "text: b"), `line 5: duplicate key "text", first used on line 4`},
	{step("text: a", "hint: b") + "\tdo: heal\n", "line 6: YAML does not allow a tab"},
	{"title:\u00a0T\nsteps: [{title: S}]", "line 1: a key must end with an ordinary colon"},
	{step("text：节点", "do: heal"), "line 4: a key must end with an ordinary colon"},
	{step("expect: [sends confirmed 3s]"), `did you mean "sends confirmed for 3s"?`},
	{step("text: Note: a"), `line 4: YAML reads ": " as the end of a key`},
	{step("hint: a", `text: "Quoted" word`, "do: heal"), "line 5: invalid YAML"},
	{step("hint: a", `text: "unclosed`, "do: heal"), "line 5: invalid YAML"},
	{step("text: *important*"), "line 4: "},
	{step("text: Node #2 crashes"), `line 4: YAML reads "#2 crashes" as a comment`},
	{step("text: #2 crashes"), `line 4: "text" has no value`},
	{step("expect:", "  - in sync: node #2 is back"), `line 5: YAML reads "#2 is back" as a comment`},
	{step("text: &c and so on"), `line 4: YAML reads "&c" as an anchor`},
	{step("text: !!str a"), "line 4: the YAML tag !!str is not supported"},
	{step("text: !include /etc/passwd"), "line 4: the YAML tag !include is not supported"},
	{step("text: [a]"), "line 4: expected a single value"},
	{step("text: a\x1b[2Jb"), "line 4: the text contains the control character U+001B"},
	{step(`text: "a\e[2Jb"`), "line 4: the text contains the control character U+001B"},
	{step("text: a\u202eb"), "line 4: the text contains the control character U+202E"},
	{step("text: caf\xe9"), "line 4: the text is not UTF-8"},
	{step("text: " + strings.Repeat("word ", 300)), "line 3: the step does not fit a terminal of 80x24"},
	{step("text: " + strings.Repeat("节点", 400)), "line 3: the step does not fit a terminal of 80x24"},
	{step("expect: &a [*a]"), "line 4: the alias *a is part of its own anchor"},

	{cluster("nodes: 8", ""), `line 2: invalid value "8" for nodes: use a whole number from 1 to 7`},
	{cluster("rate: 1e3", ""), "line 2: invalid value"},
	{cluster("sync: quorum-disk", ""), `line 2: unknown sync mode "quorum-disk": did you mean "quorum_disk"?`},
	{cluster("data-dir: /tmp", ""), `line 2: unknown key "data-dir": use one of: nodes, sync`},
	{cluster("queues: [a, a]", ""), `line 2: the queue "a" appears twice`},
	{cluster("queues: [../a]", ""), "line 2: invalid queue name"},
	{cluster("queues: [注文・*]", ""), "line 2: invalid queue name"},
	{cluster("queues: [・]", ""), "line 2: invalid queue name"},
	{cluster("queues: [DLQ]", ""), "line 2: the load cannot use"},
	{cluster("queues: [a, b, c, d, e]", ""), "line 2: \"queues\" must have 1 to 4 items"},
	{cluster("queues: [jobs]", "expect: [depth orders > 1]"), `line 3: unknown queue "orders": use one of: jobs, small, DLQ`},
	{cluster("destinations: [{match: /queue/a, limits: {mesages: 1}}]", ""), `line 2: unknown key "mesages": did you mean "messages"?`},
	{cluster("destinations: [{match: /queue/a, limits: {messages: x}}]", ""), "line 2: "},
	{cluster("destinations: [{match: /queue/a, audit-log: /tmp/a}]", ""), `line 2: unknown key "audit-log"`},
	{cluster("nodes: 1", "do: transfer"), "line 3: transfer needs a follower"},
	{cluster("nodes: 2", "names: {a: follower}, do: kill follower"), "line 3: the step needs 2 of the followers, but the cluster has 1"},

	{step("do: kil leader"), `line 4: unknown action "kil": did you mean "kill"?`},
	{step("do: kill-leader"), `line 4: unknown action "kill-leader": did you mean "kill leader"?`},
	{step("do: cut-leader"), `line 4: unknown action "cut-leader": did you mean "cut leader"?`},
	{step("do: kill-all"), `line 4: unknown action "kill-all": did you mean "kill n1+n2+n3"?`},
	{step("do: copy-dir n1"), `line 4: unknown action "copy-dir"`},
	{step("do: [kill n1, kill n2]"), `line 4: "do" is one action`},
	{step("do: kill n4"), `line 4: unknown node "n4": use one of: n1, n2, n3, leader, follower`},
	{step("do: kill ledaer"), `line 4: unknown node "ledaer": did you mean "leader"?`},
	{step("do: kill n1 n2"), "line 4: an action has one target"},
	{step("do: kill n1+n1"), "line 4: the group \"n1+n1\" contains n1 twice"},
	{step("do: kill n1+zookeeper"), `line 4: unknown node "zookeeper"`},
	{step("do: kill"), "line 4: kill needs a target"},
	{step("do: blackout n1"), "line 4: blackout takes no target"},
	{step("do: cut zookeeper"), "line 4: cut applies only to nodes"},
	{step("do: transfer n1+n2"), "line 4: transfer applies to one node"},
	{step("do: start leader"), "line 4: the leader and the followers are running"},
	{step("do: resume n1"), "line 4: resume has nothing to do"},
	{step("names: {n1: leader}"), `line 4: invalid name "n1"`},
	{step("names: {epoch: leader}"), `line 4: the name "epoch" is also a keyword, a placeholder or a queue`},
	{step("names: {a: leader, a: follower}"), `line 4: the name "a" already stands for a node`},
	{step("names: {a: folower}"), `line 4: unknown role "folower": did you mean "follower"?`},
	{step("names: {old: leader}", "text: $old"), "line 5: $old has no node before this step's action"},
	{step("explain: $leaders"), `line 4: unknown placeholder "$leaders": did you mean "$leader"?`},
	{step("explain: ${leader}"), `line 4: unknown placeholder "${leader}": did you mean "$leader"?`},
	{step("text: $LEADER节点"), `line 4: unknown placeholder "$LEADER": did you mean "$leader"?`},
	{step("names: {old: leader}", "explain: $$$Old"), `line 5: unknown placeholder "$Old": did you mean "$old"?`},
	{step("queue: order"), `line 4: unknown queue "order": did you mean "orders"?`},
	{step("timeout: 30"), `line 4: invalid duration "30"`},

	{step("question: Q"), `line 4: a step needs both "question" and "choices"`},
	{step("question: Q", "choices: [{right: a}, {wrong: yes, one of them}]"), `line 5: YAML reads "one of them" as a key, because a comma`},
	{step("question: Q", "choices: [{right: a}]"), `line 5: "choices" must have 2 to 4 items`},
	{step("question: Q", "choices: [{right: a}, {right: b}]"), "line 5: a question needs exactly one right choice, but has 2"},
	{step("question: Q", "choices: [{right: a, why: c}, {wrong: b}]"), `line 5: "why" belongs to a wrong choice`},
	{step("question: Q", "choices: [{right: a}, {wrong: a}]"), `line 5: the choice "a" appears twice`},

	{step("expect: in sync"), `line 4: "expect" must be a list`},
	{step("expect: [new leeder]"), `line 4: unknown expectation "new leeder": did you mean "new leader"?`},
	{step("expect: [n1+n2 are down]"), `did you mean "n1+n2 is down"?`},
	{step("expect: [zookeeper is up]"), `line 4: unknown expectation "zookeeper is up": use "all is connected" if ZooKeeper must run`},
	{step("expect: [zookeeper is not down]"), `use "all is connected"`},
	{step("expect: [zookeeper is dwon]"), `did you mean "zookeeper is down"?`},
	{step("expect: [depth my orders > 0]"), `line 4: unknown queue "my orders"`},
	{cluster("queues: [my orders]", "expect: [depth my orders > 0]"), `line 2: invalid queue name "my orders"`},
	{step("expect: [new leader，in sync]"), `line 4: "new leader，in sync" contains the full-width "，": use ", " instead`},
	{step("expect:", "  - new leader：新领导者"), `line 5: "new leader：新领导者" contains the full-width "：": use ": " instead`},
	{step("do: kill n1＋n2"), `contains the full-width "＋": use "+" instead`},
	{step("names: {old：leader}"), `line 4: "old：leader" contains the full-width "："`},
	{cluster("queues: [订单、支付]", ""), `line 2: "订单、支付" contains the full-width "、"`},
	{step("expect: [wiat 5s]"), `did you mean "wait 5s"?`},
	{step("expect: [no problems disk-full]"), `did you mean "no problem disk-full"?`},
	{step("expect: [everything works]"), "use one of: in sync, new leader"},
	{step("expect: [n1 is folower]"), `line 4: unknown state "folower": did you mean "follower"?`},
	{step("expect: [follower is down]"), `line 4: "follower" could be any node`},
	{step("expect: [problem quorum-loss]"), `line 4: unknown problem "quorum-loss": did you mean "quorum-lost"?`},
	{step("expect: [same leader]"), "line 4: \"same leader\" is true before any fault takes effect"},
	{step("expect: [in sync for]"), "line 4: invalid duration"},
	{step("expect: [recieved > 1]"), `line 4: unknown counter "recieved": did you mean "received"?`},
	{step("expect: [depth >= 1]"), `line 4: unknown comparison ">="`},
	{step("expect: [depth > 1KiB]"), `line 4: invalid number "1KiB"`},
	{step("expect: [lag > 1]"), "line 4: write this counter as in: lag NODE > N"},
	{step("expect: [client with-heartbeats on n1]"), "line 4: the client does not exist yet"},
	{step("never: [new leader]"), `line 4: "never" applies until the last expectation`},
}

func TestEachMistakeHasOneErrorWithItsLine(t *testing.T) {
	for _, c := range mistakes {
		_, err := lessonfile.Parse("f.yaml", []byte(c.text))
		if assert.ErrorContains(t, err, c.says, "%.200s", c.text) {
			assert.Regexp(t, `^f\.yaml: line \d+: [^\n]*$`, err.Error())
		}
	}
}

func TestAllMistakesAreReportedAtOnce(t *testing.T) {
	_, err := lessonfile.Parse("f.yaml", []byte(step("explain: $a", "do: kil n1", "txet: a")))
	assert.Regexp(t, `^f.yaml: line 4: .*\nf.yaml: line 5: .*\nf.yaml: line 6: .*$`, err.Error())
}

func TestNestedAliasesAreRefused(t *testing.T) {
	text := "a0: &a0 [x, x]\n"
	for i := range 60 {
		text += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	_, err := lessonfile.Parse("f.yaml", []byte(text))
	assert.ErrorContains(t, err, "the aliases expand the file")
}

const valid = `title: 1.10
cluster: {nodes: 5, queues: [订单, आदेश]}
steps:
  - &cut
    title: yes  # a comment
    text: >
      $leader节点 costs $$5,
      or $5.
    question: true
    choices: [{right: 010}, {wrong: no}]
    do: cut leader + follower
    expect: &healthy
      - follower is disconnected for 2s: it has lost ZooKeeper
      - depth 订单>10
  - {<<: *cut, title: Again}
  - {title: Last, names: {old: leader}, do: kill follower, never: *healthy, expect: [old+n2 is down]}
`

func TestValuesStayAsTheyAreWritten(t *testing.T) {
	f := parse(t, valid)
	s := f.Steps[0]
	assert.Equal(t, []string{"1.10", "yes", "true", "010", "no"},
		[]string{f.Title, s.Title, s.Question, s.Choices[0].Text, s.Choices[1].Text})
	assert.Equal(t, "$$节点 costs $5, or $5.", lessonfile.Expand(s.Text, func(string) string { return "$$" }))
	assert.Equal(t, []string{"leader", "follower"}, s.Do.Targets)
	assert.Equal(t, 2*time.Second, s.Expect[0].For)
	assert.Equal(t, []any{"订单", 1, uint64(10)}, []any{s.Expect[1].Queue, s.Expect[1].Order, s.Expect[1].Number})
	assert.Equal(t, []any{"Again", s.Text}, []any{f.Steps[1].Title, f.Steps[1].Text})
	assert.Equal(t, s.Expect, f.Steps[2].Never)
	assert.Equal(t, "$old+n2 is down", f.Steps[2].Expect[0].Text)
}

func TestOtherDollarSignsStayLiteral(t *testing.T) {
	parse(t, step("text: $5 $HOME ${PATH} $$Leader $${leader} $leaderID"))
	parse(t, "title: $Leader\nsteps: [{title: '${leader}'}]")
}

func TestQueueNamesWorkInExpectations(t *testing.T) {
	for _, name := range []string{"注文・決済", "col·lecció", "سفارش\u200cها", "ශ්\u200dරී", "דו״ח", "བོད་ཡིག", "об’єкти", "for"} {
		_, err := destination.CheckName(name)
		require.NoError(t, err, name)
		for words, duration := range map[string]time.Duration{
			"depth %s > 0":                      0,
			"depth %s >0 for 2s":                2 * time.Second,
			"problem queue-full %s":             0,
			"no problem queue-full %s for 0.5s": time.Second / 2,
		} {
			f, err := lessonfile.Parse("f.yaml", []byte(cluster("queues: ["+name+"]", "expect: ["+fmt.Sprintf(words, name)+"]")))
			if assert.NoError(t, err) {
				c := f.Steps[0].Expect[0]
				assert.Equal(t, []any{name, duration}, []any{c.Queue, c.For}, c.Words)
			}
		}
	}
	c := parse(t, cluster("queues: [for]", "expect: [problem queue-full for 2s]")).Steps[0].Expect[0]
	assert.Equal(t, []any{"", 2 * time.Second}, []any{c.Queue, c.For})
}

func TestDeadLetterQueueCanContainPunctuation(t *testing.T) {
	parse(t, cluster("destinations: [{match: /queue/orders, dead-letter: {queue: 死信：订单}}]", "expect: [depth 死信：订单>0]"))
	parse(t, cluster("destinations: [{match: /queue/orders, dead-letter: {queue: a=b}}]", "expect: [problem queue-full a=b]"))
}

func TestStepThatCannotPassLoadsWithAWarning(t *testing.T) {
	for text, says := range map[string]string{
		step("expect: [all is leader]"):                                       `line 4: "all is leader" cannot pass on 3 nodes`,
		step("expect: [wait 5m]"):                                             "at least 5m0s, but its timeout is 3m0s",
		step("expect: [wait 6s, in sync for 5s]", "timeout: 10s"):             "line 3: the step waits for at least 11s",
		step("expect: [wait 5m]", "timeout: 6m"):                              "",
		step("expect: [wait 1s]", "never: [all is leader, no leader for 1h]"): "",
		cluster("nodes: 1", "expect: [all is leader]"):                        "",
	} {
		warnings := strings.Join(parse(t, text).Warnings, "\n")
		assert.Contains(t, warnings, says, text)
		assert.Equal(t, says == "", warnings == "", text)
	}
}

func TestEncodingsGiveTheSameLesson(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(valid)
	require.NoError(t, err)
	for _, text := range []string{"\ufeff" + valid, strings.ReplaceAll(valid, "\n", "\r\n"), utf16, strings.TrimSpace(valid)} {
		assert.Equal(t, parse(t, valid), parse(t, text))
	}
}

func TestOnlyDestinationsReachTheNodes(t *testing.T) {
	f := parse(t, cluster(`destinations: [{match: "/queue/orders", dead-letter: {queue: "DLQ.{name}"}}]`, "queue: DLQ.orders"))
	settings, err := strictyaml.Settings([]byte(f.Cluster.Policies))
	require.NoError(t, err)
	require.Len(t, settings, 1)
	table, err := policy.Parse([]byte(f.Cluster.Policies), policy.Default())
	require.NoError(t, err)
	assert.Equal(t, "DLQ.{name}", table.Lookup(destination.Queue, "orders").DeadLetter.Queue)
	assert.EqualValues(t, fault.SmallQueueMax, table.Lookup(destination.Queue, fault.SmallQueue).Limits.Messages)

	f = parse(t, cluster("destinations: [{match: /queue/small, limits: {messages: 5}}]", ""))
	table, err = policy.Parse([]byte(f.Cluster.Policies), policy.Default())
	require.NoError(t, err)
	assert.EqualValues(t, 5, table.Lookup(destination.Queue, fault.SmallQueue).Limits.Messages)
}

func TestFaultCountsAsUndoneOnlyIfThatIsCertain(t *testing.T) {
	for actions, leavesFaults := range map[string]bool{
		"kill n1+n2, start n1, start n2":  false,
		"kill n1+n2, start n1":            true,
		"kill leader, start-all":          false,
		"stop zookeeper, start-all":       true,
		"cut leader, heal":                false,
		"cut leader, heal leader":         true,
		"slow-disk, heal n1":              true,
		"fill-queue":                      true,
		"fill-queue, drain-queue, poison": false,
	} {
		f := parse(t, "title: T\nsteps: [{title: S, do: "+strings.ReplaceAll(actions, ", ", "}, {title: S, do: ")+"}]")
		assert.Equal(t, leavesFaults, f.LeavesFaults, actions)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(valid))
	for _, c := range mistakes {
		f.Add([]byte(c.text[:min(len(c.text), 200)]))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		file, err := lessonfile.Parse("f.yaml", content)
		if err != nil {
			require.Equal(t, escape.Lines(err.Error()), err.Error())
			return
		}
		for _, s := range file.Steps {
			text := file.Title + s.Title + s.Text + s.Explain
			require.Equal(t, escape.Lines(text), text)
		}
	})
}
