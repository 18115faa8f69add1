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

// A trigger is the part of activemq.xml that makes a difference possible.
type trigger string

const (
	always            trigger = "always"
	withOpenWire      trigger = "OpenWire"
	withSTOMP         trigger = "STOMP"
	withStoreLimit    trigger = "store limit"
	withLogins        trigger = "logins"
	withAuthorization trigger = "authorization"
)

// breakingDifferences maps the rows of the manual's first table to a part of their warnings.
var breakingDifferences = map[string]struct {
	when    trigger
	warning string
}{
	"advisory-topics":                  {always, "ActiveMQ.Advisory.Consumer"},
	"retroactive-consumer":             {always, "ActiveMQ.Retain"},
	"scheduler-always-on":              {always, "AMQ_SCHEDULED_"},
	"topic-backlog-on-disk":            {always, "backlog of a non-durable topic subscriber"},
	"limits":                           {always, "beyond its limits"},
	"selector-extensions":              {always, "XPATH"},
	"wildcard-in-sent-name":            {always, "name with a wildcard"},
	"unused-openwire-connection":       {withOpenWire, "maxInactivityDuration=0"},
	"producer-window-after-reconnect":  {withOpenWire, "producer window"},
	"nms-message-id-after-reconnect":   {withOpenWire, "NMSMessageId"},
	"jms-name-with-scheme":             {withOpenWire, "topic://"},
	"object-transformation":            {withSTOMP, "jms-object-xml"},
	"stomp-failed-transacted-send":     {withSTOMP, "rolls back its transaction"},
	"stomp-redelivered-message-id":     {withSTOMP, "can have a suffix"},
	"stomp-selector-conversion":        {withSTOMP, "equals FALSE"},
	"non-persistent-storage":           {withStoreLimit, "Non-persistent messages"},
	"jms-user-id":                      {withLogins, "JMSXUserID"},
	"user-owned-identifiers":           {withLogins, "belongs to the user"},
	"reply-to-permission":              {withAuthorization, "reply address"},
	"wildcard-permission":              {withAuthorization, "wildcard subscription"},
	"temporary-destination-permission": {withAuthorization, "reply to a temporary destination"},
	"schedule-temporary-destination":   {withAuthorization, "delayed reply"},

	"scheduler-invalid-request":            {always, "scheduler request"},
	"cron-irregular-times":                 {always, "on either day"},
	"jms-empty-identifiers":                {withOpenWire, "that are not empty"},
	"schedule-temporary-composite":         {always, "composite destination with a temporary part"},
	"reply-to-absent-requester":            {always, "confirms and drops a reply"},
	"selector-java-types":                  {always, "concatenates strings"},
	"stalled-client-memory":                {always, "does not read"},
	"heartbeat-connector-options":          {withOpenWire, "inactivity check"},
	"openwire-encoding":                    {withOpenWire, "below 10"},
	"xa-undecided-transaction":             {withOpenWire, "XA commit"},
	"xa-unnoticed-rollback":                {withOpenWire, "XA commit"},
	"advisory-xml":                         {withSTOMP, "advisories as XML"},
	"map-transformation-text":              {withSTOMP, "not UTF-8"},
	"unreadable-body":                      {withSTOMP, "max-body"},
	"stomp-command-suffix":                 {withSTOMP, "misspelled command"},
	"stomp-empty-identifiers":              {withSTOMP, "empty identifier"},
	"stomp-frame-before-connect":           {withSTOMP, "before CONNECT"},
	"stomp-late-ack":                       {withSTOMP, "late ACK"},
	"stomp-prefetch-zero":                  {withSTOMP, "prefetch of 0"},
	"stomp-temporary-alias":                {withSTOMP, "wildcard in a temporary"},
	"stomp-transports":                     {withSTOMP, "WebSocket clients"},
	"stomp-foreign-temporary-subscription": {withLogins, "of another connection"},
	"delete-permission":                    {withAuthorization, "delete a destination"},
	"stomp-php-has-data-to-read":           {withSTOMP, "hasDataToRead"},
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
	require.ElementsMatch(t, slices.Collect(maps.Keys(breakingDifferences)), names)
}

func TestImportWarnsAboutPossibleBreakingDifferences(t *testing.T) {
	const authorization = `<authorizationPlugin><map><authorizationMap><authorizationEntries>
		<authorizationEntry queue="a" read="*" write="*" admin="*"/>
		</authorizationEntries></authorizationMap></map></authorizationPlugin>`
	const storeLimit = `<systemUsage><systemUsage><storeUsage><storeUsage limit="1 gb"/></storeUsage></systemUsage></systemUsage>`
	openWire := transportConnectors("tcp://h:1")
	logins := simplePlugin("", userBen)
	for content, present := range map[string][]trigger{
		openWire:                           {withOpenWire},
		openWire + storeLimit:              {withOpenWire, withStoreLimit},
		transportConnectors("stomp://h:1"): {withSTOMP},
		transportConnectors("auto://h:1"):  {withOpenWire, withSTOMP},

		openWire + "<plugins>" + logins + "</plugins>":                 {withOpenWire, withLogins},
		openWire + "<plugins>" + logins + authorization + "</plugins>": {withOpenWire, withLogins, withAuthorization},
	} {
		result, _ := mustImport(t, testOptions("<broker>"+content+"</broker>"))
		var warnings strings.Builder
		for _, w := range result.Report.Warnings {
			warnings.WriteString(w.Text)
		}
		for name, d := range breakingDifferences {
			possible := d.when == always || slices.Contains(present, d.when)
			require.Equal(t, possible, strings.Contains(warnings.String(), d.warning), "%s in %s", name, content)
		}
	}
}
