package problem

import (
	"cmp"
	"fmt"
	"slices"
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
	history := l.History
	for _, x := range history.Symptoms {
		switch kind, age := Kind(x.Kind), max(l.Now.Sub(x.Since), 0); {
		case kind == ClientsRefused:
			f.addRefusals(x, age)
		case kind == ConnectionChurn:
			f.addChurn(x, age)
		case workloadKinds[kind].object != "":
			f.addSymptom(x, age)
		}
	}
	for _, kind := range Kinds {
		if n, w := history.Omitted[string(kind)], workloadKinds[kind]; n > 0 && w.object != "" {
			f.add(Problem{
				Kind:     kind,
				Object:   w.object,
				Label:    string(w.object) + "s",
				Count:    n,
				Degrades: kind == QueueAlarm,
				reason:   fmt.Sprintf("%d more queues have alarms; see baton queue list", n),
				Action:   "List all of them.",
				Command:  command(string(w.object) + " list"),
			}, unknownAge, fmt.Sprintf("%d more: %s", n, w.state), "")
		}
	}
}

func (f *finder) addSymptom(x adminapi.Symptom, age time.Duration) {
	w := workloadKinds[Kind(x.Kind)]
	p := Problem{
		Kind:    Kind(x.Kind),
		Object:  w.object,
		Name:    x.Name,
		Client:  x.Client,
		Origin:  x.Origin,
		Command: command("queue info", x.Name),
	}
	p.Remote = x.Remote
	if x.Connection != 0 {
		p.Client = fmt.Sprint(x.Connection)
	}
	state, detail := w.state, ": "+x.Detail
	switch p.Kind {
	case QueueFull:
		p.Action = "Drain the queue, or raise its limit."
	case ConsumerStalled:
		detail = fmt.Sprintf(": %s has %s (prefetch %d)", x.Client, textfmt.Count(x.Messages, "unacknowledged message"), x.Prefetch)
		if x.Others > 0 {
			detail += "; " + textfmt.Count(x.Others, "more stalled consumer")
		}
		p.Action, p.Command = "Check whether the client is still working. If it hangs, restart or disconnect it; its messages are then redelivered.", command("client disconnect", p.Client)
	case DeadLettering:
		from := "from " + escape.Name(x.Origin)
		if x.Others > 0 {
			from += " and " + textfmt.Count(x.Others, "other queue")
		}
		state, detail = "dead letters "+from+" ("+x.Detail+")", ": "+describeFlow(x)
		p.Action, p.Command = "Inspect the dead letters. Fix the cause, then retry them.", command("queue dead-letters", x.Name)
		if x.Origin == "" {
			state, p.Action, p.Command = "discarding messages ("+x.Detail+")", "Fix the consumer. The queue's policy keeps no dead letters.", command("client list")
		}
	case MessagesExpiring:
		detail = ": " + x.Detail + ", " + formatRate(x.Rate)
		p.Action = "Add consumers, speed them up, or check their selectors. Or give the messages a longer time to live."
	case QueuePaused:
		detail = ": " + textfmt.Count(x.Messages, "message") + " waiting"
		p.Action = "Resume delivery if the pause is no longer needed."
		p.Command = command("queue resume", x.Name)
	case NoConsumers:
		detail = fmt.Sprintf(": %s, growing by %s", textfmt.Count(x.Messages, "message"), formatRate(x.Rate))
		p.Action = "Start a consumer, or stop the producers."
		if x.Detail != "" {
			state = "not consumed"
			detail = detail + "; " + x.Detail
			p.Action = "Check the consumers and their selectors."
		}
	case BacklogGrowing:
		detail = fmt.Sprintf(": %s, growing by %s (%s, %s)", textfmt.Count(x.Messages, "message"), formatRate(x.Rate), x.Detail, textfmt.Count(x.Others, "consumer"))
		p.Action = "Add consumers, speed them up, or slow down the producers. The policy limits.messages bounds the backlog."
	case QueueAlarm:
		p.Degrades, p.Action, p.reason = true, "Check the queue's consumers.", "queue "+escape.Name(x.Name)+" "+x.Detail
	case DeadLettersWaiting:
		detail = ": " + textfmt.Count(x.Messages, "message")
		if x.Others > 0 {
			detail += " here and in " + textfmt.Count(x.Others, "other queue")
		}
		detail += "; the store has reached --store-limit"
		p.Action = "Consume or purge messages, or raise --store-limit. The dead letters then move by themselves."
	case SchedulesWaiting:
		detail = ": " + escape.Name(x.Name)
		if x.Others > 0 {
			detail += " and " + textfmt.Count(x.Others, "other destination")
		}
		detail += "; " + x.Detail
		p.Name = ""
		p.Label = "schedules"
		p.Action = "Consume messages, raise the limit, or delete the schedule. Recurring messages skip the occurrences that they miss."
		p.Command = command("schedule list")
	case TopicBlocked:
		detail = ": the backlog of subscriber " + x.Client + " is full"
		p.Action, p.Command = "Speed up or disconnect the subscriber.", command("client disconnect", p.Client)
	case TopicDropping:
		detail = " (" + x.Detail + "): " + describeFlow(x)
		p.Action, p.Command = "Speed up the subscriber, or use a durable subscription.", command("client list")
	case OldTransaction:
		p.Label = "xa:" + x.Name
		if len(x.Name) > 12 {
			p.Label = "xa:..." + x.Name[len(x.Name)-10:]
		}
		state, detail = "transaction prepared", ": "+textfmt.Count(x.Messages, "message")+" waiting for commit or rollback"
		p.Action, p.Command = "Restart the transaction manager. If its log is lost, commit or roll back the transaction manually.", command("transaction list")
	}
	if client, name, ok := destination.ParseLabel(x.Name); ok && slices.Contains([]Kind{NoConsumers, QueueFull, QueueAlarm}, p.Kind) {
		p.Action += " If the subscription is abandoned, delete it: " + command("subscription delete", client, name)
	}
	f.add(p, age, state, detail)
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
