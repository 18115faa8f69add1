package differential

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// A broker holds the addresses of one broker under test.
type broker struct {
	stomp    string
	openwire string
	agent    string
	store    *limitedStore // nil if the store has no limit
}

// runs counts the runs of all programs. The count replaces [scope] in each run.
var runs atomic.Int64

// run executes a program and returns one result for each executed step. If reference is not nil, a
// receive step waits for as many messages as the reference has. The run then ends after the first step
// with a different outcome or number of messages, because later steps depend on these. A program with an
// audit continues without the reference instead.
func (b broker) run(steps []step, reference []result, quiet time.Duration) (results []result, err error) {
	name := fmt.Sprint("run", runs.Add(1), "x")
	began := time.Now()
	clients, sent := map[string]client{}, map[string]fields{}
	var seen []fields // the messages of the last step with the argument "remember", before normalization
	var member *member
	if b.store != nil {
		member = b.store.join()
		defer member.leave()
	}
	defer func() {
		for _, c := range clients {
			c.Close()
		}
	}()
	for i, s := range steps {
		w := wait{patience: patience, quiet: quiet}
		w.expect, _ = strconv.Atoi(s.args["at-least"])
		if reference != nil {
			w.expect = len(reference[i].messages)
		}
		args := fields{}
		for key, value := range s.args {
			args[key] = strings.ReplaceAll(value, scope, name)
		}
		useReceived(s, args, seen)
		r, err := b.execute(clients, member, s, args, w)
		if err != nil {
			return nil, fmt.Errorf("step %d: %w", i, err)
		}
		if s.op == "send" {
			sent[labelOf(args)] = r.sent
		}
		if s.anyOrder {
			slices.SortStableFunc(r.messages, func(a, b fields) int {
				return cmp.Or(cmp.Compare(labelOf(a), labelOf(b)), cmp.Compare(a["destination"], b["destination"]))
			})
		}
		if s.args["remember"] != "" {
			seen = labeled(r.messages)
		}
		for _, m := range r.messages {
			normalize(m, sent[labelOf(m)], name, began)
		}
		results = append(results, r)
		if reference != nil && (r.outcome != reference[i].outcome || len(r.messages) != w.expect) {
			if !slices.ContainsFunc(steps, step.isAudit) {
				break
			}
			reference = nil
		}
	}
	return results, nil
}

func (b broker) execute(clients map[string]client, m *member, s step, args fields, w wait) (result, error) {
	switch s.op {
	case "fill-store", "free-store":
		return result{outcome: "ok"}, m.awaitNextPhase()
	case "pause":
		<-time.After(w.quiet) // real time: a time to live of 1 ms must elapse in both brokers
		return result{outcome: "ok"}, nil
	case "connect":
		if old := clients[s.client]; old != nil {
			old.Close()
		}
		dial := func() (client, error) { return dialJMS(b.agent, b.openwire) }
		if s.protocol == overSTOMP {
			dial = func() (client, error) { return dialSTOMP(b.stomp) }
		}
		w.patience *= 4 // Baton hashes passwords slowly, and throttles failed logins
		c, err := dial()
		if err != nil {
			return result{}, err
		}
		clients[s.client] = c
	}
	return clients[s.client].do(s.op, args, w)
}

// labels returns the label of each received message.
func (r result) labels() []string {
	var list []string
	for _, m := range r.messages {
		list = append(list, labelOf(m))
	}
	return list
}

// labelOf returns the label in the arguments of a send, or in a received message.
func labelOf(f fields) string {
	return cmp.Or(f["label"], f["String label"], strings.TrimPrefix(f["property label"], "String "))
}

var (
	temporaryName = regexp.MustCompile(`(temp-(queue|topic):?/+).*`)
	typedValue    = regexp.MustCompile(`^([A-Z][a-z]+ )?(.*)$`)
)

// normalize replaces the values that differ between two runs on one broker. Sent holds the values that the
// producer knows.
func normalize(m, sent fields, run string, began time.Time) {
	postponed := isPostponed(m, sent, began)
	for name, value := range maps.Clone(m) {
		switch strings.TrimPrefix(name, "property ") {
		case "body":
		case "message-id", "ack":
			m[name] = "<generated>"
			if value == sent[name] {
				m[name] = "<as sent>"
			}
		case "timestamp", "expires", "originalExpiration", "broker-in-time":
			parts := typedValue.FindStringSubmatch(value)
			ms, _ := strconv.ParseInt(parts[2], 10, 64)
			if ms != 0 && parts[2] == sent[strings.Replace(strings.TrimPrefix(name, "property "), "originalExpiration", "expires", 1)] {
				m[name] = parts[1] + "<as sent>"
			} else if ms >= began.UnixMilli() && ms <= time.Now().UnixMilli() {
				m[name] = parts[1] + "<now>"
			}
		case "scheduledJobId":
			m[name] = "<generated>"
		case "dlqDeliveryFailureCause":
			m[name] = "<text>"
		default:
			m[name] = temporaryName.ReplaceAllString(strings.ReplaceAll(value, run, scope), "$1<name>")
		}
	}
	if postponed {
		m["expires"] = "<postponed>"
	}
}

// isPostponed reports whether a message comes from the scheduler, which has moved its expiry time by at most
// the age of the message.
func isPostponed(m, sent fields, began time.Time) bool {
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64)
		return n
	}
	scheduled := m["scheduledJobId"] != "" || m["property scheduledJobId"] != ""
	age := time.Now().UnixMilli() - cmp.Or(number(sent["timestamp"]), began.UnixMilli())
	shift := number(m["expires"]) - number(sent["expires"])
	return scheduled && number(sent["expires"]) > 0 && shift >= 0 && shift <= age
}

// A difference is one field in which the results of a step differ.
type difference struct {
	step            int
	steps           []step
	earlier         []result // Baton's results of the earlier steps
	field           string   // "outcome", "messages" for the list of labels, or a field of a message
	activeMQ, baton string   // [absent] if the message has no such field
	message         fields   // the message that ActiveMQ delivered, for a field of a message
}

const absent = "<none>"

func (d difference) String() string {
	text := fmt.Sprintf("step %d: %s: ActiveMQ %.100q, Baton %.100q", d.step, d.field, d.activeMQ, d.baton)
	if d.message != nil {
		text += " in message " + labelOf(d.message)
	}
	return text
}

// indexOf returns the index of the step that sent the message with a label, or -1.
func (d difference) indexOf(label string) int {
	return slices.IndexFunc(d.steps, func(s step) bool {
		return s.op == "send" && label != "" && labelOf(s.args) == label
	})
}

// sendOf returns the step that sent the message with a label, or the zero step.
func (d difference) sendOf(label string) step {
	if i := d.indexOf(label); i >= 0 {
		return d.steps[i]
	}
	return step{}
}

// send returns the step that sent the message whose field differs.
func (d difference) send() step { return d.sendOf(labelOf(d.message)) }

// subscription returns the step that opened the consumer or browser that observed the difference.
func (d difference) subscription() step {
	for _, s := range slices.Backward(d.steps[:d.step+1]) {
		if s.client == d.steps[d.step].client && (s.op == "subscribe" || s.op == "browse") {
			return s
		}
	}
	return step{}
}

// compare returns the differences between the results of a program. It stops after a difference in an
// outcome or in the list of messages.
func compare(steps []step, activeMQ, baton []result) (found []difference) {
	labels := func(r result) string { return strings.Join(r.labels(), " ") }
	for i, b := range baton {
		a := activeMQ[i]
		if a.outcome != b.outcome {
			return append(found, difference{
				step:     i,
				steps:    steps,
				earlier:  baton[:i],
				field:    "outcome",
				activeMQ: a.outcome,
				baton:    b.outcome,
			})
		} else if labels(a) != labels(b) || len(a.messages) != len(b.messages) {
			return append(found, difference{
				step:     i,
				steps:    steps,
				earlier:  baton[:i],
				field:    "messages",
				activeMQ: labels(a),
				baton:    labels(b),
			})
		}
		for j, want := range a.messages {
			d := difference{step: i, steps: steps, earlier: baton[:i], message: want}
			both := maps.Clone(want)
			maps.Copy(both, b.messages[j])
			for _, d.field = range slices.Sorted(maps.Keys(both)) {
				d.activeMQ, d.baton = valueOf(want, d.field), valueOf(b.messages[j], d.field)
				if d.activeMQ != d.baton {
					found = append(found, d)
				}
			}
		}
	}
	return found
}

func valueOf(m fields, name string) string {
	if value, ok := m[name]; ok {
		return value
	}
	return absent
}
