package tuitest

import (
	"fmt"
	"time"

	"baton/demo/fault"
	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/repl/election"
	"baton/tui/data"
)

// standaloneServer returns a single healthy ZooKeeper server.
func standaloneServer() []data.ZKServer {
	return []data.ZKServer{{
		Address:     "127.0.0.1:61610",
		At:          at.Add(-time.Second),
		Mode:        "standalone",
		Version:     "3.8.0",
		Connections: 4,
		NodeCount:   9,
		Took:        600 * time.Microsecond,
	}}
}

// healthyLinks returns the network links of n nodes, without faults.
func healthyLinks(n int) []data.Link {
	var out []data.Link
	for from := 1; from <= n; from++ {
		for to := 1; to <= n; to++ {
			if from != to {
				out = append(out, data.Link{Kind: data.LinkReplication, From: nodeID(from), To: nodeID(to)})
			}
		}
		out = append(out, data.Link{Kind: data.LinkZooKeeper, From: nodeID(from), To: "zookeeper1"},
			data.Link{Kind: data.LinkClient, From: "clients", To: nodeID(from)})
	}
	return out
}

// addElection adds the events of an election: one seal event per node, and the result.
func addElection(s *data.Snapshot, ago time.Duration, epoch uint64, leader string, rule election.Rule, nodes ...string) {
	for i, n := range nodes {
		s.EventsTotal++
		s.Events = append(s.Events, adminapi.Event{
			Seq:    s.EventsTotal,
			At:     s.At.Add(-ago),
			Node:   n,
			Kind:   adminapi.KindSealed,
			Epoch:  epoch,
			Text:   fmt.Sprintf("sealed epoch %d; the log ends at position %d of epoch %d", epoch, position-2*i, epoch-1),
			Fields: map[string]string{"position": fmt.Sprint(position - 2*i), "last_epoch": fmt.Sprint(epoch - 1)},
		})
	}
	s.EventsTotal++
	s.Events = append(s.Events, adminapi.Event{
		Seq:    s.EventsTotal,
		At:     s.At.Add(-ago + 9*ms),
		Node:   nodes[0],
		Kind:   adminapi.KindElected,
		Epoch:  epoch,
		Text:   fmt.Sprintf("%s elected leader for epoch %d: %s", leader, epoch, rule.Explain()),
		Fields: map[string]string{"leader": leader, "rule": string(rule)},
	})
}

// addLogs appends the log lines and assigns their sequence numbers.
func addLogs(s *data.Snapshot, lines ...data.LogLine) {
	for _, l := range lines {
		s.LogsTotal++
		l.Seq = s.LogsTotal
		s.Logs = append(s.Logs, l)
	}
}

func logLine(ago time.Duration, source, level, text string) data.LogLine {
	return data.LogLine{At: at.Add(-ago), Source: source, Level: level, Text: text}
}

// TwoFailovers returns a cluster after two failovers, with the events and logs of the second failover.
func TwoFailovers() *data.Snapshot {
	s := FailedOver()
	const faultAge = 2 * time.Second
	fault := at.Add(-faultAge)

	s.Events = nil
	s.Events = append(s.Events,
		adminapi.Event{
			Seq:   1,
			At:    at.Add(-14 * time.Minute),
			Node:  "n1",
			Kind:  adminapi.KindServing,
			Epoch: 7,
			Text:  "n1 is accepting connections on 127.0.0.1:61613 in epoch 7",
		},
		adminapi.Event{
			Seq:  2,
			At:   fault,
			Node: "n1",
			Kind: data.KindConsole,
			Text: "you: kill n1",
			Fields: map[string]string{
				data.FieldDescription: "kill n1",
				data.FieldAction:      "kill",
				data.FieldCommand:     "baton chaos kill n1",
				data.FieldPlan:        "--fault kill:n1@14m0s",
			},
		},
		adminapi.Event{
			Seq:   3,
			At:    fault.Add(12 * ms),
			Node:  "n2",
			Kind:  adminapi.KindSuspected,
			Epoch: 7,
			Text:  "suspects leader n1: the replication connection failed",
		})
	s.EventsTotal = 3

	addElection(s, faultAge-24*ms, 8, "n2", election.RuleLongestLog, "n2", "n3")
	s.Events = append(s.Events,
		adminapi.Event{
			Seq:   7,
			At:    fault.Add(66 * ms),
			Node:  "n2",
			Kind:  adminapi.KindServing,
			Epoch: 8,
			Text:  "n2 is accepting connections on 127.0.0.1:61623 in epoch 8",
		},
		adminapi.Event{
			Seq:   8,
			At:    fault.Add(71 * ms),
			Node:  "n3",
			Kind:  adminapi.KindInSync,
			Epoch: 8,
			Text:  "in sync with leader n2",
		},
		adminapi.Event{
			Seq:   9,
			At:    fault.Add(93 * ms),
			Node:  "n2",
			Kind:  adminapi.KindFirstReceipt,
			Epoch: 8,
			Text:  "first send confirmed",
		})
	s.EventsTotal = 9

	addLogs(s,
		logLine(20*time.Second, "n1", data.LevelInfo, "joined election group  eid=0000000020"),
		logLine(19*time.Second, "n1", data.LevelInfo, "accepting client connections  epoch=7 listen_stomp=127.0.0.1:61613"),
		logLine(18*time.Second, "n2", data.LevelDebug, "append acknowledged  position=1040210"),
		logLine(faultAge-12*ms, "n2", data.LevelWarn,
			`leader suspected  epoch=7 error="read tcp 127.0.0.1:40022->127.0.0.1:61619: connection reset by peer"`),
		logLine(faultAge-20*ms, "n3", data.LevelWarn, "leader suspected  epoch=7"),
		logLine(faultAge-33*ms, "n2", data.LevelInfo, "leader elected  epoch=8 leader=n2 reason=longest_log"),
		logLine(faultAge-66*ms, "n2", data.LevelInfo, "accepting client connections  epoch=8 listen_stomp=127.0.0.1:61623"),
		logLine(faultAge-80*ms, "n3", data.LevelInfo, "in sync with leader  epoch=8 leader=n2"),
		logLine(time.Second, "zookeeper", data.LevelInfo, "session expired  session=0x1b timeout=4s"))
	return s
}

// Lesson returns a healthy cluster with a lesson that is waiting for the user's prediction.
func Lesson() *data.Snapshot {
	s := Healthy()
	s.Lesson = &data.Lesson{
		Name:  "failover",
		Title: "Leader failure",
		Step:  1,
		Steps: []data.LessonStep{
			{Title: "The cluster and its quorum", Guess: -1},
			{
				Title: "Kill the leader",
				Story: "The leader is killed with SIGKILL, so it cannot shut down cleanly. " +
					"Its ZooKeeper session stays open until it expires several seconds later.",
				Ask:     "How long will producers wait?",
				Choices: []string{"not at all", "at most a few tenths of a second", "until the ZooKeeper session expires (4 s)"},
				Right:   -1,
				Guess:   -1,
				Do:      "kill n1",
				Hint:    "Each follower has a TCP connection to the leader. What happens to the connections of a killed process?",
				Checks: []data.LessonCheck{
					{Text: "the cluster is healthy", OK: true},
					{Text: "another node is the leader, in a newer epoch"},
					{Text: "the new leader has confirmed a send"},
				},
			},
			{Title: "Check for lost messages", Guess: -1},
		},
	}
	for i, l := range lesson.Catalog() {
		e := lesson.CatalogEntry{Name: l.Name, Title: l.Title, About: l.About, Passed: i < 3}
		e.OwnCluster = l.OwnCluster || l.Sync != ""
		s.Lesson.Book = append(s.Lesson.Book, e)
	}
	s.SSH = &data.SSHInfo{
		Command:     "ssh -p 2222 10.0.0.7",
		Fingerprint: "SHA256:flYuXaclV78WypFgGShZLbhIZYqohr71w+IPSAll12E",
		Viewers:     20,
	}
	return s
}

// LessonStepPassed is like [Lesson], but the checks of the current step have passed.
func LessonStepPassed() *data.Snapshot {
	s := TwoFailovers()
	asked := Lesson()
	s.Lesson = asked.Lesson
	s.SSH = asked.SSH
	step := &s.Lesson.Steps[1]
	step.Do = ""
	step.Ready = true
	step.Guess = 1
	step.Right = 1
	step.Tally = []int{3, 11, 6}
	step.Explain = "n2 became the leader, and producers waited 93 ms. " +
		"The operating system closed the old leader's connections immediately. " +
		"The followers could not reconnect, so they started an election without waiting for the ZooKeeper session to expire."
	for i := range step.Checks {
		step.Checks[i].OK = true
	}
	return s
}

// FaultyLinks returns a cluster with one delayed, one partitioned and one throttled link.
func FaultyLinks() *data.Snapshot {
	s := CatchingUp()
	s.Links = healthyLinks(3)
	s.Links[0].Delay = fault.DelayAmount
	s.Links[1].Cut = true
	s.Links[4].Rate = fault.ThrottleAmount
	return s
}

// Replayed returns a frame of a paused recording.
func Replayed() *data.Snapshot {
	s := TwoFailovers()
	s.Playback = &data.PlaybackStatus{
		File:   "run.baton",
		At:     12 * time.Second,
		Length: 95 * time.Second,
		Frame:  48,
		Speed:  1,
	}
	return s
}

// ActiveMQ returns the ZooKeeper tree of an ActiveMQ store whose second member is the master.
func ActiveMQ() *data.Snapshot {
	s := &data.Snapshot{
		At:      at,
		Seq:     1,
		Cluster: "/activemq/leveldb-stores",
		Tree: data.Tree{
			At:        at,
			Path:      "/activemq/leveldb-stores",
			Server:    "127.0.0.1:2181",
			SessionMS: 2000,
			Foreign:   true,
		},
	}
	for i, addr := range []string{"", "tcp://10.0.0.2:61619", ""} {
		m := data.Member{
			Eid:      fmt.Sprintf("%010d", 4+i),
			Node:     fmt.Sprintf("broker-%d", 4+i),
			Session:  fmt.Sprintf("1b%d", i),
			Position: -1,
			Weight:   1,
			Address:  addr,
		}
		if i == 0 {
			m.Elected = "0000000005"
		}
		s.Tree.Members = append(s.Tree.Members, m)
	}
	return s
}
