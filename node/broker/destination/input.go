package destination

import (
	"regexp"
	"strings"
)

// This file parses the names that operators enter in commands, in the console and in the admin API.

// schemes maps the JMS notation to the kinds of destinations.
var schemes = map[string]Kind{
	"queue://":      Queue,
	"topic://":      Topic,
	"temp-queue://": RemoteTempQueue,
	"temp-topic://": RemoteTempTopic,
}

// schemePattern matches the scheme of a URI.
var schemePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+-]*://`)

// ParseInput parses a destination that an operator has entered. It accepts the notation of [Parse], the JMS
// schemes such as queue://, and the [Label] of a durable subscription. A label cannot be a part of a
// composite destination. Any other scheme is an error. Error: ErrInvalid.
func ParseInput(text string) ([]Destination, error) {
	if client, name, ok := ParseLabel(text); ok {
		return []Destination{{Kind: Queue, Name: Label(Durable(client, name, 0))}}, nil
	}
	parts := strings.SplitN(text, ",", PartsMax+1)
	if len(parts) > PartsMax {
		return nil, tooLargef("a composite destination can have at most %d parts", PartsMax)
	}
	for i, part := range parts {
		part = strings.TrimLeft(part, " \t")
		scheme := schemePattern.FindString(part)
		if scheme == "" {
			continue
		}
		kind, known := schemes[scheme]
		if !known {
			return nil, invalidf("the scheme must be queue:// or topic://")
		}
		parts[i] = prefixes[kind] + part[len(scheme):]
	}
	return Parse(strings.Join(parts, ","))
}

// ParseQueue is like [ParseInput], but accepts only one queue or durable subscription, and returns its name.
// The name may contain wildcards, because the queue of a consumer group can have such a name. Error:
// ErrInvalid.
func ParseQueue(text string) (name string, err error) {
	list, err := ParseInput(text)
	switch {
	case err != nil:
		return "", err
	case len(list) > 1:
		return "", invalidf("expected one queue, but the name is a list of %d destinations", len(list))
	case list[0].Kind != Queue:
		return "", invalidf("expected a queue, but the name is a %s", list[0].Noun())
	}
	return list[0].Name, nil
}

// FormatQueue returns the text that [ParseQueue] reads as the queue with the given name. That is the name
// itself, unless it needs the prefix /queue/. The result for "" is "".
func FormatQueue(name string) string {
	if QueueNamed(name).IsSubscription() { // a client ID that starts with "//" makes the label resemble a scheme
		return name
	}
	hasScheme := strings.Contains(name, "://") && schemePattern.MatchString(name)
	isAmbiguous := strings.HasPrefix(name, "/") || strings.HasPrefix(name, " ") || hasScheme
	if isAmbiguous {
		return prefixes[Queue] + name
	}
	return name
}

// IsSubscription reports whether d is a durable subscription. Only [ParseInput] returns such a destination.
func (d Destination) IsSubscription() bool {
	_, _, isLabel := ParseLabel(d.Name)
	return d.Kind == Queue && isLabel
}

// Noun returns the kind of d for an error text, as in "temporary queue" or "topic wildcard".
func (d Destination) Noun() string {
	noun := "queue"
	if d.IsTopic() {
		noun = "topic"
	}
	switch {
	case d.IsSubscription():
		return "durable subscription"
	case d.Temporary():
		return "temporary " + noun
	case d.Pattern:
		return noun + " wildcard"
	}
	return noun
}
