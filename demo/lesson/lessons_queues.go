package lesson

import (
	"fmt"
	"time"

	"baton/demo/fault"
	"baton/node/admin/adminapi"
)

// deadLetters is the name of the default dead-letter queue.
const deadLetters = "DLQ"

func deadLetterLesson() Lesson {
	return Lesson{Name: "dead-letter", Title: "A message that nobody can process", About: "send a message that its consumer refuses: it comes again, and then it is put aside",
		Steps: func() []Step {
			return []Step{
				introStep("A consumer answers for each message: it has processed it (ACK), or it could not (NACK). A message that is neither acknowledged nor refused comes again when its consumer is gone."),
				{
					Title:    "One poisoned message",
					Story:    "A message is sent that no consumer can process, among hundreds that are fine. Its consumer refuses it whenever it comes.",
					Question: "What becomes of it?", Choices: []string{"it holds up the queue until somebody removes it", "it comes again some times, and is put aside then", "it is dropped at the first refusal"},
					CorrectChoice: func(s *Observation) int {
						switch again := s.Now.Nacks - s.AtAction.Nacks; {
						case s.Now.Queue(deadLetters).Depth <= s.AtAction.Queue(deadLetters).Depth:
							return 0
						case again > 1:
							return 1
						}
						return 2
					},
					Hint: "The consumer may be refusing it because a database is away for a second. Or because of a bug.",
					Verb: poison,
					Checks: []Check{
						{"its consumer has refused it", func(s *Observation) bool { return s.Acted && s.Now.Nacks > s.AtAction.Nacks }},
						{"it came again, a second later, and was refused again", func(s *Observation) bool { return s.Acted && s.Now.Nacks > s.AtAction.Nacks+1 }},
						sendsConfirmed("the other messages went on"),
						{"it lies in the dead-letter queue", func(s *Observation) bool {
							return s.Acted && s.Now.Queue(deadLetters).Depth > s.AtAction.Queue(deadLetters).Depth
						}},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("It was delivered %d times in %.0f s. Then it went to the queue %s, with its headers and the name of the queue that it came from. When the consumer is mended, baton queue retry %s sends it there again.",
							s.Now.Nacks-s.AtAction.Nacks, s.Elapsed().Seconds(), deadLetters, deadLetters)
					},
				},
				{
					Title:    "The leader is lost on the way",
					Story:    "Another one is sent. When it has come twice, the leader is killed. The next leader has the message, as a quorum had it. Does it know how often it came back?",
					Question: "What will the next leader do?", Choices: []string{"count from the beginning", "go on counting where the other one was"},
					CorrectChoice: func(s *Observation) int { return choiceIndex(s.Now.Nacks-s.AtAction.Nacks <= 8) },
					Verb:          VerbPoisonAndKill, Target: rememberLeader,
					Checks: []Check{
						leaderChanged(),
						{"the second message is a dead letter, too", func(s *Observation) bool {
							return s.Acted && s.Now.Leader != s.Notes["leader"] && s.Now.Queue(deadLetters).Depth > s.AtAction.Queue(deadLetters).Depth
						}},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("It was refused %d times in all, under two leaders. How often a message came back is in the replicated log, as the message is.", s.Now.Nacks-s.AtAction.Nacks)
					},
				},
				{Title: "Bring the old leader back", Story: "It follows.", Verb: "start", Target: rememberedLeader, Checks: []Check{allInSync()}},
				verifyStep(),
			}
		}}
}

// totalDepth returns the number of messages in all queues except the dead-letter queue.
func totalDepth(f *State) uint64 {
	var n uint64
	for _, q := range f.Queues {
		if q.Name != deadLetters {
			n += q.Depth
		}
	}
	return n
}

// oldestMessageAge returns the age of the oldest message outside of the dead-letter queue.
func oldestMessageAge(f *State) time.Duration {
	var ms int64
	for _, q := range f.Queues {
		if q.Name != deadLetters {
			ms = max(ms, q.OldestMS)
		}
	}
	return time.Duration(ms) * time.Millisecond
}

func slowConsumerLesson() Lesson {
	return Lesson{Name: "slow-consumer", Title: "A slow consumer", About: "let consumers take 50 ms for each message: a queue keeps apart what is fast and what is slow",
		Steps: func() []Step {
			return []Step{
				introStep("A producer hears success when a quorum has its message. It does not know who will consume it, or when."),
				{
					Title:    "Each message takes 50 ms",
					Story:    "From now on a consumer needs 50 ms for a message, as if it wrote to a database: 20 a second. The producers send many more.",
					Question: "What will producers notice?", Choices: []string{"nothing", "they are slowed down to the pace of the consumers", "their oldest messages are dropped"},
					CorrectChoice: func(s *Observation) int {
						if s.Now.Messages.Receipted-s.AtAction.Messages.Receipted > 3*(s.Now.Messages.Received-s.AtAction.Messages.Received) {
							return 0
						}
						return 1
					},
					Verb: slowConsumers,
					Checks: []Check{
						{"500 messages wait in the queues", func(s *Observation) bool { return s.Acted && totalDepth(&s.Now) > 500 }},
						sendsConfirmed("producers hear success all the same"),
						{"consumers still get some, the oldest first", func(s *Observation) bool { return s.Acted && s.Now.Messages.Received > s.AtAction.Messages.Received }},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("%d messages wait, the oldest for %.1f s. The depth of a queue says little; the age of its oldest message is what your users feel, and what an alarm should be on.", totalDepth(&s.Now), oldestMessageAge(&s.Now).Seconds())
					},
				},
				{
					Title:     "Fast again",
					Story:     "The consumers are as fast as before. More consumers would help as well: each gets a share of the queue.",
					Verb:      normalLoad,
					Checks:    []Check{{"the queues are as good as empty", func(s *Observation) bool { return s.Acted && totalDepth(&s.Now) < 100 }}},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(s *Observation) string {
						return fmt.Sprintf("%d messages were taken within %.1f s. Nobody had to send anything again.", s.Now.Messages.Received-s.AtAction.Messages.Received, s.Elapsed().Seconds())
					},
				},
				verifyStep(),
			}
		}}
}

func fullQueueLesson() Lesson {
	small := func(f *State) adminapi.Queue { return f.Queue(fault.SmallQueue) }
	return Lesson{Name: "full-queue", Title: "A full queue", About: "fill a queue that holds 100 messages and has no consumer: only its producer waits", Policies: fault.SmallPolicy,
		Steps: func() []Step {
			return []Step{
				introStep(fmt.Sprintf("A queue that nobody consumes would fill the disk of every node. So it can have a limit: here the queue %q holds %d messages.", fault.SmallQueue, fault.SmallQueueMax)),
				{
					Title:    "Fill it",
					Story:    "One more producer sends to that queue, and nobody consumes from it.",
					Question: fmt.Sprintf("What happens to message %d?", fault.SmallQueueMax+1), Choices: []string{"it takes the place of the oldest one", "its producer waits for the receipt", "it is stored: a limit is only a warning"},
					CorrectChoice: func(s *Observation) int {
						switch q := small(&s.Now); {
						case q.Depth > fault.SmallQueueMax:
							return 2
						case q.BlockedProducers > 0:
							return 1
						}
						return 0
					},
					Verb: fillQueue,
					Checks: []Check{
						{fmt.Sprintf("the queue holds %d messages", fault.SmallQueueMax), func(s *Observation) bool { return s.Acted && small(&s.Now).Depth == fault.SmallQueueMax }},
						{"its producer waits", func(s *Observation) bool { return s.Acted && small(&s.Now).BlockedProducers > 0 }},
						sendsConfirmed("producers of other queues hear success"),
					},
					Forbidden: []Check{duplicateSeen(), {"the queue holds more than its limit", func(s *Observation) bool { return small(&s.Now).Depth > fault.SmallQueueMax }}},
					Explain: func(s *Observation) string {
						return "The broker says of the queue: " + small(&s.Now).Blocked + ". Waiting is how a producer learns that nobody keeps up; after a time that the policy sets it gets an error instead."
					},
				},
				{
					Title: "Somebody consumes",
					Story: "A consumer comes, and there is room.",
					Verb:  drainQueue,
					Checks: []Check{
						{"the producer goes on", func(s *Observation) bool { return s.Acted && small(&s.Now).Enqueued > small(&s.AtAction).Enqueued+20 }},
						{"nobody waits any more", func(s *Observation) bool {
							return s.Acted && small(&s.Now).BlockedProducers == 0 && small(&s.Now).Depth < fault.SmallQueueMax
						}},
					},
					Forbidden: []Check{duplicateSeen()},
					Explain: func(*Observation) string {
						return "The message that waited was stored as soon as there was room, and its producer heard success then."
					},
				},
				verifyStep(),
			}
		}}
}
