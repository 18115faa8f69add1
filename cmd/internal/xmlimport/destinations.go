package xmlimport

import (
	"errors"
	"slices"
	"strings"

	"baton/node/broker/destination"
)

// destinationKinds maps the bean types and name prefixes of ActiveMQ's destinations.
var destinationKinds = map[string]destination.Kind{"queue": destination.Queue, "topic": destination.Topic}

// parseDestinations parses a name as ActiveMQDestination does. The name may be a comma-separated
// list, and a prefix such as topic:// overrides the kind.
func parseDestinations(text string, kind destination.Kind) (list []destination.Destination, err error) {
	if strings.Contains(text, "?") {
		return nil, errors.New("destination options after a question mark are not supported")
	}
	for name := range strings.SplitSeq(text, ",") {
		d := destination.Destination{Kind: kind, Name: strings.TrimSpace(name)}
		if d.Name == "" {
			continue
		}
		prefix, rest, hasPrefix := strings.Cut(d.Name, "://")
		if hasPrefix {
			switch prefix {
			case "temp-queue", "temp-topic":
				return nil, errors.New("temporary destinations cannot be configured")
			case "queue", "topic":
				d.Kind = destinationKinds[prefix]
				d.Name = strings.TrimSpace(rest)
			}
		}
		// Reduce repeated wildcards at the end, as in a.>.>, to one.
		for d.Name == ">.>" || strings.HasSuffix(d.Name, ".>.>") {
			d.Name = strings.TrimSuffix(d.Name, ".>")
		}
		d.Pattern, err = destination.CheckName(d.Name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	if len(list) == 0 {
		return nil, errors.New("the name is empty")
	}
	return list, nil
}

// destinations returns the destinations that a property names. It returns nil for a missing
// property, and for an invalid one, which it reports as unsupported.
func (n *node) destinations(kind destination.Kind) []destination.Destination {
	if n == nil {
		return nil
	}
	mayHaveBeans := n.valueNode() == nil || n.target != nil
	if mayHaveBeans {
		beans := n.beans()
		if len(beans) > 0 {
			return beans[0].destinationsOfBean() // only the first bean counts
		}
	}
	text, ok := n.text()
	if !ok {
		return nil
	}
	list, err := parseDestinations(text, kind)
	if err != nil {
		n.unsupported("Baton cannot use this name: %v. Correct it.", err)
		return nil
	}
	n.accept()
	return list
}

// destinationsOfBean is like destinations for a <queue> or <topic> bean.
func (n *node) destinationsOfBean() []destination.Destination {
	kind, ok := destinationKinds[n.beanType()]
	if !ok {
		return nil
	}
	name := n.property("physicalName")
	if name == nil {
		name = n.property("name", "constructor-arg")
	} else {
		n.property("name").notNeeded("physicalName overrides it.")
	}
	var list []destination.Destination
	_, hasText := name.text()
	isLiteral := hasText && name.target == nil // not a reference to another bean
	if isLiteral {
		list = name.destinations(kind)
	}
	if list == nil {
		n.unsupported("The destination has no usable physicalName, so it was omitted.")
		return nil
	}
	n.accept()
	return list
}

// selectedDestinations returns the destinations in the queue, topic or destination property of a
// bean, and that property.
func (c *converter) selectedDestinations(b *node) ([]destination.Destination, *node) {
	queue := b.property("queue")
	topic := b.property("topic")
	if topic != nil && queue != nil { // Spring sets attributes in alphabetical order, so topic replaces queue
		queue.notNeeded("ActiveMQ ignores queue if the element also has topic.")
		c.warn(queue, "ActiveMQ ignores queue if the element also has topic, so the settings were not applied to queues.")
	}
	switch {
	case topic != nil:
		return topic.destinations(destination.Topic), topic
	case queue != nil:
		return queue.destinations(destination.Queue), queue
	}
	p := b.property("destination")
	return p.destinations(destination.Queue), p
}

func formatDestinations(list []destination.Destination) string {
	var names []string
	for _, d := range list {
		names = append(names, d.String())
	}
	return strings.Join(names, ", ")
}

// convertDeclared converts the destinations that exist from the start.
func (c *converter) convertDeclared() {
	var names []string
	seen := map[destination.Destination]bool{}
	for _, b := range c.broker.property("destinations").beans() {
		list := b.destinationsOfBean()
		for _, d := range list {
			if d.Pattern {
				b.unsupported("Baton cannot declare the wildcard name %s. Declare each destination by its full name.", d)
			} else if !seen[d] {
				seen[d] = true
				names = append(names, d.String())
			}
		}
		if list != nil {
			b.convert("declare: %s", formatDestinations(list))
		}
	}
	if names != nil {
		c.output.config.set("declare", names)
	}
}
