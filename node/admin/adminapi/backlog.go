package adminapi

// Backlog counts messages that a broker still holds in one place. A node returns a JSON array of
// these to a client that uses the shovel extension.
type Backlog struct {
	// Place is a human-readable location, such as "queue orders" or "the schedule for
	// /queue/orders".
	Place    string `json:"place"`
	Messages uint64 `json:"messages"`
	// AtLeast is set if counting stopped at Messages.
	AtLeast bool `json:"at_least,omitempty"`
	// Unknown is set if the messages cannot be counted. There may be none.
	Unknown bool `json:"unknown,omitempty"`
	// Reason explains why the messages were not delivered. It is empty if that is unknown.
	Reason string `json:"reason,omitempty"`
}
