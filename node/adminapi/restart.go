package adminapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"baton/node/pkg/textfmt"
	"baton/zkclient/resolver"
)

// The ways in which a node ends on request. They are the values of the field "reason" of a
// [KindStopping] event.
const (
	CauseStop    = "stop"    // the node shuts down cleanly and exits
	CauseRestart = "restart" // the node shuts down cleanly and starts again
	CauseKill    = "kill"    // the node ends without clean-up and starts again after a delay
)

const (
	// DefaultKillDelay and MaxKillDelay are the default and the limit of the time for which a killed
	// node stays down. The limit is shorter than the liveness probe of the Kubernetes manifests allows.
	DefaultKillDelay = 10 * time.Second
	MaxKillDelay     = 30 * time.Second
	// DefaultReturnTimeout is the default of [Cluster.ReturnTimeout].
	DefaultReturnTimeout = time.Minute
)

// StopNotice tells an operator how a stopped node returns.
const StopNotice = "The node stays down until you start it on its host, for example with systemctl start baton. " +
	"A container may restart automatically."

// RollingRestartNotice tells an operator how a rolling restart of a cluster with the given number of
// members affects clients.
func RollingRestartNotice(members int) string {
	if members == 1 {
		return "The cluster accepts no messages while its only node restarts."
	}
	return "The nodes restart one at a time, and the leader is last. Clients reconnect when it transfers leadership."
}

// DiscardNotice tells an operator that a leader discards its waiting sends when it steps down. It returns "" if there
// are none.
func DiscardNotice(sends Sends) string {
	if sends.Waiting == 0 {
		return ""
	}
	return "The leader discards " + sends.StopResult().Describe() + ", which it has not confirmed."
}

// StopResult is the response to a leadership transfer, and to a request that stops, restarts or kills a node.
type StopResult struct {
	// DiscardedSends is the value of Sends.Waiting when the node accepted the request. The event
	// [KindSendsDiscarded] has the final number.
	DiscardedSends int `json:"discarded_sends,omitempty"`
	// AtLeast is true if connections held further sends, which the leader had not read.
	AtLeast bool `json:"discarded_at_least,omitempty"`
}

// StopResult returns what the leader would discard if it stopped serving clients now.
func (s Sends) StopResult() StopResult {
	return StopResult{DiscardedSends: s.Waiting, AtLeast: s.Unread && s.Waiting > 0}
}

// Describe returns a phrase such as "at least 3 waiting sends".
func (r StopResult) Describe() string {
	text := textfmt.Count(r.DiscardedSends, "waiting send")
	if r.AtLeast {
		return "at least " + text
	}
	return text
}

// requestStop posts a request whose response is a [StopResult].
func (c *Client) requestStop(ctx context.Context, path string, query url.Values) (result StopResult, err error) {
	err = c.callJSON(ctx, http.MethodPost, path, c.withForce(query), &result)
	return result, err
}

// Restart asks the node to stop gracefully and to start again. It returns before the node has
// stopped. The node refuses if it would not start.
func (c *Client) Restart(ctx context.Context) (StopResult, error) {
	return c.requestStop(ctx, "/v1/restart", url.Values{})
}

// CheckRestart returns an error if the node would not start with its current files. It changes nothing.
func (c *Client) CheckRestart(ctx context.Context) error {
	return c.callJSON(ctx, http.MethodPost, "/v1/restart", url.Values{"dry_run": {"true"}}, nil)
}

// Kill asks the node to end without any clean-up, and to start again after a delay of at most
// [MaxKillDelay]. The node refuses if it would not start.
func (c *Client) Kill(ctx context.Context, delay time.Duration) (StopResult, error) {
	return c.requestStop(ctx, "/v1/kill", url.Values{"delay": {delay.String()}})
}

// Cluster stops and restarts nodes for the commands and the console. Each operation reads the
// current statuses, checks the quorum, and gets the leader's agreement. A refusal is a
// [QuorumRiskError].
type Cluster struct {
	Nodes map[string]string // admin addresses by node ID
	HTTP  *http.Client
	Force bool // skip the quorum check
	// Network is the network that HTTP uses; nil means the operating system's.
	Network resolver.Network
	// ReturnTimeout is the time in which a restarted node must return, and then again the time in which it must catch up.
	// It must be positive. It does not limit the opening of the store.
	ReturnTimeout time.Duration
	// Progress, if not nil, receives a sentence for each step of a restart.
	Progress func(node, text string)
}

// Stop stops a node gracefully. It returns before the node has stopped.
func (c Cluster) Stop(ctx context.Context, id string) (StopResult, error) {
	if err := c.reserveStop(ctx, id); err != nil {
		return StopResult{}, err
	}
	return c.client(id).Shutdown(ctx)
}

// Kill ends a node as in a crash; see [Client.Kill]. It does not wait for the node to return.
func (c Cluster) Kill(ctx context.Context, id string, delay time.Duration) (StopResult, error) {
	if err := c.client(id).CheckRestart(ctx); err != nil { // a refusal must not leave a reservation
		return StopResult{}, err
	}
	if err := c.reserveStop(ctx, id); err != nil {
		return StopResult{}, err
	}
	return c.client(id).Kill(ctx, delay)
}

// Restart restarts a node, and waits until the new process is ready.
func (c Cluster) Restart(ctx context.Context, id string) (StopResult, error) {
	if err := c.client(id).CheckRestart(ctx); err != nil {
		return StopResult{}, err
	}
	return c.restartChecked(ctx, id, "")
}

// CheckRestartAll returns the members, or an error unless all of them are in sync and would start
// again.
func (c Cluster) CheckRestartAll(ctx context.Context) (members []string, err error) {
	availability := AvailabilityOf(c.reports(ctx))
	if err := availability.CheckRollingRestart(); err != nil {
		return nil, err
	}
	for _, id := range availability.Memberships[0].Nodes {
		if c.Nodes[id] == "" {
			return nil, fmt.Errorf("cannot restart %s, because its admin address is unknown: see baton status", id)
		}
		if err := c.client(id).CheckRestart(ctx); err != nil {
			return nil, err
		}
	}
	return availability.Memberships[0].Nodes, nil
}

// RestartAll restarts all members, one at a time and the leader last. It changes nothing unless
// [Cluster.CheckRestartAll] succeeds. It stops at the first error, and returns the nodes that it has
// restarted and the sum of their results.
func (c Cluster) RestartAll(ctx context.Context) (restarted []string, sum StopResult, err error) {
	remaining, err := c.CheckRestartAll(ctx)
	if err != nil {
		return nil, sum, err
	}
	total := len(remaining)
	for len(remaining) > 0 {
		leader := AvailabilityOf(c.reports(ctx)).Leader // the leader can change between the steps
		firstFollower := slices.IndexFunc(remaining, func(id string) bool { return id != leader })
		next := max(0, firstFollower) // 0 if only the leader remains
		id := remaining[next]
		step := fmt.Sprintf(" (%d of %d)", len(restarted)+1, total)
		result, err := c.restartChecked(ctx, id, step)
		sum.DiscardedSends += result.DiscardedSends
		sum.AtLeast = sum.AtLeast || result.AtLeast
		if err != nil {
			return restarted, sum, fmt.Errorf("%w; the rolling restart stopped after %d of %d nodes", err, len(restarted), total)
		}
		restarted = append(restarted, id)
		remaining = slices.Delete(remaining, next, next+1)
	}
	return restarted, sum, nil
}

// restartChecked restarts a node that has passed [Client.CheckRestart], and waits for it. `step` is
// appended to the progress messages.
func (c Cluster) restartChecked(ctx context.Context, id, step string) (StopResult, error) {
	old, err := c.status(ctx, id)
	if err != nil {
		return StopResult{}, err
	}
	if err := c.reserveStop(ctx, id); err != nil {
		return StopResult{}, err
	}
	result, err := c.client(id).Restart(ctx)
	if err != nil {
		return StopResult{}, err
	}
	text := "restarting " + id + step
	if result.DiscardedSends > 0 {
		text += "; it discards " + result.Describe()
	}
	c.report(id, text)
	return result, c.awaitRestarted(ctx, id, step, old.StartedAt)
}

// reserveStop checks the quorum and asks the leader whether a node may stop. The leader decides one
// request at a time, so a check that has become outdated cannot cost the quorum. With c.Force, it still
// informs the leader, but always returns nil.
func (c Cluster) reserveStop(ctx context.Context, id string) error {
	availability := AvailabilityOf(c.reports(ctx))
	err := availability.CheckStop(id)
	if err != nil && !c.Force {
		return err
	}
	if availability.Leader == "" || availability.Leader == id { // a leader checks the request itself
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	err = c.client(availability.Leader).ReserveStop(ctx, id)
	if c.Force {
		return nil
	}
	if _, unreachable := errors.AsType[*UnreachableError](err); unreachable {
		return QuorumRiskError(fmt.Sprintf("refusing to stop %s: the leader %s does not respond, so the quorum cannot be checked",
			id, availability.Leader))
	}
	return err
}

// reports requests the status of all nodes. It omits a node that denies access, because that node is
// running and the leader's view of it applies.
func (c Cluster) reports(ctx context.Context) []NodeReport {
	ids := slices.Sorted(maps.Keys(c.Nodes))
	list := make([]NodeReport, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			s, err := c.status(ctx, id)
			switch {
			case err == nil:
				list[i] = NodeReport{Node: id, Status: &s}
			case errors.Is(err, ErrDenied): // the entry stays empty, and is deleted below
			default:
				list[i] = NodeReport{Node: id, Unreachable: AbsenceOf(err), Error: err.Error(), Startup: StartupOf(err)}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(list, func(r NodeReport) bool { return r.Node == "" })
}

// status requests the status of one node, with a timeout.
func (c Cluster) status(ctx context.Context, id string) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	return c.client(id).Status(ctx)
}

func (c Cluster) client(id string) *Client {
	return &Client{Address: c.Nodes[id], HTTP: c.HTTP, Force: c.Force}
}

// report passes a progress message to c.Progress, if that is set.
func (c Cluster) report(id, text string) {
	if c.Progress != nil {
		c.Progress(id, text)
	}
}
