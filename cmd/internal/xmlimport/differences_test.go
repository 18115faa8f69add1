package xmlimport

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A trigger is the part of activemq.xml that causes a difference.
type trigger string

const (
	withDefaults      trigger = "defaults"
	withStoreLimit    trigger = "store limit"
	withLogins        trigger = "logins"
	withAuthorization trigger = "authorization"
)

// breakingDifferences maps the rows of the manual's first table that a setting causes to a part of their warnings.
var breakingDifferences = map[string]struct {
	when    trigger
	warning string
}{
	"advisory-topics":                      {withDefaults, "ActiveMQ.Advisory.Consumer"},
	"scheduler-always-on":                  {withDefaults, "AMQ_SCHEDULED_"},
	"topic-backlog-on-disk":                {withDefaults, "backlog of a non-durable topic subscriber"},
	"non-persistent-storage":               {withStoreLimit, "Non-persistent messages"},
	"jms-user-id":                          {withLogins, "JMSXUserID"},
	"user-owned-identifiers":               {withLogins, "belongs to the user"},
	"reply-to-permission":                  {withAuthorization, "reply address"},
	"wildcard-permission":                  {withAuthorization, "wildcard subscription"},
	"temporary-destination-permission":     {withAuthorization, "reply to a temporary destination"},
	"schedule-temporary-destination":       {withAuthorization, "delayed reply"},
	"stomp-foreign-temporary-subscription": {withLogins, "of another connection"},
	"delete-permission":                    {withAuthorization, "delete a destination"},
}

func TestManualStartsWithTheBreakingDifferences(t *testing.T) {
	page, err := os.ReadFile("../../baton/docs/reference/activemq-differences.md")
	require.NoError(t, err)
	first, _, found := strings.Cut(string(page), "## Other differences")
	require.True(t, found)
	var names []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(first, -1) {
		names = append(names, row[1])
	}
	require.Subset(t, names, slices.Collect(maps.Keys(breakingDifferences)))
}

func TestImportWarnsAboutTheDifferencesThatSettingsCause(t *testing.T) {
	const authorization = `<authorizationPlugin><map><authorizationMap><authorizationEntries>
		<authorizationEntry queue="a" read="*" write="*" admin="*"/>
		</authorizationEntries></authorizationMap></map></authorizationPlugin>`
	const storeLimit = `<systemUsage><systemUsage><storeUsage><storeUsage limit="1 gb"/></storeUsage></systemUsage></systemUsage>`
	openWire := transportConnectors("tcp://h:1")
	logins := simplePlugin("", userBen)
	for content, present := range map[string][]trigger{
		openWire:              nil,
		openWire + storeLimit: {withStoreLimit},

		openWire + "<plugins>" + logins + "</plugins>":                 {withLogins},
		openWire + "<plugins>" + logins + authorization + "</plugins>": {withLogins, withAuthorization},
	} {
		result, _ := mustImport(t, testOptions("<broker>"+content+"</broker>"))
		var warnings strings.Builder
		for _, w := range result.Report.Warnings {
			warnings.WriteString(w.Text)
		}
		for name, d := range breakingDifferences {
			possible := d.when == withDefaults || slices.Contains(present, d.when)
			require.Equal(t, possible, strings.Contains(warnings.String(), d.warning), "%s in %s", name, content)
		}
	}
}
