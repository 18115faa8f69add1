package tui

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
	"baton/tui/diagram/diagramtest"
	"baton/tui/report"
)

// invariants are checked by TestFramesOfRandomFaults. They read the text of the screens.
var invariants = []invariant{
	{"an outage has one duration", checkOutageDurations},
	{"the phases and the clients count from the start of the outage", checkPhaseTimes},
	{"a replay has the times of the phase chart", checkReplayTimes},
	{"the duration of an outage changes little after its end", checkFinalOutages},
	{"no send is confirmed during an outage", checkOutageAgainstCounts},
	{"a problem is as old as its fault", checkProblemAges},
	{"a node has applied and stored at most what it has received", checkOwnPositions},
	{"a follower has at most what its leader has", checkFollowerPositions},
	{"the screens agree on the end of each log", checkLogEnds},
	{"the header counts the nodes that are shown in sync", checkInSyncCount},
	{"the lag is the distance to the leader", checkLagBytes},
	{"the diagram agrees with the rules and with its caption", checkDiagram},
	{"no column of the timeline has two serving leaders", checkOneLeaderPerColumn},
	{"the newest outage shows its duration", checkNewestOutageIsLabeled},
}

// Numbers of the screens.
const (
	overviewScreen    = 1
	electionScreen    = 2
	replicationScreen = 3
	logsScreen        = 4
	failoversScreen   = 5
)

// Patterns for the formats of a duration and of a log position.
const (
	durationPattern = `(\d[\d.]* m?s)`
	positionPattern = `(\d{1,3}(?: \d{3})*)(\??)`
)

// lastOutagePatterns find the duration of the last outage, by screen.
var lastOutagePatterns = map[int][]*regexp.Regexp{
	overviewScreen: {},
	failoversScreen: {
		regexp.MustCompile(durationPattern + ` outage:`),
	},
}

var (
	// loggedOutage finds the duration of an outage on the log screen.
	loggedOutage = regexp.MustCompile(durationPattern + ` outage ended`)
	epochRow     = regexp.MustCompile(`(?m)^│ +(\d+) +n\d +\d\d:\d\d:\d\d +\S+ +([^│]*?) *` + durationPattern + `? │`)
	causeRow     = regexp.MustCompile(`│ (\S+) +n=1 +` + durationPattern + ` │`)
)

func checkDiagram(f *frame) (compared int, err error) { return 1, diagramtest.Check(f.snap) }

// checkFinalOutages compares each outage that has ended with its value at the end of the run. The record of a further
// node can correct a duration within the tolerance that the manual states.
func checkFinalOutages(f *frame) (compared int, err error) {
	const tolerance = 500 * time.Millisecond
	final := f.run.last().Outages
	for i, o := range f.snap.Outages {
		if o.Ongoing || o.Accuracy != failover.Exact {
			continue
		}
		compared++
		if i >= len(final) || (final[i].Duration-o.Duration).Abs() > tolerance || o.End().After(f.snap.At.Add(tolerance)) {
			return compared, fmt.Errorf("the outage is %+v, but the run ends with %+v", o, final)
		}
	}
	return compared, nil
}

// checkOutageDurations compares each duration of an outage on the screens with the list in the snapshot.
func checkOutageDurations(f *frame) (compared int, err error) {
	compare := func(screen int, shown string, isMeant func(failover.Outage) bool) {
		compared++
		agrees := func(o failover.Outage) bool { return isMeant(o) && textfmt.Duration(o.Duration) == shown }
		if !slices.ContainsFunc(f.snap.Outages, agrees) && err == nil {
			err = fmt.Errorf("the outages are %+v, but the screen shows %q:\n%s", f.snap.Outages, shown, f.screen(screen))
		}
	}
	for _, row := range epochRow.FindAllStringSubmatch(f.screen(electionScreen), -1) {
		if row[3] != "" {
			compare(electionScreen, row[3], func(o failover.Outage) bool { return o.HasElection() && o.EpochBefore == parseNumber(row[1]) })
		}
	}
	for _, m := range loggedOutage.FindAllStringSubmatch(f.screen(logsScreen), -1) {
		compare(logsScreen, m[1], func(o failover.Outage) bool { return !o.Ongoing })
	}
	for screen, patterns := range lastOutagePatterns {
		for _, pattern := range patterns {
			if m := pattern.FindStringSubmatch(f.screen(screen)); m != nil {
				compare(screen, m[1], func(o failover.Outage) bool { return o == *f.snap.LastOutage() })
			}
		}
	}
	for _, row := range causeRow.FindAllStringSubmatch(f.screen(failoversScreen), -1) {
		compare(failoversScreen, row[2], func(o failover.Outage) bool { return strings.HasPrefix(o.Cause, row[1]) })
	}
	return compared, err
}

var (
	phaseRow      = regexp.MustCompile(`✓ (\w+ed|first receipt) +((?:about |at least )?` + durationPattern + `)`)
	slowestClient = regexp.MustCompile(`slowest after ` + durationPattern)
)

// parseDuration parses a duration that durationPattern has matched.
func parseDuration(text string) time.Duration {
	d, _ := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	return d
}

// checkPhaseTimes checks that the phases are in order, that the promotion ends the outage, and that the
// slowest client has waited at least until then.
func checkPhaseTimes(f *frame) (compared int, err error) {
	screen := f.screen(failoversScreen)
	o := f.snap.LastOutage()
	var previous time.Duration
	for _, row := range phaseRow.FindAllStringSubmatch(screen, -1) {
		compared++
		elapsed := parseDuration(row[3])
		wrongEnd := row[1] == "promoted" && row[2] != o.ElapsedText(f.snap.At)
		if wrongEnd || elapsed < previous || (!o.Ongoing && !o.HasElection()) {
			return compared, fmt.Errorf("see the phase %q:\n%s", row[1], screen)
		}
		previous = elapsed
	}
	m := slowestClient.FindStringSubmatch(screen)
	if m != nil && parseDuration(m[1]) < parseDuration(textfmt.Duration(o.Duration)) {
		return compared, fmt.Errorf("the clients returned during the outage:\n%s", screen)
	}
	return compared, nil
}

// checkReplayTimes checks that a replay has a step at the time of each phase on the failover screen.
func checkReplayTimes(f *frame) (compared int, err error) {
	beforeFault := len(f.model.ctx.Replay) < 2
	e := f.snap.LastElection()
	if beforeFault || e == nil || e.Outage != *f.snap.LastOutage() {
		return 0, nil
	}
	replay := f.screenAt(overviewScreen, 100, 45) // too narrow for the phase chart
	for _, row := range phaseRow.FindAllStringSubmatch(f.screen(failoversScreen), -1) {
		compared++
		if !regexp.MustCompile(`(?m)^ +\+?` + regexp.QuoteMeta(row[2])).MatchString(replay) {
			return compared, fmt.Errorf("the phase %q ends at %s:\n%s", row[1], row[2], replay)
		}
	}
	return compared, nil
}

// checkOutageAgainstCounts checks that the count of confirmed sends stands still while the last outage is said to last.
func checkOutageAgainstCounts(f *frame) (compared int, err error) {
	o := f.snap.LastOutage()
	if o == nil {
		return 0, nil
	}
	// An outage starts at the last sign of service, and a snapshot reads the counts before it reads the clock.
	const margin = 500 * time.Millisecond
	var counts []uint64
	for _, s := range f.run.frames {
		elapsed := s.At.Sub(o.Start)
		if elapsed > margin && elapsed < o.Elapsed(f.snap.At)-margin {
			counts = append(counts, s.Ledger.Confirmed)
		}
	}
	const producers = 4 // each can receive one late receipt
	if len(counts) > 0 && counts[len(counts)-1]-counts[0] > producers {
		err = fmt.Errorf("the confirmed sends rose from %d to %d during this outage:\n%s",
			counts[0], counts[len(counts)-1], f.screen(failoversScreen))
	}
	return 1, err
}

var (
	stopwatch    = regexp.MustCompile(`^.* failover ` + durationPattern)
	noLeaderAge  = regexp.MustCompile(`no leader for (\d+)s`)
	stoppedAge   = regexp.MustCompile(`(n\d) +(?:down|paused) for (\d+)s`)
	zooKeeperAge = regexp.MustCompile(`(zookeeper) +unreachable for (\d+)s`)
)

// checkProblemAges compares the ages in the list of problems with the stopwatch and with the times of the processes.
func checkProblemAges(f *frame) (compared int, err error) {
	screen := f.screen(overviewScreen)
	for _, m := range slices.Concat(stoppedAge.FindAllStringSubmatch(screen, -1), zooKeeperAge.FindAllStringSubmatch(screen, -1)) {
		p := f.snap.ProcessByName(m[1])
		if !p.Stopped() {
			continue
		}
		compared++
		if age := f.snap.At.Sub(p.Since); parseNumber(m[2]) != uint64(age.Seconds()) {
			return compared, fmt.Errorf("%s stopped %v ago:\n%s", p.Name, age, screen)
		}
	}

	watch := stopwatch.FindStringSubmatch(screen)
	age := noLeaderAge.FindStringSubmatch(screen)
	if watch == nil || age == nil {
		return compared, nil
	}
	elapsed := parseDuration(watch[1])
	const rounding = 50 * time.Millisecond
	if parseNumber(age[1]) < uint64((elapsed - rounding).Seconds()) {
		err = fmt.Errorf("the problem is younger than the failover:\n%s", screen)
	}
	return compared + 1, err
}

// checkReports checks that the demo's report and the recording's report state each outage as the screens do.
func checkReports(t *testing.T, run *recordedRun) {
	t.Helper()
	last := run.last()
	text := report.New(last, run.recording.Events(), run.recording.Start()).Text()
	for _, o := range last.Outages {
		want := o.Cause + ": " + o.Label(last.At)
		assert.Contains(t, text, want)
		if o.HasElection() && o.FindRun(last.Failovers) != nil {
			assert.Regexp(t, "promoted +"+o.DurationText(), text)
		}
		if run.output != "" {
			unwrapped := strings.Join(strings.Fields(run.output), " ")
			assert.Contains(t, unwrapped, want)
		}
	}
}

// positionRow is a row of the table of log positions.
type positionRow struct {
	node, state string
	stale       bool
	received    uint64
	flushed     uint64
	commit      uint64
	applied     uint64
	lag         string // the remaining columns
}

func (r positionRow) leads() bool {
	return strings.HasPrefix(r.state, "●") && !strings.Contains(r.state, "stale")
}

func (r positionRow) follows() bool {
	return slices.ContainsFunc([]string{"in sync", "lagging", "catching up"}, func(s string) bool { return strings.Contains(r.state, s) })
}

var positionRowPattern = regexp.MustCompile(`(?m)^│. (n\d) +(.*?)` + strings.Repeat(`  +`+positionPattern, 4) + ` (.*)│$`)

func (f *frame) positionRows() (rows []positionRow) {
	for _, m := range positionRowPattern.FindAllStringSubmatch(f.screen(replicationScreen), -1) {
		rows = append(rows, positionRow{
			node:     m[1],
			state:    m[2],
			stale:    m[4] != "",
			received: parseNumber(m[3]),
			flushed:  parseNumber(m[5]),
			commit:   parseNumber(m[7]),
			applied:  parseNumber(m[9]),
			lag:      m[11],
		})
	}
	return rows
}

// leaderRow returns the row of the leader. It returns false if there is no leader with a current status.
func (f *frame) leaderRow() (row positionRow, ok bool) {
	rows := f.positionRows()
	i := slices.IndexFunc(rows, func(r positionRow) bool { return r.leads() && !r.stale })
	if i < 0 {
		return row, false
	}
	return rows[i], true
}

// parseNumber parses digits that a pattern has matched. It ignores spaces.
func parseNumber(digits string) uint64 {
	n, _ := strconv.ParseUint(strings.ReplaceAll(digits, " ", ""), 10, 64)
	return n
}

func checkOwnPositions(f *frame) (compared int, err error) {
	for _, r := range f.positionRows() {
		compared++
		if r.flushed > r.received || r.commit > r.received || r.applied > r.commit {
			return compared, fmt.Errorf("see %s:\n%s", r.node, f.screen(replicationScreen))
		}
	}
	return compared, nil
}

// checkFollowerPositions does not compare the flushed positions, because a follower's disk can be faster.
func checkFollowerPositions(f *frame) (compared int, err error) {
	leader, ok := f.leaderRow()
	for _, r := range f.positionRows() {
		if !ok || !r.follows() {
			continue
		}
		compared++
		if r.received > leader.received || r.commit > leader.commit || r.applied > leader.applied {
			return compared, fmt.Errorf("see %s:\n%s", r.node, f.screen(replicationScreen))
		}
	}
	return compared, nil
}

var memberRow = regexp.MustCompile(`(?m)^│. (n\d) +\S.*?  +` + positionPattern + ` `)

func checkLogEnds(f *frame) (compared int, err error) {
	received := map[string]uint64{}
	for _, r := range f.positionRows() {
		received[r.node] = r.received
	}
	members, _, _ := strings.Cut(f.screen(electionScreen), "╰")
	for _, m := range memberRow.FindAllStringSubmatch(members, -1) {
		want, ok := received[m[1]]
		if !ok {
			continue
		}
		compared++
		if parseNumber(m[2]) != want {
			return compared, fmt.Errorf("see %s:\n%s\n%s", m[1], f.screen(electionScreen), f.screen(replicationScreen))
		}
	}
	return compared, nil
}

var inSyncCount = regexp.MustCompile(`^.* in sync (\d)/\d`)

func checkInSyncCount(f *frame) (compared int, err error) {
	screen := f.screen(replicationScreen)
	m := inSyncCount.FindStringSubmatch(screen)
	if m == nil {
		return 0, nil
	}
	var shown uint64
	for _, r := range f.positionRows() {
		if r.node == f.snap.Leader || strings.HasPrefix(r.state, "○") { // the symbol of a follower in sync
			shown++
		}
	}
	if shown != parseNumber(m[1]) {
		return 1, fmt.Errorf("the table has %d such nodes:\n%s", shown, screen)
	}
	return 1, nil
}

var lagBytes = regexp.MustCompile(`([\d.]+) (B|KiB|MiB)`)

// checkLagBytes checks the nodes that are behind. A lag can exceed the distance, because it counts acknowledged bytes.
func checkLagBytes(f *frame) (compared int, err error) {
	leader, ok := f.leaderRow()
	for _, r := range f.positionRows() {
		m := lagBytes.FindStringSubmatch(r.lag)
		logIsOpen := r.received > 0
		if !ok || m == nil || !logIsOpen || r.received > leader.received {
			continue
		}
		compared++
		value, _ := strconv.ParseFloat(m[1], 64)
		lag := value * map[string]float64{"B": 1, "KiB": 1 << 10, "MiB": 1 << 20}[m[2]]
		const rounding = 1.06 // the screen shows two digits
		if lag*rounding < float64(leader.received-r.received) {
			return compared, fmt.Errorf("see %s:\n%s", r.node, f.screen(replicationScreen))
		}
	}
	return compared, nil
}
