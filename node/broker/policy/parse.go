package policy

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"baton/node/broker/destination"
	"baton/node/pkg/bytesize"
	"baton/node/pkg/strictyaml"
)

// ruleYAML is one item of the "destinations" list. The package comment describes its keys.
type ruleYAML struct {
	Match, Prefetch strictyaml.Scalar
	JMSPrefetch     strictyaml.Scalar `yaml:"jms-prefetch"`
	IgnorePriority  strictyaml.Scalar `yaml:"ignore-priority"`
	InactiveTimeout strictyaml.Scalar `yaml:"inactive-timeout"`
	OfflineTimeout  strictyaml.Scalar `yaml:"offline-timeout"`
	Redelivery      struct {
		Max, Delay, Multiplier, Nack strictyaml.Scalar
		MaxDelay                     strictyaml.Scalar `yaml:"max-delay"`
		PoisonAck                    strictyaml.Scalar `yaml:"poison-ack"`
	}
	DeadLetter struct {
		Queue, Expired, Discard, Expiry strictyaml.Scalar
		NonPersistent                   strictyaml.Scalar `yaml:"non-persistent"`
	} `yaml:"dead-letter"`
	Expiry struct{ Default, Max strictyaml.Scalar }
	Limits struct {
		Messages, Bytes, Wait strictyaml.Scalar
		MessageSize           strictyaml.Scalar `yaml:"message-size"`
	}
	Alarm struct {
		Messages, Oldest strictyaml.Scalar
		NoConsumer       strictyaml.Scalar `yaml:"no-consumer"`
	}
	SlowSubscriber strictyaml.Mapping[struct{ Action, Messages, Timeout strictyaml.Scalar }] `yaml:"slow-subscriber"`
}

// Parse returns the rules under the "destinations" key of a node configuration file. The caller
// checks the other top-level keys. The base policy supplies the settings that a rule omits. Errors
// start with the line number.
func Parse(text []byte, base Policy) (Table, error) {
	var file struct {
		Destinations []strictyaml.Mapping[ruleYAML]
		Other        map[string]yaml.Node `yaml:",inline"`
	}
	if err := strictyaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	var t Table
	for _, item := range file.Destinations {
		r := Rule{Policy: base, Line: item.Line}
		switch err := item.Fields.applyTo(&r); {
		case err != nil:
			return nil, err
		case item.Fields.Match.Line == 0:
			return nil, strictyaml.Errorf(item.Line, "the rule has no \"match\" key: add one, such as match: /queue/orders.>")
		case slices.ContainsFunc(t, func(earlier Rule) bool { return earlier.Match == r.Match }):
			return nil, strictyaml.Errorf(item.Line, "duplicate rule for %s: only the first matching rule applies", r.Match)
		}
		if err := item.Fields.checkEffect(&r); err != nil {
			return nil, err
		}
		if _, _, isTemplate := splitTemplate(r.Policy.DeadLetter.Queue); isTemplate {
			if err := checkTemplate(r.Policy.DeadLetter.Queue, r.Match.Kind); err != nil {
				return nil, strictyaml.Errorf(item.Fields.DeadLetter.Queue.Line, "%w", err)
			}
			r.Policy.DeadLetter.Shared = base.DeadLetter.Queue
		}
		t = append(t, r)
	}
	return t, nil
}

// checkEffect returns an error for a setting that would have no effect in the rule.
func (y *ruleYAML) checkEffect(r *Rule) error {
	slow := r.Policy.SlowSubscriber
	slowLine := y.SlowSubscriber.Line
	topic := r.Match.Kind == destination.Topic
	switch {
	case slowLine > 0 && !topic:
		return strictyaml.Errorf(slowLine, "slow-subscriber applies to topics, but the rule matches %s: use limits for queues", r.Match)
	case slowLine > 0 && slow.Timeout > 0 && slow.Action != Block:
		return strictyaml.Errorf(slowLine, "timeout has no effect with action %s: remove the timeout, or use action %s", slow.Action, Block)
	case y.InactiveTimeout.Line > 0 && topic:
		return strictyaml.Errorf(y.InactiveTimeout.Line, "inactive-timeout applies to queues, but the rule matches %s: use offline-timeout for durable subscriptions", r.Match)
	case y.OfflineTimeout.Line > 0 && !topic:
		return strictyaml.Errorf(y.OfflineTimeout.Line, "offline-timeout applies to topics, but the rule matches %s: use inactive-timeout for queues", r.Match)
	case r.Policy.DeadLetter.TTL > 0 && r.Policy.DeadLetter.Discard:
		return strictyaml.Errorf(y.DeadLetter.Expiry.Line, "expiry has no effect with discard: remove one of them")
	}
	return nil
}

// applyTo copies the settings that are present in the YAML item to the rule. It returns the first
// error.
func (y *ruleYAML) applyTo(r *Rule) error {
	p, slow := &r.Policy, &y.SlowSubscriber.Fields
	return cmp.Or(
		strictyaml.Set(&r.Match, y.Match, ParseMatch),
		strictyaml.Set(&p.Prefetch, y.Prefetch, intParser("prefetch", 1)),
		strictyaml.Set(&p.JMSPrefetch, y.JMSPrefetch, intParser("jms-prefetch", 1)),
		strictyaml.Set(&p.IgnorePriority, y.IgnorePriority, strictyaml.ParseBool),
		strictyaml.Set(&p.IdleTimeout, y.InactiveTimeout, parseDuration),
		strictyaml.Set(&p.IdleTimeout, y.OfflineTimeout, parseDuration),
		strictyaml.Set(&p.Redelivery.Max, y.Redelivery.Max, intParser("max", -1)),
		strictyaml.Set(&p.Redelivery.Delay, y.Redelivery.Delay, parseDuration),
		strictyaml.Set(&p.Redelivery.Multiplier, y.Redelivery.Multiplier, parseMultiplier),
		strictyaml.Set(&p.Redelivery.MaxDelay, y.Redelivery.MaxDelay, parseDuration),
		strictyaml.Set(&p.Redelivery.Nack, y.Redelivery.Nack, enumParser("nack", NackRedeliver, NackDeadLetter)),
		strictyaml.Set(&p.Redelivery.RedeliverPoison, y.Redelivery.PoisonAck, parsePoisonAck),
		strictyaml.Set(&p.DeadLetter.Queue, y.DeadLetter.Queue, parseQueueName),
		strictyaml.Set(&p.DeadLetter.Expired, y.DeadLetter.Expired, strictyaml.ParseBool),
		strictyaml.Set(&p.DeadLetter.NonPersistent, y.DeadLetter.NonPersistent, strictyaml.ParseBool),
		strictyaml.Set(&p.DeadLetter.Discard, y.DeadLetter.Discard, strictyaml.ParseBool),
		strictyaml.Set(&p.DeadLetter.TTL, y.DeadLetter.Expiry, parseDuration),
		strictyaml.Set(&p.Expiry.Default, y.Expiry.Default, parseDuration),
		strictyaml.Set(&p.Expiry.Max, y.Expiry.Max, parseDuration),
		strictyaml.Set(&p.Limits.Messages, y.Limits.Messages, parseCount),
		strictyaml.Set(&p.Limits.Bytes, y.Limits.Bytes, bytesize.Parse),
		strictyaml.Set(&p.Limits.MessageSize, y.Limits.MessageSize, bytesize.Parse),
		strictyaml.Set(&p.Limits.Wait, y.Limits.Wait, parseWait),
		strictyaml.Set(&p.Alarm.Messages, y.Alarm.Messages, parseCount),
		strictyaml.Set(&p.Alarm.Oldest, y.Alarm.Oldest, parseDuration),
		strictyaml.Set(&p.Alarm.NoConsumer, y.Alarm.NoConsumer, strictyaml.ParseBool),
		strictyaml.Set(&p.SlowSubscriber.Action, slow.Action, enumParser("action", DropOldest, Block, Disconnect)),
		strictyaml.Set(&p.SlowSubscriber.Messages, slow.Messages, parseCount),
		strictyaml.Set(&p.SlowSubscriber.Timeout, slow.Timeout, parseDuration),
	)
}

// ParseMatch parses one queue or topic, such as /queue/orders.>. The name may contain wildcards.
func ParseMatch(text string) (destination.Destination, error) {
	list, err := destination.Append(nil, text)
	switch {
	case err != nil:
		return destination.Destination{}, fmt.Errorf("match: %w", err)
	case text[0] != '/' || len(list) != 1 || list[0].Kind != destination.Queue && list[0].Kind != destination.Topic:
		return destination.Destination{}, fmt.Errorf("invalid destination %q: use a single /queue/ or /topic/ name, which may contain wildcards", text)
	}
	return list[0], nil
}

func parseQueueName(text string) (string, error) {
	if pattern, err := destination.CheckName(text); err != nil || pattern {
		return "", fmt.Errorf("invalid queue %q: use the name of a single queue", text)
	}
	return text, nil
}

// parsePoisonAck reports whether the value of poison-ack selects redelivery.
func parsePoisonAck(text string) (bool, error) {
	action, err := enumParser("poison-ack", NackRedeliver, NackDeadLetter)(text)
	return action == NackRedeliver, err
}

func parseMultiplier(text string) (float64, error) {
	if v, err := strconv.ParseFloat(text, 64); err == nil && v >= 1 && v <= 1000 {
		return v, nil
	}
	return 0, fmt.Errorf("invalid multiplier %q: use a number from 1 to 1000", text)
}

func parseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	return 0, fmt.Errorf("invalid duration %q: use a value such as 500ms, 10s, 5m or 24h", text)
}

func parseWait(text string) (time.Duration, error) {
	if text == "unlimited" {
		return Unlimited, nil
	}
	d, err := parseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%w, or unlimited", err)
	}
	return d, nil
}

func parseCount(text string) (int64, error) {
	if v, err := strconv.ParseInt(text, 10, 64); err == nil && v >= 0 {
		return v, nil
	}
	return 0, fmt.Errorf("invalid number %q: use a non-negative integer", text)
}

func intParser(key string, lowest int64) func(string) (int, error) {
	return func(text string) (int, error) {
		if v, err := strconv.ParseInt(text, 10, 32); err == nil && v >= lowest {
			return int(v), nil
		}
		return 0, fmt.Errorf("%s is %q: use an integer from %d to %d", key, text, lowest, math.MaxInt32)
	}
}

func enumParser[T ~string](key string, values ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		if slices.Contains(values, T(text)) {
			return T(text), nil
		}
		return "", fmt.Errorf("unknown %s %q: use one of %s", key, text, strings.Trim(fmt.Sprintf("%q", values), "[]"))
	}
}
