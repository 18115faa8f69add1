package adminapi

// Backlog counts the messages that remain in one queue or schedule of a broker. A node sends a JSON
// array of backlogs to a client that uses the shovel extension.
type Backlog struct {
	// Place is a human-readable location, such as "queue orders" or "the schedule for
	// /queue/orders".
	Place    string `json:"place"`
	Messages uint64 `json:"messages"`
	// AtLeast is true if counting stopped early, so that Messages is a lower bound.
	AtLeast bool `json:"at_least,omitempty"`
	// Unknown is true if the messages cannot be counted. Their number may be zero.
	Unknown bool `json:"unknown,omitempty"`
	// Reason explains why the messages were not delivered. It is empty if that is unknown.
	Reason string `json:"reason,omitempty"`
}
