package adminapi

import "time"

// History is a node's record of conditions that a single status cannot show. Package health
// produces and interprets it. All times are by the node's clock.
type History struct {
	// Symptoms lists the conditions that currently hold. The number per kind is limited.
	Symptoms []Symptom `json:"symptoms,omitempty"`
	// Omitted counts, by kind, the symptoms that exceed that limit.
	Omitted map[string]int `json:"omitted,omitempty"`
	// Elections lists the most recent leader changes that the node has observed, oldest first.
	// It omits those that an operator requested.
	Elections []Election `json:"elections,omitempty"`
	// Crashes lists the node's recent starts that followed a crash, and LinkBreaks its recent
	// reconnections to the same leader. Both are oldest first, and omit requested faults.
	Crashes    []Fault `json:"crashes,omitempty"`
	LinkBreaks []Fault `json:"link_breaks,omitempty"`
	// Recoveries lists the cluster's last 16 forced recoveries, oldest first.
	Recoveries []ForcedRecovery `json:"recoveries,omitempty"`
	// Service is the newest period that [Client.ServicePeriods] returns, and ServicePeriods is their number.
	Service        ServicePeriod `json:"service,omitzero"`
	ServicePeriods int           `json:"service_periods,omitempty"`
}

// Fault is a crash or a broken replication link from which a node has recovered.
type Fault struct {
	At     time.Time `json:"at"`               // time of the recovery
	Leader string    `json:"leader,omitempty"` // other end of the link
}

// Symptom is a lasting condition of a node, destination, transaction or client. The kind determines
// which of the optional fields are set. A symptom contains no message content.
type Symptom struct {
	Kind  string    `json:"kind"`           // a health.Kind
	Name  string    `json:"name,omitempty"` // node ID, queue name, topic name, transaction ID, client name or setting
	Since time.Time `json:"since"`

	Client string `json:"client,omitempty"` // name or address of the responsible client
	Remote string `json:"remote,omitempty"` // the client's address
	// Connection is the ID of the client's connection. It is set only if Client does not identify
	// the connection, or if the symptom is a [Block], which has the same ID.
	Connection uint64 `json:"connection,omitempty"`

	Host      string `json:"host,omitempty"`      // host that has connection churn
	Operation string `json:"operation,omitempty"` // what was refused; a health.Operation
	Setting   string `json:"setting,omitempty"`   // setting that caused the refusals
	// InForce lists the configured policy keys that free the objects which a limit counts.
	InForce []string `json:"in_force,omitempty"`

	Prefetch int     `json:"prefetch,omitempty"`
	Messages uint64  `json:"messages,omitempty"` // number of affected messages, operations or connections
	Rate     float64 `json:"rate,omitempty"`     // recent increase of Messages per second
	Origin   string  `json:"origin,omitempty"`   // queue from which most dead letters come
	Others   int     `json:"others,omitempty"`   // number of further origins or stalled consumers, or of a backlog's consumers
	FsyncMS  int64   `json:"fsync_ms,omitempty"` // recent mean fsync time of a slow disk
	Details  string  `json:"details,omitempty"`  // reason, as a phrase
}

// Election is a leader change.
type Election struct {
	Epoch uint64    `json:"epoch"`
	At    time.Time `json:"at"` // when the node first led or followed the epoch
	// Previous is the leader before the change; empty if the node did not know it.
	Previous string `json:"previous,omitempty"`
}
