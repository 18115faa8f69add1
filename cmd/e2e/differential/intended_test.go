package differential

import (
	"encoding/base64"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// intended maps names in the manual's table to the differences that they explain. Each rule is as narrow as
// its row, so that it hides no other difference.
var intended = map[string]func(d difference) bool{
	"stomp-extra-headers": func(d difference) bool {
		return d.onlyInBaton() && d.is("JMSXDeliveryCount", "JMSXGroupFirstForConsumer") ||
			d.onlyInBaton() && d.is("JMSXGroupID", "JMSXGroupSeq") && d.baton == d.send().property(d.field)
	},
	"dead-letter-properties": func(d difference) bool {
		name := strings.TrimPrefix(d.field, "property ")
		hasOwnPrefix := strings.HasPrefix(name, "dead-letter-") || strings.HasPrefix(name, "baton-subscription")
		return d.onlyInBaton() && strings.Contains(d.message["destination"], "DLQ.") &&
			(hasOwnPrefix || name == "originalExpiration" || name == "dlqDeliveryFailureCause")
	},
	"stomp-redelivered-message-id": func(d difference) bool {
		// ActiveMQ can omit the header; see "missing-redelivered-flag".
		isRedelivery := d.message["redelivered"] == "true" || d.wasReceived(labelOf(d.message))
		return d.is("message-id") && d.baton == "<generated>" && d.subscription().args["ack"] == "client" &&
			d.subscription().protocol == overSTOMP && isRedelivery
	},
	"jms-broker-properties": func(d difference) bool { return d.is("broker-in-time") },
	"map-and-stream-as-json": func(d difference) bool {
		kind := d.send().args["kind"]
		return d.is("body") && d.activeMQ == "" && d.subscription().protocol == overSTOMP && (kind == "map" || kind == "stream")
	},
	"modified-utf8-text": func(d difference) bool {
		if d.is("outcome") { // ActiveMQ sends a NUL without a content-length, which ends the frame
			return d.activeMQ == "closed" && d.steps[d.step].protocol == overSTOMP &&
				d.hasStep(func(s step) bool { return s.args["kind"] == "text" && strings.Contains(s.body(), "\x00") })
		}
		text := d.send().body()
		return strings.ContainsAny(text, "\x00\U0001F600") && d.send().protocol != d.subscription().protocol &&
			(d.is("body") && d.baton == text || d.is("content-length") && d.onlyInBaton())
	},
	"stomp-text-content-length": func(d difference) bool {
		return d.is("content-length") && d.baton == absent && strings.EqualFold(d.send().args["amq-msg-type"], "text")
	},
	"stomp-body-headers": func(d difference) bool {
		return d.is("property amq-msg-type", "property content-length") && d.baton == absent
	},
	"composite-original-destination": func(d difference) bool {
		prefixes := regexp.MustCompile(`(queue|topic)://|/(queue|topic)/`)
		return d.is("original-destination") && strings.Contains(d.baton, ",") &&
			prefixes.ReplaceAllString(d.activeMQ, "") == prefixes.ReplaceAllString(d.baton, "")
	},
	"missing-redelivered-flag": func(d difference) bool {
		unreliable := d.hasStep(func(s step) bool {
			return s.op == "subscribe" && (s.durable() || s.anyOrder) || s.op == "ack" && s.protocol == overJMS && s.args["index"] != ""
		})
		if d.is("messages") { // with the flag, a JMS client that allows no redelivery rejects the message
			return unreliable && len(d.baton) < len(d.activeMQ) && d.hasStep(func(s step) bool {
				return s.args["maximumRedeliveries"] == "0"
			}) &&
				d.differsOnlyIn(func(send step) bool { return d.wasReceived(labelOf(send.args)) })
		}
		return d.is("redelivered", "property JMSXDeliveryCount") && unreliable && d.wasReceived(labelOf(d.message)) &&
			d.baton != absent && (d.baton == "true" || d.baton != "false" && d.baton > d.activeMQ)
	},
	"stomp-delivery-count": func(d difference) bool {
		stompAcks := d.hasStep(func(s step) bool {
			return s.op == "subscribe" && strings.HasPrefix(s.args["ack"], "client")
		})
		if d.is("messages") { // the higher count makes ActiveMQ's JMS client reject a message
			return stompAcks && d.hasStep(func(s step) bool { return s.args["maximumRedeliveries"] != "" }) &&
				d.differsOnlyIn(func(send step) bool { return d.wasReceived(labelOf(send.args)) })
		}
		return stompAcks && d.is("property JMSXDeliveryCount") && d.baton != "Integer 1" && d.baton < d.activeMQ
	},
	"group-sequence-one": func(d difference) bool {
		return d.is("property JMSXGroupFirstForConsumer") && d.activeMQ == "Boolean true" && d.send().property("JMSXGroupSeq") == "1"
	},
	"object-transformation": func(d difference) bool {
		return d.is("body", "content-length", "transformation", "transformation-error") && d.send().args["kind"] == "object" &&
			d.subscription().args["transformation"] != ""
	},
	"stomp-abort-prefetch": func(d difference) bool {
		client := d.steps[d.step].client
		return d.is("messages") && d.subscription().args["activemq.prefetchSize"] != "" && strings.HasPrefix(d.activeMQ, d.baton) &&
			d.hasStep(func(s step) bool { return s.client == client && s.op == "rollback" })
	},
	"jms-rollback-prefetch": func(d difference) bool {
		activeMQ := strings.Fields(d.activeMQ)
		baton := strings.Fields(d.baton)
		if !d.is("messages") || len(baton) <= len(activeMQ) || !slices.Equal(baton[:len(activeMQ)], activeMQ) {
			return false
		}
		early := baton[len(activeMQ):]
		isInOrder := slices.IsSorted(baton) && len(slices.Compact(slices.Clone(baton))) == len(baton)
		return len(early) <= d.subscription().jmsPrefetch() && d.followsRollback() &&
			isInOrder && !slices.ContainsFunc(early, d.wasReceived)
	},
	"jms-empty-identifiers": func(d difference) bool {
		name, isDurable := d.steps[d.step].args["name"]
		return d.onlyBatonRefuses() && d.steps[d.step].op == "subscribe" && isDurable && name == ""
	},
	"virtual-topic-browser": func(d difference) bool {
		browsed := d.hasStep(func(s step) bool {
			return s.client == "browser" && strings.Contains(s.args["destination"], "VirtualTopic") &&
				strings.ContainsAny(s.args["destination"], "*>")
		})
		return browsed && d.differsOnlyIn(func(send step) bool {
			label := labelOf(send.args)
			toTopic := strings.Contains(send.args["destination"], "topic")
			return strings.Contains(d.activeMQ, label) && toTopic && !d.followsSubscription(label)
		})
	},
	"virtual-topic-transaction": func(d difference) bool {
		remaining := slices.DeleteFunc(strings.Fields(d.baton), d.createsGroupBeforeCommit)
		return d.is("messages") && d.subscription().uses(groupA) && slices.Equal(remaining, strings.Fields(d.activeMQ))
	},
	"browser-redelivery": func(d difference) bool {
		return d.steps[d.step].client == "browser" && d.is("redelivered", "property JMSXDeliveryCount",
			"property JMSXGroupFirstForConsumer")
	},
	"redelivery-order": func(d difference) bool {
		activeMQ := strings.Fields(d.activeMQ)
		baton := strings.Fields(d.baton)
		return d.is("messages") && d.count("subscribe") > 1 && len(activeMQ) == len(baton) && slices.IsSorted(baton) && d.baton < d.activeMQ
	},
	"non-persistent-order": func(d difference) bool {
		sends := func(persistent bool) bool {
			return d.hasStep(func(s step) bool {
				return s.op == "send" && (s.args["persistent"] == "true") == persistent
			})
		}
		return d.is("property JMSXGroupFirstForConsumer") && sends(true) && sends(false)
	},
	"expired-on-arrival": func(d difference) bool {
		return d.readsDeadLetters() && len(d.baton) < len(d.activeMQ) && d.differsOnlyIn(func(send step) bool {
			return send.expired() && (strings.Contains(send.args["destination"], "topic") || d.wasRolledBack(send))
		})
	},
	"dead-letter-audit": func(d difference) bool {
		once := func(list string) []string { return slices.Compact(strings.Fields(list)) }
		return d.is("messages") && d.readsDeadLetters() && len(d.baton) > len(d.activeMQ) && slices.Equal(once(d.activeMQ), once(d.baton))
	},
	"map-keeps-transformation": func(d difference) bool {
		return d.is("body") && d.activeMQ == "" && d.send().args["transformation"] != "" && d.baton == d.send().body()
	},
	"map-transformation-text": func(d difference) bool {
		return d.is("body") && d.send().args["kind"] == "map" && d.subscription().args["transformation"] != "" &&
			strings.ContainsAny(d.send().body(), "\x00\U0001F600")
	},
	"transformation-of-another-consumer": func(d difference) bool {
		return d.is("transformation", "property transformation") && d.subscription().args["transformation"] == "" &&
			d.hasStep(func(s step) bool {
				return s.op == "subscribe" && s.args["transformation"] == strings.TrimPrefix(d.activeMQ, "String ")
			})
	},
	"stomp-10-escapes": func(d difference) bool {
		return d.is("escaped", "break") && d.send().args["escaped"] == "line\nbreak" && (d.baton == "line break" || d.baton == absent)
	},
	"selector-arithmetic-error": func(d difference) bool {
		arithmetic := d.hasStep(func(s step) bool { return regexp.MustCompile(`^n [/*%]`).MatchString(s.selector()) })
		text := d.hasStep(func(s step) bool { return s.args["n"] != "" || s.args["String n"] != "" })
		return arithmetic && text && (d.is("messages") || d.is("outcome") && d.activeMQ != "ok")
	},
	"selector-stomp-headers": func(d difference) bool {
		s := d.subscription()
		selected := s.args["select"]
		typed := comparesNumberOrBoolean.MatchString(s.selector()) || selected == "n" || selected == "flag"
		return s.protocol == overJMS && typed &&
			d.differsOnlyIn(func(send step) bool { return send.protocol == overSTOMP })
	},
	"stomp-selector-conversion": func(d difference) bool {
		s := d.subscription()
		if s.protocol == overSTOMP && s.args["select"] == "flag" {
			return len(d.baton) > len(d.activeMQ) &&
				d.differsOnlyIn(func(send step) bool { return send.args["Boolean flag"] != "" })
		}
		if s.protocol == overSTOMP && s.args["select"] == "n" {
			hasDecimalPoint := func(send step) bool { return send.args["Float n"]+send.args["Double n"] != "" }
			hasInteger := func(send step) bool {
				return send.args["Byte n"]+send.args["Short n"]+send.args["Integer n"]+send.args["Long n"] != ""
			}
			return len(d.baton) > len(d.activeMQ) && d.hasStep(hasDecimalPoint) && d.differsOnlyIn(hasInteger)
		}
		return s.protocol == overSTOMP && strings.HasSuffix(s.selector(), "flag") &&
			d.differsOnlyIn(func(send step) bool { return send.args["Boolean flag"] == "" })
	},
	"jms-user-id": func(d difference) bool {
		if !d.hasLogins() {
			return false
		}
		if d.is("messages") {
			return d.subscription().args["select"] == "JMSXUserID" && d.hasStep(func(s step) bool {
				_, isSet := s.args["String JMSXUserID"] // the value can be empty
				return isSet
			})
		}
		return d.is("JMSXUserID", "property JMSXUserID") && d.baton == absent
	},
	"reply-to-permission": func(d difference) bool {
		s := d.steps[d.step]
		forbidden := strings.HasSuffix(s.args["reply-to"], ".payroll") || strings.HasSuffix(s.args["reply-to"], ".old")
		return d.onlyBatonRefuses() && forbidden
	},
	"wildcard-permission": func(d difference) bool {
		s := d.steps[d.step]
		pattern := s.args["destination"]
		tooWide := strings.HasSuffix(pattern, "SCOPE.>") || strings.HasSuffix(pattern, "orders.>")
		return d.onlyBatonRefuses() && d.isRestricted() && s.op == "subscribe" && tooWide
	},
	"composite-permission": func(d difference) bool {
		twoEntries := strings.Contains(d.steps[d.step].args["destination"], "orders.eu,")
		return d.is("outcome") && d.baton == "ok" && d.isRestricted() && twoEntries
	},
	"schedule-temporary-destination": func(d difference) bool {
		s := d.steps[d.step]
		temporary := strings.Contains(s.args["destination"], "temp-queue")
		return d.onlyBatonRefuses() && d.isRestricted() && s.isScheduled() && temporary
	},
	"schedule-timestamp": func(d difference) bool {
		kept := d.message["expires"] == "0" || d.activeMQ == "0"
		return d.is("timestamp") && d.baton == "<now>" && d.send().isScheduled() && kept
	},
	"scheduler-invalid-request": func(d difference) bool {
		removes := d.steps[d.step].property("AMQ_SCHEDULER_ACTION") == "REMOVE"
		return d.onlyBatonRefuses() && removes && len(d.earlier[d.step-1].messages) == 0
	},
	"scheduler-composite": func(d difference) bool {
		once := slices.Compact(strings.Fields(d.activeMQ))
		return d.is("messages") && d.listsSchedules() && slices.Equal(once, strings.Fields(d.baton)) &&
			d.hasStep(func(s step) bool { return s.isScheduled() && strings.Contains(s.args["destination"], ",") })
	},
	"scheduler-list-format": func(d difference) bool {
		name := strings.TrimPrefix(d.field, "property ")
		asString := strings.HasPrefix(name, "AMQ_SCHEDULED_") && d.baton == "String "+d.send().property(name)
		neverExpires := d.is("expires") && d.baton == "0"
		formats := []string{"jms-advisory-json", "jms-map-xml", "jms-object-xml"}
		transformed := slices.Contains(formats, d.message["transformation"])
		asAdvisory := transformed && d.is("body", "content-length", "transformation")
		return d.listsSchedules() && (asString || neverExpires || asAdvisory)
	},
	"xa-delivery-count": func(d difference) bool {
		return d.is("property JMSXDeliveryCount") && d.baton != "Integer 1" && d.baton < d.activeMQ &&
			d.hasStep(func(s step) bool { return s.client == "manager" && s.op == "xa-rollback" })
	},
	// ActiveMQ is no reference for the rest of these programs. auditXA checks Baton instead.
	"xa-undecided-transaction": difference.followsUndecidedBranch,
}

var comparesNumberOrBoolean = regexp.MustCompile(`\bn [^']*$|\bflag\b`)

func TestManualListsEachIntendedDifference(t *testing.T) {
	page, err := os.ReadFile("../../baton/docs/reference/activemq-differences.md")
	require.NoError(t, err)
	for name := range intended {
		require.Equal(t, 1, strings.Count(string(page), "\n| `"+name+"` |"), "rows with the name %s", name)
	}
}

func (d difference) is(fields ...string) bool { return slices.Contains(fields, d.field) }

func (d difference) onlyInBaton() bool { return d.activeMQ == absent }

func (d difference) onlyBatonRefuses() bool {
	return d.is("outcome") && d.activeMQ == "ok" && d.baton != "timeout" && d.baton != "closed"
}

func (d difference) hasLogins() bool { return d.steps[0].args["login"] != "" }

// isRestricted reports whether the user of the step lacks some permissions.
func (d difference) isRestricted() bool { return strings.HasPrefix(d.steps[d.step].client, "user") }

func (d difference) listsSchedules() bool {
	return strings.HasSuffix(d.subscription().args["destination"], ".schedules")
}

// count returns the number of earlier steps with an operation.
func (d difference) count(op string) (n int) {
	for _, s := range d.steps[:d.step] {
		if s.op == op {
			n++
		}
	}
	return n
}

// wasReceived reports whether a client received the message in an earlier step.
func (d difference) wasReceived(label string) bool {
	return slices.ContainsFunc(d.earlier, func(r result) bool {
		return slices.ContainsFunc(r.messages, func(m fields) bool { return labelOf(m) == label })
	})
}

// followsSubscription reports whether a message was sent after a consumer had subscribed to groupA.
func (d difference) followsSubscription(label string) bool {
	return slices.ContainsFunc(d.steps[:d.indexOf(label)], func(s step) bool {
		return s.op == "subscribe" && s.client != "browser" && strings.Contains(s.args["destination"], "Consumer.A.")
	})
}

// createsGroupBeforeCommit reports whether a message went to the virtual topic in a transaction, and a later send of that
// transaction was the first use of groupA.
func (d difference) createsGroupBeforeCommit(label string) bool {
	sent := d.indexOf(label)
	created := slices.IndexFunc(d.steps, func(s step) bool { return s.client != "browser" && s.uses(groupA) })
	if sent < 0 || created <= sent || !d.steps[sent].uses(virtualA) {
		return false
	}
	end := sent + slices.IndexFunc(d.steps[sent:], func(s step) bool { return s.op != "send" || s.client != d.steps[sent].client })
	return created < end && d.steps[end].op == "commit" && d.steps[end].client == d.steps[sent].client
}

// followsRollback reports whether the client of the step has only received messages since a rollback.
func (d difference) followsRollback() bool {
	for _, s := range slices.Backward(d.steps[:d.step]) {
		if s.client == d.steps[d.step].client && s.op != "receive" {
			return s.op == "rollback"
		}
	}
	return false
}

// wasRolledBack reports whether a send belongs to a transaction that was rolled back.
func (d difference) wasRolledBack(send step) bool {
	later := d.steps[d.indexOf(labelOf(send.args)):]
	return later[slices.IndexFunc(later, func(s step) bool { return s.op != "send" })].op == "rollback"
}

// differsOnlyIn reports whether the lists of messages differ, and the first message that only one broker
// delivered satisfies a condition.
func (d difference) differsOnlyIn(condition func(send step) bool) bool {
	activeMQ := strings.Fields(d.activeMQ)
	baton := strings.Fields(d.baton)
	all := slices.Sorted(slices.Values(slices.Concat(activeMQ, baton)))
	i := slices.IndexFunc(all, func(label string) bool {
		return slices.Contains(activeMQ, label) != slices.Contains(baton, label)
	})
	return d.is("messages") && i >= 0 && condition(d.sendOf(all[i]))
}

// hasStep reports whether the current or an earlier step satisfies a condition.
func (d difference) hasStep(condition func(step) bool) bool {
	return slices.ContainsFunc(d.steps[:d.step+1], condition)
}

func (d difference) readsDeadLetters() bool {
	return strings.Contains(d.subscription().args["destination"], "DLQ.")
}

// expired reports whether a send has an expiry time that passes before any consumer subscribes.
func (s step) expired() bool { return s.args["ttl"] == "1" || s.args["expires"] == "1000" }

// selector returns the selector of a subscription or a browser, or "".
func (s step) selector() string {
	_, option, _ := strings.Cut(s.args["destination"], "consumer.selector=")
	return strings.Join(strings.Fields(option+s.args["selector"]), " ")
}

// jmsPrefetch returns the prefetch in the destination of a JMS subscription, or 0 if it has none.
func (s step) jmsPrefetch() int {
	_, options, _ := strings.Cut(s.args["destination"], "consumer.prefetchSize=")
	value, _, _ := strings.Cut(options, "&")
	n, _ := strconv.Atoi(value)
	return n
}

// uses reports whether a step names a destination, which is in JMS notation.
func (s step) uses(destination string) bool {
	_, name, _ := strings.Cut(destination, "://")
	own, _, _ := strings.Cut(s.args["destination"], "?")
	return strings.HasSuffix(own, "/"+name)
}

func (s step) isScheduled() bool {
	return s.property("AMQ_SCHEDULED_DELAY") != "" || s.property("AMQ_SCHEDULED_PERIOD") != ""
}

func (s step) durable() bool {
	return s.args["name"] != "" || s.args["activemq.subscriptionName"] != ""
}

// property returns the text of a property that a send sets.
func (s step) property(name string) string {
	for key, value := range s.args {
		if key == name || strings.HasSuffix(key, " "+name) {
			return value
		}
	}
	return ""
}

// isUnset reports whether a JMS send has no property with a name.
func (s step) isUnset(name string) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Keys(s.args)), func(key string) bool { return strings.HasSuffix(key, " "+name) })
}

// body returns the body of a send.
func (s step) body() string {
	if s.protocol == overSTOMP {
		return s.args["body"]
	}
	b, _ := base64.StdEncoding.DecodeString(s.args["body"])
	return string(b)
}
