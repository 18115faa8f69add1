package fanout

import (
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// topicSettings holds what the configuration says about one regular topic. It does not change while the broker runs.
type topicSettings struct {
	text     string // the topic in STOMP notation
	policy   *policy.Policy
	hasRoute bool
}

// settingsOf returns the settings of a regular topic, which are valid until the next call. The router keeps the latest
// result, because each message needs it several times, and most producers repeat their topic.
func (r *Router) settingsOf(topic destination.Destination) *topicSettings {
	s := &r.topic
	if name, isSet := strings.CutPrefix(s.text, destination.TopicPrefix); !isSet || name != topic.Name {
		*s = topicSettings{text: topic.String(), policy: r.hub.PolicyFor(topic), hasRoute: r.hub.Config.Routes.Matches(topic)}
	}
	return s
}

func (r *Router) policyOf(d destination.Destination) *policy.Policy {
	if d.Kind == destination.Topic {
		return r.settingsOf(d).policy
	}
	return r.hub.PolicyFor(d)
}

func (r *Router) hasRoute(d destination.Destination) bool {
	if d.Kind == destination.Topic {
		return r.settingsOf(d).hasRoute
	}
	return !r.skipsRoutes && r.hub.Config.Routes.Matches(d)
}
