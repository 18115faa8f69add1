package tuitest

import (
	"slices"
	"time"

	"baton/demo/lesson"
	"baton/node/adminapi"
	"baton/tui/data"
)

// followMessage turns s into the cluster of the lesson that follows one message. The leader n1 has sent A to the
// given followers, whose replies are held. The links to the other followers are held too.
func followMessage(s *data.Snapshot, holders ...string) *data.Snapshot {
	m := &lesson.MessageView{
		Leader: "n1",
		Sends:  1,
		Stages: []lesson.Stage{
			{Title: "leader's disk", State: lesson.StageDone},
			{Title: "majority", State: lesson.StageCurrent},
			{Title: "confirmed", State: lesson.StagePlanned},
			{Title: "delivered", State: lesson.StagePlanned},
			{Title: "acknowledged", State: lesson.StagePlanned},
			{Title: "in sync", State: lesson.StagePlanned},
		},
	}
	for _, n := range s.Nodes {
		view := lesson.MessageNode{ID: n.ID, HasMessage: true}
		switch {
		case n.ID == m.Leader:
			view.Note = "waits for a reply"
		case slices.Contains(holders, n.ID):
			view.Note = "its reply is held"
			m.Held = append(m.Held, lesson.Link{From: n.ID, To: m.Leader})
		default:
			view.HasMessage = false
			view.Note = "waits for A"
			m.Held = append(m.Held, lesson.Link{From: m.Leader, To: n.ID})
		}
		m.Nodes = append(m.Nodes, view)
		m.Candidates = append(m.Candidates, n.ID)
	}
	s.Ledger = data.Ledger{}
	s.Lesson = &data.Lesson{
		Name:         "follow",
		Title:        "Follow one message",
		Begun:        s.At.Add(-time.Minute),
		Book:         Lesson().Lesson.Book,
		ClusterFlags: "--zk 127.0.0.1:61640 --zk-path /baton/lesson",
		Message:      m,
		Steps: []data.LessonStep{{
			Title:  "A is on a majority of the disks",
			Story:  "A is safe: if one node fails, another still has it. n1 does not know that until it gets a reply.",
			Do:     "let the replies reach n1",
			Checks: []data.LessonCheck{{Text: "the producer gets a receipt"}},
			Right:  -1,
			Guess:  -1,
		}},
	}
	return s
}

// MessageHeld returns the lesson that follows one message, with A on two of three disks. The leader reports that
// it is stalled.
func MessageHeld() *data.Snapshot {
	s := followMessage(Healthy(), "n3")
	s.Nodes[0].Status.State = adminapi.StateStalled
	return s
}

// MessageQuestion returns the lesson that follows one message on five nodes, before the kill of the leader.
func MessageQuestion() *data.Snapshot {
	s := followMessage(FiveNodes(), "n4", "n5")
	s.Lesson.Message.Chosen = "n1"
	s.Lesson.Steps = []data.LessonStep{{
		Title: "You are about to kill n1, the leader. A is on n1, n4 and n5",
		Ask:   "Who leads afterwards, and what happens to A?",
		Choices: []string{
			"n2 or n3 leads, and A is gone",
			"n4 or n5 leads, and A is gone",
			"n4 or n5 leads, and A survives",
			"n2 or n3 leads, and A survives",
		},
		Do:    "kill n1",
		Right: -1,
		Guess: -1,
	}}
	return s
}

// MessageElected returns the lesson that follows one message, after n2 has replaced the killed leader.
func MessageElected() *data.Snapshot {
	s := followMessage(FailedOver(), "n2")
	m := s.Lesson.Message
	m.Leader = "n2"
	m.Killed = "n1"
	m.Candidates = nil
	m.Held = []lesson.Link{{From: "n2", To: "n3"}, {From: "n3", To: "n2"}}
	m.Nodes[0].Down = true
	m.Nodes[0].Note = "killed"
	m.Nodes[1].AwaitsFollowers = true
	m.Nodes[1].Note = "waits for followers"
	m.Stages[1].State = lesson.StageDone
	m.Stages = slices.Insert(m.Stages, 2,
		lesson.Stage{Title: "n1 killed", State: lesson.StageKill},
		lesson.Stage{Title: "election", State: lesson.StageCurrent})
	step := &s.Lesson.Steps[0]
	step.Title = "A survives, and n2 is the new leader"
	step.Story = "n2 won because the longest log wins: it has A, and n3 does not."
	step.Do = "release all links"
	return s
}
