package problem

import (
	"cmp"
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// Results of [QueueStatus].
const (
	StatusOK            = "OK"
	StatusStalled       = "STALLED"
	StatusNoConsumers   = "NO CONSUMERS"
	StatusPaused        = "PAUSED"
	StatusFull          = "FULL"
	StatusDeadLettering = "DEAD-LETTERING"
	StatusExpiring      = "EXPIRING"     // the queue has consumers, but most messages expire
	StatusNotConsumed   = "NOT CONSUMED" // the queue has consumers, but they receive nothing
	StatusGrowing       = "GROWING"
	StatusAlarm         = "ALARM" // the queue exceeds an alarm threshold and has no other status
)

// QueueStatus returns the value of the STATUS column for a queue that the leader has reported.
// It describes the present state, so PAUSED, FULL and NO CONSUMERS can appear before [Find]
// reports a problem. The result is not OK while the queue is the object of a problem.
func QueueStatus(q adminapi.Queue) string {
	switch kind := Kind(q.Symptom); {
	case q.Paused:
		return StatusPaused
	case q.Blocked != "" || q.Full != "":
		return StatusFull
	case kind == ConsumerStalled && q.Consumers > 0:
		return StatusStalled
	case q.WaitingDeadLetters > 0:
		return StatusDeadLettering
	case kind == DeadLettering && !q.DeadLetterQueue, kind == BacklogGrowing, kind == MessagesExpiring:
		return workloadKinds[kind].status
	case q.Consumers == 0 && q.Depth > 0:
		return StatusNoConsumers
	case len(q.Alarms) > 0:
		return StatusAlarm
	}
	return cmp.Or(workloadKinds[Kind(q.Symptom)].status, StatusOK)
}

// workloadKinds describes the kinds that concern destinations, transactions and clients.
var workloadKinds = map[Kind]struct {
	object Object
	state  string // phrase that names the state
	status string // result of QueueStatus; empty if the queue's statistics show the present state
}{
	QueueFull:          {OnQueue, "full", ""},
	ConsumerStalled:    {OnQueue, "stalled", StatusStalled},
	DeadLettering:      {OnQueue, "receiving dead letters", StatusDeadLettering},
	MessagesExpiring:   {OnQueue, "messages expiring", StatusExpiring},
	QueuePaused:        {OnQueue, "paused", ""},
	NoConsumers:        {OnQueue, "no consumers", StatusNotConsumed},
	BacklogGrowing:     {OnQueue, "backlog growing", StatusGrowing},
	QueueAlarm:         {OnQueue, "alarm", ""},
	DeadLettersWaiting: {OnQueue, "dead letters waiting", StatusDeadLettering},
	SchedulesWaiting:   {OnCluster, "scheduled messages waiting", ""},
	TopicBlocked:       {OnTopic, "producers blocked", ""},
	TopicDropping:      {OnTopic, "dropping messages", ""},
	OldTransaction:     {OnTransaction, "prepared", ""},
	ClientsRefused:     {OnClient, "refused", ""},
	ConnectionChurn:    {OnClient, "connection churn", ""},
}

// checkWorkload reports the leader's symptoms of destinations, transactions and clients.
func (f *finder) checkWorkload(l *adminapi.Status) {
	for _, x := range l.History.Symptoms {
		kind := Kind(x.Kind)
		age := max(l.Now.Sub(x.Since), 0)
		switch {
		case kind == ClientsRefused:
			f.addRefusals(x, age)
		case kind == ConnectionChurn:
			f.addChurn(x, age)
		case workloadKinds[kind].object != "":
			f.addSymptom(x, age)
		}
	}

	for _, kind := range Kinds {
		omitted := l.History.Omitted[string(kind)]
		w := workloadKinds[kind]
		if omitted <= 0 || w.object == "" {
			continue
		}
		p := Problem{
			Kind:     kind,
			Object:   w.object,
			Label:    string(w.object) + "s",
			Count:    omitted,
			Degrades: kind == QueueAlarm,
			reason:   fmt.Sprintf("%d more queues have alarms; see baton queue list", omitted),
			Action:   "List all of them.",
			Command:  command(string(w.object) + " list"),
		}
		f.add(p, unknownAge, fmt.Sprintf("%d more: %s", omitted, w.state), "")
	}
}

// addSymptom adds the problem for a symptom of a destination or a transaction.
func (f *finder) addSymptom(x adminapi.Symptom, age time.Duration) {
	p := Problem{
		Kind:    Kind(x.Kind),
		Object:  workloadKinds[Kind(x.Kind)].object,
		Name:    x.Name,
		Client:  x.Client,
		Remote:  x.Remote,
		Origin:  x.Origin,
		Command: command("queue info", x.Name),
	}
	if x.Connection != 0 {
		p.Client = fmt.Sprint(x.Connection)
	}
	switch p.Kind {
	case QueueAlarm:
		p.Degrades = true
		p.reason = "queue " + escape.Name(x.Name) + " " + x.Detail
	case SchedulesWaiting:
		p.Name = ""
		p.Label = "schedules"
	case OldTransaction:
		p.Label = "xa:" + x.Name
		if len(x.Name) > 12 {
			p.Label = "xa:..." + x.Name[len(x.Name)-10:]
		}
	}

	adviseSymptom(&p, x)
	client, name, isSubscription := destination.ParseLabel(x.Name)
	mayBeAbandoned := p.Kind == NoConsumers || p.Kind == QueueFull || p.Kind == QueueAlarm
	if isSubscription && mayBeAbandoned {
		p.Action += " If the subscription is abandoned, delete it: " + command("subscription delete", client, name)
	}
	state, detail := describeSymptom(x)
	f.add(p, age, state, detail)
}

// describeSymptom returns the state and the detail of a symptom, as arguments for finder.add.
func describeSymptom(x adminapi.Symptom) (state, detail string) {
	state = workloadKinds[Kind(x.Kind)].state
	detail = ": " + x.Detail
	messages := textfmt.Count(x.Messages, "message")
	switch Kind(x.Kind) {
	case ConsumerStalled:
		unacked := textfmt.Count(x.Messages, "unacknowledged message")
		detail = fmt.Sprintf(": %s has %s (prefetch %d)", x.Client, unacked, x.Prefetch)
		if x.Others > 0 {
			detail += "; " + textfmt.Count(x.Others, "more stalled consumer")
		}
	case DeadLettering:
		if x.Origin == "" {
			state = "discarding messages"
		} else {
			state = "dead letters from " + escape.Name(x.Origin)
			if x.Others > 0 {
				state += " and " + textfmt.Count(x.Others, "other queue")
			}
		}
		state += " (" + x.Detail + ")"
		detail = ": " + describeFlow(x)
	case MessagesExpiring:
		detail += ", " + formatRate(x.Rate)
	case QueuePaused:
		detail = ": " + messages + " waiting"
	case NoConsumers:
		detail = fmt.Sprintf(": %s, growing by %s", messages, formatRate(x.Rate))
		if x.Detail != "" {
			state = "not consumed"
			detail += "; " + x.Detail
		}
	case BacklogGrowing:
		consumers := textfmt.Count(x.Others, "consumer")
		detail = fmt.Sprintf(": %s, growing by %s (%s, %s)", messages, formatRate(x.Rate), x.Detail, consumers)
	case DeadLettersWaiting:
		detail = ": " + messages
		if x.Others > 0 {
			detail += " here and in " + textfmt.Count(x.Others, "other queue")
		}
		detail += "; the store has reached --store-limit"
	case SchedulesWaiting:
		detail = ": " + escape.Name(x.Name)
		if x.Others > 0 {
			detail += " and " + textfmt.Count(x.Others, "other destination")
		}
		detail += "; " + x.Detail
	case TopicBlocked:
		detail = ": the backlog of subscriber " + x.Client + " is full"
	case TopicDropping:
		detail = " (" + x.Detail + "): " + describeFlow(x)
	case OldTransaction:
		state = "transaction prepared"
		detail = ": " + messages + " waiting for commit or rollback"
	}
	return state, detail
}

// adviseSymptom sets p.Action for a symptom. It replaces p.Command if a more specific one exists.
func adviseSymptom(p *Problem, x adminapi.Symptom) {
	switch p.Kind {
	case QueueFull:
		p.Action = "Drain the queue, or raise its limit."
	case ConsumerStalled:
		p.Action = "Check whether the client is still working. If it hangs, restart or disconnect it; its messages are then redelivered."
		p.Command = command("client disconnect", p.Client)
	case DeadLettering:
		if x.Origin == "" {
			p.Action = "Fix the consumer. The queue's policy keeps no dead letters."
			p.Command = command("client list")
		} else {
			p.Action = "Inspect the dead letters. Fix the cause, then retry them."
			p.Command = command("queue dead-letters", x.Name)
		}
	case MessagesExpiring:
		p.Action = "Add consumers, speed them up, or check their selectors. Or give the messages a longer time to live."
	case QueuePaused:
		p.Action = "Resume delivery if the pause is no longer needed."
		p.Command = command("queue resume", x.Name)
	case NoConsumers:
		p.Action = "Start a consumer, or stop the producers."
		if x.Detail != "" {
			p.Action = "Check the consumers and their selectors."
		}
	case BacklogGrowing:
		p.Action = "Add consumers, speed them up, or slow down the producers. The policy limits.messages bounds the backlog."
	case QueueAlarm:
		p.Action = "Check the queue's consumers."
	case DeadLettersWaiting:
		p.Action = "Consume or purge messages, or raise --store-limit. The dead letters then move by themselves."
	case SchedulesWaiting:
		p.Action = "Consume messages, raise the limit, or delete the schedule. Recurring messages skip the occurrences that they miss."
		p.Command = command("schedule list")
	case TopicBlocked:
		p.Action = "Speed up or disconnect the subscriber."
		p.Command = command("client disconnect", p.Client)
	case TopicDropping:
		p.Action = "Speed up the subscriber, or use a durable subscription."
		p.Command = command("client list")
	case OldTransaction:
		p.Action = "Restart the transaction manager. If its log is lost, commit or roll back the transaction manually."
		p.Command = command("transaction list")
	}
}

// describeFlow returns the number of affected messages, and their rate unless it is zero.
func describeFlow(x adminapi.Symptom) string {
	text := textfmt.Count(x.Messages, "message")
	if x.Rate > 0 {
		text += ", " + formatRate(x.Rate)
	}
	return text
}

func formatRate(perSecond float64) string {
	switch {
	case perSecond <= 0:
		return "0/s"
	case perSecond >= 10:
		return fmt.Sprintf("%.0f/s", perSecond)
	case perSecond >= 0.1:
		return fmt.Sprintf("%.1f/s", perSecond)
	}
	return fmt.Sprintf("%d/min", cmp.Or(int(perSecond*60+0.5), 1))
}
