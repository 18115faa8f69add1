package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ensemble/ensembletest"
	"baton/demo/supervisor"
	"baton/node/health"
	"baton/node/pkg/sleep"
	"baton/tui/data"
)

const (
	// agreeingSamples is the number of consecutive samples in which the verdict must be true.
	agreeingSamples = 3
	sampleInterval  = time.Second
	// busyAllowance extends the stated delays, because the machine may be busy.
	busyAllowance = 20 * time.Second
	// disturbingPause is the shortest pause of the machine that can make a timeout of the nodes expire.
	disturbingPause = trialElectionTimeout / 2
)

// For each fault of the demo, baton status and the console agree with an independent client and with
// the remaining redundancy. They show every running node. After the repair, they report no problem.
// The test also checks the detection times of the manual. To run one scenario and print its verdicts:
//
//	BATON_TESTS=all BATON_EXHAUSTIVE=1 go test -v -run 'TestVerdictAgreesWithReality/^cut:leader$' ./cmd/e2e
func TestVerdictAgreesWithReality(t *testing.T) {
	batontest.Long(t, "injects every fault into its own cluster")
	t.Parallel()
	run := func(t *testing.T, _ scenario) { runInChildProcess(t) }
	if os.Getenv(childTest) != "" {
		run = func(t *testing.T, s scenario) { startTrial(t, s).run() }
	}
	for _, s := range slices.Concat(combinedFaults, singleFaults(), ensembleFaults()) {
		t.Run(s.name(), func(t *testing.T) {
			if !slices.Contains(exampleScenarios, s.name()) {
				batontest.Exhaustive(t, "launches a cluster")
			}
			if s.servers > 0 {
				ensembletest.RequireInstalled(t)
			}
			t.Parallel()
			run(t, s)
		})
	}
}

// runInChildProcess runs the current subtest in a new process. The proxies of a cluster run in the
// process of its test. On a busy machine, one process gets too little processor time for several
// clusters, and their links would time out.
//
// A pause of the machine is a real fault that the subtest does not know of, and the status remembers
// it for minutes. Only a subtest that fails during such a pause runs again, on a new cluster.
func runInChildProcess(t *testing.T) {
	test, subtest, _ := strings.Cut(t.Name(), "/")
	pattern := "^" + test + "$/^" + regexp.QuoteMeta(subtest) + "$"
	batontest.RepeatAfterPause(t, disturbingPause, func() error {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=10m", "-test.run="+pattern)
		cmd.Env = append(os.Environ(), childTest+"=1")
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		if err == nil {
			require.Contains(t, string(out), "--- PASS: "+t.Name())
		}
		return err
	})
}

// A verdict is what baton status or the console reports.
type verdict struct {
	serves   bool
	healthy  bool
	headline string
	problems []health.Problem
	// observed holds the IDs of the nodes whose own status the verdict includes.
	observed []string
}

func (v verdict) String() string {
	text := v.headline
	for _, p := range v.problems {
		text += fmt.Sprintf("\n    %s %s %s: %s | %s", p.Severity.Label(), p.Kind, p.Label, p.Cause, p.Remedy)
	}
	return text
}

func (r *trial) statusVerdict() verdict {
	args := append([]string{"status", "-o", "json"}, strings.Fields(r.cluster.CLIFlags())...)
	out := baton(r.t, "", args...)
	var status struct {
		Health   string
		Reason   string
		Problems []health.Problem
		Nodes    []struct {
			Node   string
			Status *struct{}
		}
	}
	require.NoError(r.t, json.Unmarshal([]byte(out.stdout), &status), out.stderr)
	require.Equal(r.t, status.Health == "healthy", out.code == 0, "exit code %d for %s", out.code, status.Health)
	require.Equal(r.t, status.Health == "degraded", out.code == 1, "exit code %d for %s", out.code, status.Health)
	v := verdict{
		serves:   out.code <= 1,
		healthy:  out.code == 0,
		headline: status.Health + ": " + status.Reason,
		problems: status.Problems,
	}
	for _, n := range status.Nodes {
		if n.Status != nil {
			v.observed = append(v.observed, n.Node)
		}
	}
	return v
}

// consoleVerdict returns the verdict in the header of the demo's console.
func (r *trial) consoleVerdict() verdict {
	s := r.console.Snapshot()
	serving := []data.Health{data.HealthHealthy, data.HealthDegraded, data.HealthZKDown}
	v := verdict{
		serves:   slices.Contains(serving, s.Health),
		healthy:  s.Health == data.HealthHealthy,
		headline: s.Health.Label() + ": " + s.DegradedReason,
		problems: s.Problems,
	}
	for _, n := range s.Nodes {
		if n.Error == "" {
			v.observed = append(v.observed, n.ID)
		}
	}
	return v
}

// awaitAgreement samples the verdicts until they are true in a number of consecutive samples. The last
// of these samples is taken after the time hold. The test fails if the verdict is still false after
// the stated delay and busyAllowance.
func (r *trial) awaitAgreement(phase string, hold, delay time.Duration, samples int) {
	start := time.Now()
	sleep.For(r.t.Context(), hold-time.Duration(samples-1)*sampleInterval) // earlier samples would not count
	for agreed := 0; ; sleep.For(r.t.Context(), sampleInterval) {
		elapsed := time.Since(start)
		errs, report := r.sample()
		if len(errs) > 0 {
			if elapsed > delay+busyAllowance {
				r.t.Fatalf("%s, after %.0f s:\n%s\n%s", phase, elapsed.Seconds(), strings.Join(errs, "\n"), report)
			}
			r.t.Logf("%s, after %.0f s: %s", phase, elapsed.Seconds(), strings.Join(errs, "; "))
			agreed = 0
			continue
		}
		agreed++
		if agreed == samples {
			r.t.Logf("%s, after %.0f s:\n%s", phase, elapsed.Seconds(), report)
			return
		}
	}
}

// sample compares both verdicts with reality. It returns the differences, and the verdicts as text.
func (r *trial) sample() (errs []string, report string) {
	status := r.statusVerdict()
	console := r.consoleVerdict()
	served := r.client.served()
	wantServed := !r.scenario.outage || len(r.active) == 0
	if served != wantServed {
		errs = append(errs, fmt.Sprintf("client: served is %t, want %t", served, wantServed))
	}
	for _, e := range r.compare(status, served) {
		errs = append(errs, "baton status: "+e)
	}
	for _, e := range r.compare(console, r.demoClient.served()) {
		errs = append(errs, "console: "+e)
	}
	return errs, fmt.Sprintf("  baton status: %v\n  console: %v", status, console)
}

// compare returns the differences between a verdict and reality.
func (r *trial) compare(v verdict, served bool) (errs []string) {
	lost := r.lostTargets()
	if v.serves != served {
		errs = append(errs, fmt.Sprintf("serves is %t, but the client measures %t", v.serves, served))
	}
	if served && v.healthy != (len(lost) == 0) {
		errs = append(errs, fmt.Sprintf("healthy is %t, but the cluster has lost %v", v.healthy, lost))
	}
	for _, p := range r.cluster.Processes() {
		isNode := slices.Contains(r.cluster.NodeNames(), p.Name)
		if isNode && p.State == supervisor.StateRunning && !slices.Contains(v.observed, p.Name) {
			errs = append(errs, p.Name+" is running, but its status is missing")
		}
	}

	// Each lost target and each expected warning has exactly one entry. An outage adds one entry.
	want := slices.Compact(lost)
	if !served {
		want = append(want, string(health.OnCluster))
	}
	for _, f := range r.active {
		if f.warning != "" {
			want = append(want, string(f.warning))
		}
	}
	var got []string
	for _, p := range v.problems {
		switch {
		case p.Kind == health.QuarantinedLog && len(r.damage) > 0: // whether a repair leaves one depends on the seed
		case slices.Contains(want, string(p.Kind)):
			got = append(got, string(p.Kind))
		case p.Object == health.OnNode:
			got = append(got, p.Name)
		default:
			got = append(got, string(p.Object))
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		errs = append(errs, fmt.Sprintf("the problem list has entries for %v, want %v", got, want))
	}
	return errs
}
