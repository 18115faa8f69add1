package lesson

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"baton/node/admin/problem"
)

// incident is a fault that the on-call exercise can inject.
type incident struct {
	verb     string
	onNode   bool         // the fault targets a follower instead of the load
	symptom  problem.Kind // problem that the fault must cause
	cause    string       // answer to the first question
	remedy   string       // answer to the second question
	evidence string       // how to distinguish this fault from the others
}

var incidents = []incident{
	{"kill", true, problem.RedundancyLost, "a node's process has crashed", "start the node",
		"A partitioned node would still answer status requests, but this node's process had exited."},
	{"cut", true, problem.ZooKeeperLost, "a node is isolated from the whole cluster", "repair all network links of the node",
		"The node was running, but it had lost both its replication link and its ZooKeeper session."},
	{"cut-zookeeper", true, problem.ZooKeeperLost, "a node is isolated from ZooKeeper only", "repair only the node's link to ZooKeeper",
		"The node had lost its ZooKeeper session, but it stayed in sync. Replication does not use ZooKeeper."},
	{"fill-disk", true, problem.DiskFull, "a node's disk is full", "free space on the node's disk",
		"The node was running and reachable, but its writes failed."},
	{"hang-disk", true, problem.DiskSlow, "a node's disk has stopped responding", "repair or replace the node's disk",
		"The node was running and had free disk space, but its writes never finished."},
	{holdConsumers, false, problem.ConsumerStalled, "the consumers have stopped acknowledging", "restart the consumer applications",
		"All nodes were in sync, but the queues grew while their consumers stayed connected."},
}

// noteReport stores the latest entries of the problem list that concern the incident.
func (in incident) noteReport(s *Observation) {
	var reports []string
	for _, p := range s.Now.Problems {
		if p.Kind == in.symptom || in.onNode && p.Name == s.Notes["target"] {
			reports = append(reports, strconv.Quote(p.Label+" "+p.Cause))
		}
	}
	if len(reports) > 0 {
		s.Notes["report"] = strings.Join(reports, " and ")
	}
}

// onCallChoices is the number of answers to each question. The lesson screen has four answer keys.
const onCallChoices = 4

// symptomTime is the minimum time between the fault and the question, so that all symptoms can appear.
const symptomTime = 2 * time.Second

func onCallLesson() Lesson {
	return Lesson{Name: "on-call", Title: "On-call exercise", About: "Diagnose a hidden random fault from its symptoms", RandomSteps: onCallSteps}
}

// onCallSteps returns the steps for the incident that the seed selects. No text that is visible
// before the diagnosis depends on which of the offered incidents is injected.
func onCallSteps(seed uint64) []Step {
	rng := rand.New(rand.NewPCG(seed, 0))
	offered := rng.Perm(len(incidents))[:onCallChoices]
	answer, follower, remedyOrder := rng.IntN(onCallChoices), rng.IntN(2), rng.Perm(onCallChoices)
	in := incidents[offered[answer]]
	causes, remedies := make([]string, onCallChoices), make([]string, onCallChoices)
	for i, index := range offered {
		causes[i], remedies[remedyOrder[i]] = incidents[index].cause, incidents[index].remedy
	}
	symptom := func(s *Observation) *problem.Problem { return s.Now.Problem(in.symptom, s.Notes["target"]) }
	return []Step{
		introStep("You are on call for this cluster. Press 1 to see the overview of a healthy cluster, and 7 to return to this lesson."),
		{
			Title: "Start the incident",
			Story: "The lesson injects one random fault and does not tell you which. As in production, you see only the symptoms. Some symptoms take half a minute to appear.",
			Verb:  HiddenPrefix + in.verb, Label: "inject a hidden fault",
			Target: func(s *Observation) string {
				if f := s.Now.Followers(); in.onNode && len(f) > 0 && !s.Acted {
					s.Notes["target"] = f[follower%len(f)]
				}
				return s.Notes["target"]
			},
			Checks: []Check{{"the cluster reports a problem", func(s *Observation) bool {
				in.noteReport(s)
				return s.Acted && symptom(s) != nil && s.Elapsed() > symptomTime
			}}},
			Timeout: 90 * time.Second,
			Explain: func(*Observation) string { return "Your pager goes off. The cluster needs your attention." },
		},
		{
			Title:    "Diagnose the fault",
			Story:    "Press 1 and read the problem list at the top. To open a problem, press ! and then enter. Then press 7 and give your diagnosis.",
			Question: "What is wrong?", Choices: causes,
			CorrectChoice: func(*Observation) int { return answer },
			Hint:          "Is every node running? Is every node in sync (screen 3) and connected to ZooKeeper (screen 2)? Are the queues growing?",
			Verb:          VerbObserve, Label: "check the diagnosis",
			Checks: []Check{{"the diagnosis is submitted", func(s *Observation) bool {
				in.noteReport(s)
				return s.Acted
			}}},
			Explain: func(s *Observation) string {
				return fmt.Sprintf("The hidden fault was %q. The problem list reported %s. %s The seed was %d. To repeat this incident, run \"baton lesson start on-call --seed %d\".",
					strings.TrimSpace(in.verb+" "+s.Notes["target"]), s.Notes["report"], in.evidence, seed, seed)
			},
		},
		{
			Title:    "Resolve the incident",
			Story:    "Choose the smallest action that removes the cause.",
			Question: "What do you do?", Choices: remedies,
			CorrectChoice: func(*Observation) int { return remedyOrder[answer] },
			Verb:          VerbRepair, Label: "apply the correct remedy",
			Checks: []Check{
				{"the problem list no longer reports the problem", func(s *Observation) bool { return s.Acted && symptom(s) == nil }},
				allInSync(),
			},
			Forbidden: []Check{duplicateSeen()},
			Timeout:   90 * time.Second,
			Explain: func(s *Observation) string {
				return fmt.Sprintf("The cluster recovered %.1f s after the remedy. \"baton status\" prints the same problem list, and the metrics export it for alerts.", s.Elapsed().Seconds())
			},
		},
		verifyStep(),
	}
}
