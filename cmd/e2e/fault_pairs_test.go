package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/cluster/clustertest"
	"baton/demo/control"
	"baton/demo/fault"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
)

const (
	// samplePairs is the number of pairs that the test runs unless BATON_PAIRS is set.
	samplePairs = 24
	// settleTime is the time after a fault in which the election timeout and the ZooKeeper session timeout expire.
	settleTime = 7 * time.Second
	// noticeableWait is the shortest wait that affects a producer.
	noticeableWait = trialElectionTimeout
	// sameNode is the target of a second fault that hits the follower which has the first one.
	sameNode = "same"
)

// A faultStep is an action of the demo. Its target is "leader", "follower", "zookeeper" or sameNode. A follower
// is one without a fault.
type faultStep struct{ action, target string }

// faultPairs returns each ordered pair of faults that the demo accepts.
func faultPairs() (pairs [][2]faultStep) {
	faults := []faultStep{{"kill", cluster.ZooKeeperName}, {"pause", cluster.ZooKeeperName}}
	var onSameNode []faultStep
	for _, action := range []string{"kill", "pause", "cut", "cut-zookeeper", "throttle", "fill-disk", "hang-disk", "wipe"} {
		faults = append(faults, faultStep{action, fault.LeaderNode}, faultStep{action, fault.FollowerNode})
		onSameNode = append(onSameNode, faultStep{action, sameNode})
	}
	for _, first := range faults {
		seconds := faults
		if first.target == fault.FollowerNode {
			seconds = slices.Concat(faults, onSameNode)
		}
		for _, second := range seconds {
			sameTarget := second.target == sameNode || (first.target == cluster.ZooKeeperName && second.target == first.target)
			refused := first.action == "kill" || (first.action == "pause" && second.action == "pause")
			if !sameTarget || !refused {
				pairs = append(pairs, [2]faultStep{first, second})
			}
		}
	}
	return pairs
}

// The test applies two faults to a demo. The console's forecast for the second fault must agree with what independent
// clients then observe. The console's advice must lead back to a healthy cluster.
//
// BATON_SEED selects the sample, and BATON_PAIRS sets its size. A size of 1000 runs all pairs.
func TestForecastsAgreeWithFaultPairs(t *testing.T) {
	batontest.Long(t, "runs a demo for each pair of faults")
	t.Parallel()
	size, err := strconv.Atoi(cmp.Or(os.Getenv("BATON_PAIRS"), strconv.Itoa(samplePairs)))
	require.NoError(t, err, "invalid BATON_PAIRS")
	pairs := faultPairs()
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	rng.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })

	for _, pair := range pairs[:min(size, len(pairs))] {
		first, second := pair[0], pair[1]
		t.Run(fmt.Sprintf("%s:%s,%s:%s", first.action, first.target, second.action, second.target), func(t *testing.T) {
			t.Parallel()
			if os.Getenv(childTest) == "" {
				runInChildProcess(t)
				return
			}
			startPairTrial(t).run(first, second)
		})
	}
}

// A pairTrial is a demo with its console, and one independent client for each node.
type pairTrial struct {
	t        *testing.T
	console  *console
	stateDir string
	basePort int
	clients  map[string]*serviceProbe // by node ID
}

var pairNodes = []string{"n1", "n2", "n3"}

func startPairTrial(t *testing.T) *pairTrial {
	r := &pairTrial{t: t, stateDir: t.TempDir(), basePort: clustertest.FreeBase(t), clients: map[string]*serviceProbe{}}
	r.console = openConsoleIn(t, r.stateDir, "demo", "--base-port", strconv.Itoa(r.basePort), "--record", "off",
		"--data-dir", memoryDir(t), "--election-timeout", trialElectionTimeout.String())
	r.console.until("HEALTHY")
	r.chaos(fault.CatchUpLimit) // turns the slow catch-up off
	for _, id := range pairNodes {
		const stompOffset = 3
		r.clients[id] = startServiceProbe(t, []string{r.address(id, stompOffset)}, roundTripInterval)
	}
	return r
}

// address returns the address of a node's port that has the given offset in the node's block of ports.
func (r *pairTrial) address(id string, offset int) string {
	return fmt.Sprint("127.0.0.1:", r.basePort+10*slices.Index(pairNodes, id)+offset)
}

// chaos runs an action, and returns the text of its confirmation dialog.
func (r *pairTrial) chaos(words ...string) (forecast string) {
	r.t.Helper()
	args := append([]string{"chaos", "--base-port", strconv.Itoa(r.basePort), "-o", "json"}, words...)
	out := batonWith(r.t, []string{"XDG_STATE_HOME=" + r.stateDir}, "", args...)
	require.Zero(r.t, out.code, "%v: %s", words, out.stderr)
	var response control.Response
	require.NoError(r.t, json.Unmarshal([]byte(out.stdout), &response))
	forecast = strings.Join(response.Forecast, " ")
	r.t.Logf("%v: %s", words, forecast)
	return forecast
}

func (r *pairTrial) run(first, second faultStep) {
	leader := r.awaitService()
	firstTarget := r.resolve(first.target, leader, "")
	r.chaos(first.action, firstTarget)
	sleep.For(r.t.Context(), settleTime)
	leader = r.awaitService()

	forecast := r.chaos(second.action, r.resolve(second.target, leader, firstTarget))
	injected := time.Now()
	sleep.For(r.t.Context(), settleTime)
	if stopsService.MatchString(forecast) {
		r.checkOutage(forecast, leader, injected)
	} else {
		r.checkService(forecast, leader, injected)
	}
	r.followAdvice()
	assert.Empty(r.t, reportsLoss.FindString(r.console.output()), "the console has reported a loss")
}

// resolve returns the name of the process that the target of a faultStep stands for.
func (r *pairTrial) resolve(target, leader, firstTarget string) string {
	switch target {
	case fault.LeaderNode:
		return leader
	case fault.FollowerNode:
		i := slices.IndexFunc(pairNodes, func(id string) bool { return id != leader && id != firstTarget })
		return pairNodes[i]
	case sameNode:
		return firstTarget
	}
	return target
}

// servingSince returns the ID of a node that has confirmed a send after the given time, or "".
func (r *pairTrial) servingSince(since time.Time) string {
	for id, client := range r.clients {
		if client.servedSince(since) {
			return id
		}
	}
	return ""
}

// awaitService waits until a node confirms a send, and returns its ID.
func (r *pairTrial) awaitService() string {
	r.t.Helper()
	start := time.Now()
	for r.servingSince(start) == "" {
		require.Less(r.t, time.Since(start), busyAllowance, "no send is confirmed:\n%s", r.console.screen())
		sleep.For(r.t.Context(), roundTripInterval/5)
	}
	return r.servingSince(start)
}

// Statements of a forecast.
var (
	stopsService  = regexp.MustCompile(`Producers block`)
	keepsLeader   = regexp.MustCompile(`n\d remains leader`)
	namesWinners  = regexp.MustCompile(`((?:n\d(?:, | or )?)+) takes over`)
	awaitsCatchUp = regexp.MustCompile(`Producers wait until n\d has caught up`)
	electsNone    = regexp.MustCompile(`No leader can be elected`)
	promisesSends = regexp.MustCompile(`Producers are not affected|the leader keeps serving`)
)

// checkService checks a forecast which says that sends are confirmed. Unless it names other winners, the leader must stay.
func (r *pairTrial) checkService(forecast, leader string, injected time.Time) {
	r.t.Helper()
	winners := leader
	match := namesWinners.FindStringSubmatch(forecast)
	if match != nil {
		winners = match[1]
	}
	if promisesSends.MatchString(forecast) {
		assert.Less(r.t, longestGap(r.clients[leader].times(), injected), noticeableWait, "the producers are affected")
	}
	next := r.awaitService()
	if strings.Contains(winners, next) {
		return
	}

	// A forecast covers one election. A second one follows if a throttled follower needs more than the quorum
	// timeout to catch up with the winner.
	events := r.eventsSince(injected)
	if slow := suspectsSlowLeader.FindStringSubmatch(events); slow != nil && awaitsCatchUp.MatchString(forecast) {
		next = slow[1]
	}
	assert.Contains(r.t, winners, next, "another node leads:\n%s", events)
}

// suspectsSlowLeader matches the event of a follower whose leader has missed the deadline of a record.
var suspectsSlowLeader = regexp.MustCompile(`suspects leader (n\d): n\d replicates too slowly`)

// eventsSince returns the events of each node after the given time, one per line.
func (r *pairTrial) eventsSince(since time.Time) string {
	var lines strings.Builder
	for _, id := range pairNodes {
		ctx, cancel := context.WithTimeout(r.t.Context(), noticeableWait)
		_ = r.admin(id).Events(ctx, 0, func(e adminapi.Event) { // the stream has no end
			if e.At.After(since) {
				fmt.Fprintf(&lines, "%.3f %s %s\n", e.At.Sub(since).Seconds(), e.Node, e.Text)
			}
		})
		cancel()
	}
	return lines.String()
}

// longestGap returns the longest time without a round trip, from the given time until now.
func longestGap(roundTrips []time.Time, from time.Time) (longest time.Duration) {
	for _, at := range roundTrips {
		if at.After(from) {
			longest = max(longest, at.Sub(from))
			from = at
		}
	}
	return max(longest, time.Since(from))
}

// checkOutage checks a forecast which says that no send is confirmed.
func (r *pairTrial) checkOutage(forecast, leader string, injected time.Time) {
	r.t.Helper()
	assert.Empty(r.t, r.servingSince(injected.Add(noticeableWait)), "a node confirms sends")
	leaders := r.nodesInLeaderRole()
	if keepsLeader.MatchString(forecast) {
		assert.Contains(r.t, leaders, leader, "the leader has lost its role")
	}
	if keepsLeader.MatchString(forecast) || electsNone.MatchString(forecast) {
		assert.Subset(r.t, []string{leader}, leaders, "a leader was elected")
	}
}

// status requests the status of a node. A paused node does not respond.
func (r *pairTrial) status(id string) (adminapi.Status, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), noticeableWait)
	defer cancel()
	return r.admin(id).Status(ctx)
}

func (r *pairTrial) admin(id string) *adminapi.Client {
	const adminOffset = 1
	return &adminapi.Client{Address: r.address(id, adminOffset)}
}

// nodesInLeaderRole returns the IDs of the responding nodes that lead the newest epoch.
func (r *pairTrial) nodesInLeaderRole() []string {
	epochs := map[string]uint64{}
	var newest uint64
	for _, id := range pairNodes {
		status, err := r.status(id)
		newest = max(newest, status.Epoch)
		if err == nil && status.Role == adminapi.RoleLeader {
			epochs[id] = status.Epoch
		}
	}
	maps.DeleteFunc(epochs, func(_ string, epoch uint64) bool { return epoch < newest })
	return slices.Sorted(maps.Keys(epochs))
}

// Instructions in the console's line "Next:".
var (
	adviceLine     = regexp.MustCompile(`(?m)Next: (.*?) *(?:Injected: .*)?$`)
	adviceToUndo   = regexp.MustCompile(`^press +U +to `)
	adviceToWatch  = regexp.MustCompile(`restart (n\d) and watch it catch up`)
	adviceToAct    = regexp.MustCompile(`^press +x +to ((?:start|resume|heal) .*?)(?:,? or .*)?$`)
	adviceToReplay = regexp.MustCompile(`^press +A +to replay`)
)

// reportsLoss matches the console's count of lost messages, unless it is 0.
var reportsLoss = regexp.MustCompile(`[1-9]\d*\+? LOST`)

// followAdvice does what the console suggests, until the cluster is healthy and confirms sends.
func (r *pairTrial) followAdvice() {
	r.t.Helper()
	var previous string
	for lastStep := time.Now(); ; sleep.For(r.t.Context(), sampleInterval) {
		screen := r.console.screen()
		if strings.Contains(screen, "HEALTHY") && r.servingSince(time.Now().Add(-sampleInterval)) != "" {
			return
		}
		require.Less(r.t, time.Since(lastStep), repairDelay+busyAllowance, "the advice does not help:\n%s", screen)
		advice := adviceLine.FindStringSubmatch(screen)
		if advice == nil || advice[1] == previous {
			continue
		}
		previous = advice[1]
		if r.follow(advice[1]) {
			lastStep = time.Now()
		}
	}
}

// follow carries out one piece of advice. It returns false for advice that needs no action.
func (r *pairTrial) follow(advice string) bool {
	r.t.Helper()
	r.t.Log("Next:", advice)
	switch {
	case adviceToUndo.MatchString(advice):
		r.console.typed("U")
		watched := adviceToWatch.FindStringSubmatch(advice)
		if watched != nil {
			r.awaitCatchUp(watched[1])
		}
	case adviceToAct.MatchString(advice):
		firstOption := adviceToAct.FindStringSubmatch(advice)[1]
		var verb string
		for step := range strings.SplitSeq(firstOption, " and ") {
			words := strings.Fields(strings.ToLower(step))
			if len(words) > 1 {
				verb = words[0] // a step without a verb repeats the previous one
			}
			r.chaos(verb, words[len(words)-1])
		}
	case adviceToReplay.MatchString(advice):
		r.awaitService() // the advice must not ignore an outage
		r.console.typed("A")
		r.console.until("to return to the live view")
		r.console.typed("\x1b")
	default:
		return false
	}
	return true
}

// awaitCatchUp waits until a restarted node is in sync or leads.
func (r *pairTrial) awaitCatchUp(id string) {
	r.t.Helper()
	assert.Eventually(r.t, func() bool {
		status, _ := r.status(id) // fails until the node has started
		return status.State == adminapi.StateInSync || status.State == adminapi.StateServing
	}, busyAllowance, sampleInterval/5, "%s does not catch up", id)
}
