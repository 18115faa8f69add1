package lesson

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi/problem"
)

// incident is a fault that the on-call exercise can inject.
type incident struct {
	verb     string
	remedy   string       // action that undoes verb
	onNode   bool         // the fault targets a follower instead of the load
	symptom  problem.Kind // problem that the fault must cause
	cause    string       // answer to the question
	evidence string       // how to distinguish this fault from the others
}

var incidents = []incident{
	{"kill", "start", true, problem.RedundancyLost, "a node's process crashed",
		"The node was DOWN. An isolated node would still have answered status requests."},
	{"cut", "heal", true, problem.ZooKeeperLost, "a node was isolated from the whole cluster",
		"The node was running, but it had lost both its replication link and its ZooKeeper session."},
	{"cut-zookeeper", "heal", true, problem.ZooKeeperLost, "a node was isolated from ZooKeeper only",
		"The node had lost its ZooKeeper session, but it stayed in sync. Replication does not use ZooKeeper."},
	{"fill-disk", "heal", true, problem.DiskFull, "a node's disk was full",
		"The node was reachable, but fell behind, and its details reported the full disk."},
	{"hang-disk", "heal", true, problem.DiskSlow, "a node's disk stopped responding",
		"The node was reachable, but fell behind, and its details reported a disk call that did not return."},
	{holdConsumers, normalLoad, false, problem.ConsumerStalled, "the consumers stopped acknowledging",
		"All nodes were in sync, but the queues grew while their consumers stayed connected."},
}

// onCallChoices is the number of answers to the question. The lesson screen has four answer keys.
const onCallChoices = 4

// symptomTime is how long a symptom must last to count, so that all symptoms can appear.
const symptomTime = 2 * time.Second

func onCallLesson() Lesson {
	return Lesson{
		Name:        "on-call",
		Title:       "On-call exercise",
		About:       "Find a hidden random fault from its symptoms, and repair it",
		RandomSteps: onCallSteps,
	}
}

// onCallSteps returns the steps for the incident that the seed selects. No text that is visible
// before the repair depends on the incident. Without a learner, the lesson first tries wrong remedies
// and then the correct one.
func onCallSteps(seed uint64, auto bool) []Step {
	rng := rand.New(rand.NewPCG(seed, 0))
	in := incidents[rng.IntN(len(incidents))]
	steps := []Step{
		introStep("You are on call for this cluster. Press 1 to see the overview of a healthy cluster, and 7 to return to this lesson."),
		in.injectStep(rng.IntN(2)),
	}
	repair := in.repairStep()
	if auto {
		steps = append(steps, in.wrongRemedySteps()...)
		steps = append(steps, in.remedyStep())
		repair.Verb = "start-all" // a node with a full disk exits if it restarts or votes
	}
	return append(steps, repair, in.diagnosisStep(rng, seed), verifyStep())
}

// incidentTarget returns the node that has the hidden fault, or "" for a fault of the load.
func incidentTarget(s *Observation) string { return s.Notes["target"] }

// isReported reports whether the problem list, with its causes, contains the incident.
func (in incident) isReported(s *Observation) bool {
	return s.Now.Problem(in.symptom, incidentTarget(s)) != nil
}

// injectStep injects the fault. The argument selects one of the followers.
func (in incident) injectStep(follower int) Step {
	return Step{
		Title: "Start the incident",
		Story: "The lesson injects one random fault and does not tell you which. The problem list shows only the symptom. Some symptoms take a minute to appear.",
		Verb:  HiddenPrefix + in.verb,
		Label: "inject a hidden fault",
		Target: func(s *Observation) string {
			if f := s.Now.Followers(); in.onNode && len(f) > 0 {
				s.Notes["target"], s.Notes["other"] = f[follower%len(f)], f[(follower+1)%len(f)]
			}
			return incidentTarget(s)
		},
		Checks: []Check{{"the cluster reports a problem", func(s *Observation) bool {
			// The learner may act at once, which can repair the fault or change its symptom.
			learnerActed := s.Now.Exercise.Repaired || len(s.Now.Exercise.Wrong) > 0
			exited := in.onNode && s.Now.Node(incidentTarget(s)).Exited // a node with a full disk exits if it votes
			return s.Elapsed() > symptomTime && (in.isReported(s) || learnerActed || exited)
		}}},
		Explain: func(*Observation) string { return "You have been paged. The cluster needs your attention." },
	}
}

func (in incident) repairStep() Step {
	return Step{
		Title:  "Find and repair the fault",
		Repair: true,
		Story: "Find the cause on the other screens. Then repair it with one action, from the menu (x) or the command palette (:). " +
			"Every wrong action counts, and you must name the cause afterwards.",
		Hint: "On screen 3, press enter on a node to see its details. Screen 6 shows the queues. " +
			"The action start starts a process, heal repairs the network and the disk, and normal-load repairs the consumers.",
		Checks: []Check{
			{"the cause is removed", func(s *Observation) bool { return s.Now.Exercise.Repaired }},
			{"all three nodes are running and in sync, and the symptom has ended", func(s *Observation) bool {
				return s.Now.Exercise.Repaired && s.Now.AllInSync && !in.isReported(s)
			}},
		},
		Explain: func(*Observation) string { return "The cluster has recovered." },
	}
}

// remedyStep applies the correct remedy in place of the learner.
func (in incident) remedyStep() Step {
	return Step{
		Title:  "Apply the remedy",
		Story:  "This action removes the cause.",
		Verb:   in.remedy,
		Target: incidentTarget,
		Label:  "apply the remedy " + in.remedy,
		Checks: []Check{{"the action counts as the repair", func(s *Observation) bool {
			return s.Now.Exercise.Repaired
		}}},
	}
}

// wrongRemedySteps returns one step for each plausible action that must not repair the incident.
func (in incident) wrongRemedySteps() (steps []Step) {
	wrong := []string{normalLoad, "heal other", "restart target"}
	switch in.remedy {
	case "start":
		wrong = append(wrong, "heal")
	case normalLoad:
		wrong = []string{"heal", "start-all", "restart other"}
	}
	for i, action := range wrong {
		verb, node, _ := strings.Cut(action, " ")
		steps = append(steps, Step{
			Title: "Try a wrong remedy",
			Story: "This action does not remove the cause.",
			Verb:  AttemptPrefix + verb,
			Target: func(s *Observation) string {
				if node != "" && !in.onNode {
					return rememberFollower(s)
				}
				return s.Notes[node]
			},
			Checks: []Check{
				{"the action counts as wrong", func(s *Observation) bool { return len(s.Now.Exercise.Wrong) == i+1 }},
				{"the incident continues", func(s *Observation) bool {
					// A restart can change the kind of a node's problem.
					continues := in.isReported(s) || in.onNode && slices.ContainsFunc(s.Now.Problems, func(p problem.Problem) bool {
						return p.Name == incidentTarget(s)
					})
					return unchangedFor(s, "incident", fmt.Sprint(i), symptomTime, !continues || len(s.Now.Exercise.Wrong) <= i)
				}},
			},
		})
	}
	return steps
}

// diagnosisStep asks for the cause. The choices include all incidents with the same remedy, so a lucky
// repair does not reveal the answer.
func (in incident) diagnosisStep(rng *rand.Rand, seed uint64) Step {
	var similar, others []string
	for _, i := range rng.Perm(len(incidents)) {
		if x := incidents[i]; x.remedy == in.remedy {
			similar = append(similar, x.cause)
		} else {
			others = append(others, x.cause)
		}
	}
	causes := append(similar, others...)[:onCallChoices]
	rng.Shuffle(len(causes), func(i, j int) { causes[i], causes[j] = causes[j], causes[i] })
	return Step{
		Title:    "Report the cause",
		Story:    "The incident report needs the root cause.",
		Question: "What was wrong?",
		Choices:  causes,
		Answer:   slices.Index(causes, in.cause),
		Verb:     VerbObserve,
		Label:    "submit the report",
		Checks:   []Check{{"the report is submitted", func(s *Observation) bool { return s.Acted }}},
		Explain: func(s *Observation) string {
			return fmt.Sprintf("The hidden fault was %q. %s To repeat this incident, run \"baton lesson start on-call --seed %d\".",
				strings.TrimSpace(in.verb+" "+incidentTarget(s)), in.evidence, seed)
		},
	}
}
