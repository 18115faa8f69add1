package setupcmd

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/cmd/batontest"
	"baton/node/health"
)

// alertOf names the alert for a problem that the leader reports. Add each new kind here. If no node can
// report the kind, also add a rule and an entry in incidents.
var alertOf = map[health.Kind]string{
	health.NoLeader:           "BatonNoQuorum",
	health.QuorumLost:         "BatonNoQuorum",
	health.SecondCluster:      "BatonProblem",
	health.Halted:             "BatonProblem",
	health.ZooKeeperLost:      "BatonZooKeeperLost",
	health.ZooKeeperServer:    "BatonProblem",
	health.DataLost:           "BatonProblem",
	health.RepeatedCrashes:    "BatonProblem",
	health.UnstableLink:       "BatonProblem",
	health.DiskFull:           "BatonProblem",
	health.DiskSlow:           "BatonProblem",
	health.CorruptIndex:       "BatonProblem",
	health.ApplyLagging:       "BatonProblem",
	health.SendsStalled:       "BatonProblem",
	health.CorruptLog:         "BatonProblem",
	health.RedundancyLost:     "BatonReplicaMissing",
	health.FollowerLagging:    "BatonReplicaMissing",
	health.PeerUnreachable:    "BatonReplicaMissing",
	health.DiskFilling:        "BatonProblem",
	health.QueueFull:          "BatonProblem",
	health.ClientsRefused:     "BatonProblem",
	health.ClientsBlocked:     "", // a block is deliberate
	health.LimitNear:          "BatonProblem",
	health.ConsumerStalled:    "BatonProblem",
	health.MessagesExpiring:   "BatonProblem",
	health.DeadLettering:      "BatonProblem",
	health.QueuePaused:        "", // a pause is deliberate
	health.NoConsumers:        "BatonProblem",
	health.BacklogGrowing:     "BatonProblem",
	health.DeadLettersWaiting: "BatonProblem",
	health.SchedulesWaiting:   "BatonProblem",
	health.TopicBlocked:       "BatonProblem",
	health.TopicDropping:      "BatonProblem",
	health.SendsDiscarded:     "BatonProblem",
	health.OldTransaction:     "BatonProblem",
	health.ConnectionChurn:    "BatonProblem",
	health.QueueAlarm:         "BatonProblem",
	health.DedupWindowShort:   "BatonProblem",
	health.RepeatedElections:  "BatonProblem",
	health.QuarantinedLog:     "BatonProblem",
	health.CertificateExpiry:  "BatonProblem",
	health.ClockSkew:          "BatonProblem",
	health.Configuration:      "BatonProblem",
	health.StatusUnavailable:  "BatonProblem",
}

// Series in the notation of promtool. Each has a sample every 30 s, and a change begins after a minute.
const (
	seriesZero  = "0x400"
	seriesOne   = "1x400"
	seriesRises = "0x1 1x398"
	seriesFalls = "1x1 0x398"
)

var alertNodes = []string{"n1", "n2", "n3"}

// A scrapedCluster holds the values of a cluster's series by selector. Node n1 is the leader.
type scrapedCluster struct {
	name   string
	series map[string]string
}

func newScrapedCluster(name string) scrapedCluster {
	c := scrapedCluster{name, map[string]string{}}
	for _, node := range alertNodes {
		c.set(node, "up", seriesOne)
		c.set(node, "baton_leader", seriesZero)
		c.set(node, "baton_settings_hash", fmt.Sprintf("%d+0x400", len(name)))
		c.set(node, "baton_time_seconds", fmt.Sprintf("%d+30x400", 10*len(name)))
		c.setProblem(node, health.ZooKeeperLost, health.Critical, seriesZero)
	}
	c.set("n1", "baton_leader", seriesOne)
	c.series[fmt.Sprintf(`up{job="other",cluster=%q,instance="working"}`, name)] = seriesOne
	c.series[fmt.Sprintf(`up{job="other",cluster=%q,instance="failed"}`, name)] = seriesZero
	return c
}

// set defines a series of a node. Each label starts with a comma.
func (c scrapedCluster) set(node, metric, values string, labels ...string) {
	const format = `%s{job="baton",cluster=%q,instance=%q%s}`
	c.series[fmt.Sprintf(format, metric, c.name, node, strings.Join(labels, ""))] = values
}

func (c scrapedCluster) setProblem(node string, kind health.Kind, severity health.Severity, values string) {
	c.set(node, "baton_problems", values, fmt.Sprintf(",kind=%q,severity=%q", kind, severity))
}

func (c scrapedCluster) report(node string, kind health.Kind, severity health.Severity) {
	c.setProblem(node, kind, severity, seriesRises)
}

// stopScrapes makes the scrapes of the nodes fail after a minute.
func (c scrapedCluster) stopScrapes(nodes ...string) {
	for _, node := range nodes {
		for selector, values := range c.series {
			if strings.Contains(selector, fmt.Sprintf("instance=%q", node)) {
				first := values[:strings.IndexAny(values, "+x")]
				c.series[selector] = first + " stale"
			}
		}
		c.set(node, "up", seriesFalls)
	}
}

// An incident changes the series of a healthy cluster. It must raise exactly one alert, or none if alert
// is empty.
type incident struct {
	change   func(c scrapedCluster)
	alert    string
	severity health.Severity
}

var incidents = map[string]incident{
	"healthy cluster": {change: func(scrapedCluster) {}},
	"all nodes are down": {func(c scrapedCluster) {
		c.stopScrapes(alertNodes...)
	}, "BatonNoLeader", health.Critical},
	"no node has ever been scraped": {func(c scrapedCluster) {
		clear(c.series)
		c.set("n1", "up", seriesZero)
	}, "BatonNoLeader", health.Critical},
	"the targets have disappeared": {func(c scrapedCluster) {
		clear(c.series)
		c.set("n1", "up", "1 stale")
		c.set("n1", "baton_leader", "1 stale")
	}, "BatonNoLeader", health.Critical},
	"no leader": {func(c scrapedCluster) {
		c.stopScrapes("n1", "n2")
		c.report("n3", health.NoLeader, health.Critical)
	}, "BatonNoLeader", health.Critical},
	"the leader is not a target": {func(c scrapedCluster) {
		c.set("n1", "baton_leader", seriesFalls)
		c.set("n1", "baton_ready", seriesOne)
	}, "BatonLeaderNotScraped", health.Warning},
	"the admin port of the leader is unreachable": {func(c scrapedCluster) {
		c.stopScrapes("n1")
		c.set("n2", "baton_ready", seriesOne)
	}, "BatonScrapeFailed", health.Warning},
	"two followers are down": {func(c scrapedCluster) {
		c.stopScrapes("n2", "n3")
		c.report("n1", health.QuorumLost, health.Critical)
		c.report("n1", health.RedundancyLost, health.Warning)
	}, "BatonNoQuorum", health.Critical},
	"a follower is down": {func(c scrapedCluster) {
		c.stopScrapes("n3")
		c.report("n1", health.RedundancyLost, health.Warning)
	}, "BatonReplicaMissing", health.Warning},
	"a follower cannot reach the leader": {func(c scrapedCluster) {
		c.report("n3", health.NoLeader, health.Critical)
		c.report("n1", health.RedundancyLost, health.Warning)
	}, "BatonReplicaMissing", health.Warning},
	"a follower has a full disk": {func(c scrapedCluster) {
		c.report("n3", health.DiskFull, health.Critical)
		c.report("n1", health.FollowerLagging, health.Warning)
	}, "BatonProblem", health.Critical},
	"all nodes are halted": {func(c scrapedCluster) {
		c.set("n1", "baton_leader", seriesFalls)
		for _, node := range alertNodes {
			c.report(node, health.Halted, health.Critical)
		}
	}, "BatonProblem", health.Critical},
	"ZooKeeper is down": {func(c scrapedCluster) {
		for _, node := range alertNodes {
			c.report(node, health.ZooKeeperLost, health.Critical)
		}
	}, "BatonZooKeeperDown", health.Critical},
	"the admin port of a follower is unreachable": {func(c scrapedCluster) {
		c.stopScrapes("n3")
	}, "BatonScrapeFailed", health.Warning},
	"a certificate has expired": {func(c scrapedCluster) {
		c.set("n3", "baton_certificate_expiry_seconds", "50x400")
		c.stopScrapes("n3")
		c.report("n1", health.PeerUnreachable, health.Warning)
	}, "BatonCertificateExpired", health.Critical},
	"the certificate of the leader has expired": {func(c scrapedCluster) {
		c.set("n1", "baton_certificate_expiry_seconds", "50x400")
		c.stopScrapes("n1")
	}, "BatonCertificateExpired", health.Critical},
	"settings differ": {func(c scrapedCluster) {
		c.set("n3", "baton_settings_hash", seriesOne)
	}, "BatonSettingsDiffer", health.Warning},
	"clocks differ": {func(c scrapedCluster) {
		c.set("n3", "baton_time_seconds", "0+30x400")
	}, "BatonClocksDiffer", health.Warning},
	"queue alarm": {func(c scrapedCluster) {
		c.set("n1", "baton_queue_alarm", seriesRises, `,queue="orders",alarm="oldest"`)
		c.report("n1", health.QueueAlarm, health.Warning)
	}, "BatonQueueAlarm", health.Warning},
	"a disk fills": {func(c scrapedCluster) {
		c.set("n2", "baton_disk_free_bytes", "1000-10x400")
	}, "BatonDiskFills", health.Warning},
}

// promtoolCase returns a test in the format of "promtool test rules". The incident affects the cluster
// prod. The cluster billing is healthy, and has the same instance names.
func (x incident) promtoolCase(name, evalTime string) map[string]any {
	prod := newScrapedCluster("prod")
	x.change(prod)
	maps.Copy(prod.series, newScrapedCluster("billing").series)
	var input, want []map[string]any
	for _, selector := range slices.Sorted(maps.Keys(prod.series)) {
		input = append(input, map[string]any{"series": selector, "values": prod.series[selector]})
	}
	if x.alert != "" {
		labels := fmt.Sprintf(`{alertname=%q,cluster="prod",severity=%q}`, x.alert, x.severity)
		want = append(want, map[string]any{"labels": labels, "value": 1})
	}
	query := map[string]any{
		"expr":        `count by (alertname, cluster, severity) (ALERTS{alertstate="firing"})`,
		"eval_time":   evalTime,
		"exp_samples": want,
	}
	return map[string]any{"name": name, "interval": "30s", "input_series": input, "promql_expr_test": []any{query}}
}

// runPromtool tests the generated rules with the given cases.
func runPromtool(t *testing.T, cases []any) {
	_, err := exec.LookPath("promtool")
	if err != nil {
		require.NotEqual(t, "1", os.Getenv("BATON_REQUIRE_DEPLOY"), "promtool is not installed")
		t.Skip("promtool is not installed")
	}
	enterTempDir(t)
	rules, err := new(deployment).renderFile("alerts")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("rules.yml", rules, 0o600))
	tests, err := yaml.Marshal(map[string]any{
		"rule_files":          []string{"rules.yml"},
		"evaluation_interval": "30s",
		"tests":               cases,
	})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile("tests.yml", tests, 0o600))
	out, err := exec.Command("promtool", "test", "rules", "tests.yml").CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestEveryProblemKindRaisesAnAlert(t *testing.T) {
	var cases []any
	for _, kind := range health.Kinds {
		require.Contains(t, alertOf, kind)
		for _, severity := range []health.Severity{health.Warning, health.Critical} {
			x := incident{func(c scrapedCluster) { c.report("n1", kind, severity) }, alertOf[kind], severity}
			if kind == health.ZooKeeperLost { // critical only if all nodes report it
				x.severity = health.Warning
			}
			cases = append(cases, x.promtoolCase(fmt.Sprint(kind, " ", severity), "2m"))
		}
	}
	runPromtool(t, batontest.Sample(cases, 11))
}

func TestIncidentRaisesOneAlertForItsCluster(t *testing.T) {
	batontest.Long(t, "evaluates the rules for hours of samples")
	var cases []any
	for name, x := range incidents {
		cases = append(cases, x.promtoolCase(name, "10m"))
	}
	logGrows := incident{func(c scrapedCluster) {
		clear(c.series)
		c.set("n1", "baton_leader", "1x400")
		c.set("n1", "baton_position_bytes", "7x400", `,kind="start"`)
		c.set("n1", "baton_position_bytes", "2e10+1000x400", `,kind="append"`)
	}, "BatonLogGrows", health.Warning}
	longCase := logGrows.promtoolCase("the log grows", "3h")
	runPromtool(t, append(cases, longCase))
}
