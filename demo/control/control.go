// Package control lets another terminal do to a cluster what a console that
// launched it can do: the same verbs, by the same table, with the same forecast
// before and the same entries in the log. It speaks JSON over HTTP on a Unix
// socket that only its owner can open.
//
//	POST /v1/do     {"verb":"kill","target":"n2","dry_run":false}  →  Answer
//	GET  /v1/state                                                 →  State
//
// An error is answered with status 4xx and {"error":"..."}.
//
// Threads: a Server has one, runServe, and one for each request; Close ends and
// waits for all of them.
package control

import (
	"context"
	"errors"
)

// Errors of this package.
var (
	// ErrVerb says that there is no such verb, or that it has no such target.
	ErrVerb = errors.New("control: not understood")
	// ErrNotNow says that the verb does not fit the cluster as it is.
	ErrNotNow = errors.New("control: not possible now")
	// ErrNoCluster says that nobody listens at the socket.
	ErrNoCluster = errors.New("control: no demo runs there")
)

// Handler executes the requests of a [Server].
type Handler interface {
	// Do executes a request. It returns [ErrVerb] if the request is invalid, and [ErrNotNow] if the
	// state of the cluster does not allow it.
	Do(ctx context.Context, r Request) (Answer, error)
	// State returns the state of the cluster. The server fills in Place.
	State() State
}

// Request asks for a verb.
type Request struct {
	Verb   string `json:"verb"`
	Target string `json:"target,omitempty"` // a node, a process, "leader" or "follower"; none for what is done to all
	DryRun bool   `json:"dry_run,omitempty"`
}

// Answer says what was expected, and what was done.
type Answer struct {
	Verb     string   `json:"verb"`
	Target   string   `json:"target"`
	Forecast []string `json:"forecast"` // empty: nothing is put at risk
	Done     bool     `json:"done"`     // false after a dry run
	TookMS   int64    `json:"took_ms"`
	Undo     string   `json:"undo,omitempty"` // verb that takes it back
}

// State is what can be acted on.
type State struct {
	Cluster string   `json:"cluster"`
	Health  string   `json:"health"`
	Leader  string   `json:"leader,omitempty"`
	Targets []string `json:"targets"`
	Place
}

// Place is where ZooKeeper holds the cluster: what --zk and --zk-path say.
type Place struct {
	ZooKeeper []string `json:"zookeeper"`
	Path      string   `json:"zookeeper_path"`
}
